package program

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
)

// tryExec reports whether the kernel can execute a file, and returns the interpreters that the kernel loads for it.
// Only trying gives a reliable answer: a container does not see the host's binfmt_misc handlers, and the kernel accepts
// some invalid ELF headers.
//
// No instruction of the program runs. The traced child stops at the end of execve(2), and is killed there.
func tryExec(path string) (interpreters []string, executes bool) {
	runtime.LockOSThread() // This thread is the tracer, and the child dies with it.
	defer runtime.UnlockOSThread()
	child, err := os.StartProcess(path, []string{path}, &os.ProcAttr{
		Env: []string{},
		Sys: &syscall.SysProcAttr{Ptrace: true, Pdeathsig: syscall.SIGKILL, Setpgid: true},
	})
	if err != nil {
		return nil, false
	}
	defer func() {
		_ = child.Kill()
		_, _ = child.Wait()
	}()
	var status syscall.WaitStatus
	for err = syscall.EINTR; err == syscall.EINTR; {
		_, err = syscall.Wait4(child.Pid, &status, 0, nil)
	}
	if err != nil || !status.Stopped() || status.StopSignal() != syscall.SIGTRAP {
		return nil, false
	}
	// The list of interpreters is best effort, so ignore an error.
	cmdline, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", child.Pid))
	for arg := range strings.SplitSeq(string(cmdline), "\x00") {
		if filepath.IsAbs(arg) && arg != path {
			interpreters = append(interpreters, arg)
		}
	}
	return interpreters, true
}
