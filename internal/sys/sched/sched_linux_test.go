package sched

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
)

const childEnv = "BROWNOUT_TEST_CHILD"

func TestMain(m *testing.M) {
	if os.Getenv(childEnv) == "" {
		os.Exit(m.Run())
	}
	if err := runChildChecks(); err != nil {
		os.Stderr.WriteString(err.Error())
		os.Exit(1)
	}
}

// The test checks that new threads inherit real-time priority, that a thread that never sleeps causes SIGXCPU, and that
// [SetNormal] restores normal scheduling. It uses a child process, because the priority applies to all threads.
func TestRealTimePriorityCanBeSetAndReverted(t *testing.T) {
	needs.Host(t, needs.Root)
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe")
	// Disable asynchronous preemption: a preempted thread may sleep, which resets its RLIMIT_RTTIME count.
	cmd.Env = append(os.Environ(), childEnv+"=1", "GODEBUG=asyncpreemptoff=1", "GOMAXPROCS=4")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	switch out, err := cmd.CombinedOutput(); {
	case strings.Contains(string(out), unix.EPERM.Error()):
		t.Skipf("needs leave to have real-time priority: %s", out)
	case err != nil:
		t.Fatalf("%v: %s", err, out)
	}
}

func runChildChecks() error {
	busy := make(chan os.Signal, 1)
	signal.Notify(busy, syscall.SIGXCPU)
	if err := SetRealTimePriority(1, 50*time.Millisecond, false); err != nil {
		return err
	}
	var signalled atomic.Bool
	go func() {
		select {
		case <-busy:
			signalled.Store(true)
		case <-time.After(20 * time.Second):
			fmt.Fprintln(os.Stderr, "a thread ran for 20 seconds, and no signal came")
			os.Exit(1)
		}
	}()
	result := make(chan error)
	go func() {
		p, err := threadPolicy()
		if err == nil && p != unix.SCHED_FIFO {
			err = errors.New("a thread has no real-time priority")
		}
		for err == nil && !signalled.Load() {
		}
		result <- err
	}()
	if err := <-result; err != nil {
		return err
	}
	if err := SetNormal(-5); err != nil {
		return err
	}
	runtime.LockOSThread()
	attr, err := unix.SchedGetAttr(0, 0)
	if err != nil || attr.Policy != unix.SCHED_NORMAL || attr.Nice != -5 {
		return errors.Join(err, errors.New("a thread is not an ordinary one of niceness -5"))
	}
	return nil
}

func threadPolicy() (uint32, error) {
	attr, err := unix.SchedGetAttr(0, 0)
	if err != nil {
		return 0, err
	}
	return attr.Policy, nil
}
