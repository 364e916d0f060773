//go:build !linux

package kvserver

import "time"

func readKernelClocks() (monotonic, boottime int64) { return 0, 0 }

func processCPUTime() time.Duration { return 0 }
