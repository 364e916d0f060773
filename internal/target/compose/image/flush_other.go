//go:build !linux

package image

import "os"

// syncFileSystem syncs only the directory itself. That suffices, because nodes do not run on this system.
func syncFileSystem(dir *os.File) error { return dir.Sync() }
