package console

import (
	"bytes"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"brownout/internal/sys/proc"
)

// GitHub's runner cancels a step by signalling only its shell. Unless the step uses exec, that shell dies and leaves
// its command running, and the runner's user cannot kill a process of root.

const stepPollInterval = 200 * time.Millisecond

// stepVariable is set for a step's processes, but not for the runner's own.
const stepVariable = "GITHUB_OUTPUT="

// endWithCIStep sends SIGTERM to this process if the shell of its GitHub step dies while it waits for this process.
// Call it before SIGINT gets a handler.
func endWithCIStep() {
	// A shell starts a background command with SIGINT ignored. Such a command may be meant to outlive its step.
	if signal.Ignored(syscall.SIGINT) {
		return
	}

	// sudo removes the variable from this process, so look at its ancestors.
	chain := ancestry()
	shell := 0
	for i, pid := range chain {
		if hasStepVariable(pid) {
			shell = i
		}
	}
	if shell == 0 {
		return
	}

	go func() {
		if awaitOrphaning(chain[shell-1], chain[shell]) {
			_ = syscall.Kill(os.Getpid(), syscall.SIGTERM) // a process may always signal itself
		}
	}()
}

// awaitOrphaning reports whether the shell dies before its command. If the command ends first, it has left this process
// running on purpose.
func awaitOrphaning(command, shell int) bool {
	for poll := time.Tick(stepPollInterval); ; <-poll {
		chain := ancestry()
		if !slices.Contains(chain, shell) {
			return slices.Contains(chain, command)
		}
	}
}

// ancestry returns the PID of this process, that of its parent, and so on.
func ancestry() (pids []int) {
	for pid := os.Getpid(); pid > 0; {
		stat, err := proc.ReadStat(pid)
		if err != nil {
			break
		}
		pids = append(pids, pid)
		pid = stat.PPID
	}
	return pids
}

func hasStepVariable(pid int) bool {
	environment, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid)) // that of another user may be unreadable
	return slices.ContainsFunc(bytes.Split(environment, []byte{0}), func(variable []byte) bool {
		return bytes.HasPrefix(variable, []byte(stepVariable))
	})
}
