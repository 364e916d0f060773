package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"brownout/cluster/internal/sandbox"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/proc"
)

// brownout's own processes are pinned to their CPUs through the affinity of this process, which its children inherit. A
// node is pinned through the affinity of the thread that starts its programs; see spawn.

// cpuClaims records the CPU assignments of this process's clusters, which share the CPUs. While it holds any
// assignment, clusters of other processes cannot pin their nodes to the same CPUs.
var cpuClaims struct {
	sync.Mutex
	lock io.Closer // see lockCPUs
	// testbedCPUs holds the CPUs that each cluster leaves for brownout's own processes.
	testbedCPUs map[*Cluster][]int
}

// assignCPUs assigns CPUs to the nodes and moves this process to the remaining CPUs, or records why it cannot.
func (c *Cluster) assignCPUs() {
	allowed := proc.AllowedCPUs()
	c.placement = run.Placement{Allowed: plan.FormatCPUs(allowed)}
	for _, n := range c.allNodes {
		n.sandbox.cpus = allowed
	}
	l, err := c.planCPULayout(allowed)
	if err == nil {
		err = c.claimCPUs(l.testbed)
	}
	if err != nil {
		c.placement.Why = err.Error()
		return
	}
	c.placement.Testbed = plan.FormatCPUs(l.testbed)
	for i, n := range c.allNodes {
		n.sandbox.cpus, n.numDedicatedCPUs = l.nodes[i], len(l.nodes[i])
	}
}

func (c *Cluster) planCPULayout(allowed []int) (cpuLayout, error) {
	switch {
	case c.cfg.Unplaced != "":
		return cpuLayout{}, errors.New(c.cfg.Unplaced)
	case !c.cfg.Place:
		return cpuLayout{}, errors.New("not requested")
	}
	minCPUs := 1
	for _, n := range c.allNodes {
		minCPUs = max(minCPUs, int(math.Ceil(n.Limits().CPUs)))
	}
	return assignCores(readCores("/sys/devices/system/cpu", allowed), len(c.allNodes), minCPUs)
}

// readCores groups CPUs into cores. A CPU whose topology is unknown is a core of its own.
func readCores(dir string, cpus []int) (cores []physicalCore) {
	index := map[string]int{}
	for _, cpu := range cpus {
		at := filepath.Join(dir, "cpu"+strconv.Itoa(cpu))
		siblings, err := os.ReadFile(filepath.Join(at, "topology/thread_siblings_list"))
		if i, ok := index[string(siblings)]; ok && err == nil {
			cores[i].cpus = append(cores[i].cpus, cpu)
			continue
		}
		c := physicalCore{cpus: []int{cpu}}
		if links, _ := filepath.Glob(filepath.Join(at, "node[0-9]*")); links != nil {
			c.numaNode, _ = strconv.Atoi(strings.TrimPrefix(filepath.Base(links[0]), "node"))
		}
		index[string(siblings)] = len(cores)
		cores = append(cores, c)
	}
	return cores
}

// claimCPUs moves this process to the CPUs in testbed. It fails if another process has pinned a cluster to the same
// CPUs.
func (c *Cluster) claimCPUs(testbed []int) error {
	cpuClaims.Lock()
	defer cpuClaims.Unlock()
	if cpuClaims.lock == nil {
		lock, err := lockCPUs(proc.AllowedCPUs())
		if err != nil {
			return fmt.Errorf("another cluster on this host has these CPUs (%w)", err)
		}
		cpuClaims.lock = lock
		cpuClaims.testbedCPUs = map[*Cluster][]int{}
	}
	cpuClaims.testbedCPUs[c] = testbed
	if err := pinToUnassignedCPUs(); err != nil {
		delete(cpuClaims.testbedCPUs, c)
		return errors.Join(err, pinToUnassignedCPUs())
	}
	return nil
}

// lockCPUs takes a lock on each of the CPUs, which ends with this process. It locks bytes of the user namespace's file,
// which the host and its privileged containers share.
func lockCPUs(cpus []int) (io.Closer, error) {
	f, err := os.Open("/proc/self/ns/user")
	if err != nil {
		return nil, err
	}

	for _, cpu := range cpus {
		// The file is read-only, so take a shared lock, and then look for another holder.
		own := unix.Flock_t{Type: unix.F_RDLCK, Start: int64(cpu), Len: 1}
		other := unix.Flock_t{Type: unix.F_WRLCK, Start: int64(cpu), Len: 1}
		err := errors.Join(unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &own), unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &other))
		if err != nil || other.Type != unix.F_UNLCK {
			f.Close()
			return nil, cmp.Or(err, fmt.Errorf("CPU %d is locked", cpu))
		}
	}
	return f, nil
}

// releaseCPUs lets this process use the CPUs of the cluster's nodes again.
func (c *Cluster) releaseCPUs() error {
	cpuClaims.Lock()
	defer cpuClaims.Unlock()
	if cpuClaims.testbedCPUs[c] == nil {
		return nil
	}
	delete(cpuClaims.testbedCPUs, c)
	return pinToUnassignedCPUs()
}

// pinToUnassignedCPUs moves this process to the CPUs that are assigned to no node. Every layout leaves at least the
// first core.
func pinToUnassignedCPUs() error {
	cpus := proc.AllowedCPUs()
	for _, testbed := range cpuClaims.testbedCPUs {
		cpus = slices.DeleteFunc(cpus, func(cpu int) bool { return !slices.Contains(testbed, cpu) })
	}
	if len(cpuClaims.testbedCPUs) == 0 {
		cpuClaims.lock.Close()
		cpuClaims.lock = nil
	}
	return proc.PinToCPUs(os.Getpid(), cpus)
}

// Placement returns the CPUs of brownout's own processes and of each pinned node; see [Config.Place]. Those of a
// running node are read from the kernel.
func (c *Cluster) Placement() run.Placement {
	p := c.placement
	for _, n := range c.allNodes {
		cpus := plan.FormatCPUs(n.readAffinity())
		if n.OwnCPUs() == 0 && cpus == p.Allowed {
			continue
		}
		if p.Nodes == nil {
			p.Nodes = map[string]string{}
		}
		p.Nodes[n.name] = cpus
	}
	return p
}

// readAffinity returns the CPUs on which any of the node's processes may run, or its usual ones while it has none.
func (n *Node) readAffinity() (all []int) {
	pids, _ := n.Pids()
	for _, pid := range pids {
		cpus, _ := proc.Affinity(pid) // the process may have exited
		all = append(all, cpus...)
	}
	if all == nil {
		return n.CPUs()
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// CPUs returns the CPUs on which the node runs when no fault is active.
func (n *Node) CPUs() []int { return slices.Clone(n.sandbox.cpus) }

// SetCPUs changes [Node.CPUs] for the programs that the node starts from now on. Call it before any fault.
func (n *Node) SetCPUs(ctx context.Context, cpus []int) error {
	n.sandbox.cpus = slices.Clone(cpus)
	_, err := n.sandbox.call(ctx, sandbox.Request{Verb: sandbox.VerbSetCPUs, CPUs: cpus})
	return err
}
