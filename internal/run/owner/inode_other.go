//go:build !unix

package owner

import "io/fs"

// inodeOf is never called on non-Unix systems, because no process runs as root there.
func inodeOf(fs.FileInfo) inode { return inode{} }

func ownerOf(fs.FileInfo) user { return user{-1, -1} }
