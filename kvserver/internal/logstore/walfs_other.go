//go:build !linux

package logstore

import "os"

// datasync makes the file's bytes durable.
func datasync(f *os.File) error { return f.Sync() }

// dataEnd returns the offset after which the file has never been written. This platform does not look for holes, so the
// result is always size.
func dataEnd(_ *os.File, size int64) int64 { return size }
