//go:build !linux

package outputdir

import (
	"io/fs"
	"os"
)

// Nodes run only on Linux, so other systems have no files of theirs.

func writeClaim(string, *outputDir) *os.File { return nil }

func trimPreallocatedLog(*os.Root, string, fs.FileInfo) {}
