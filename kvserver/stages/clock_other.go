//go:build !linux

package stages

import "time"

var started = time.Now()

// monotonic returns the nanoseconds since this process started. Only Linux runs a cluster on one host, so the clock
// need not be shared between processes.
func monotonic() int64 { return int64(time.Since(started)) }

func clockOffset() (int64, error) { return 0, nil }
