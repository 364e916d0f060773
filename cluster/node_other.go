//go:build !linux

package cluster

// A sandboxState is empty on this platform, because nodes run only on Linux.
type sandboxState struct{}
