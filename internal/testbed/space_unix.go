//go:build unix

package testbed

import (
	"errors"

	"golang.org/x/sys/unix"
)

// freeBytes returns the number of bytes that an unprivileged process can still write under dir.
func freeBytes(dir string) (uint64, error) {
	var st unix.Statfs_t
	switch err := unix.Statfs(dir, &st); {
	case err != nil:
		return 0, err
	case st.Blocks == 0:
		return 0, errors.New("the file system reports no size")
	case st.Files > 0 && st.Ffree == 0:
		return 0, nil // no inode is left
	}
	return st.Bavail * uint64(st.Bsize), nil
}
