//go:build !linux

package image

import "os"

// flush syncs only the directory: no node runs from this cache.
func flush(dir *os.File) error { return dir.Sync() }
