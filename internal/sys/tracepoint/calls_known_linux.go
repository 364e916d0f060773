//go:build amd64 || arm64

package tracepoint

import "golang.org/x/sys/unix"

// syscallsByClass lists the system calls of each class.
var syscallsByClass = map[syscallClass][]int{
	syncCall: {
		unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_SYNCFS, unix.SYS_SYNC, unix.SYS_MSYNC,
	},
	readCall:  {unix.SYS_READ, unix.SYS_READV, unix.SYS_PREAD64, unix.SYS_PREADV, unix.SYS_PREADV2},
	writeCall: {unix.SYS_WRITE, unix.SYS_WRITEV, unix.SYS_PWRITE64, unix.SYS_PWRITEV, unix.SYS_PWRITEV2},
	fileCall: {
		unix.SYS_OPENAT, unix.SYS_OPENAT2, unix.SYS_RENAMEAT, unix.SYS_RENAMEAT2, unix.SYS_UNLINKAT, unix.SYS_MKDIRAT,
		unix.SYS_LINKAT, unix.SYS_TRUNCATE, unix.SYS_FTRUNCATE, unix.SYS_FALLOCATE, unix.SYS_COPY_FILE_RANGE,
		// SYS_SYNC_FILE_RANGE is not a syncCall: it usually only starts writeback, so it would lower the mean fsync
		// latency.
		unix.SYS_SYNC_FILE_RANGE,
	},
	futexCall: {unix.SYS_FUTEX},
	lockCall:  {unix.SYS_FLOCK, unix.SYS_SEMOP, unix.SYS_SEMTIMEDOP},

	metadataCall: {
		unix.SYS_FSTAT, unix.SYS_NEWFSTATAT, unix.SYS_STATX, unix.SYS_FACCESSAT, unix.SYS_GETDENTS64, unix.SYS_LSEEK,
		unix.SYS_CLOSE,
	},
	fcntlCall: {unix.SYS_FCNTL},
	epollCall: {unix.SYS_EPOLL_PWAIT, unix.SYS_EPOLL_PWAIT2},
	pollCall:  {unix.SYS_PPOLL, unix.SYS_PSELECT6},
	sleepCall: {unix.SYS_NANOSLEEP, unix.SYS_CLOCK_NANOSLEEP},
	childCall: {unix.SYS_WAIT4, unix.SYS_WAITID, unix.SYS_CLONE, unix.SYS_CLONE3},
	receiveCall: {
		unix.SYS_RECVFROM, unix.SYS_RECVMSG, unix.SYS_RECVMMSG, unix.SYS_ACCEPT, unix.SYS_ACCEPT4, unix.SYS_CONNECT,
	},
	sendtoCall:  {unix.SYS_SENDTO},
	sendmsgCall: {unix.SYS_SENDMSG, unix.SYS_SENDMMSG},
}
