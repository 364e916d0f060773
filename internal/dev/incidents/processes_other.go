//go:build !linux

package incidents

// nodeProcesses returns no processes, because nodes run only on Linux.
func nodeProcesses(int) map[string]int { return nil }
