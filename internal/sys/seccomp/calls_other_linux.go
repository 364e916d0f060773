//go:build !amd64 && !arm64

package seccomp

const auditArch = 0 // unsupported architecture: no system call is intercepted

// Opens and Renames are empty, because the system call numbers of this architecture are unknown.
var Opens, Renames map[int]Path
