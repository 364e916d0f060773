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

// dataEnd returns the offset after which f has never been written, or size if the file system cannot report it. Pages
// in the page cache count as written, so call dataEnd before reading the file. A reader that called it repeatedly would
// follow the kernel's read-ahead to the end of the file.
func dataEnd(f *os.File, size int64) (end int64) {
	for end < size {
		at, err := unix.Seek(int(f.Fd()), end, unix.SEEK_DATA)
		if err == unix.ENXIO {
			return end // there is no data after end
		}
		if err == nil {
			end, err = unix.Seek(int(f.Fd()), at, unix.SEEK_HOLE)
		}
		if err != nil || end <= at {
			break // the file system does not report holes
		}
	}
	return size
}
