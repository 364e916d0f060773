//go:build unix

package etcd

import (
	"os"
	"syscall"
)

// pause stops a process with SIGSTOP.
func pause(p *os.Process) error { return p.Signal(syscall.SIGSTOP) }
