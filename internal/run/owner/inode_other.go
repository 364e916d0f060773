//go:build !unix

package owner

import "io/fs"

// inodeOf is never reached: no process is root on this system.
func inodeOf(fs.FileInfo) inode { return inode{} }

func uidOf(fs.FileInfo) int { return -1 }
