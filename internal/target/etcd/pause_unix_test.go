//go:build unix

package etcd

import (
	"os"
	"syscall"
)

// pauseProcess sends SIGSTOP to a child process, and waits until all its threads have stopped.
func pauseProcess(p *os.Process) error {
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	_, err := syscall.Wait4(p.Pid, nil, syscall.WUNTRACED, nil)
	return err
}
