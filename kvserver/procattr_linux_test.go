package kvserver

import "syscall"

// dieWithParent returns attributes that kill a child process when the test process exits, for any reason.
func dieWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
