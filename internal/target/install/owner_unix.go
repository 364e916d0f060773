//go:build unix

package install

import (
	"io/fs"
	"syscall"
)

func ownerOf(info fs.FileInfo) fileOwner {
	st := info.Sys().(*syscall.Stat_t)
	return fileOwner{int(st.Uid), int(st.Gid)}
}
