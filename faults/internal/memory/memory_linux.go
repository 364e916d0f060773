package memory

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/liveness"
	"brownout/faults/internal/process"
	"brownout/faults/internal/tenant"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
)

// A memoryRequest is one fault's requested change to a node's memory cgroup.
type memoryRequest struct {
	limitBytes    int64 // the absolute limit in bytes; 0 means no limit
	headroomBytes int64 // the limit in bytes above the node's unreclaimable memory; 0 means no such limit
	stall         bool  // whether to block every allocation in the cgroup until the request is removed
	// the limit in bytes that should trigger an OOM kill; it is raised to the node's usage if that is higher
	oomKillLimit int64
}

// probeMemoryController calls try with a temporary cgroup, if the memory controller belongs to the given cgroup
// version.
func (b *Bench) probeMemoryController(kind string, version int, try func(*cgroup.Group) error) error {
	return tenant.ProbeController(b.Bench, kind, "memory", version, func(g *cgroup.Group) error {
		if err := try(g); err != nil {
			return &fault.Unsupported{What: kind, Why: err.Error(), Cure: "use a kernel with CONFIG_MEMCG, " +
				"booted without cgroup_disable=memory"}
		}
		return nil
	})
}

// unreclaimableBytes returns the bytes that the kernel cannot reclaim from a cgroup: all of its usage except page
// cache.
func unreclaimableBytes(m cgroup.Memory) int64 { return max(m.Usage-m.File, m.Anon) }

// limitSlackBytes is the memory that a cgroup needs above its unreclaimable usage to make progress, because the kernel
// precharges some pages for each CPU.
const limitSlackBytes = 2 << 20

// applyMemoryRequests applies the lowest of the requested limits to a node. An OOM kill takes precedence over a stall,
// and a stall over all limits.
func (b *Bench) applyMemoryRequests(ctx context.Context, n *cluster.Node, requested []memoryRequest) error {
	g := n.Group()
	stall := false
	kill := int64(0)
	for _, a := range requested {
		stall = stall || a.stall
		kill = max(kill, a.oomKillLimit)
	}
	_, version, err := g.Dir("memory")
	if err != nil {
		return err
	}
	if (kill > 0 || stall) && version == 1 {
		flushDirtyPages(n.Dir(), kill > 0)
	}
	if kill > 0 {
		_, err := setLimitNearUsage(ctx, g, kill)
		return err
	}
	if stall {
		return stallMemory(ctx, g, version)
	}
	if version == 2 {
		if err := g.SetMemoryHigh(cgroup.NoMemoryLimit); err != nil {
			return err
		}
	}
	// Read the usage only once. Two reads can differ by more than a headroom, as while a file's pages are released.
	m, err := g.Memory()
	if err != nil {
		return err
	}
	lowest, err := lowestLimit(n.Name(), requested, unreclaimableBytes(m))
	if err != nil {
		return err
	}
	if err := g.SetMemoryLimit(lowest); err != nil {
		return err
	}
	if version == 1 {
		// do this after raising the limit, so that waiting processes already have their memory
		return g.SetOOMPause(false)
	}
	return nil
}

// lowestLimit returns the lowest of the requested limits for a node with usedBytes of unreclaimable memory, or
// [cgroup.NoMemoryLimit]. It refuses a limit that would kill the node.
func lowestLimit(node string, requested []memoryRequest, usedBytes int64) (int64, error) {
	var limits []int64
	for _, r := range requested {
		if r.headroomBytes > 0 {
			limits = append(limits, usedBytes+r.headroomBytes)
		} else if r.limitBytes > 0 {
			limits = append(limits, r.limitBytes)
		}
	}
	if len(limits) == 0 {
		return cgroup.NoMemoryLimit, nil
	}

	lowest := slices.Min(limits)
	if minLimit := usedBytes + limitSlackBytes; lowest < minLimit {
		return 0, fault.ErrorWithRemedy(fmt.Sprintf("use %d MiB or more, or memory.oom to kill it", minLimit>>20+1),
			"limit of %d MiB would kill %s, which uses %.1f MiB without page cache",
			lowest>>20, node, float64(usedBytes)/(1<<20))
	}
	return lowest, nil
}

// writeBackTimeout is how long flushDirtyPages waits. It is shorter than the kernel's sleep of 100 ms, which the flush
// is meant to avoid.
const writeBackTimeout = 30 * time.Millisecond

// flushDirtyPages flushes the dirty pages of the files in a directory. In cgroup v1, a process that runs out of memory
// while its cgroup has dirty pages sleeps for 100 ms before the kernel kills or pauses any process. If drop is set, the
// flushed pages are also evicted, so that reclaim has nothing to scan.
//
// flushDirtyPages waits for at most writeBackTimeout and ignores errors, because a failure only makes the fault slower.
func flushDirtyPages(dir string, drop bool) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
			if err != nil || !e.Type().IsRegular() {
				return nil
			}
			if f, err := os.Open(path); err == nil {
				_ = unix.SyncFileRange(int(f.Fd()), 0, 0,
					unix.SYNC_FILE_RANGE_WAIT_BEFORE|unix.SYNC_FILE_RANGE_WRITE|unix.SYNC_FILE_RANGE_WAIT_AFTER)
				if drop {
					_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
				}
				f.Close()
			}
			return nil
		})
	}()
	select {
	case <-done:
	case <-time.After(writeBackTimeout): // the disk is slow, perhaps because of another fault
	}
}

// stallMemory blocks all further allocations in a cgroup.
func stallMemory(ctx context.Context, g *cgroup.Group, version int) error {
	if version == 2 {
		// Any limit turns swap off. The kernel would otherwise swap the node out before it throttles.
		const unreachableLimit = 1 << 50
		if limit, _ := g.MemoryLimit(); limit == cgroup.NoMemoryLimit {
			if err := g.SetMemoryLimit(unreachableLimit); err != nil {
				return err
			}
		}
		return g.SetMemoryHigh(0)
	}
	if err := g.SetOOMPause(true); err != nil {
		return err
	}
	limit, err := setLimitNearUsage(ctx, g, 0)
	// Keep lowering the limit for a moment: memory that one process frees now would let others allocate.
	for until := time.Now().Add(stallOnsetTimeout); err == nil && time.Now().Before(until) &&
		clock.Sleep(ctx, time.Millisecond); {
		m, readErr := g.Memory()
		if readErr != nil || m.UnderOOM {
			return readErr
		}
		// The kernel refuses the lower limit if the usage has grown since it was read.
		if low := unreclaimableBytes(m) + minSlackBytes; low < limit && g.SetMemoryLimit(low) == nil {
			limit = low
		}
	}
	return err
}

const (
	minSlackBytes = 128 << 10
	// a process that needs memory starts to wait for it within this time after a stall begins
	stallOnsetTimeout = 10 * time.Millisecond
)

// setLimitNearUsage sets a cgroup's limit just above its unreclaimable usage, but not below floor, and returns the
// limit. The usage may grow meanwhile, and cgroup v1 refuses a limit below it, so it retries with more slack.
func setLimitNearUsage(ctx context.Context, g *cgroup.Group, floor int64) (limit int64, err error) {
	for slack := int64(minSlackBytes); ; slack *= 2 {
		m, err := g.Memory()
		if err == nil {
			limit = max(unreclaimableBytes(m)+slack, floor)
			err = g.SetMemoryLimit(limit)
		}
		if err == nil || !errors.Is(err, syscall.EBUSY) || slack > 64<<20 || ctx.Err() != nil {
			return limit, err
		}
	}
}

// newLimitProbe returns a function that checks whether this host can set a memory limit with a given cgroup version.
// kind names the fault in its errors.
func newLimitProbe(kind string) func(*Bench, int) error {
	return func(b *Bench, version int) error {
		return b.probeMemoryController(kind, version, func(g *cgroup.Group) error { return g.SetMemoryLimit(64 << 20) })
	}
}

func limitRequestOf(d fault.Dose) (memoryRequest, error) {
	limit := int64(d.Float("limit_bytes"))
	m, err := proc.ReadMemInfo()
	if err != nil {
		return memoryRequest{}, err
	}
	if limit <= 0 || limit > int64(m.Total) {
		return memoryRequest{}, fmt.Errorf("limit of %d MiB: this host has %d MiB of memory, "+
			"so a higher limit would have no effect", limit>>20, m.Total>>20)
	}
	return memoryRequest{limitBytes: limit}, nil
}

func (b *Bench) injectLimit(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	return b.requests.Inject(ctx, site.Nodes, d, limitRequestOf)
}

func headroomRequestOf(d fault.Dose) (memoryRequest, error) {
	headroom := int64(d.Float("limit_bytes"))
	if headroom < 1<<20 {
		return memoryRequest{}, fault.ErrorWithRemedy("use 1MiB or more", "limit of %d bytes is too low", headroom)
	}
	_, err := limitRequestOf(d) // checks that the value does not exceed the host's memory
	return memoryRequest{headroomBytes: max(headroom, limitSlackBytes)}, err
}

// limitUpdateInterval is how often memory.pressure adjusts the limit to the node's usage. The node's heap grows and
// shrinks, and that must not get it OOM-killed.
const limitUpdateInterval = 50 * time.Millisecond

// injectPressure starts a process in each node's cgroup that takes every free page.
func (b *Bench) injectPressure(ctx context.Context, site fault.Site, d fault.Dose) (_ fault.Injection, err error) {
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	p := &pressureInjection{b: b, nodes: nodes}
	if p.limit, err = b.requests.Inject(ctx, site.Nodes, d, headroomRequestOf); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, p.Heal(context.WithoutCancel(ctx)))
		}
	}()
	p.params = d
	if err := p.startLoad(); err != nil {
		return nil, err
	}
	adjustCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	p.cancel = cancel
	p.wg.Go(func() { p.keepAdjustingLimits(adjustCtx, site.Nodes) })
	return p, nil
}

// A pressureInjection is an active memory.pressure fault. It runs a process in each node's cgroup that dirties pages.
type pressureInjection struct {
	b      *Bench
	nodes  []*cluster.Node
	limit  fault.Injection
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu            sync.Mutex
	params        fault.Dose
	loadProcesses []*tenant.LoadProcess // one load process for each node
	files         []*os.File
}

// startInNode starts a load process in a node's cgroup. At the node's limit, the OOM killer chooses that process first.
func (b *Bench) startInNode(n *cluster.Node, load tenant.Load, file *os.File) (*tenant.LoadProcess, error) {
	n.ResetOOMScore()
	return tenant.StartLoadProcess(b.Bench, n.Group(), load, nil, file)
}

// startLoad starts a load process in each node's cgroup. The caller holds p.mu, or has not shared p yet.
func (p *pressureInjection) startLoad() error {
	d := p.params
	size := 2 * int64(d.Float("limit_bytes"))
	for _, n := range p.nodes {
		file, err := tenant.NewScratchFile(p.b.Bench, n, size)
		if err != nil {
			return err
		}
		p.files = append(p.files, file)
		t, err := p.b.startInNode(n,
			tenant.Load{
				FileLoopBytes: size, FileLoopWrites: true,
				FileLoopBytesPerSec: int64(d.Float("rate_bytes_per_s")),
			}, file)
		if err != nil {
			return err
		}
		p.loadProcesses = append(p.loadProcesses, t)
		if err := t.Begin(); err != nil {
			return err
		}
	}
	return nil
}

// stopLoad kills the load processes and closes their files. The caller holds p.mu.
func (p *pressureInjection) stopLoad() {
	tenant.KillAll(p.loadProcesses)
	for _, f := range p.files {
		go f.Close() // closing the unlinked file drops its pages, which can take 60 ms
	}
	p.loadProcesses = nil
	p.files = nil
}

// keepAdjustingLimits keeps each node's limit at its unreclaimable usage plus the headroom, until ctx ends. It restarts
// the load processes if one of them was killed.
func (p *pressureInjection) keepAdjustingLimits(ctx context.Context, nodes []string) {
	for clock.Sleep(ctx, limitUpdateInterval) {
		// The ledger has the current headroom, even during a Set. If the kernel refuses a limit, the previous one stays.
		_ = p.b.requests.ApplyCurrentState(ctx, nodes)

		p.mu.Lock()
		hasEnded := slices.ContainsFunc(p.loadProcesses, func(t *tenant.LoadProcess) bool { return !t.Alive() })
		if hasEnded && ctx.Err() == nil {
			p.stopLoad()
			_ = p.startLoad() // on failure, the meter detects the missing pressure
		}
		p.mu.Unlock()
	}
}

func (p *pressureInjection) Set(ctx context.Context, d fault.Dose) error {
	if err := p.limit.Set(ctx, d); err != nil {
		return err
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.params = d
	p.stopLoad()
	return p.startLoad()
}

func (p *pressureInjection) Heal(ctx context.Context) error {
	if p.cancel != nil {
		p.cancel()
	}
	p.wg.Wait()
	err := p.limit.Heal(ctx) // lift the limit first, because the load processes exit slowly under it

	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopLoad()
	return err
}

const (
	// minOOMLimitBytes is the lowest memory limit that is used for an OOM kill. The kernel kills the process with the
	// highest score, which is its resident memory, plus the limit if its oom_score_adj is 1000, as the node's is. The
	// limit must therefore exceed the resident memory of the allocating helper process, or the kernel may kill the
	// helper.
	minOOMLimitBytes = 64 << 20
	maxOOMAttempts   = 3 // each attempt doubles the memory limit
	oomKillTimeout   = 5 * time.Second
)

// injectOOM makes the kernel's OOM killer kill the nodes.
func (b *Bench) injectOOM(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	// Register the nodes as down, so that no other fault restarts them before the heal.
	dead, err := process.BenchOf(b.Bench).Downs.Inject(ctx, site.Nodes, fault.Dose{},
		func(fault.Dose) (syscall.Signal, error) { return process.NoSignal, nil })
	if err != nil {
		return nil, err
	}
	died := make([]time.Time, len(nodes))
	errs := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, n := range nodes {
		all.Go(func() {
			died[i], errs[i] = b.oomKill(context.WithoutCancel(ctx), n)
			if errs[i] != nil {
				errs[i] = fmt.Errorf("OOM-kill %s: %w", n.Name(), errs[i])
			}
		})
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		heal, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.DefaultHealTimeout)
		defer cancel()
		err = errors.Join(err, dead.Heal(heal))
		for _, n := range nodes { // wait for the nodes that were already killed to restart
			err = errors.Join(err, process.BenchOf(b.Bench).WaitReadyAfterRestart(heal, n))
		}
		return nil, err
	}
	// The nodes are dead, so the rest is the same as for any other kill.
	return process.BenchOf(b.Bench).RestartOnHeal(ctx, site.Nodes, dead, slices.MaxFunc(died, time.Time.Compare),
		d.Duration("restart")), nil
}

// oomKill limits a node to its current usage, and has a helper in its cgroup allocate memory until the kernel kills the
// node. It returns the time of the kill. The limit is removed afterwards.
func (b *Bench) oomKill(ctx context.Context, n *cluster.Node) (died time.Time, err error) {
	if !n.Running() { // another fault has already killed it
		return time.Now(), nil
	}
	pids, err := n.Pids()
	if err != nil {
		return died, err
	}
	// raise the node's oom_score_adj, which needs no privilege, instead of lowering that of the helper process
	for _, pid := range pids {
		err := os.WriteFile("/proc/"+strconv.Itoa(pid)+"/oom_score_adj", []byte("1000"), 0)
		if err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, unix.ESRCH) {
			return died, err
		}
		// Stop the process so that it dirties no more pages; see flushDirtyPages. A stopped process can still be
		// killed.
		if err := unix.Kill(pid, unix.SIGSTOP); err != nil && err != unix.ESRCH {
			return died, err
		}
		defer func() { _ = unix.Kill(pid, unix.SIGCONT) }() // resume any process in the cgroup that survives
	}
	ended, err := n.ExpectEnd()
	if err != nil {
		return died, err
	}
	for try := range maxOOMAttempts {
		if died, err = b.exhaustMemory(ctx, n, minOOMLimitBytes<<try, ended); !errors.Is(err, errHelperKilled) {
			break
		}
	}
	return died, err
}

var errHelperKilled = errors.New("the kernel killed brownout's allocating process instead of the node")

// exhaustMemory sets a limit and allocates beyond it, until the node's process has exited.
func (b *Bench) exhaustMemory(
	ctx context.Context, n *cluster.Node, limit int64, ended <-chan struct{},
) (died time.Time, err error) {
	m, err := n.Group().Memory()
	if err != nil {
		return died, err
	}
	// The OOM killer may pick a child process first, so the helper allocates enough to displace all of the node's
	// processes.
	t, err := tenant.StartLoadProcess(b.Bench, n.Group(),
		tenant.Load{UnmappedBytes: unreclaimableBytes(m) + 2*limit, KeepOOMScore: true}, nil)
	if err != nil {
		return died, err
	}
	hold := b.requests.NewInjection([]string{n.Name()},
		func(fault.Dose) (memoryRequest, error) { return memoryRequest{oomKillLimit: limit}, nil })
	defer func() { err = errors.Join(err, hold.Heal(ctx)) }()
	defer t.End() // the helper process must end before the limit is lifted
	if err := hold.Set(ctx, nil); err != nil {
		return died, err
	}
	_ = t.Begin() // may fail if the limit alone has killed the node and the helper
	for timeout := time.After(oomKillTimeout); ; {
		select {
		case <-ended:
			return time.Now(), nil
		case <-timeout:
			return died, fmt.Errorf("the node's process is still alive %v after its memory ran out", oomKillTimeout)
		case <-time.After(fault.WatchInterval):
		}
		if !t.Alive() {
			if _, survived := liveness.FindSuspendedProcess(n); survived { // a killed process would have left the stopped state
				return died, errHelperKilled
			}
		}
	}
}

// A stallProvider injects memory.stall, which blocks nodes whenever they need new memory.
type stallProvider struct {
	b             *Bench
	cgroupVersion int
}

func newStallProvider(version int) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &stallProvider{b, version} }
}

func (p *stallProvider) Probe(context.Context) error {
	return p.b.probeMemoryController("memory.stall", p.cgroupVersion, func(g *cgroup.Group) error {
		if p.cgroupVersion == 1 {
			return errors.Join(g.SetOOMPause(true), g.SetOOMPause(false))
		}
		return errors.Join(g.SetMemoryHigh(1<<20), g.SetMemoryHigh(cgroup.NoMemoryLimit))
	})
}

const memoryHighSleepTime = plan.MemoryHighSleep

// memoryHighLiftMargin is how much earlier than requested memory.high is lifted. The kernel's throttling sleep may be a
// few ticks short, and a process that wakes up before the stall ends would sleep again.
const memoryHighLiftMargin = 50 * time.Millisecond

// checkStallLength returns an error if the cgroup version cannot produce a stall of this length.
func checkStallLength(version int, length time.Duration) error {
	if version == 1 || plan.MemoryHighCanStallFor(length) {
		return nil
	}
	return fault.ErrorWithRemedy(fmt.Sprintf("use length: %s or a multiple of it",
		fault.FormatDuration(memoryHighSleepTime)),
		"length: %s: cgroup v2 can only stall in steps of %s", fault.FormatDuration(length),
		fault.FormatDuration(memoryHighSleepTime))
}

func (p *stallProvider) Bound(d fault.Dose) error {
	return checkStallLength(p.cgroupVersion, d.Duration("length"))
}

func (p *stallProvider) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	return fault.InjectIndependently(ctx, site, d, p.stallTogether)
}

func (p *stallProvider) stallTogether(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	l := &p.b.requests
	hold := l.NewInjection(site.Nodes,
		func(fault.Dose) (memoryRequest, error) { return memoryRequest{stall: true}, nil })
	lengths := process.BenchOf(p.b.Bench).PauseLengthGenerator(site.Nodes)
	if p.cgroupVersion == 2 {
		fullLength := lengths
		lengths = func(d fault.Dose) time.Duration { return fullLength(d) - memoryHighLiftMargin }
	}
	intervals := fault.NewIntervalGenerator(p.b.Seed, site.Nodes)
	return process.StartPauseLoop(ctx, d, p.Bound, lengths, intervals, hold.Heal, hold.Pulse)
}

// Undone returns a reason if a load process is stopped or has left its cgroup. It ignores processes that have exited,
// since those are replaced. It checks nothing while a node is paused, since a pause also stops the load process.
func (p *pressureInjection) Undone(context.Context, fault.Dose) string {
	if slices.ContainsFunc(p.nodes,
		func(n *cluster.Node) bool { return process.BenchOf(p.b.Bench).IsPaused(n.Name()) }) {
		return ""
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return tenant.FirstInactiveReason(slices.DeleteFunc(slices.Clone(p.loadProcesses),
		func(t *tenant.LoadProcess) bool { return !t.Alive() }))
}
