//go:build amd64

package tracepoint

import "golang.org/x/sys/unix"

// legacySyscalls lists, by class, the system calls that amd64 has and newer architectures lack.
var legacySyscalls = map[syscallClass][]int{
	fileCall: {
		unix.SYS_OPEN, unix.SYS_CREAT, unix.SYS_RENAME, unix.SYS_UNLINK, unix.SYS_MKDIR, unix.SYS_RMDIR, unix.SYS_LINK,
	},
	metadataCall: {unix.SYS_STAT, unix.SYS_LSTAT, unix.SYS_ACCESS},
	epollCall:    {unix.SYS_EPOLL_WAIT},
	pollCall:     {unix.SYS_POLL, unix.SYS_SELECT},
	childCall:    {unix.SYS_VFORK},
}
