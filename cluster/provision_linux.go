package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"syscall"

	"brownout/cluster/internal/sandbox"
	"brownout/cluster/network"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
	"brownout/internal/sys/cgroup"
)

// newSandboxSpec returns the description of n's sandbox. hosts is the content of the cluster's hosts file.
func (c *Cluster) newSandboxSpec(n *Node, hosts string) sandbox.Spec {
	f, isExternal := n.sandboxOptions()
	s := sandbox.Spec{
		Name: n.name, Dir: n.dir, Disk: c.cfg.Disk, TrappedOps: c.cfg.Trap,
		Pass: c.cfg.Passthrough && !c.cfg.NoFsyncFilter, ServesFsync: c.servesFsync(),
		UseLoopDevice:  c.cfg.Loop,
		TrackedChanges: c.cfg.Keep, HostsFile: extraHostsLines(f) + hosts, HostPaths: f.Show, Image: f.Image,
		UID:      n.sandbox.uid,
		Hostname: cmp.Or(f.Hostname, n.name), IsExternalProgram: isExternal, Container: n.sandbox.container,
		TmpBytes: cmp.Or(f.TmpBytes, DefaultTmpBytes), ShmBytes: cmp.Or(f.ShmBytes, DefaultShmBytes),
		DiskLimits: n.diskLimits(), CPUs: n.sandbox.cpus, WatchFiles: c.cfg.WatchFiles, Files: n.Resources().Files,
		SkipHostSync: c.cfg.LeanDisk && c.cfg.Block == "",
	}
	if isExternal { // the built-in kvserver sees no cgroup, so that its Go runtime does not adapt to a CPU fault
		s.Cgroups = n.sandbox.cgroup.Views()
	}
	return s
}

// extraHostsLines returns the lines that a target adds to its nodes' /etc/hosts.
func extraHostsLines(f Furniture) (lines string) {
	for _, line := range f.ExtraHosts {
		lines += line + "\n"
	}
	return lines
}

// makeContainers validates the nodes' containers and creates their shared volumes.
func (c *Cluster) makeContainers() error {
	probe := sync.OnceValue(checkContainerSupport)
	for _, n := range c.allNodes {
		f, _ := n.sandboxOptions()
		if f.Container == nil {
			continue
		}
		if c.cfg.simulateNoFreeUIDs {
			return userNamespaceError(syscall.EPERM)
		}
		if err := probe(); err != nil {
			return err
		}
		names := extraHostsLines(f) + clusterHostsFile(c.allNodes, countNumberedNodes(c.cfg.Groups))
		spec, err := newContainerSpec(f, cmp.Or(f.Hostname, n.name), names, c.cfg.Dir)
		if err == nil {
			err = makeSharedMounts(spec)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", n.name, err)
		}
		n.sandbox.container = spec
	}
	return nil
}

// makeDirs gives each node a user ID and creates its directories. If the host has no free user IDs, all nodes run as
// root without capabilities.
func (c *Cluster) makeDirs() error {
	if err := c.makeContainers(); err != nil {
		return err
	}
	c.setMechanism("uid", fmt.Sprintf("own, from %d", uidBase))
	for i, n := range c.allNodes {
		uid := uidBase + i
		if n.sandbox.container != nil {
			uid = ContainerIDBase
		}
		err := n.makeDirs(uid)
		if c.cfg.simulateNoFreeUIDs {
			err = syscall.EPERM
		}
		if errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.EPERM) {
			c.setMechanism("uid", fmt.Sprintf("root without capabilities (%v)", err))
			for _, n := range c.allNodes {
				if err := n.makeDirs(0); err != nil {
					return err
				}
			}
			return nil
		}
		if err != nil {
			return err
		}
	}
	return c.moveContainerFilesToDisks()
}

// makeCgroups makes the cgroups of the run and of its nodes.
func (c *Cluster) makeCgroups() (err error) {
	host, err := cgroup.Discover()
	if err != nil {
		return err
	}
	c.setMechanism("cgroup", string(host.Mode()))
	if c.runCgroup, err = host.Create(c.owner.String()); err != nil {
		return err
	}
	if !c.cfg.Parallel {
		c.raisePriority()
	}
	for _, n := range c.allNodes {
		n.sandbox.pendingReplies = map[int]chan sandbox.Response{}
		if n.sandbox.cgroup, err = c.runCgroup.Child(n.name); err != nil {
			return err
		}
		if err := n.sandbox.cgroup.SetBaseline(cgroup.Baseline(n.Limits())); err != nil {
			return fmt.Errorf("limits of %s: %w", n.name, err)
		}
	}
	return nil
}

// clusterHostsFile returns the content of /etc/hosts for the sandboxes, which lists all nodes and the client.
func clusterHostsFile(nodes []*Node, client int) string {
	return string(appendHost(HostsFile(nodes), network.IP4(client), network.IP6(client), ClientName))
}

// Resources returns the resource limits that [Config.Resources] sets for the node.
func (n *Node) Resources() plan.Resources {
	if n.sandbox.cluster == nil {
		return plan.Resources{}
	}
	return n.sandbox.cluster.cfg.Resources.Of(n.name, n.group.Name)
}

// Limits returns the resource limits that the node has while no fault is active. Each is the lower of its container's
// limit and the limit in [Node.Resources].
func (n *Node) Limits() Limits {
	f, _ := n.sandboxOptions()
	l := f.Limits
	r := n.Resources()
	l.CPUs = tighterLimit(l.CPUs, r.CPU/100)
	l.MemoryBytes = tighterLimit(l.MemoryBytes, r.MemoryBytes)
	return l
}

// tighterLimit returns the lower of two limits, where 0 means no limit.
func tighterLimit[T int64 | float64](a, b T) T {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// diskLimits returns the latency, IOPS and bandwidth limits that the node's disk has without faults.
func (n *Node) diskLimits() faultfs.Volume {
	r := n.Resources()
	return faultfs.Volume{Latency: r.Latency, IOPS: r.IOPS, Bandwidth: r.Bandwidth}
}
