//go:build arm64

package seccomp

import "golang.org/x/sys/unix"

const auditArch = unix.AUDIT_ARCH_AARCH64

// The system calls that open or rename a file, by number. Each value holds the positions of the call's path argument
// and of its directory descriptor argument (-1 if the call has none and uses the working directory).
var (
	Opens   = map[int]Path{unix.SYS_OPENAT: {1, 0}, unix.SYS_OPENAT2: {1, 0}}
	Renames = map[int]Path{unix.SYS_RENAMEAT: {1, 0}, unix.SYS_RENAMEAT2: {1, 0}}
)
