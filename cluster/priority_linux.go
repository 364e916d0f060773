package cluster

import (
	"sync"
	"time"

	"brownout/internal/sys/cgroup"
	"brownout/internal/undo"
)

// These are the weights of brownout's cgroups, as multiples of the weight of one host process.
const (
	// nodesWeight is for the nodes and the faults. Much more would starve the kernel threads that fsyncs wait for.
	nodesWeight = 8
	// supervisorWeight is for the load, the link emulator, slowfs and this process. They stand for other machines.
	supervisorWeight         = 12
	parallelSupervisorWeight = 3 // each of the parallel clusters has the weight 1
)

// supervisor is the cgroup of this process while it has a cluster. Its helper processes inherit it.
var supervisor struct {
	sync.Mutex
	group    *cgroup.SupervisorGroup
	clusters int
}

func supervisorGroupName(o undo.Owner) string {
	o.ID = cgroup.SupervisorID
	return o.String()
}

// joinSupervisorGroup moves this process into a cgroup of its own, or records why it stays in the caller's.
func (c *Cluster) joinSupervisorGroup() error {
	supervisor.Lock()
	defer supervisor.Unlock()

	if supervisor.clusters == 0 {
		weight := supervisorWeight
		if c.cfg.Parallel {
			weight = parallelSupervisorWeight
		}
		group, err := cgroup.JoinSupervisorGroup(supervisorGroupName(c.owner), weight*cgroup.DefaultShares)
		if err != nil {
			c.setMechanism("cpu weight", "the caller's: "+err.Error())
			return nil
		}
		supervisor.group = group
	}
	supervisor.clusters++
	c.hasSupervisorGroup = true

	// The reaper must outlive the group. It also represents the run in the caller's cgroup; see job_linux.go.
	return supervisor.group.Release(c.reaper.cmd.Process.Pid)
}

// leaveSupervisorGroup moves this process back to the caller's cgroup, if this is its last cluster.
func (c *Cluster) leaveSupervisorGroup() error {
	if !c.hasSupervisorGroup {
		return nil
	}
	supervisor.Lock()
	defer supervisor.Unlock()

	supervisor.clusters--
	if supervisor.clusters > 0 {
		return nil
	}
	return supervisor.group.Remove()
}

// raisePriority gives the run's cgroup priority over its siblings for the CPUs and the disks. Faults act inside that
// cgroup, so their intensities do not change. Without the priority, the run only measures more interference.
func (c *Cluster) raisePriority() {
	if err := c.runCgroup.MultiplyIOWeight(nodesWeight); err != nil {
		c.setMechanism("io weight", err.Error())
	}
	if !c.hasSupervisorGroup {
		return // the nodes would starve brownout itself
	}
	if err := c.runCgroup.SetCPUShares(max(nodesWeight, len(c.allNodes)) * cgroup.DefaultShares); err != nil {
		c.setMechanism("cpu weight", err.Error())
	}
}

// SampleInterval returns the time between two samples that an ordinary run takes at the given interval. Parallel
// clusters measure no latency, and leave more CPU time to their nodes.
func (c *Cluster) SampleInterval(ordinary time.Duration) time.Duration {
	const parallelFactor = 3
	if c != nil && c.cfg.Parallel {
		return parallelFactor * ordinary
	}
	return ordinary
}

// IsParallel reports whether other clusters share this cluster's CPUs; see [Config.Parallel].
func (c *Cluster) IsParallel() bool { return c.cfg.Parallel }
