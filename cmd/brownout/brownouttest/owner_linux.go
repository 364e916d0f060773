package brownouttest

import (
	"io/fs"
	"os"
	"syscall"
)

// ownerOfUnsharedDir returns the owner of dir. ok is false if dir is sticky, like /tmp.
func ownerOfUnsharedDir(dir string) (uid, gid int, ok bool) {
	info, err := os.Stat(dir)
	if err != nil || info.Mode()&fs.ModeSticky != 0 {
		return 0, 0, false
	}
	st := info.Sys().(*syscall.Stat_t)
	return int(st.Uid), int(st.Gid), true
}
