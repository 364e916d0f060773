package tenant

import (
	"fmt"
	"os"
	"slices"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/sys/proc"
)

var (
	ParseCPUs  = plan.ParseCPUs
	FormatCPUs = plan.FormatCPUs
)

// UsableCPUs returns the CPUs that the testbed and the nodes may use.
func UsableCPUs() []int { return proc.AllowedCPUs() }

// SetAffinity pins all threads of a node to CPUs.
func SetAffinity(n *cluster.Node, cpus []int) error {
	pids, err := n.Pids()
	if err != nil {
		return err
	}
	for _, pid := range pids {
		if err := proc.PinToCPUs(pid, cpus); err != nil {
			return fmt.Errorf("pin %s to CPUs %s: %w", n.Name(), FormatCPUs(cpus), err)
		}
	}
	return nil
}

// UnexpectedAffinity finds a thread of a node that may run on CPUs outside want, and returns that thread's CPU list. It
// returns "" if there is no such thread.
func UnexpectedAffinity(n *cluster.Node, want []int) string {
	pids, _ := n.Pids() // an error means that the node has no process at the moment
	for _, pid := range pids {
		if pid == n.InitPid() || !InNodePIDNamespace(n, pid) { // skip the node's init and the probes of other faults
			continue
		}
		tids, _ := proc.Threads(pid)
		for _, tid := range tids {
			cpus, err := proc.Affinity(tid)
			if err == nil && slices.ContainsFunc(cpus, func(c int) bool { return !slices.Contains(want, c) }) {
				return FormatCPUs(cpus)
			}
		}
	}
	return ""
}

// InNodePIDNamespace reports whether a process is in a node's PID namespace. That is true of the node's own processes,
// but not of probes, which only share the node's cgroup.
func InNodePIDNamespace(n *cluster.Node, pid int) bool {
	nodeNS, err1 := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", n.InitPid()))
	processNS, err2 := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", pid))
	return err1 == nil && err2 == nil && nodeNS == processNS
}
