//go:build amd64 || arm64

package telemetry

import (
	"slices"

	"golang.org/x/sys/unix"

	"brownout/internal/run"
)

// metricBySyscall maps the number of a system call to the metric that counts the threads waiting in that call.
var metricBySyscall = indexBySyscall(map[string][]int{
	run.ThreadsInFsync: {
		unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_SYNC_FILE_RANGE, unix.SYS_SYNCFS, unix.SYS_SYNC,
		unix.SYS_MSYNC,
	},
	run.ThreadsInFile: slices.Concat(legacyFileSyscalls, []int{
		unix.SYS_PREAD64, unix.SYS_PWRITE64, unix.SYS_PREADV, unix.SYS_PWRITEV, unix.SYS_PREADV2, unix.SYS_PWRITEV2,
		unix.SYS_OPENAT, unix.SYS_OPENAT2, unix.SYS_RENAMEAT, unix.SYS_RENAMEAT2, unix.SYS_UNLINKAT, unix.SYS_MKDIRAT,
		unix.SYS_LINKAT,
		unix.SYS_SYMLINKAT, unix.SYS_TRUNCATE, unix.SYS_FTRUNCATE, unix.SYS_FALLOCATE, unix.SYS_COPY_FILE_RANGE,
		unix.SYS_GETDENTS64, unix.SYS_STATX,
	}),
	dependsOnFD:        {unix.SYS_READ, unix.SYS_WRITE, unix.SYS_READV, unix.SYS_WRITEV},
	run.ThreadsInFutex: {unix.SYS_FUTEX, unix.SYS_FUTEX_WAITV},
	run.ThreadsInPoll: slices.Concat(legacyPollSyscalls, []int{
		unix.SYS_EPOLL_PWAIT, unix.SYS_EPOLL_PWAIT2, unix.SYS_PPOLL, unix.SYS_PSELECT6, unix.SYS_IO_URING_ENTER,
		unix.SYS_IO_GETEVENTS,
	}),
	run.ThreadsInNet: {
		unix.SYS_SENDTO, unix.SYS_SENDMSG, unix.SYS_SENDMMSG, unix.SYS_RECVFROM, unix.SYS_RECVMSG, unix.SYS_RECVMMSG,
		unix.SYS_CONNECT, unix.SYS_ACCEPT, unix.SYS_ACCEPT4,
	},
})
