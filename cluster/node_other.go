//go:build !linux

package cluster

// A sandbox is empty on this platform, because nodes run only on Linux.
type sandbox struct{}
