package tenant

import (
	"bytes"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A stallSetting is a buffer for the start of memory.oom_control (cgroup v1) or memory.high (v2), which the memory
// probe inherits as file descriptor 3.
type stallSetting [32]byte

// blocksAllocations reports whether the cgroup is set to block allocations. It neither allocates nor enters the Go
// scheduler. A failed read counts as a stall, because the kernel may lack the memory for it.
func (s *stallSetting) blocksAllocations() bool {
	_, _, errno := unix.RawSyscall6(unix.SYS_PREAD64, 3, uintptr(unsafe.Pointer(s)), uintptr(len(s)), 0, 0, 0)
	return errno != 0 || s[0] == '0' || bytes.HasPrefix(s[:], []byte("oom_kill_disable 1"))
}
