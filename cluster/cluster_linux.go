package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"brownout/cluster/internal/sandbox"
	"brownout/cluster/network"
	"brownout/internal/faultfs"
	"brownout/internal/run"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/lsm"
	"brownout/internal/sys/privileges"
	"brownout/internal/sys/seccomp"
	"brownout/internal/sys/unsupported"
	"brownout/internal/undo"
)

// A Cluster is a set of running nodes, from [Up] to [Cluster.Down].
//
// Its methods are safe for concurrent use, and it calls Config.Emit for one event at a time.
type Cluster struct {
	restartHooks atomic.Pointer[RestartHooks]
	// layerKind records how the containers' writable layers are stored. It is nil until a container has started.
	layerKind atomic.Pointer[sandbox.LayerKind]

	cfg          Config
	owner        undo.Owner
	nodes        []*Node       // the store's replicas, including those that are not members at present
	allNodes     []*Node       // the nodes of all groups
	runCgroup    *cgroup.Group // the run's cgroup, the parent of the nodes' cgroups
	sw           *network.Switch
	clientNS     *os.File
	parentThread *parentThread
	reaper       *reaper
	auditLog     *lsm.AuditLog // nil if denials by AppArmor or SELinux are not watched
	journalMark  int           // position in the undo journal when Up began; Down reverts all later records
	ownsJournal  bool          // Up created the undo journal, so Down closes it
	// stages holds the duration of each step of Up, for benchmarks.
	stages []startupStage

	placement run.Placement

	hasSupervisorGroup bool
	nameService        nameService
	proxies            proxies

	plugMu          sync.Mutex     // held during the steps that connect a node to the switch
	background      sync.WaitGroup // tracks the goroutines that Down waits for
	emitMu          sync.Mutex     // held during Config.Emit
	downStarted     chan struct{}  // closed when Down begins
	downStartedOnce sync.Once
	downOnce        sync.Once
	downErr         error

	mu         sync.Mutex    // guards the fields below
	testbedErr error         // the first failure of the testbed itself; nil if there was none
	leaders    []leaderState // the last observed leadership of each replica group (one shard of one replica set)
	// mechanisms maps a feature, such as "disk" or "cgroup", to a description of how this host provides it.
	mechanisms map[string]string
}

// A startupStage is a step of Up and how long it took.
type startupStage struct {
	name     string
	duration time.Duration
}

// Up starts a cluster and returns when all nodes are ready and agree on a leader. On error it undoes everything. If a
// node failed, the error includes the node's name, the cause and the tail of its log. A failed init or setup step is a
// [*StepError].
func Up(ctx context.Context, cfg Config) (_ *Cluster, err error) {
	if err := checkNotHelper(); err != nil {
		return nil, err
	}
	cfg, err = cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := checkPrivileges(); err != nil {
		return nil, err
	}
	if len(cfg.Trap) > 0 {
		if err := seccomp.Probe(); err != nil {
			return nil, err
		}
	}
	disk := DiskPlain
	if cfg.Disk != DiskPlain {
		err := faultfs.CheckSupport()
		switch {
		case err == nil:
			disk = DiskSlowFS
		case cfg.Disk == DiskAny && errors.Is(err, errors.ErrUnsupported):
			disk += ": " + err.Error()
		default:
			return nil, err
		}
		cfg.Disk, _, _ = strings.Cut(disk, ":")
	}
	c := &Cluster{
		cfg: cfg, allNodes: NewNodes(cfg.Dir, cfg.Groups),
		downStarted: make(chan struct{}), mechanisms: map[string]string{"disk": disk},
	}
	c.nodes = servingNodes(c.allNodes)
	if cfg.NewAddresses {
		reserveAddresses(c.allNodes, network.MaxPorts)
	}
	if c.owner, err = undo.CurrentOwner(cfg.ID); err != nil {
		return nil, err
	}
	// Check for a cluster with the same ID before creating anything. Otherwise the cleanup after the failure would
	// remove the other cluster's resources.
	if c.owner.InUse() {
		return nil, fmt.Errorf("this process already has a cluster with run id %s", cfg.ID)
	}
	if err := c.openJournal(); err != nil {
		return nil, err
	}
	limit := cfg.Ready
	for _, g := range cfg.Groups {
		limit += g.StartTimeout
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, startTimeoutError(limit))
	defer cancel()
	defer func() {
		if err == nil {
			return
		}
		downCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), downTimeout)
		defer cancel()
		err = errors.Join(err, c.Down(downCtx))
	}()
	if err := c.buildAndStartNodes(ctx); err != nil {
		return nil, unwrapInitError(err)
	}
	endStage := c.newStageTimer()
	if cfg.stopBeforeSetup && len(cfg.Setup) > 0 {
		if err := c.awaitReadyForSetup(ctx); err != nil {
			return nil, err
		}
		return c, nil
	}
	if err := c.runSetup(ctx); err != nil {
		return nil, err
	}
	if err := c.WaitReady(ctx); err != nil {
		return nil, err
	}
	endStage("ready")
	c.markStartupDone()
	c.startLimitingBackingCaches(ctx)
	for _, n := range c.allNodes {
		if !n.Serves() && n.name != CacheName { // the cache needs no event: the diagnosis recognizes it by its name
			n.emit(run.Event{Type: run.NonReplica, Group: n.GroupName()})
		}
	}
	return c, nil
}

// buildAndStartNodes creates the switch, the cgroups and the sandboxes, and starts the targets. Steps that wait for the
// kernel or for other processes overlap: the switch is created concurrently with the sandboxes, and a node starts while
// the next node's sandbox is being created.
func (c *Cluster) buildAndStartNodes(ctx context.Context) (err error) {
	endStage := c.newStageTimer()
	for _, n := range c.allNodes {
		n.sandbox.cluster = c
	}
	// Start the reaper, the process that cleans up after a crash, before creating the resources that it removes.
	if c.reaper, err = startReaper(c.cfg.Exe, c.cfg.Dir, c.owner); err != nil {
		return fmt.Errorf("start reaper: %w", err)
	}
	if err := c.joinSupervisorGroup(); err != nil {
		return fmt.Errorf("start reaper: %w", err)
	}
	endStage("reaper")
	c.assignCPUs() // do this before starting any other process, because children inherit the CPU affinity
	c.parentThread = newParentThread()
	parentCtx := ctx
	g, ctx := errgroup.WithContext(ctx)
	switchDone := make(chan struct{})
	defer func() {
		if err != nil {
			// Fail the errgroup with this error, which cancels the other goroutines before the wait below.
			g.Go(func() error { return err })
		}
		if e := g.Wait(); err == nil {
			err = e
		}
		if err == nil { // goroutines that saw the context end returned nil, so report the cause here
			err = context.Cause(parentCtx)
		}
		endStage("start")
	}()
	var switchErr error
	g.Go(func() error {
		defer close(switchDone)
		switchErr = privileges.ExplainDenial(c.makeSwitch(ctx))
		return switchErr
	})
	err = c.makeDirs()
	if err == nil && c.cfg.DisksFrom != "" {
		err = c.restoreDisks(ctx)
	}
	for _, n := range c.allNodes {
		if err == nil && c.cfg.Loop {
			err = makeExt4(ctx, filepath.Join(n.dir, sandbox.LoopImageFile), sandbox.LoopImageBytes, "-E", "nodiscard",
				"-J", "size=16")
		}
	}
	if err != nil {
		return fmt.Errorf("make the nodes' directories: %w", err)
	}
	endStage("dirs")
	record := undo.Record{Kind: undo.KindCgroup, Name: c.owner.String(), Run: c.owner.String()}
	if err := c.cfg.Journal.Do(record, c.makeCgroups); err != nil {
		return fmt.Errorf("make cgroups: %w", err)
	}
	endStage("cgroups")
	c.watchDenials(c.exemptNodesFromAppArmor())
	c.reportUnusableFiles()
	hostsFile := clusterHostsFile(c.allNodes, countNumberedNodes(c.cfg.Groups))
	started := map[*Node]chan struct{}{}
	for _, n := range c.allNodes {
		started[n] = make(chan struct{})
	}
	for _, n := range c.allNodes {
		if ctx.Err() != nil {
			return nil // the deferred function returns the cause
		}
		s := c.newSandboxSpec(n, hostsFile)
		if c.cfg.Block != "" {
			if err := c.makeBlockDevice(parentCtx, n, s.UID); err != nil {
				return fmt.Errorf("make block device of %s: %w", n.name, err)
			}
			s.Block = n.sandbox.blockDevice.dev.Path()
		}
		if err := n.startInit(s); err != nil {
			return privileges.ExplainDenial(fmt.Errorf("%s: %w", n.name, err))
		}
		g.Go(func() error {
			<-switchDone
			if switchErr != nil {
				return switchErr
			}
			return c.connectAndStart(ctx, n, started)
		})
	}
	endStage("clone")
	return nil
}

// connectAndStart plugs a node's sandbox into the switch and waits until the sandbox is built. It starts the node's
// program once the groups that the node depends on have started or are ready.
func (c *Cluster) connectAndStart(ctx context.Context, n *Node, started map[*Node]chan struct{}) error {
	if ctx.Err() != nil {
		return nil
	}
	c.plugMu.Lock() // the kernel serializes all link changes anyway
	_, err := c.sw.PlugStatic(ctx, n.index, n.name, n.sandbox.netns, n.instance)
	c.plugMu.Unlock()
	if err != nil {
		return privileges.ExplainDenial(err)
	}
	if reply, err := n.sandbox.awaitResponse(ctx, sandbox.VerbSetup, n.sandbox.setupReply); reply.IsDenied {
		return privileges.BlameConfinement(fmt.Errorf("%s: %w", n.name, err))
	} else if err != nil {
		return fmt.Errorf("%s: %w", n.name, err)
	}
	// The removal is deferred until the sandbox unmounts the device, and happens even if this process is killed.
	if n.sandbox.blockDevice != nil {
		if err := n.sandbox.blockDevice.dev.Remove(); err != nil {
			return fmt.Errorf("%s: %w", n.name, err)
		}
	}
	if c.cfg.DNS {
		if _, err := n.NameServer(ctx); err != nil {
			return err
		}
	}
	if err := n.startPlannedProxy(); err != nil {
		return err
	}
	return c.startAfterDependencies(ctx, n, started)
}

// newStageTimer returns a function that records the duration of a named step of Up. The step lasts from the previous
// call, or from the timer's creation.
func (c *Cluster) newStageTimer() func(stage string) {
	last := time.Now()
	return func(name string) {
		now := time.Now()
		c.stages = append(c.stages, startupStage{name, now.Sub(last)})
		last = now
	}
}

// Target returns the program that the first group of the store's replicas runs. For a particular node, use
// [Node.Target].
func (c *Cluster) Target() Target { return c.nodes[0].Target() }

// Nodes returns the store's current members in order.
func (c *Cluster) Nodes() []*Node { return currentMembers(c.nodes) }

// Group returns the run's cgroup, which is the parent of the nodes' cgroups. Its children are removed with it, even
// after kill -9.
func (c *Cluster) Group() *cgroup.Group { return c.runCgroup }

// openJournal creates the undo journal unless the caller has supplied one, and notes its current position.
func (c *Cluster) openJournal() (err error) {
	if c.cfg.Journal != nil {
		c.journalMark = c.cfg.Journal.Mark()
		return nil
	}
	if err := os.MkdirAll(c.cfg.Dir, 0o755); err != nil {
		return err
	}
	c.ownsJournal = true
	c.cfg.Journal, err = undo.CreateJournal(filepath.Join(c.cfg.Dir, run.CleanupFile), undo.Revert)
	return err
}

// Owner returns the name that identifies the run on this host. Helper processes carry it in the environment variable
// [undo.RunEnvVar], so that orphans can be found.
func (c *Cluster) Owner() undo.Owner { return c.owner }

// Boxes returns every node of the cluster, in order; a "box" is a node's sandbox. Unlike [Cluster.Nodes], it includes
// auxiliary nodes, such as proxies, and replicas that are not members of the store.
func (c *Cluster) Boxes() []*Node { return c.allNodes }

// Node returns the node called name, of any group.
func (c *Cluster) Node(name string) (*Node, bool) {
	for _, n := range c.allNodes {
		if n.name == name {
			return n, true
		}
	}
	return nil, false
}

// Index returns the number of the switch port to which the named node, or [ClientName], is connected.
func (c *Cluster) Index(name string) (int, bool) {
	if name == ClientName {
		return countNumberedNodes(c.cfg.Groups), true
	}
	n, ok := c.Node(name)
	if !ok {
		return 0, false
	}
	return n.index, true
}

// Mechanisms maps each feature that the cluster uses, such as "disk" or "cgroup", to a description of how this host
// provides it. The run's manifest records the result.
func (c *Cluster) Mechanisms() map[string]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.mechanisms)
}

// setMechanism records how the host provides a feature; see [Cluster.Mechanisms].
func (c *Cluster) setMechanism(feature, how string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mechanisms[feature] = how
}

// Statuses queries the store's members concurrently, for at most 500 ms. The result is in node order. A failed query
// sets the Err field of its status.
func (c *Cluster) Statuses(ctx context.Context) []Status {
	nodes := c.Nodes()
	sts := make([]Status, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() {
			lives := n.Lives()
			sts[i] = n.status(ctx)
			if sts[i].Ready && lives == n.Lives() {
				n.sandbox.setStarting(false)
			}
		})
	}
	wg.Wait()
	return sts
}

// AllStatuses returns the result of [Cluster.Statuses], followed by an entry for each node that is not a member of the
// store. Those nodes are not queried. With this result, [Select] can resolve the name of any group.
func (c *Cluster) AllStatuses(ctx context.Context) []Status {
	return append(c.Statuses(ctx), c.auxiliaryStatuses()...)
}

// Layout is like [Cluster.AllStatuses], but queries no node. It suffices for selectors that name no role.
func (c *Cluster) Layout() (sts []Status) {
	for _, n := range c.Nodes() {
		sts = append(sts, n.withGroupInfo(Status{Node: n.name}))
	}
	return append(sts, c.auxiliaryStatuses()...)
}

// auxiliaryStatuses returns a status for each node that is not a member of the store, without querying the node.
func (c *Cluster) auxiliaryStatuses() (sts []Status) {
	for _, n := range c.allNodes {
		if !n.Serves() {
			sts = append(sts, Status{Node: n.name, Group: n.GroupName(), Auxiliary: true, Ready: n.Running()})
		} else if !n.IsMember() { // the status has no group, so a selector matches this node only by its name
			sts = append(sts, Status{Node: n.name, Auxiliary: true})
		}
	}
	return sts
}

// emit passes an event to Config.Emit. The receiver sets the event's time, because only it knows when the run started.
func (c *Cluster) emit(e run.Event) {
	c.emitMu.Lock()
	defer c.emitMu.Unlock()
	c.cfg.Emit(e)
}

// recordFailure records the first failure of the testbed itself.
func (c *Cluster) recordFailure(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.testbedErr == nil {
		c.testbedErr = err
	}
}

func (c *Cluster) firstFailure() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.testbedErr
}

// isGoingDown reports whether Down has begun.
func (c *Cluster) isGoingDown() bool {
	select {
	case <-c.downStarted:
		return true
	default:
		return false
	}
}

// Probe checks privileges and cgroups, and returns [errors.ErrUnsupported] if this host cannot run a cluster. The
// requirements of particular faults are checked separately.
func Probe(ctx context.Context) error {
	if err := checkNotHelper(); err != nil {
		return err
	}
	if err := checkPrivileges(); err != nil {
		return err
	}
	host, err := cgroup.Discover()
	if err != nil {
		return err
	}
	owner, err := undo.CurrentOwner("probe")
	if err != nil {
		return fmt.Errorf("probe cgroups: %w", err)
	}
	g, err := host.Create(owner.String())
	if err != nil {
		return err
	}
	if err := g.Delete(ctx); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("probe cgroups: %w", err)
	}
	return nil
}

// checkPrivileges returns an unsupported error that names the missing privileges, or nil if none is missing.
func checkPrivileges() error {
	lack := privileges.Check()
	if lack == nil {
		return nil
	}
	remedy := "sudo"
	if lack.IsConfined {
		remedy = "run as root, in a container that was started with --privileged"
	}
	return &unsupported.Error{What: "nodes", Why: lack.Why, Cure: remedy}
}
