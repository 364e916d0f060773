package telemetry

import (
	"bytes"
	"fmt"

	"brownout/internal/sys/proc"
)

// ownTracerArgs ends the command line of the tracer with which brownout delays a node's functions.
const ownTracerArgs = "_init\x00--tracer\x00"

// isStopped reports whether a process whose main thread has the given state is stopped as a whole. A debugger stops all
// threads. brownout's tracer holds only the thread at a breakpoint, which then merely waits in its function.
func isStopped(pid int, state byte) bool {
	if state != 't' {
		return state == 'T'
	}
	read := func(pid int, name string) []byte {
		b, _ := proc.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, name)) // empty after an exit, or without permission
		return b
	}

	stack, syscall := read(pid, "stack"), read(pid, "syscall")
	status, err := proc.ReadStatus(pid)
	if err != nil || status.State != 't' {
		return false // the stop has ended
	}
	hasOwnTracer := bytes.HasSuffix(read(status.TracerPID, "cmdline"), []byte(ownTracerArgs))
	return !hasOwnTracer || isGroupStop(stack, syscall)
}

// isGroupStop reports whether a signal such as SIGSTOP caused a ptrace stop, given the thread's files in /proc. If the
// kernel's stack does not show that, an interrupted system call does, because a breakpoint interrupts none.
func isGroupStop(stack, syscall []byte) bool {
	isInSyscall := len(syscall) > 0 && '0' <= syscall[0] && syscall[0] <= '9'
	return isInSyscall || bytes.Contains(stack, []byte("do_jobctl_trap"))
}
