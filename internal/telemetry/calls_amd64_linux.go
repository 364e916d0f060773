//go:build amd64

package telemetry

import "golang.org/x/sys/unix"

// Legacy system calls that newer architectures, such as arm64, do not have.
var (
	legacyFileSyscalls = []int{
		unix.SYS_OPEN, unix.SYS_CREAT, unix.SYS_RENAME, unix.SYS_UNLINK, unix.SYS_MKDIR, unix.SYS_RMDIR, unix.SYS_LINK,
		unix.SYS_SYMLINK,
		unix.SYS_STAT, unix.SYS_LSTAT, unix.SYS_GETDENTS,
	}
	legacyPollSyscalls = []int{unix.SYS_EPOLL_WAIT, unix.SYS_POLL, unix.SYS_SELECT}
)
