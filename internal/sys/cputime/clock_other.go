//go:build !linux

package cputime

import "time"

// Process returns 0: CPU time is measured only on Linux.
func Process() time.Duration { return 0 }

func threadCPUTime() time.Duration { return 0 }
