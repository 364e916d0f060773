//go:build !linux

package kvserver

func touchSignalStack() {}
