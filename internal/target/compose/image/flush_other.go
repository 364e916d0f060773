//go:build !linux

package image

import "os"

// flush syncs only the directory itself. That suffices, because nodes do not run on this system.
func flush(dir *os.File) error { return dir.Sync() }
