package proc

import (
	"bytes"
	"fmt"
)

// IsInGroupStop reports whether a signal such as SIGSTOP, and not a breakpoint, caused a thread's ptrace stop.
func IsInGroupStop(tid int) bool {
	// Both files are empty after an exit, or without permission.
	stack, _ := ReadFile(fmt.Sprintf("/proc/%d/stack", tid))
	syscall, _ := ReadFile(fmt.Sprintf("/proc/%d/syscall", tid))
	return isGroupStop(stack, syscall)
}

// isGroupStop decides from a thread's files in /proc. If the kernel's stack does not show the stop, an interrupted
// system call does, because a breakpoint interrupts none.
func isGroupStop(stack, syscall []byte) bool {
	isInSyscall := len(syscall) > 0 && '0' <= syscall[0] && syscall[0] <= '9'
	return isInSyscall || bytes.Contains(stack, []byte("do_jobctl_trap"))
}
