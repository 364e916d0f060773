//go:build !linux

package cgrouptest

// Main does nothing, because containers require Linux.
func Main() {}
