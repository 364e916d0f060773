//go:build !linux

package stages

import "time"

var processStart = time.Now()

// monotonicNS returns the nanoseconds since this process started. The clock need not be shared between processes,
// because traces of several nodes are compared only on Linux.
func monotonicNS() int64 { return int64(time.Since(processStart)) }

func timeNamespaceOffset() (int64, error) { return 0, nil }
