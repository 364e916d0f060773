//go:build !linux

package kvserver

import "time"

func kernelClocks() (monotonic, boottime int64) { return 0, 0 }

func cpuTime() time.Duration { return 0 }
