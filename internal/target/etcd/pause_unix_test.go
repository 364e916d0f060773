//go:build unix

package etcd

import (
	"os"
	"syscall"
)

// pauseProcess stops a process with SIGSTOP.
func pauseProcess(p *os.Process) error { return p.Signal(syscall.SIGSTOP) }
