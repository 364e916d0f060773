package logstore

import (
	"os"

	"golang.org/x/sys/unix"
)

// datasync makes the file's bytes durable.
func datasync(f *os.File) error {
	for {
		err := unix.Fdatasync(int(f.Fd()))
		if err == unix.EINTR {
			continue
		}
		return os.NewSyscallError("fdatasync", err)
	}
}

// dataEnd returns from where on nothing was ever written to a file of a size. Pages in the kernel's
// cache count as written, so it is to be asked before the file is read: a reader that asked as it
// went on would follow the kernel's read-ahead to the end of the file.
func dataEnd(f *os.File, size int64) (end int64) {
	for end < size {
		at, err := unix.Seek(int(f.Fd()), end, unix.SEEK_DATA)
		if err == unix.ENXIO {
			return end // there are no more
		}
		if err == nil {
			end, err = unix.Seek(int(f.Fd()), at, unix.SEEK_HOLE)
		}
		if err != nil || end <= at {
			break // the file system does not tell
		}
	}
	return size
}
