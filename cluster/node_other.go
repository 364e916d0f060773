//go:build !linux

package cluster

// A sandbox exists on Linux only.
type sandbox struct{}
