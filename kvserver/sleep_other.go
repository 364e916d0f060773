//go:build !linux

package kvserver

import "time"

func threadSleep(d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	<-t.C
}
