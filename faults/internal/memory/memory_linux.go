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
	"brownout/internal/plan"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
)

// A memoryRequest is what one fault wants of a node's memory.
type memoryRequest struct {
	limit int64 // bytes; 0 for none
	room  int64 // bytes beyond what the node holds besides page cache; 0 for no such limit
	stall bool  // nothing more for anybody until it is over
	kill  int64 // bytes of a limit that is meant to kill; raised to the node's usage
}

// probeMemoryOf tries something in a group of the memory controller of a version.
func (b *Bench) probeMemoryOf(kind string, version int, try func(*cgroup.Group) error) error {
	return tenant.ProbeController(b.Bench, kind, "memory", version, func(g *cgroup.Group) error {
		if err := try(g); err != nil {
			return &fault.Unsupported{What: kind, Why: err.Error(), Cure: "use a kernel with CONFIG_MEMCG, " +
				"booted without cgroup_disable=memory"}
		}
		return nil
	})
}

// held is what a group could not give back: all but page cache.
func held(m cgroup.Memory) int64 { return max(m.Usage-m.File, m.Anon) }

// limitSlack is what a group needs beyond what it holds to go on at all: its
// CPUs have some pages in stock each.
const limitSlack = 2 << 20

// setMemory makes the lowest of the limits that are asked for a node's own. A
// stall beats them all.
func (b *Bench) setMemory(ctx context.Context, n *cluster.Node, asked []memoryRequest) error {
	g := n.Group()
	low := cgroup.NoLimit
	stall := false
	kill := int64(0)
	for _, a := range asked {
		stall = stall || a.stall
		kill = max(kill, a.kill)
		limit := a.limit
		if a.room > 0 {
			m, err := g.Memory()
			if err != nil {
				return err
			}
			limit = held(m) + a.room
		}
		if limit > 0 && (low == cgroup.NoLimit || limit < low) {
			low = limit
		}
	}
	_, version, err := g.Dir("memory")
	if err != nil {
		return err
	}
	if (kill > 0 || stall) && version == 1 {
		writeBack(n.Dir(), kill > 0)
	}
	if kill > 0 {
		_, err := leastMemory(ctx, g, kill)
		return err
	}
	if stall {
		return stallMemory(ctx, g, version)
	}
	if version == 2 {
		if err := g.SetMemoryHigh(cgroup.NoLimit); err != nil {
			return err
		}
	}
	if low != cgroup.NoLimit {
		m, err := g.Memory()
		if err != nil {
			return err
		}
		if least := held(m) + limitSlack; low < least {
			return fault.Refuse(fmt.Sprintf("use %d MiB or more, or memory.oom to kill it", least>>20+1),
				"limit of %d MiB would kill %s, which uses %.1f MiB without page cache",
				low>>20, n.Name(), float64(held(m))/(1<<20))
		}
	}
	if err := g.SetMemoryLimit(low); err != nil {
		return err
	}
	if version == 1 {
		return g.SetOOMPause(false) // after the limit: who waited has it already
	}
	return nil
}

// writeWithin is shorter than what it saves.
const writeWithin = 30 * time.Millisecond

// writeBack has the kernel write what the files in a directory have of dirty
// pages: cgroup v1 lets who runs out of memory while its group has some sleep for a
// tenth of a second, before anybody is killed or told to wait. It is done as far as
// it goes in some time, and fails silently: without it, all takes longer and no more.
// What is written may be dropped, too: then there is nothing to be looked through.
func writeBack(dir string, drop bool) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
			if err != nil || !e.Type().IsRegular() {
				return nil
			}
			if f, err := os.Open(path); err == nil {
				_ = unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WAIT_BEFORE|unix.SYNC_FILE_RANGE_WRITE|unix.SYNC_FILE_RANGE_WAIT_AFTER)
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
	case <-time.After(writeWithin): // the disk is slow, perhaps by a fault
	}
}

// stallMemory lets nobody in a group have any more memory.
func stallMemory(ctx context.Context, g *cgroup.Group, version int) error {
	if version == 2 {
		return g.SetMemoryHigh(0)
	}
	if err := g.SetOOMPause(true); err != nil {
		return err
	}
	limit, err := leastMemory(ctx, g, 0)
	// Who gives memory back at this moment makes room for others.
	for until := time.Now().Add(stallWithin); err == nil && time.Now().Before(until) && fault.Sleep(ctx, time.Millisecond); {
		m, looked := g.Memory()
		if looked != nil || m.UnderOOM {
			return looked
		}
		if low := held(m) + leastSlack; low < limit && g.SetMemoryLimit(low) == nil { // refused if it has grown since
			limit = low
		}
	}
	return err
}

const (
	leastSlack  = 128 << 10
	stallWithin = 10 * time.Millisecond // somebody waits for memory, if anybody needs it
)

// leastMemory limits a group to what it holds and cannot give back, at least to floor, and returns the
// limit. While that is read the group grows; what is too low v1 refuses.
func leastMemory(ctx context.Context, g *cgroup.Group, floor int64) (limit int64, err error) {
	for slack := int64(leastSlack); ; slack *= 2 {
		m, err := g.Memory()
		if err == nil {
			limit = max(held(m)+slack, floor)
			err = g.SetMemoryLimit(limit)
		}
		if err == nil || !errors.Is(err, syscall.EBUSY) || slack > 64<<20 || ctx.Err() != nil {
			return limit, err
		}
	}
}

// probeLimit returns the probe of a kind of fault that sets a memory limit.
func probeLimit(kind string) func(*Bench, int) error {
	return func(b *Bench, version int) error {
		return b.probeMemoryOf(kind, version, func(g *cgroup.Group) error { return g.SetMemoryLimit(64 << 20) })
	}
}

func limitOf(d fault.Dose) (memoryRequest, error) {
	limit := int64(d.Float("limit_bytes"))
	m, err := proc.ReadMemInfo()
	if err != nil {
		return memoryRequest{}, err
	}
	if limit <= 0 || limit > int64(m.Total) {
		return memoryRequest{}, fmt.Errorf("limit of %d MiB: this host has %d MiB of memory, "+
			"so a higher limit would have no effect", limit>>20, m.Total>>20)
	}
	return memoryRequest{limit: limit}, nil
}

func (b *Bench) injectLimit(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	return b.memory.Inject(ctx, site.Nodes, d, limitOf)
}

func roomOf(d fault.Dose) (memoryRequest, error) {
	room := int64(d.Float("limit_bytes"))
	if room < 1<<20 {
		return memoryRequest{}, fault.Refuse("use 1MiB or more", "limit of %d bytes is too low", room)
	}
	_, err := limitOf(d) // no more than the host has
	return memoryRequest{room: max(room, limitSlack)}, err
}

// roomEvery is how often the limit follows what the node holds: its heap grows
// and shrinks, and it must not be killed for that.
const roomEvery = 50 * time.Millisecond

// injectPressure starts a process in each node's cgroup that takes every free page.
func (b *Bench) injectPressure(ctx context.Context, site fault.Site, d fault.Dose) (_ fault.Injection, err error) {
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	p := &pressure{b: b, nodes: nodes}
	if p.limit, err = b.memory.Inject(ctx, site.Nodes, d, roomOf); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, p.Heal(context.WithoutCancel(ctx)))
		}
	}()
	if err := p.feed(d); err != nil {
		return nil, err
	}
	own, cancel := context.WithCancel(context.WithoutCancel(ctx))
	p.cancel = cancel
	p.dose = d
	p.wg.Go(func() { p.follow(own) })
	return p, nil
}

// A pressure is an active memory.pressure: a process in each node's cgroup that dirties pages.
type pressure struct {
	b      *Bench
	nodes  []*cluster.Node
	limit  fault.Injection
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu      sync.Mutex
	dose    fault.Dose
	tenants []*tenant.Tenant // one a node
	files   []*os.File
}

// feed starts a neighbour in each node's group.
func (p *pressure) feed(d fault.Dose) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	size := 2 * int64(d.Float("limit_bytes"))
	for _, n := range p.nodes {
		file, err := tenant.ScratchFile(p.b.Bench, n, size)
		if err != nil {
			return err
		}
		p.files = append(p.files, file)
		t, err := tenant.StartTenant(p.b.Bench, n.Group(),
			tenant.Load{Churn: size, Dirty: true, Pace: int64(d.Float("rate_bytes_per_s"))}, nil, file)
		if err != nil {
			return err
		}
		p.tenants = append(p.tenants, t)
		if err := t.Begin(); err != nil {
			return err
		}
	}
	return nil
}

func (p *pressure) starve() {
	p.mu.Lock()
	defer p.mu.Unlock()
	tenant.EndAll(p.tenants)
	for _, f := range p.files {
		go f.Close() // it has no name: its pages are dropped, which took up to 60 ms
	}
	p.tenants = nil
	p.files = nil
}

// follow keeps the limit at what the nodes hold and the room. A neighbour that
// had to die for it is replaced.
func (p *pressure) follow(ctx context.Context) {
	for fault.Sleep(ctx, roomEvery) {
		p.mu.Lock()
		d := p.dose
		ended := false
		for _, t := range p.tenants {
			ended = ended || !t.Alive()
		}
		p.mu.Unlock()
		_ = p.limit.Set(ctx, d) // one that is refused leaves the one before in force
		if ended && ctx.Err() == nil {
			p.starve()
			_ = p.feed(d) // else the meter sees that there is no pressure
		}
	}
}

func (p *pressure) Set(ctx context.Context, d fault.Dose) error {
	if err := p.limit.Set(ctx, d); err != nil {
		return err
	}
	p.starve()
	p.mu.Lock()
	p.dose = d
	p.mu.Unlock()
	return p.feed(d)
}

func (p *pressure) Heal(ctx context.Context) error {
	if p.cancel != nil {
		p.cancel()
	}
	p.wg.Wait()
	err := p.limit.Heal(ctx) // first: under it, neighbours take longer to end
	p.starve()
	return err
}

const (
	// oomLimit is the lowest limit for an OOM kill. The kernel kills the process with the most resident memory, and
	// oom_score_adj 1000 adds the limit to that. So a limit above the helper's resident set selects the node.
	oomLimit  = 64 << 20
	oomTries  = 3 // each with twice the limit
	oomWithin = 5 * time.Second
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
	// Until it is healed no other fault starts them.
	dead, err := process.At(b.Bench).Downs.Inject(ctx, site.Nodes, fault.Dose{},
		func(fault.Dose) (syscall.Signal, error) { return process.DyingAnyway, nil })
	if err != nil {
		return nil, err
	}
	died := make([]time.Time, len(nodes))
	errs := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, n := range nodes {
		all.Go(func() {
			died[i], errs[i] = b.starve(context.WithoutCancel(ctx), n)
			if errs[i] != nil {
				errs[i] = fmt.Errorf("OOM-kill %s: %w", n.Name(), errs[i])
			}
		})
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		heal, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.HealWithin)
		defer cancel()
		err = errors.Join(err, dead.Heal(heal))
		for _, n := range nodes { // those that died already
			err = errors.Join(err, process.At(b.Bench).WaitBack(heal, n))
		}
		return nil, err
	}
	// Dead they are; from here on it is a kill like any other.
	return process.At(b.Bench).ComeBack(ctx, site.Nodes, dead, slices.MaxFunc(died, time.Time.Compare),
		d.Duration("restart")), nil
}

// starve limits a node to what it holds and has a process in its cgroup ask for
// more, until the kernel has killed the node, and says when. The limit is gone
// afterwards.
func (b *Bench) starve(ctx context.Context, n *cluster.Node) (died time.Time, err error) {
	if !n.Running() { // by another fault
		return time.Now(), nil
	}
	pids, err := n.Pids()
	if err != nil {
		return died, err
	}
	for _, pid := range pids { // to die first may be asked of anybody; to die last, not
		err := os.WriteFile("/proc/"+strconv.Itoa(pid)+"/oom_score_adj", []byte("1000"), 0)
		if err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, unix.ESRCH) {
			return died, err
		}
		// It must not dirty pages any more: see writeBack. Who is stopped can be killed all the same.
		if err := unix.Kill(pid, unix.SIGSTOP); err != nil && err != unix.ESRCH {
			return died, err
		}
		defer func() { _ = unix.Kill(pid, unix.SIGCONT) }() // somebody else's in the same group lives on
	}
	ended, err := n.ExpectEnd()
	if err != nil {
		return died, err
	}
	for try := range oomTries {
		if died, err = b.exhaust(ctx, n, oomLimit<<try, ended); !errors.Is(err, errHelperKilled) {
			break
		}
	}
	return died, err
}

var errHelperKilled = errors.New("the kernel killed brownout's allocating process instead of the node")

// exhaust sets a limit and allocates beyond it, until the node has ended.
func (b *Bench) exhaust(
	ctx context.Context, n *cluster.Node, limit int64, ended <-chan struct{},
) (died time.Time, err error) {
	m, err := n.Group().Memory()
	if err != nil {
		return died, err
	}
	// Enough to replace all of the node's processes: the first victim may be a child.
	t, err := tenant.StartTenant(b.Bench, n.Group(), tenant.Load{Grab: held(m) + 2*limit, Remain: true}, nil)
	if err != nil {
		return died, err
	}
	hold := b.memory.Post([]string{n.Name()},
		func(fault.Dose) (memoryRequest, error) { return memoryRequest{kill: limit}, nil })
	defer func() { err = errors.Join(err, hold.Heal(ctx)) }()
	defer t.End() // while the limit holds
	if err := hold.Set(ctx, nil); err != nil {
		return died, err
	}
	_ = t.Begin() // the limit alone may have ended the node, and the helper with it
	for late := time.After(oomWithin); ; {
		select {
		case <-ended:
			return time.Now(), nil
		case <-late:
			return died, fmt.Errorf("the node's process is still alive %v after its memory ran out", oomWithin)
		case <-time.After(fault.WatchEvery):
		}
		if !t.Alive() {
			if _, spared := liveness.Suspended(n); spared { // a victim is no longer stopped
				return died, errHelperKilled
			}
		}
	}
}

// A stallFault lets nodes wait whenever they need new memory.
type stallFault struct {
	b       *Bench
	version int
}

func newStall(version int) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &stallFault{b, version} }
}

func (f *stallFault) Probe(context.Context) error {
	return f.b.probeMemoryOf("memory.stall", f.version, func(g *cgroup.Group) error {
		if f.version == 1 {
			return errors.Join(g.SetOOMPause(true), g.SetOOMPause(false))
		}
		return errors.Join(g.SetMemoryHigh(1<<20), g.SetMemoryHigh(cgroup.NoLimit))
	})
}

const highSleep = plan.HighSleep

// highEarly is how much sooner memory.high is lifted: a sleep may be some ticks
// short, and who wakes up before the end would sleep once more.
const highEarly = 50 * time.Millisecond

// canStall says what is wrong with a length of stalls.
func canStall(version int, length time.Duration) error {
	if version == 1 || plan.HighStall(length) {
		return nil
	}
	return fault.Refuse(fmt.Sprintf("use length: %s or a multiple of it, or provider: cgroup1", fault.Short(highSleep)),
		"length: %s: cgroup v2 can only stall in steps of %s", fault.Short(length), fault.Short(highSleep))
}

func (f *stallFault) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	may := func(d fault.Dose) error { return canStall(f.version, d.Duration("length")) }
	l := &f.b.memory
	hold := l.Post(site.Nodes, func(fault.Dose) (memoryRequest, error) { return memoryRequest{stall: true}, nil })
	lengths := process.At(f.b.Bench).PauseLengths(site.Nodes)
	if f.version == 2 {
		whole := lengths
		lengths = func(d fault.Dose) time.Duration { return whole(d) - highEarly }
	}
	return process.StartPulses(ctx, d, may, lengths, hold.Heal, hold.Pulse)
}

// Undone looks whether the neighbours are at work. One that has ended is replaced, and
// what pauses a node stops its neighbour as well.
func (p *pressure) Undone(context.Context, fault.Dose) string {
	if slices.ContainsFunc(p.nodes, func(n *cluster.Node) bool { return process.At(p.b.Bench).Paused(n.Name()) }) {
		return ""
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return tenant.Idle(slices.DeleteFunc(slices.Clone(p.tenants), func(t *tenant.Tenant) bool { return !t.Alive() }))
}
