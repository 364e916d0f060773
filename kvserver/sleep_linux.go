package kvserver

import (
	"time"

	"golang.org/x/sys/unix"
)

// threadSleep blocks the calling thread for d, or until a signal arrives.
func threadSleep(d time.Duration) {
	ts := unix.NsecToTimespec(int64(d))
	_ = unix.Nanosleep(&ts, nil)
}
