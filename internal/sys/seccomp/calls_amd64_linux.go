//go:build amd64

package seccomp

import "golang.org/x/sys/unix"

const auditArch = unix.AUDIT_ARCH_X86_64

// The system calls that open or rename a file, by number. Each value holds the positions of the call's path argument
// and of its directory descriptor argument (-1 if the call has none and uses the working directory).
var (
	Opens = map[int]Path{
		unix.SYS_OPENAT: {1, 0}, unix.SYS_OPENAT2: {1, 0}, unix.SYS_OPEN: {0, -1},
		unix.SYS_CREAT: {0, -1},
	}
	Renames = map[int]Path{unix.SYS_RENAMEAT: {1, 0}, unix.SYS_RENAMEAT2: {1, 0}, unix.SYS_RENAME: {0, -1}}
)
