//go:build unix

package owner

import (
	"io/fs"
	"syscall"
)

func inodeOf(info fs.FileInfo) inode {
	st := info.Sys().(*syscall.Stat_t)
	return inode{device: uint64(st.Dev), number: st.Ino, links: uint64(st.Nlink)}
}

func ownerOf(info fs.FileInfo) user {
	st := info.Sys().(*syscall.Stat_t)
	return user{int(st.Uid), int(st.Gid)}
}
