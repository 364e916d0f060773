package tenant

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/sys/proc"
)

var (
	ParseCPUs  = plan.ParseCPUs
	FormatCPUs = plan.FormatCPUs
)

// UsableCPUs returns the CPUs that this process may use.
func UsableCPUs() []int {
	var set unix.CPUSet
	var cpus []int
	if err := unix.SchedGetaffinity(0, &set); err == nil {
		for c := range 8 * len(set) * 8 {
			if set.IsSet(c) {
				cpus = append(cpus, c)
			}
		}
	}
	if cpus == nil {
		cpus = []int{0}
	}
	return cpus
}

// SetAffinity pins all threads of a node to CPUs.
func SetAffinity(n *cluster.Node, cpus []int) error {
	pids, err := n.Pids()
	if err != nil {
		return err
	}
	for _, pid := range pids {
		if err := PinProcess(pid, cpus); err != nil {
			return fmt.Errorf("pin %s to CPUs %s: %w", n.Name(), FormatCPUs(cpus), err)
		}
	}
	return nil
}

// PinProcess pins all threads of a process to CPUs, including threads that start meanwhile.
func PinProcess(pid int, cpus []int) error {
	var set unix.CPUSet
	for _, c := range cpus {
		set.Set(c)
	}
	done := map[int]bool{}
	for fresh := true; fresh; {
		fresh = false
		tids, err := proc.Threads(pid)
		if errors.Is(err, os.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		for _, tid := range tids {
			if done[tid] {
				continue
			}
			done[tid], fresh = true, true
			if err := unix.SchedSetaffinity(tid, &set); err != nil && !errors.Is(err, unix.ESRCH) {
				return os.NewSyscallError("sched_setaffinity", err)
			}
		}
	}
	return nil
}

// StrayCPUs returns the affinity of a node's thread that may run outside want, or "" if there is none.
func StrayCPUs(n *cluster.Node, want []int) string {
	pids, _ := n.Pids() // it may have no process just now
	for _, pid := range pids {
		if pid == n.InitPid() || !InBox(n, pid) { // who starts it, or a probe of another fault
			continue
		}
		tids, _ := proc.Threads(pid)
		for _, tid := range tids {
			if cpus, err := Affinity(tid); err == nil && slices.ContainsFunc(cpus, func(c int) bool { return !slices.Contains(want, c) }) {
				return FormatCPUs(cpus)
			}
		}
	}
	return ""
}

// InBox reports whether a process is in a node's PID namespace, unlike probes, which only share its cgroup.
func InBox(n *cluster.Node, pid int) bool {
	own, err1 := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", n.InitPid()))
	its, err2 := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", pid))
	return err1 == nil && err2 == nil && own == its
}

// Affinity returns those of [UsableCPUs] on which a thread may run.
func Affinity(tid int) (cpus []int, err error) {
	var set unix.CPUSet
	if err := unix.SchedGetaffinity(tid, &set); err != nil {
		return nil, err
	}
	for _, c := range UsableCPUs() {
		if set.IsSet(c) {
			cpus = append(cpus, c)
		}
	}
	return cpus, nil
}
