package kvserver

import "syscall"

// killWithParentAttr returns attributes that kill a child process when the test process exits, for any reason.
func killWithParentAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}
