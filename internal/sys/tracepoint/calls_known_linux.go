//go:build amd64 || arm64

package tracepoint

import (
	"slices"

	"golang.org/x/sys/unix"
)

// calls lists the system calls of each class.
var calls = map[class][]int{
	syncCall: {
		unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_SYNCFS, unix.SYS_SYNC, unix.SYS_MSYNC,
	},
	readCall:  {unix.SYS_READ, unix.SYS_READV, unix.SYS_PREAD64, unix.SYS_PREADV, unix.SYS_PREADV2},
	writeCall: {unix.SYS_WRITE, unix.SYS_WRITEV, unix.SYS_PWRITE64, unix.SYS_PWRITEV, unix.SYS_PWRITEV2},
	fileCall: slices.Concat(oldFileCalls, []int{
		unix.SYS_OPENAT, unix.SYS_OPENAT2, unix.SYS_RENAMEAT, unix.SYS_RENAMEAT2, unix.SYS_UNLINKAT, unix.SYS_MKDIRAT,
		unix.SYS_LINKAT, unix.SYS_TRUNCATE, unix.SYS_FTRUNCATE, unix.SYS_FALLOCATE, unix.SYS_COPY_FILE_RANGE,
		unix.SYS_SYNC_FILE_RANGE, // usually only starts writeback, which would lower the mean fsync latency
	}),
	futexCall: {unix.SYS_FUTEX},
	lockCall:  {unix.SYS_FLOCK, unix.SYS_SEMOP, unix.SYS_SEMTIMEDOP},
}
