//go:build arm64

package syscalls

// legacyCalls is empty, because arm64 has none of the system calls that newer ones have replaced.
var legacyCalls map[Class][]int
