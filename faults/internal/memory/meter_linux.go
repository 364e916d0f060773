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

// These are the tolerances of a memory limit. The kernel charges memory in batches, so a cgroup never reaches its limit
// exactly. The kernel also lets charges that must not fail exceed the limit.
const (
	limitToleranceFraction = 0.05
	minToleranceBytes      = 1 << 20
)

// A memoryMeter reads the kernel's memory counters of the nodes. It is the common part of the limit and pressure
// meters.
type memoryMeter struct {
	b                *Bench
	nodes            []*cluster.Node
	baseline         []memorySample
	otherFaultCounts map[string]int // maps each node to the number of other memory faults that were active on it at baseline

	members membership.ProcessTracker // used by Undone to detect processes that left the cgroup
}

// A memorySample is a cgroup's memory counters at one time.
type memorySample struct {
	when time.Time
	cgroup.Memory
	stallTime time.Duration // the total "some" stall time of memory PSI; 0 if the kernel does not count it
}

func sampleMemory(n *cluster.Node) (memorySample, error) {
	l := memorySample{when: time.Now()}
	var err error
	if l.Memory, err = n.Group().Memory(); err != nil {
		return l, err
	}
	st, err := n.Group().Stat()
	l.stallTime = st.Memory.Some.Total
	return l, err
}

func newMemoryMeter(b *Bench, site fault.Site) (memoryMeter, error) {
	nodes, err := b.Nodes(site.Nodes)
	return memoryMeter{b: b, nodes: nodes}, err
}

func (m *memoryMeter) Baseline(context.Context) (fault.Reading, error) {
	m.baseline = nil
	m.otherFaultCounts = map[string]int{}
	for _, n := range m.nodes {
		m.otherFaultCounts[n.Name()] = m.b.requests.NumFaults(n.Name())
		l, err := sampleMemory(n)
		if err != nil {
			return fault.Reading{}, err
		}
		m.baseline = append(m.baseline, l)
	}
	return fault.Reading{Values: map[string]any{"used_bytes": m.baseline[0].Usage, "hits": int64(m.baseline[0].Hits)}}, nil
}

func (m *memoryMeter) Close() error { return nil }

// A limitMeter verifies memory.limit. A probe process fills the node's cgroup with page cache, and the meter records
// the peak usage.
type limitMeter struct {
	memoryMeter
	limit     int64
	peaks     []int64        // for each node: peak usage in bytes; nil until the probes have run
	afterFill []memorySample // for each node: its counters right after the probe

	settings membership.SettingsTracker // used by Undone to detect changes to the limit
}

func newLimitMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	request, err := limitRequestOf(d)
	if err != nil {
		return nil, err
	}
	m, err := newMemoryMeter(b, site)
	return &limitMeter{memoryMeter: m, limit: request.limitBytes}, err
}

const (
	fillPollInterval = time.Millisecond
	fillSettleTime   = 50 * time.Millisecond // a cgroup near its limit counts as full after this long without growth
	fillTimeout      = 3 * time.Second
)

// limitTolerance returns how many bytes a cgroup's peak usage may differ from its limit.
func limitTolerance(limit int64) int64 {
	return max(int64(limitToleranceFraction*float64(limit)), minToleranceBytes)
}

// fillTimeoutFor returns the timeout for filling a node's cgroup with page cache. It is longer for a node with a CPU
// limit, which the probe shares. While the usage is below the memory limit, the timeout restarts whenever the usage
// grows, so that a slow probe is not mistaken for a low limit.
func fillTimeoutFor(n *cluster.Node) time.Duration {
	return time.Duration(float64(fillTimeout) / min(cmp.Or(n.Limits().CPUs, 1), 1))
}

// fillPageCache reads a file of size bytes in a node's cgroup, and returns the cgroup's peak usage. It allows for a
// slow disk.
func (m *limitMeter) fillPageCache(ctx context.Context, n *cluster.Node, size int64) (peak int64, err error) {
	minPeak := m.limit - limitTolerance(m.limit)
	f, err := tenant.NewScratchFile(m.b.Bench, n, size)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	defer n.AllowProbeKill()()
	t, err := tenant.StartLoadProcess(m.b.Bench, n.Group(), tenant.Load{FileLoopBytes: size}, nil, f)
	if err != nil {
		return 0, err
	}
	defer t.End()
	if err := t.Begin(); err != nil {
		return 0, err
	}
	last := time.Now()
	end := time.Now().Add(fillTimeoutFor(n))
	for (peak < minPeak || time.Since(last) < fillSettleTime) && time.Now().Before(end) {
		if !fault.Sleep(ctx, fillPollInterval) {
			return peak, ctx.Err()
		}
		now, err := n.Group().Memory()
		if err != nil {
			return peak, err
		}
		if now.Usage > peak {
			peak = now.Usage
			last = time.Now()
			if peak < minPeak {
				end = last.Add(fillTimeoutFor(n))
			}
		}
	}
	return peak, nil
}

func (m *limitMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.limit = int64(d.Float("limit_bytes"))
	if len(m.peaks) < len(m.nodes) {
		// Discard what an interrupted measurement left.
		m.peaks = nil
		m.afterFill = nil
		for _, n := range m.nodes {
			peak, err := m.fillPageCache(ctx, n, m.limit+m.limit/4+16<<20)
			if err != nil {
				if ctx.Err() != nil {
					return fault.AnswerTooShort(2*time.Duration(len(m.nodes))*fillTimeout,
						"the probe had not filled the cgroup yet")
				}
				return fault.Reading{}, fault.Answer{}, err
			}
			l, err := sampleMemory(n)
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			m.peaks = append(m.peaks, peak)
			m.afterFill = append(m.afterFill, l)
		}
	}
	<-ctx.Done()
	values := map[string]any{"n": len(m.nodes)}
	var found fault.Findings
	var summaries []string
	for i, n := range m.nodes {
		now, err := sampleMemory(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		peak := max(m.peaks[i], now.Usage)
		hits := now.Hits - m.afterFill[i].Hits
		values["bytes"] = peak
		values["used_bytes"] = now.Usage
		values["hits"] = int64(hits)
		summaries = append(summaries,
			fmt.Sprintf("%s: memory peaked at %.1f MiB (requested limit %.1f MiB); baseline usage "+
				"%.1f MiB; the node hit the limit %d times", n.Name(), float64(peak)/(1<<20), float64(m.limit)/(1<<20),
				float64(m.baseline[i].Usage)/(1<<20), hits))
		switch tol, own := limitTolerance(m.limit), n.Limits().MemoryBytes; {
		case own > 0 && own <= m.limit:
			found.NoEffect(run.CauseLimitNotReached, "%s: its own limit of %s is not higher", n.Name(),
				formatLimit(own))
		case peak > m.limit+tol || peak < m.limit-tol:
			found.Mismatch("%s: tolerance %.1f MiB", n.Name(), float64(tol)/(1<<20))
		case hits == 0 && m.baseline[i].Usage <= m.limit:
			found.NoEffect(run.CauseLimitNotReached, "%s: the node itself never reached the limit", n.Name())
		}
		if now.OOMKills > m.baseline[i].OOMKills {
			summaries = append(summaries,
				fmt.Sprintf("%s: %d OOM kills", n.Name(), now.OOMKills-m.baseline[i].OOMKills))
		}
	}
	return found.Answer(values, strings.Join(summaries, "; "))
}

// Healed fills the cgroup again, and requires its usage to exceed the old limit.
func (m *limitMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	values := map[string]any{}
	for _, n := range m.nodes {
		peak, err := m.fillPageCache(ctx, n, m.limit+m.limit/4+16<<20)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		values["bytes"] = peak
		if peak <= m.limit+limitTolerance(m.limit) {
			return fault.AnswerNo(values, "%s: memory still peaks at %.1f MiB", n.Name(), float64(peak)/(1<<20))
		}
	}
	return fault.AnswerYes(values, "the probe filled the cgroup with page cache beyond the old limit")
}

// A pressureMeter verifies memory.pressure. It measures how often the nodes hit their limits, how long their processes
// waited for memory, and how much headroom they had.
type pressureMeter struct {
	memoryMeter
	headrooms    []headroomSample
	firstSamples []memorySample // for each node: the first sample during the fault
}

// A headroomSample holds the peak of a cgroup's reclaimable memory, in bytes, and the number of polls.
type headroomSample struct{ peak, n int64 }

func newPressureMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	if _, err := headroomRequestOf(d); err != nil {
		return nil, err
	}
	m, err := newMemoryMeter(b, site)
	return &pressureMeter{memoryMeter: m}, err
}

const (
	headroomPollInterval = 5 * time.Millisecond
	// the smallest number of times per second that a cgroup must hit its limit to count as under pressure
	minPressureHitRate        = 5.0
	headroomToleranceFraction = 0.15
)

func (m *pressureMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if m.firstSamples == nil {
		for _, n := range m.nodes {
			l, err := sampleMemory(n)
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			m.firstSamples = append(m.firstSamples, l)
			m.headrooms = append(m.headrooms, headroomSample{})
		}
	}
	settledAt := time.Now().Add(limitUpdateInterval) // the load process has to fill the headroom first
	for fault.Sleep(ctx, headroomPollInterval) {
		for i, n := range m.nodes {
			now, err := n.Group().Memory()
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			if time.Now().After(settledAt) {
				m.headrooms[i].peak = max(m.headrooms[i].peak, now.Usage-unreclaimableBytes(now))
				m.headrooms[i].n++
			}
		}
	}
	headroom := d.Float("limit_bytes")
	values := map[string]any{}
	var deviations, summaries []string
	for i, n := range m.nodes {
		now, err := sampleMemory(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		took := now.when.Sub(m.firstSamples[i].when).Seconds()
		rate := float64(now.Hits-m.firstSamples[i].Hits) / took
		stalled := 100 * (now.stallTime - m.firstSamples[i].stallTime).Seconds() / took
		got := float64(m.headrooms[i].peak)
		values["hits_per_s"] = fault.Round1(rate)
		values["stalled_percent"] = fault.Round1(stalled)
		values["bytes"] = int64(got)
		values["n"] = int(m.headrooms[i].n)
		values["oom_kills"] = int64(now.OOMKills - m.baseline[i].OOMKills)
		summaries = append(summaries,
			fmt.Sprintf("%s: headroom %.1f MiB (requested %.1f MiB); n=%d, %.0f limit hits/s, "+
				"stalled on memory %.1f%% of the time", n.Name(), got/(1<<20), headroom/(1<<20), m.headrooms[i].n,
				rate, stalled))
		if rate < minPressureHitRate {
			deviations = append(deviations, n.Name()+": too few limit hits for memory pressure")
		}
		if tol := max(headroomToleranceFraction*headroom, 2*minToleranceBytes); got > headroom+tol ||
			got < headroom-tol {
			deviations = append(deviations,
				fmt.Sprintf("%s: the headroom is outside the tolerance of %.1f MiB", n.Name(),
					tol/(1<<20)))
		}
	}
	return fault.AnswerFromDeviations(values, strings.Join(summaries, "; "), deviations)
}

func (m *pressureMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	values := map[string]any{}
	for _, n := range m.nodes {
		a, err := sampleMemory(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		fault.Sleep(ctx, liveness.WatchTimeAfterHeal/2)
		b, err := sampleMemory(n)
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
		if b.Hits != a.Hits || (limit != cgroup.NoMemoryLimit &&
			!m.b.requests.HasOtherFaults(n.Name(), m.otherFaultCounts[n.Name()])) {
			return fault.AnswerNo(values, "%s: its cgroup still has a limit of %d bytes, reached %d times in %s",
				n.Name(),
				limit, b.Hits-a.Hits, fault.FormatDuration(b.when.Sub(a.when)))
		}
	}
	return fault.AnswerYes(values, "no node's cgroup reaches the fault's memory limit")
}

// An oomMeter is a [process.KillMeter] that also checks the kernel's count of OOM kills.
type oomMeter struct {
	*process.KillMeter
	baselineKills []uint64
}

func newOOMMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m, err := process.NewKillMeter(process.BenchOf(b.Bench), site, d)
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
		m.baselineKills = append(m.baselineKills, k)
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
		sum += int64(k - m.baselineKills[i])
		if k == m.baselineKills[i] && a.Yes {
			a = fault.Answer{Why: n.Name() + " exited, but was not OOM-killed"}
		}
	}
	r.Values["oom_kills"] = sum
	if a.Yes {
		a.Why += fmt.Sprintf("; the kernel counts %d OOM kills", sum)
	}
	return r, a, nil
}

// Undone returns a reason if the kernel reports a higher memory limit than requested, if another program has changed
// the cgroup's memory settings, or if a process has left its node's cgroup.
func (m *limitMeter) Undone(_ context.Context, d fault.Dose) string {
	if why := m.members.DescribeEscape(m.nodes); why != "" {
		return why
	}
	for _, n := range m.nodes {
		now, err := n.Group().MemoryLimit()
		if want := int64(d.Float("limit_bytes")); err == nil && (now == cgroup.NoMemoryLimit || now > want) {
			return fmt.Sprintf("%s's memory limit is %s (requested %.1f MiB)", n.Name(), formatLimit(now),
				float64(want)/(1<<20))
		}
		if why := m.settings.DescribeExternalChange(n.Group(), "memory"); why != "" { // detects a limit that was lowered
			return why
		}
	}
	return ""
}

// Undone returns a reason if a node has no memory limit, or if a process has left its node's cgroup. It does not check
// the value of the limit, which follows the node's usage.
func (m *pressureMeter) Undone(context.Context, fault.Dose) string {
	if why := m.members.DescribeEscape(m.nodes); why != "" {
		return why
	}
	for _, n := range m.nodes {
		if now, err := n.Group().MemoryLimit(); err == nil && now == cgroup.NoMemoryLimit {
			return n.Name() + "'s cgroup has no memory limit"
		}
	}
	return ""
}

func formatLimit(limit int64) string {
	if limit == cgroup.NoMemoryLimit {
		return "unlimited"
	}
	return fmt.Sprintf("%.1f MiB", float64(limit)/(1<<20))
}

// Raised reads the memory limit back from the kernel, and checks that it is at least the raised limit in d.
func (m *limitMeter) Raised(_ context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	want := int64(d.Float("limit_bytes"))
	values := map[string]any{}
	for _, n := range m.nodes {
		now, err := n.Group().MemoryLimit()
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		values["bytes"] = now
		if now != cgroup.NoMemoryLimit && now < want-limitTolerance(want) {
			return fault.AnswerNo(values, "%s's memory limit is only %s", n.Name(), formatLimit(now))
		}
	}
	return fault.AnswerYes(values, "the memory limit is now %s", formatLimit(want))
}
