//go:build !linux || (!amd64 && !arm64)

package syscalls

// The system call numbers of this platform are not listed.
var commonCalls, legacyCalls map[Class][]int
