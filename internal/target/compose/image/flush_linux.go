package image

import (
	"os"

	"golang.org/x/sys/unix"
)

// syncFileSystem syncs the file system that contains dir, so that a host crash cannot leave an incomplete image in the
// cache.
func syncFileSystem(dir *os.File) error { return unix.Syncfs(int(dir.Fd())) }
