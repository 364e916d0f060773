package program

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"brownout/internal/sys/sched"
)

// killOnExit makes the kernel kill a client program when the load generator exits.
func killOnExit(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }

// dropRealtimePriority removes the real-time priority that a client program may inherit from the load generator. With
// that priority, a CPU-bound client would starve the nodes.
func dropRealtimePriority(pid int) {
	if err := sched.SetChildNormal(pid); err != nil {
		fmt.Fprintln(os.Stderr, "load: cannot reset the client's priority:", err)
	}
}
