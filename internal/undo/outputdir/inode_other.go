//go:build !unix

package outputdir

import "io/fs"

// inodeOf is never called on non-Unix systems, because no process runs as root there.
func inodeOf(fs.FileInfo) inode { return inode{} }

func uidOf(fs.FileInfo) int { return -1 }
