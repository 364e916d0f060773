package program

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"brownout/internal/sys/sched"
)

// own has a client program end with the load generator.
func own(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }

// niceness of client programs: that of the load generator's own clients.
const niceness = -10

// ordinary takes from a client program the real-time priority that the load generator may have:
// one that computed for long would stop the nodes.
func ordinary(pid int) {
	if err := sched.Ordinary(pid, niceness); err != nil {
		fmt.Fprintln(os.Stderr, "load: cannot reset the client's priority:", err)
	}
}
