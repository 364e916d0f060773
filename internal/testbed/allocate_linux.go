package testbed

import (
	"os"

	"golang.org/x/sys/unix"
)

// preallocate reserves disk space for a range of a file, without changing the file's length.
func preallocate(f *os.File, offset, length int64) error {
	return unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, offset, length)
}
