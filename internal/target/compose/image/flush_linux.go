package image

import (
	"os"

	"golang.org/x/sys/unix"
)

// flush writes the file system of dir to disk, so that a crash of the host cannot leave a cached image with holes.
func flush(dir *os.File) error { return unix.Syncfs(int(dir.Fd())) }
