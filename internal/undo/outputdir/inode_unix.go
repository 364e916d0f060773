//go:build unix

package outputdir

import (
	"io/fs"
	"syscall"
)

func inodeOf(info fs.FileInfo) inode {
	st := info.Sys().(*syscall.Stat_t)
	return inode{device: uint64(st.Dev), number: st.Ino, links: uint64(st.Nlink)}
}

func uidOf(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }
