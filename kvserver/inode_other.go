//go:build !linux

package kvserver

import "io/fs"

func inode(fs.FileInfo) uint64 { return 0 }
