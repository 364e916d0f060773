//go:build !linux

package outputdir

import (
	"io/fs"
	"os"
)

// Nodes run only on Linux, so other systems have no files of theirs.

func trimPreallocatedLog(*os.Root, string, fs.FileInfo) {}
