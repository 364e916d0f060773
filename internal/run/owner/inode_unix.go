//go:build unix

package owner

import (
	"io/fs"
	"syscall"
)

func ownerOf(info fs.FileInfo) user {
	st := info.Sys().(*syscall.Stat_t)
	return user{int(st.Uid), int(st.Gid)}
}
