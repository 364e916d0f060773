//go:build !linux

package logstore

import "os"

// datasync makes the file's bytes durable.
func datasync(f *os.File) error { return f.Sync() }

// dataEnd returns from where on nothing was ever written to a file of a size.
func dataEnd(_ *os.File, size int64) int64 { return size }
