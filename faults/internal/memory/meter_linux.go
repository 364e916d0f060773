package memory

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/liveness"
	"brownout/faults/internal/membership"
	"brownout/faults/internal/process"
	"brownout/faults/internal/tenant"
	"brownout/internal/run"
	"brownout/internal/sys/cgroup"
)

// Tolerances of a memory limit. The kernel charges memory in batches, so a cgroup never reaches its limit exactly, and
// it lets charges that must not fail exceed the limit.
const (
	limitShare = 0.05
	limitLeast = 1 << 20
)

// A memoryMeter reads the kernel's memory counters of the nodes. It is the common part of the limit and pressure
// meters.
type memoryMeter struct {
	b      *Bench
	nodes  []*cluster.Node
	before []memorySample
	others map[string]int // by node: number of other memory faults that were active at baseline

	members membership.Members // used by Undone to detect processes that left the cgroup
}

// A memorySample is a cgroup's memory counters at one time.
type memorySample struct {
	when time.Time
	cgroup.Memory
	stalled time.Duration // total "some" time of memory PSI; 0 if the kernel does not count it
}

func lookAtMemory(n *cluster.Node) (memorySample, error) {
	l := memorySample{when: time.Now()}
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
	return memoryMeter{b: b, nodes: nodes}, err
}

func (m *memoryMeter) Baseline(context.Context) (fault.Reading, error) {
	m.before = nil
	m.others = map[string]int{}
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

// A limitMeter verifies memory.limit. A probe process fills the node's cgroup with page cache, and the meter records
// the peak usage.
type limitMeter struct {
	memoryMeter
	limit int64
	peaks []int64        // for each node: peak usage in bytes; nil until the probes have run
	since []memorySample // for each node: its counters right after the probe

	settings membership.Settings // used by Undone to detect changes to the limit
}

func meterLimit(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	ask, err := limitOf(d)
	if err != nil {
		return nil, err
	}
	m, err := newMemoryMeter(b, site)
	return &limitMeter{memoryMeter: m, limit: ask.limit}, err
}

const (
	fillPoll = time.Millisecond
	fillRest = 50 * time.Millisecond // a cgroup near its limit counts as full after this long without growth
	fillMost = 3 * time.Second
)

// limitTolerance returns how many bytes a cgroup's peak usage may differ from its limit.
func limitTolerance(limit int64) int64 { return max(int64(limitShare*float64(limit)), limitLeast) }

// fillTimeoutFor returns the timeout of a fill. It is longer for a node with a CPU limit, which the probe shares. While
// the usage is below the memory limit, the timeout restarts at each growth, so that a slow probe is not mistaken for a
// low limit.
func fillTime(n *cluster.Node) time.Duration {
	return time.Duration(float64(fillMost) / min(cmp.Or(n.Limits().CPUs, 1), 1))
}

// fillPageCache reads a file of size bytes in a node's cgroup, and returns the cgroup's peak usage. It allows for a
// slow disk.
func (m *limitMeter) fill(ctx context.Context, n *cluster.Node, size int64) (peak int64, err error) {
	least := m.limit - limitTolerance(m.limit)
	f, err := tenant.ScratchFile(m.b.Bench, n, size)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	defer n.AllowProbeKill()()
	t, err := tenant.StartTenant(m.b.Bench, n.Group(), tenant.Load{Churn: size}, nil, f)
	if err != nil {
		return 0, err
	}
	defer t.End()
	if err := t.Begin(); err != nil {
		return 0, err
	}
	last := time.Now()
	end := time.Now().Add(fillTime(n))
	for (peak < least || time.Since(last) < fillRest) && time.Now().Before(end) {
		if !fault.Sleep(ctx, fillPoll) {
			return peak, ctx.Err()
		}
		now, err := n.Group().Memory()
		if err != nil {
			return peak, err
		}
		if now.Usage > peak {
			peak = now.Usage
			last = time.Now()
			if peak < least {
				end = last.Add(fillTime(n))
			}
		}
	}
	return peak, nil
}

func (m *limitMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.limit = int64(d.Float("limit_bytes"))
	if m.peaks == nil {
		for _, n := range m.nodes {
			peak, err := m.fill(ctx, n, m.limit+m.limit/4+16<<20)
			if err != nil {
				m.peaks = nil
				if ctx.Err() != nil {
					return fault.TooShort(2*time.Duration(len(m.nodes))*fillMost,
						"the probe had not filled the cgroup yet")
				}
				return fault.Reading{}, fault.Answer{}, err
			}
			l, err := lookAtMemory(n)
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			m.peaks = append(m.peaks, peak)
			m.since = append(m.since, l)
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
		peak := max(m.peaks[i], now.Usage)
		hits := now.Hits - m.since[i].Hits
		values["bytes"] = peak
		values["used_bytes"] = now.Usage
		values["hits"] = int64(hits)
		whys = append(whys, fmt.Sprintf("%s: memory peaked at %.1f MiB (requested limit %.1f MiB); baseline usage "+
			"%.1f MiB; the node hit the limit %d times", n.Name(), float64(peak)/(1<<20), float64(m.limit)/(1<<20),
			float64(m.before[i].Usage)/(1<<20), hits))
		switch tol, own := limitTolerance(m.limit), n.Limits().MemoryBytes; {
		case own > 0 && own <= m.limit:
			found.NoEffect(run.NotReached, "%s: its own limit of %s is not higher", n.Name(), bytesOf(own))
		case peak > m.limit+tol || peak < m.limit-tol:
			found.Wrong("%s: tolerance %.1f MiB", n.Name(), float64(tol)/(1<<20))
		case hits == 0 && m.before[i].Usage <= m.limit:
			found.NoEffect(run.NotReached, "%s: the node itself never reached the limit", n.Name())
		}
		if now.OOMKills > m.before[i].OOMKills {
			whys = append(whys, fmt.Sprintf("%s: %d OOM kills", n.Name(), now.OOMKills-m.before[i].OOMKills))
		}
	}
	return found.Answer(values, strings.Join(whys, "; "))
}

// Healed fills the cgroup again, and requires its usage to exceed the old limit.
func (m *limitMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	values := map[string]any{}
	for _, n := range m.nodes {
		peak, err := m.fill(ctx, n, m.limit+m.limit/4+16<<20)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		values["bytes"] = peak
		if peak <= m.limit+limitTolerance(m.limit) {
			return fault.No(values, "%s: memory still peaks at %.1f MiB", n.Name(), float64(peak)/(1<<20))
		}
	}
	return fault.Yes(values, "the probe filled the cgroup with page cache beyond the old limit")
}

// A pressureMeter verifies memory.pressure. It measures how often the nodes hit their limits, how long their processes
// waited for memory, and how much headroom they had.
type pressureMeter struct {
	memoryMeter
	rooms []headroomSample
	since []memorySample // for each node: the first sample during the fault
}

// A headroomSample holds the peak of a cgroup's reclaimable memory, in bytes, and the number of polls.
type headroomSample struct{ most, n int64 }

func meterPressure(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	if _, err := roomOf(d); err != nil {
		return nil, err
	}
	m, err := newMemoryMeter(b, site)
	return &pressureMeter{memoryMeter: m}, err
}

const (
	roomPoll      = 5 * time.Millisecond
	pressureHits  = 5.0 // fewest limit hits per second that count as pressure
	pressureShare = 0.15
)

func (m *pressureMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if m.since == nil {
		for _, n := range m.nodes {
			l, err := lookAtMemory(n)
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			m.since = append(m.since, l)
			m.rooms = append(m.rooms, headroomSample{})
		}
	}
	settled := time.Now().Add(roomEvery) // the load process has to fill the headroom first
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
		values["hits_per_s"] = fault.Round1(rate)
		values["stalled_percent"] = fault.Round1(stalled)
		values["bytes"] = int64(got)
		values["n"] = int(m.rooms[i].n)
		values["oom_kills"] = int64(now.OOMKills - m.before[i].OOMKills)
		whys = append(whys, fmt.Sprintf("%s: headroom %.1f MiB (requested %.1f MiB); n=%d, %.0f limit hits/s, "+
			"stalled on memory %.1f%% of the time", n.Name(), got/(1<<20), room/(1<<20), m.rooms[i].n, rate, stalled))
		if rate < pressureHits {
			bad = append(bad, n.Name()+": too few limit hits for memory pressure")
		}
		if tol := max(pressureShare*room, 2*limitLeast); got > room+tol || got < room-tol {
			bad = append(bad, fmt.Sprintf("%s: the headroom is outside the tolerance of %.1f MiB", n.Name(),
				tol/(1<<20)))
		}
	}
	return fault.Judge(values, strings.Join(whys, "; "), bad)
}

func (m *pressureMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	values := map[string]any{}
	for _, n := range m.nodes {
		a, err := lookAtMemory(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		fault.Sleep(ctx, liveness.HealedPause/2)
		b, err := lookAtMemory(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		values["hits"] = int64(b.Hits - a.Hits)
		limit, err := n.Group().MemoryLimit()
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		if own := n.Limits().MemoryBytes; own > 0 && limit >= own-limitTolerance(own) {
			continue // the node may keep reaching its own limit
		}
		if b.Hits != a.Hits || limit != cgroup.NoLimit && !m.b.memory.Still(n.Name(), m.others[n.Name()]) {
			return fault.No(values, "%s: its cgroup still has a limit of %d bytes, reached %d times in %s", n.Name(),
				limit, b.Hits-a.Hits, fault.Short(b.when.Sub(a.when)))
		}
	}
	return fault.Yes(values, "no node's cgroup reaches the fault's memory limit")
}

// An oomMeter is a [process.KillMeter] that also checks the kernel's count of OOM kills.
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
	for _, n := range m.Nodes {
		k, err := n.Group().OOMKills()
		if err != nil {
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
	for i, n := range m.Nodes {
		k, err := n.Group().OOMKills()
		if err != nil {
			return r, a, err
		}
		sum += int64(k - m.kills[i])
		if k == m.kills[i] && a.Yes {
			a = fault.Answer{Why: n.Name() + " exited, but was not OOM-killed"}
		}
	}
	r.Values["oom_kills"] = sum
	if a.Yes {
		a.Why += fmt.Sprintf("; the kernel counts %d OOM kills", sum)
	}
	return r, a, nil
}

// Undone reads the limit back from the kernel.
func (m *limitMeter) Undone(_ context.Context, d fault.Dose) string {
	if why := m.members.Escaped(m.nodes); why != "" {
		return why
	}
	for _, n := range m.nodes {
		now, err := n.Group().MemoryLimit()
		if want := int64(d.Float("limit_bytes")); err == nil && (now == cgroup.NoLimit || now > want) {
			return fmt.Sprintf("%s's memory limit is %s (requested %.1f MiB)", n.Name(), bytesOf(now),
				float64(want)/(1<<20))
		}
		if why := m.settings.Altered(n.Group(), "memory"); why != "" { // detects a limit that was lowered
			return why
		}
	}
	return ""
}

// Undone only checks that a limit exists, because its value follows the node's usage.
func (m *pressureMeter) Undone(context.Context, fault.Dose) string {
	if why := m.members.Escaped(m.nodes); why != "" {
		return why
	}
	for _, n := range m.nodes {
		if now, err := n.Group().MemoryLimit(); err == nil && now == cgroup.NoLimit {
			return n.Name() + "'s cgroup has no memory limit"
		}
	}
	return ""
}

func bytesOf(limit int64) string {
	if limit == cgroup.NoLimit {
		return "unlimited"
	}
	return fmt.Sprintf("%.1f MiB", float64(limit)/(1<<20))
}

// Raised reads the limit back from the kernel.
func (m *limitMeter) Raised(_ context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	want := int64(d.Float("limit_bytes"))
	values := map[string]any{}
	for _, n := range m.nodes {
		now, err := n.Group().MemoryLimit()
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		values["bytes"] = now
		if now != cgroup.NoLimit && now < want-limitTolerance(want) {
			return fault.No(values, "%s's memory limit is only %s", n.Name(), bytesOf(now))
		}
	}
	return fault.Yes(values, "the memory limit is now %s", bytesOf(want))
}
