package cpu

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"sync/atomic"
	"syscall"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/tenant"
)

// SpinMain is the main function of "brownout _spin", a busy loop. The process reports that it is ready, and starts the
// loop when it reads a line from stdin. It exits when stdin is closed. With -wait it idles instead.
func SpinMain(args []string) int {
	fs := flag.NewFlagSet("_spin", flag.ContinueOnError)
	threads := fs.Int("threads", 1, "number of threads")
	wait := fs.Bool("wait", false, "idle until stdin is closed")
	uptime := fs.Bool("uptime", false, "only print CLOCK_MONOTONIC in nanoseconds")
	if err := fs.Parse(args); err != nil {
		return 2
	}
	if *uptime {
		fmt.Println(fault.Monotonic())
		return 0
	}
	if *wait {
		_, _ = io.Copy(io.Discard, os.Stdin)
		return 0
	}
	fmt.Print(spinnerReadyLine)
	if _, err := os.Stdin.Read(make([]byte, 1)); err != nil {
		return 1
	}

	var isDone atomic.Bool
	defer isDone.Store(true)
	runtime.GOMAXPROCS(*threads + 1)
	for range *threads {
		go func() {
			for !isDone.Load() {
			}
		}()
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
	return 0
}

// spinnerReadyLine is the line that the busy-loop process prints when it has started up and waits for the signal to
// begin.
const spinnerReadyLine = "ready\n"

// startBusyLoop makes a node demand CPU time, by running busy threads in its cgroup and on its CPUs. They take that
// time from the node, so use them only while no timing is judged. The same goroutine must call stop.
func startBusyLoop(exe string, n *cluster.Node, threads int) (stop func(), err error) {
	cmd := exec.Command(exe, "_spin", "-threads", strconv.Itoa(threads))
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}

	runtime.LockOSThread() // Pdeathsig is tied to this thread
	if err := cmd.Start(); err != nil {
		runtime.UnlockOSThread()
		return nil, fmt.Errorf("start a busy loop: %w", err)
	}
	stop = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // the error only reports the kill
		runtime.UnlockOSThread()
	}

	// The process starts up outside the cgroup. That takes 40 ms of CPU time, or seconds under a quota of 1%.
	_, err = io.ReadFull(out, make([]byte, len(spinnerReadyLine)))
	if err == nil {
		err = errors.Join(n.Group().Add(cmd.Process.Pid), copyNodeAffinity(cmd.Process.Pid, n))
	}
	if err == nil {
		_, err = io.WriteString(in, "\n")
	}
	if err != nil {
		stop()
		return nil, fmt.Errorf("start a busy loop: %w", err)
	}
	return stop, nil
}

// BusyThreadsFor returns the smallest number of busy threads that together demand more than percent of a CPU on a
// shared host. More threads would reduce accuracy: each thread overruns the quota by up to a timer tick per period,
// which the kernel subtracts from later periods.
func BusyThreadsFor(percent float64) int {
	return min(int(percent/60)+1, NumUsableCPUs())
}

// NumUsableCPUs returns the number of CPUs that this process may use.
func NumUsableCPUs() int { return len(tenant.UsableCPUs()) }
