package memory

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/membership"
	"brownout/faults/internal/ping"
	"brownout/faults/internal/process"
	"brownout/faults/internal/tenant"
	"brownout/internal/run"
	"brownout/internal/sys/cgroup"
)

// Tolerances of a limit: the kernel charges in batches, so that a group never
// reaches it to the page, and lets some charges through that may not fail.
const (
	limitShare = 0.05
	limitLeast = 1 << 20
)

// A memoryMeter reads what the kernel counts of nodes' memory.
type memoryMeter struct {
	b      *Bench
	nodes  []*cluster.Node
	before []memoryLook
	others map[string]int // by node: how many other faults limited its memory before

	insiders membership.Insiders // of Undone
}

// A memoryLook is what is known of a group's memory at a time.
type memoryLook struct {
	when time.Time
	cgroup.Memory
	stalled time.Duration // PSI, some; 0 where it is not counted
}

func lookAtMemory(n *cluster.Node) (memoryLook, error) {
	l := memoryLook{when: time.Now()}
	var err error
	if l.Memory, err = n.Group().Memory(); err != nil {
		return l, err
	}
	st, err := n.Group().Stat()
	l.stalled = st.Memory.Some.Total
	return l, err
}

func newMemoryMeter(b *Bench, site fault.Site) (memoryMeter, error) {
	nodes, err := b.Nodes(site.Nodes)
	if err == nil && len(nodes) == 0 {
		err = errors.New("no nodes")
	}
	return memoryMeter{b: b, nodes: nodes}, err
}

func (m *memoryMeter) Baseline(context.Context) (fault.Reading, error) {
	m.before, m.others = nil, map[string]int{}
	for _, n := range m.nodes {
		m.others[n.Name()] = m.b.memory.Asks(n.Name())
		l, err := lookAtMemory(n)
		if err != nil {
			return fault.Reading{}, err
		}
		m.before = append(m.before, l)
	}
	return fault.Reading{Values: map[string]any{"used_bytes": m.before[0].Usage, "hits": int64(m.before[0].Hits)}}, nil
}

func (m *memoryMeter) Close() error { return nil }

// A capMeter has a process fill the node's cgroup with page cache, and looks
// how much there comes to be.
type capMeter struct {
	memoryMeter
	limit int64
	peaks []int64      // by node, when they were looked for
	since []memoryLook // after that

	settings membership.Settings // of Undone
}

func meterLimit(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	ask, err := limitOf(d)
	if err != nil {
		return nil, err
	}
	m, err := newMemoryMeter(b, site)
	return &capMeter{memoryMeter: m, limit: ask.limit}, err
}

const (
	fillPoll = time.Millisecond
	fillRest = 50 * time.Millisecond // without growth, after which it is full if it holds as much as it should
	fillMost = 3 * time.Second
)

// capTolerance is by how much what a group holds at most may be off its limit.
func capTolerance(limit int64) int64 { return max(int64(limitShare*float64(limit)), limitLeast) }

// fill reads a file of some size in a node's group and returns what the group
// held at most. A disk may take its time.
func (m *capMeter) fill(ctx context.Context, n *cluster.Node, size int64) (peak int64, err error) {
	least := m.limit - capTolerance(m.limit)
	f, err := tenant.ScratchFile(m.b.Bench, n, size)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	t, err := tenant.StartTenant(m.b.Bench, n.Group(), tenant.Appetite{Churn: size}, nil, f)
	if err != nil {
		return 0, err
	}
	defer t.End()
	if err := t.Begin(); err != nil {
		return 0, err
	}
	for begun, last := time.Now(), time.Now(); (peak < least || time.Since(last) < fillRest) && time.Since(begun) < fillMost; {
		if !fault.Sleep(ctx, fillPoll) {
			return peak, ctx.Err()
		}
		now, err := n.Group().Memory()
		if err != nil {
			return peak, err
		}
		if now.Usage > peak {
			peak, last = now.Usage, time.Now()
		}
	}
	return peak, nil
}

func (m *capMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.limit = int64(d.Float("limit_bytes"))
	if m.peaks == nil {
		for _, n := range m.nodes {
			peak, err := m.fill(ctx, n, m.limit+m.limit/4+16<<20)
			if err != nil {
				m.peaks = nil
				if ctx.Err() != nil {
					return fault.TooShort(2*time.Duration(len(m.nodes))*fillMost, "the group was not full yet")
				}
				return fault.Reading{}, fault.Answer{}, err
			}
			l, err := lookAtMemory(n)
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			m.peaks, m.since = append(m.peaks, peak), append(m.since, l)
		}
	}
	<-ctx.Done()
	values := map[string]any{"n": len(m.nodes)}
	var found fault.Findings
	var whys []string
	for i, n := range m.nodes {
		now, err := lookAtMemory(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		peak, hits := max(m.peaks[i], now.Usage), now.Hits-m.since[i].Hits
		values["bytes"], values["used_bytes"], values["hits"] = peak, now.Usage, int64(hits)
		whys = append(whys, fmt.Sprintf("%s: a limit of %.1f MiB asked; a process that fills the group with page cache got it to %.1f MiB; the node held %.1f MiB before and runs into the limit %d times",
			n.Name(), float64(m.limit)/(1<<20), float64(peak)/(1<<20), float64(m.before[i].Usage)/(1<<20), hits))
		switch tol := capTolerance(m.limit); {
		case peak > m.limit+tol || peak < m.limit-tol:
			found.Wrong("%s: tolerance %.1f MiB", n.Name(), float64(tol)/(1<<20))
		case hits == 0 && m.before[i].Usage <= m.limit:
			found.NoEffect(run.NotReached, "%s: the node itself never reached the limit", n.Name())
		}
		if now.OOMKills > m.before[i].OOMKills {
			whys = append(whys, fmt.Sprintf("%s: the kernel killed %d processes for memory", n.Name(), now.OOMKills-m.before[i].OOMKills))
		}
	}
	return found.Answer(values, strings.Join(whys, "; "))
}

// Healed fills the group again: it must get beyond the limit.
func (m *capMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	values := map[string]any{}
	for _, n := range m.nodes {
		peak, err := m.fill(ctx, n, m.limit+m.limit/4+16<<20)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		values["bytes"] = peak
		if peak <= m.limit+capTolerance(m.limit) {
			return fault.Reading{Values: values}, fault.Answer{Why: fmt.Sprintf("%s: its group holds %.1f MiB at most", n.Name(), float64(peak)/(1<<20))}, nil
		}
	}
	return fault.Reading{Values: values}, fault.Answer{Yes: true, Why: "a process filled the group with page cache beyond the limit"}, nil
}

// A pressureMeter counts how often nodes ran into their limits, how long
// somebody waited for memory, and how much room there was.
type pressureMeter struct {
	memoryMeter
	rooms []roomLook
	since []memoryLook // the first in force
}

// A roomLook is what a group held beyond what it could not give back.
type roomLook struct{ most, n int64 }

func meterPressure(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	if _, err := roomOf(d); err != nil {
		return nil, err
	}
	m, err := newMemoryMeter(b, site)
	return &pressureMeter{memoryMeter: m}, err
}

const (
	roomPoll      = 5 * time.Millisecond
	pressureHits  = 5.0 // a second
	pressureShare = 0.15
)

func (m *pressureMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if m.since == nil {
		for _, n := range m.nodes {
			l, err := lookAtMemory(n)
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			m.since, m.rooms = append(m.since, l), append(m.rooms, roomLook{})
		}
	}
	settled := time.Now().Add(roomEvery) // the room has to be filled first
	for fault.Sleep(ctx, roomPoll) {
		for i, n := range m.nodes {
			now, err := n.Group().Memory()
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			if time.Now().After(settled) {
				m.rooms[i].most = max(m.rooms[i].most, now.Usage-held(now))
				m.rooms[i].n++
			}
		}
	}
	room := d.Float("limit_bytes")
	values := map[string]any{}
	var bad, whys []string
	for i, n := range m.nodes {
		now, err := lookAtMemory(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		took := now.when.Sub(m.since[i].when).Seconds()
		rate := float64(now.Hits-m.since[i].Hits) / took
		stalled := 100 * (now.stalled - m.since[i].stalled).Seconds() / took
		got := float64(m.rooms[i].most)
		values["hits_per_s"], values["stalled_percent"], values["bytes"], values["n"] = fault.Round1(rate), fault.Round1(stalled), int64(got), int(m.rooms[i].n)
		values["oom_kills"] = int64(now.OOMKills - m.before[i].OOMKills)
		whys = append(whys, fmt.Sprintf("%s: %.1f MiB of room asked, the kernel could reclaim %.1f MiB of pages at most (n=%d); the cgroup reached its limit %.0f times a second, and its processes waited for memory for %.1f %% of the time",
			n.Name(), room/(1<<20), got/(1<<20), m.rooms[i].n, rate, stalled))
		if rate < pressureHits {
			bad = append(bad, n.Name()+": that is no pressure")
		}
		if tol := max(pressureShare*room, 2*limitLeast); got > room+tol || got < room-tol {
			bad = append(bad, fmt.Sprintf("%s: the room differs from what was asked for by more than the tolerance of %.1f MiB", n.Name(), tol/(1<<20)))
		}
	}
	why := strings.Join(whys, "; ")
	if bad != nil {
		return fault.Reading{Values: values}, fault.Answer{Why: why + ": " + strings.Join(bad, "; ")}, nil
	}
	return fault.Reading{Values: values}, fault.Answer{Yes: true, Why: why}, nil
}

func (m *pressureMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	values := map[string]any{}
	for _, n := range m.nodes {
		a, err := lookAtMemory(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		fault.Sleep(ctx, ping.HealedPause/2)
		b, err := lookAtMemory(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		values["hits"] = int64(b.Hits - a.Hits)
		limit, err := n.Group().MemoryLimit()
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		if b.Hits != a.Hits || limit != cgroup.NoLimit && !m.b.memory.Still(n.Name(), m.others[n.Name()]) {
			return fault.Reading{Values: values}, fault.Answer{Why: fmt.Sprintf("%s: its cgroup still has a limit of %d bytes, reached %d times in %s", n.Name(), limit, b.Hits-a.Hits, fault.Short(b.when.Sub(a.when)))}, nil
		}
	}
	return fault.Reading{Values: values}, fault.Answer{Yes: true, Why: "no node's cgroup reaches a memory limit"}, nil
}

// An oomMeter is a killMeter that also asks the kernel what the nodes died of.
type oomMeter struct {
	*process.KillMeter
	kills []uint64
}

func meterOOM(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m, err := process.MeterKill(process.At(b.Bench), site, d)
	if err != nil {
		return nil, err
	}
	return &oomMeter{KillMeter: m.(*process.KillMeter)}, nil
}

func (m *oomMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	r, err := m.KillMeter.Baseline(ctx)
	if err != nil {
		return r, err
	}
	for _, n := range m.Pingers.Nodes {
		k, err := n.Group().OOMKills()
		if err != nil {
			m.Close()
			return r, err
		}
		m.kills = append(m.kills, k)
	}
	return r, nil
}

func (m *oomMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	r, a, err := m.KillMeter.Measure(ctx, d)
	if err != nil {
		return r, a, err
	}
	var sum int64
	for i, n := range m.Pingers.Nodes {
		k, err := n.Group().OOMKills()
		if err != nil {
			return r, a, err
		}
		sum += int64(k - m.kills[i])
		if k == m.kills[i] && a.Yes {
			a = fault.Answer{Why: n.Name() + " died, but the kernel did not kill it for lack of memory"}
		}
	}
	r.Values["oom_kills"] = sum
	if a.Yes {
		a.Why += fmt.Sprintf("; the kernel counts %d out-of-memory kills in their cgroups", sum)
	}
	return r, a, nil
}

// A stallMeter has a process in each node's cgroup that needs new memory all
// the time, and pings the nodes from outside.
type stallMeter struct {
	b     *Bench
	names []string

	length, every time.Duration
	ping.Pingers
	probes []*stallProbe
	before []memoryLook
	begun  time.Time
	idle   bool // in the latest look some node never needed memory, and nothing else was wrong

	asked fault.Asking // of Undone
}

// A stallProbe is a process that takes memory, and what it had to wait.
type stallProbe struct {
	t     *tenant.Tenant
	wg    sync.WaitGroup
	takes chan struct{} // closed when it takes memory, or has ended

	mu   sync.Mutex
	gaps []tenant.MemoryGap
}

func meterStall(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	if len(site.Nodes) == 0 {
		return nil, errors.New("no nodes")
	}
	return &stallMeter{b: b, names: site.Nodes, length: d.Duration("length"), every: d.Duration("every")}, nil
}

func (b *Bench) startStallProbe(n *cluster.Node) (*stallProbe, error) {
	t, err := tenant.StartTenant(b.Bench, n.Group(), tenant.Appetite{Probe: true}, nil)
	if err != nil {
		return nil, err
	}
	p := &stallProbe{t: t, takes: make(chan struct{})}
	p.wg.Go(func() {
		takes := sync.OnceFunc(func() { close(p.takes) })
		defer takes()
		for {
			var g tenant.MemoryGap
			if binary.Read(t.Out, binary.NativeEndian, &g) != nil {
				return
			}
			takes()
			p.mu.Lock()
			p.gaps = append(p.gaps, g)
			p.mu.Unlock()
		}
	})
	return p, t.Begin()
}

func (p *stallProbe) end() {
	p.t.End()
	p.wg.Wait()
}

// since are the gaps of at least least that ended after a time.
func (p *stallProbe) since(from int64, least time.Duration) (out []time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, g := range p.gaps {
		if d := time.Duration(g.To - g.From); g.To > from && d >= least {
			out = append(out, d)
		}
	}
	return out
}

// last is when the latest gap of at least least ended, zero if there was none.
func (p *stallProbe) last(least time.Duration) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, g := range slices.Backward(p.gaps) {
		if time.Duration(g.To-g.From) >= least {
			return time.Now().Add(-time.Duration(fault.Monotonic() - g.To))
		}
	}
	return time.Time{}
}

// waited are those since a time. A stall that has just ended owes one: who waited for
// memory has to get a CPU first.
func (p *stallProbe) waited(ctx context.Context, from int64, least time.Duration) []time.Duration {
	for range 25 {
		if gaps := p.since(from, least); gaps != nil || !p.t.Alive() || !fault.Sleep(ctx, time.Millisecond) {
			return gaps
		}
	}
	return nil
}

func (m *stallMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	every := min(max(m.length/50, time.Millisecond), 5*time.Millisecond)
	if err := m.Start(ctx, m.b.Bench, m.names, every, max(m.length/4, 2*every)); err != nil {
		m.Close()
		return fault.Reading{}, err
	}
	for _, n := range m.Nodes {
		l, err := lookAtMemory(n)
		var p *stallProbe
		if err == nil {
			p, err = m.b.startStallProbe(n)
		}
		if p != nil {
			m.probes = append(m.probes, p)
		}
		if err != nil {
			m.Close()
			return fault.Reading{}, err
		}
		m.before = append(m.before, l)
	}
	for _, p := range m.probes {
		select {
		case <-p.takes:
		case <-time.After(time.Second): // another fault may stall it
		case <-ctx.Done():
		}
	}
	m.begun = time.Now()
	return fault.Reading{Values: map[string]any{"used_bytes": m.before[0].Usage}}, nil
}

func (m *stallMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	begun := fault.Monotonic() - int64(time.Since(m.begun))
	<-ctx.Done()
	end := time.Now()
	var all []time.Duration
	var bad, whys []string
	idle := 0
	values := map[string]any{}
	for i, n := range m.Nodes {
		gaps := m.probes[i].waited(context.WithoutCancel(ctx), begun, m.length/2)
		all = append(all, gaps...)
		m.Ps[i].Settled(context.WithoutCancel(ctx), end)
		pings, usual, last := m.Ps[i].State(m.begun)
		var longest time.Duration
		for _, g := range pings {
			longest = max(longest, g.To.Sub(g.From)-usual)
		}
		longest = max(longest, end.Sub(last)-usual)
		now, err := lookAtMemory(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		values["ping_gap_max_ns"], values["hits"] = int64(longest), int64(now.Hits-m.before[i].Hits)
		if !m.probes[i].t.Alive() {
			whys = append(whys, fmt.Sprintf("%s: %s asked", n.Name(), fault.Short(m.length)))
			bad = append(bad, n.Name()+": the process that measures the stalls has ended")
			continue
		}
		got := fault.Quantile(gaps, 0.5)
		whys = append(whys, fmt.Sprintf("%s: %s asked, a process that needs memory waited %s (p50, n=%d); the node itself did not answer pings for %s at most", n.Name(), fault.Short(m.length), fault.Short(got), len(gaps), fault.Short(longest)))
		early, late := fault.Tolerance(m.length, ping.PauseEarlyShare, ping.PauseEarlyLeast), fault.Tolerance(m.length, ping.PauseLateShare, ping.PauseLateLeast)
		switch {
		case len(gaps) == 0 || got < m.length-early || got > m.length+late:
			bad = append(bad, fmt.Sprintf("%s: tolerance -%s +%s", n.Name(), fault.Short(early), fault.Short(late)))
		case longest < m.length/4:
			idle++
			bad = append(bad, n.Name()+": the node itself never waited: it needed no new memory")
		}
	}
	values["p50_ns"], values["max_ns"], values["n"] = int64(fault.Quantile(all, 0.5)), int64(fault.Quantile(all, 1)), len(all)
	why := strings.Join(whys, "; ")
	if m.idle = idle > 0 && idle == len(bad); m.idle {
		values = run.NotCalled.Mark(values)
	}
	if bad != nil {
		return fault.Reading{Values: values}, fault.Answer{Why: why + ": " + strings.Join(bad, "; ")}, nil
	}
	return fault.Reading{Values: values}, fault.Answer{Yes: true, Why: why}, nil
}

// Spared reports whether the fault was there and the node did not run into it.
func (m *stallMeter) Spared() bool { return m.idle }

func (m *stallMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	from := fault.Monotonic()
	r, a, err := m.Alive(ctx, max(m.length/4, 5*ping.PauseEarlyLeast))
	if err != nil || !a.Yes {
		return r, a, err
	}
	for i, n := range m.Nodes {
		if gaps := m.probes[i].since(from, 5*ping.PauseEarlyLeast); len(gaps) > 0 {
			return r, fault.Answer{Why: fmt.Sprintf("%s: a process waited %s for memory", n.Name(), fault.Short(gaps[0]))}, nil
		}
		if now, err := lookAtMemory(n); err != nil || now.UnderOOM {
			return r, fault.Answer{Why: fmt.Sprintf("%s: a process in its cgroup still waits for memory (%v)", n.Name(), err)}, nil
		}
	}
	return r, a, nil
}

// Relapse looks for stalls in the time in which the next one would come.
func (m *stallMeter) Relapse(ctx context.Context) string { return m.Again(ctx, m.length, m.every) }

func (m *stallMeter) Close() error {
	for _, p := range m.probes {
		p.end()
	}
	m.probes = nil
	m.Stop()
	return nil
}

// Undone reads the limit back from the kernel.
func (m *capMeter) Undone(_ context.Context, d fault.Dose) string {
	if why := m.insiders.Escaped(m.nodes); why != "" {
		return why
	}
	for _, n := range m.nodes {
		now, err := n.Group().MemoryLimit()
		if want := int64(d.Float("limit_bytes")); err == nil && (now == cgroup.NoLimit || now > want) {
			return fmt.Sprintf("%s's cgroup may hold %s, not %.1f MiB", n.Name(), bytesOf(now), float64(want)/(1<<20))
		}
		if why := m.settings.Altered(n.Group(), "memory"); why != "" { // to less
			return why
		}
	}
	return ""
}

// Undone looks whether there is a limit at all: what it is follows the node.
func (m *pressureMeter) Undone(context.Context, fault.Dose) string {
	if why := m.insiders.Escaped(m.nodes); why != "" {
		return why
	}
	for _, n := range m.nodes {
		if now, err := n.Group().MemoryLimit(); err == nil && now == cgroup.NoLimit {
			return n.Name() + "'s cgroup has no limit"
		}
	}
	return ""
}

// Undone looks whether stalls that come again and again still do.
func (m *stallMeter) Undone(context.Context, fault.Dose) string {
	if m.every <= 0 {
		return "" // its length tells
	}
	now := time.Now()
	began := m.asked.Since(now)
	for i, n := range m.Nodes {
		from := began
		if last := m.probes[i].last(m.length / 2); last.After(from) {
			from = last
		}
		if since := now.Sub(from); since > m.every+m.length+fault.PauseSlack && m.probes[i].t.Alive() {
			return fmt.Sprintf("no process in %s's cgroup has waited for memory for %s, a stall every %s was asked", n.Name(), fault.Short(since), fault.Short(m.every))
		}
	}
	return ""
}

// Shown is when a process that always needs memory waited for it first.
func (m *stallMeter) Shown() (at time.Time, ok bool) {
	begun, now := fault.Monotonic()-int64(time.Since(m.begun)), time.Now()
	for _, p := range m.probes {
		p.mu.Lock()
		for _, g := range p.gaps {
			if from := now.Add(-time.Duration(fault.Monotonic() - g.From)); g.From > begun && time.Duration(g.To-g.From) >= m.length/2 && (!ok || from.Before(at)) {
				at, ok = from, true
			}
		}
		p.mu.Unlock()
	}
	return at, ok
}

func bytesOf(limit int64) string {
	if limit == cgroup.NoLimit {
		return "what it wants"
	}
	return fmt.Sprintf("%.1f MiB", float64(limit)/(1<<20))
}
