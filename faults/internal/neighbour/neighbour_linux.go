package neighbour

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/cluster/network"
	"brownout/faults/internal/cpu"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/membership"
	"brownout/faults/internal/tenant"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/netns"
	"brownout/internal/sys/proc"
)

func (b *Bench) probeCPUController(version int) error {
	try := func(g *cgroup.Group) error { return g.SetCPUQuota(50, cpuQuotaPeriod) }
	return tenant.ProbeController(b.Bench, "neighbour.noisy", "cpu", version, try)
}

const (
	// the period is short, so that the neighbour's threads alternate with the nodes often
	cpuQuotaPeriod   = 20 * time.Millisecond
	scratchFileBytes = 64 << 20
	discardPort      = 9
)

// A loadRequest is the resource usage that a fault requests from a noisy neighbour.
type loadRequest struct {
	cpuPercent      float64 // the CPU usage, in percent of one CPU
	diskBytesPerSec int64   // the bytes written to disk per second
	netBitsPerSec   int64   // the bits per second sent to each node
	memoryBytes     int64
}

func loadRequestOf(d fault.Dose) (loadRequest, error) {
	param := func(key string) int64 { return int64(d.Float(key)) }
	w := loadRequest{d.Float("cpu"), param("disk_bytes_per_s"), param("net_bits_per_s"), param("memory_bytes")}
	if w == (loadRequest{}) {
		return w, errors.New("neighbour.noisy: set at least one of cpu, disk, net and memory")
	}
	if limit := 100 * float64(cpu.NumUsableCPUs()); w.cpuPercent > limit {
		return w, fmt.Errorf("cpu of %v%% exceeds this host's %v%%", w.cpuPercent, limit)
	}
	m, err := proc.ReadMemInfo()
	if err != nil {
		return w, err
	}
	if limit := int64(m.Available / 2); w.memoryBytes > limit {
		return w, fmt.Errorf("memory of %d MiB: the maximum is %d MiB, half of this host's available memory",
			w.memoryBytes>>20, limit>>20)
	}
	return w, nil
}

func (b *Bench) inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	n := &neighbour{b: b, nodes: nodes}
	if err := n.Set(ctx, d); err != nil {
		return nil, err
	}
	return n, nil
}

// A neighbour is an active neighbour.noisy fault: load processes that compete with some nodes for the host's resources.
type neighbour struct {
	b     *Bench
	nodes []*cluster.Node

	mu          sync.Mutex
	cpuGroup    *cgroup.Group // the cgroup of the CPU load; nil if there is none
	memoryGroup *cgroup.Group // the cgroup of the memory load; nil if there is none
	ioGroup     *cgroup.Group // the cgroup of the disk and network load; nil if there is none
	cpuLoads    []*tenant.LoadProcess
	diskLoad    *tenant.LoadProcess
	otherLoads  []*tenant.LoadProcess
	scratchFile *os.File
	switchPort  int // the neighbour's port on the switch; 0 means none, since port 0 belongs to a node
	netNS       *os.File

	settings membership.SettingsTracker // used by Undone to detect changes to the cgroups' limits
}

// Set stops the current load processes and starts new ones for d.
func (n *neighbour) Set(ctx context.Context, d fault.Dose) error {
	w, err := loadRequestOf(d)
	if err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	setCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.DefaultHealTimeout)
	defer cancel()
	if err := n.Heal(setCtx); err != nil {
		return err
	}
	if err := n.start(setCtx, w); err != nil {
		return errors.Join(err, n.Heal(setCtx))
	}
	n.b.active.add(n)
	return nil
}

// start creates the cgroups and starts a load process for each requested resource.
func (n *neighbour) start(ctx context.Context, w loadRequest) (err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if w.cpuPercent > 0 {
		if n.cpuGroup, err = tenant.NewLoadGroup(n.b.Bench); err != nil {
			return err
		}
		if err := n.cpuGroup.SetCPUQuota(w.cpuPercent, cpuQuotaPeriod); err != nil {
			return err
		}
		t, err := tenant.StartLoadProcess(n.b.Bench, n.cpuGroup,
			tenant.Load{BusyThreads: cpu.BusyThreadsFor(w.cpuPercent)}, nil)
		if err != nil {
			return err
		}
		n.cpuLoads = append(n.cpuLoads, t)
	}
	if w.diskBytesPerSec+w.netBitsPerSec > 0 {
		if n.ioGroup, err = n.newMemoryLimitedGroup(2 * scratchFileBytes); err != nil {
			return err
		}
	}
	if w.memoryBytes > 0 {
		if n.memoryGroup, err = n.newMemoryLimitedGroup(w.memoryBytes + scratchFileBytes); err != nil {
			return err
		}
		t, err := tenant.StartLoadProcess(n.b.Bench, n.memoryGroup, tenant.Load{ResidentBytes: w.memoryBytes}, nil)
		if err != nil {
			return err
		}
		n.otherLoads = append(n.otherLoads, t)
	}
	if w.diskBytesPerSec > 0 {
		if n.scratchFile, err = tenant.NewScratchFile(n.b.Bench, n.nodes[0], scratchFileBytes); err != nil {
			return err
		}
		if n.diskLoad, err = tenant.StartLoadProcess(n.b.Bench, n.ioGroup,
			tenant.Load{
				FileLoopBytes: scratchFileBytes, FileLoopWrites: true, FileLoopSyncs: true,
				FileLoopBytesPerSec: w.diskBytesPerSec,
			}, nil, n.scratchFile); err != nil {
			return err
		}
	}
	if w.netBitsPerSec > 0 {
		if err := n.attachToSwitch(ctx); err != nil {
			return err
		}
		for _, node := range n.nodes {
			to := net.JoinHostPort(node.ReservedAddrs()[0].String(), strconv.Itoa(discardPort))
			t, err := tenant.StartLoadProcess(n.b.Bench, n.ioGroup,
				tenant.Load{UDPAddr: to, UDPBitsPerSec: w.netBitsPerSec}, n.netNS)
			if err != nil {
				return err
			}
			n.otherLoads = append(n.otherLoads, t)
		}
	}
	for _, t := range n.allLoads() {
		if err := t.Begin(); err != nil {
			return err
		}
	}
	return nil
}

// newMemoryLimitedGroup creates a cgroup for load processes with a memory limit, so that the load cannot take more than
// that from other processes.
func (n *neighbour) newMemoryLimitedGroup(bytes int64) (*cgroup.Group, error) {
	g, err := tenant.NewLoadGroup(n.b.Bench)
	if err != nil {
		return nil, err
	}
	if err := g.SetMemoryLimit(bytes); err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return g, err
	}
	return g, nil
}

func (n *neighbour) allLoads() []*tenant.LoadProcess {
	all := slices.Concat(n.cpuLoads, n.otherLoads)
	if n.diskLoad != nil {
		all = append(all, n.diskLoad)
	}
	return all
}

// attachToSwitch creates a network namespace for the neighbour and connects it to a free switch port.
func (n *neighbour) attachToSwitch(ctx context.Context) (err error) {
	if n.netNS, err = netns.New(); err != nil {
		return err
	}
	sw := n.b.Cluster.Switch()
	taken := map[int]bool{}
	for _, p := range sw.Ports() {
		taken[p.Index] = true
	}
	client, _ := n.b.Cluster.Index(cluster.ClientName)
	for i := client + 1; i < network.MaxPorts; i++ {
		if taken[i] {
			continue
		}
		if _, err := sw.Plug(ctx, i, "tenant", n.netNS); err != nil {
			return err
		}
		n.switchPort = i
		return nil
	}
	return errors.New("the switch has no port left for the neighbour")
}

// Heal kills the load processes, and releases their cgroups, file and switch port.
func (n *neighbour) Heal(ctx context.Context) error {
	n.b.active.remove(n)
	n.mu.Lock()
	defer n.mu.Unlock()
	tenant.KillAll(n.allLoads())
	n.cpuLoads = nil
	n.otherLoads = nil
	n.diskLoad = nil
	if n.scratchFile != nil {
		n.scratchFile.Close()
		n.scratchFile = nil
	}
	var errs []error
	groups := []**cgroup.Group{&n.cpuGroup, &n.memoryGroup, &n.ioGroup}
	failed := make([]error, len(groups))
	var wg sync.WaitGroup
	for i, g := range groups {
		if *g == nil {
			continue
		}
		wg.Go(func() {
			failed[i] = tenant.DeleteLoadGroup(ctx, *g)
			if failed[i] == nil {
				*g = nil
			}
		})
	}
	if n.switchPort > 0 {
		errs = append(errs, n.b.Cluster.Switch().Unplug(ctx, n.switchPort))
		n.switchPort = 0
	}
	if n.netNS != nil {
		n.netNS.Close()
		n.netNS = nil
	}
	wg.Wait()
	errs = append(errs, failed...)
	return errors.Join(errs...)
}

// activeNeighbours lists the active neighbour.noisy faults, so that a meter can find the one that it measures.
type activeNeighbours struct {
	mu  sync.Mutex
	all []*neighbour
}

func (ns *activeNeighbours) add(n *neighbour) {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	ns.all = append(ns.all, n)
}

func (ns *activeNeighbours) remove(n *neighbour) {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	ns.all = slices.DeleteFunc(ns.all, func(o *neighbour) bool { return o == n })
}

// find returns the most recent neighbour of exactly these nodes, or nil.
func (ns *activeNeighbours) find(nodes []*cluster.Node) *neighbour {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	for _, n := range slices.Backward(ns.all) {
		if slices.Equal(n.nodes, nodes) {
			return n
		}
	}
	return nil
}

// Undone returns a reason if a load process is not running, or if the limits of its cgroup were changed.
func (n *neighbour) Undone(context.Context, fault.Dose) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if why := tenant.FirstInactiveReason(n.allLoads()); why != "" {
		return why
	}
	for _, g := range []*cgroup.Group{n.cpuGroup, n.memoryGroup, n.ioGroup} {
		if g == nil {
			continue
		}
		if why := n.settings.DescribeExternalChange(g, "cpu", "cpuset", "memory"); why != "" {
			return why
		}
	}
	return ""
}
