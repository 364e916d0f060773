//go:build amd64 || arm64

package syscalls

import "golang.org/x/sys/unix"

// commonCalls lists the system calls that both amd64 and arm64 have.
var commonCalls = map[Class][]int{
	Sync:      {unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_SYNCFS, unix.SYS_SYNC, unix.SYS_MSYNC},
	Writeback: {unix.SYS_SYNC_FILE_RANGE},
	Read:      {unix.SYS_READ, unix.SYS_READV, unix.SYS_PREAD64, unix.SYS_PREADV, unix.SYS_PREADV2},
	Write:     {unix.SYS_WRITE, unix.SYS_WRITEV, unix.SYS_PWRITE64, unix.SYS_PWRITEV, unix.SYS_PWRITEV2},
	File: {
		unix.SYS_OPENAT, unix.SYS_OPENAT2, unix.SYS_RENAMEAT, unix.SYS_RENAMEAT2, unix.SYS_UNLINKAT, unix.SYS_MKDIRAT,
		unix.SYS_LINKAT, unix.SYS_SYMLINKAT, unix.SYS_TRUNCATE, unix.SYS_FTRUNCATE, unix.SYS_FALLOCATE,
		unix.SYS_COPY_FILE_RANGE,
	},
	Metadata: {
		unix.SYS_FSTAT, unix.SYS_NEWFSTATAT, unix.SYS_STATX, unix.SYS_FACCESSAT, unix.SYS_GETDENTS64, unix.SYS_LSEEK,
		unix.SYS_CLOSE,
	},
	Futex:       {unix.SYS_FUTEX},
	FutexVector: {unix.SYS_FUTEX_WAITV},
	Lock:        {unix.SYS_FLOCK, unix.SYS_SEMOP, unix.SYS_SEMTIMEDOP},
	Fcntl:       {unix.SYS_FCNTL},
	Epoll:       {unix.SYS_EPOLL_PWAIT, unix.SYS_EPOLL_PWAIT2},
	Poll:        {unix.SYS_PPOLL, unix.SYS_PSELECT6},
	AsyncIO:     {unix.SYS_IO_URING_ENTER, unix.SYS_IO_GETEVENTS},
	Sleep:       {unix.SYS_NANOSLEEP, unix.SYS_CLOCK_NANOSLEEP},
	Child:       {unix.SYS_WAIT4, unix.SYS_WAITID, unix.SYS_CLONE, unix.SYS_CLONE3},
	Receive: {
		unix.SYS_RECVFROM, unix.SYS_RECVMSG, unix.SYS_RECVMMSG, unix.SYS_ACCEPT, unix.SYS_ACCEPT4, unix.SYS_CONNECT,
	},
	Sendto:  {unix.SYS_SENDTO},
	Sendmsg: {unix.SYS_SENDMSG, unix.SYS_SENDMMSG},
}
