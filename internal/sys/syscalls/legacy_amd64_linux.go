//go:build amd64

package syscalls

import "golang.org/x/sys/unix"

// legacyCalls lists the system calls that amd64 has and newer architectures lack.
var legacyCalls = map[Class][]int{
	File: {
		unix.SYS_OPEN, unix.SYS_CREAT, unix.SYS_RENAME, unix.SYS_UNLINK, unix.SYS_MKDIR, unix.SYS_RMDIR, unix.SYS_LINK,
		unix.SYS_SYMLINK,
	},
	Metadata: {unix.SYS_STAT, unix.SYS_LSTAT, unix.SYS_ACCESS, unix.SYS_GETDENTS},
	Epoll:    {unix.SYS_EPOLL_WAIT},
	Poll:     {unix.SYS_POLL, unix.SYS_SELECT},
	Child:    {unix.SYS_VFORK},
}
