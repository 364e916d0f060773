package memory

import (
	"context"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/liveness"
	"brownout/faults/internal/membership"
	"brownout/faults/internal/process"
	"brownout/internal/clock"
	"brownout/internal/sys/cgroup"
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

// A limitMeter verifies memory.limit by the counters of the nodes' cgroups. It has no probe, which would evict the
// nodes' page cache.
type limitMeter struct {
	memoryMeter
	limit   int64
	samples []limitSample // for each node; nil until the first measurement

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

// Fires renews the baseline, because a node may have grown or hit another limit since.
func (m *limitMeter) Fires() {
	for i := range m.baseline {
		if now, err := sampleMemory(m.nodes[i]); err == nil {
			m.baseline[i] = now
		}
	}
}

const usagePollInterval = 50 * time.Millisecond

func (m *limitMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.limit = requestedLimit(d)
	for isActive := true; isActive; isActive = clock.Sleep(ctx, usagePollInterval) {
		samples, err := m.poll()
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		if ctx.Err() == nil || m.samples == nil { // once ctx has ended, the limit may have been lifted
			m.samples = samples
		}
	}
	return fault.Judge(judgeLimit, m.samples, d)
}

// poll returns m.samples, updated with the current counters.
func (m *limitMeter) poll() (samples []limitSample, err error) {
	for i, n := range m.nodes {
		now, err := n.Group().Memory()
		if err != nil {
			return nil, err
		}
		limit, err := n.Group().MemoryLimit()
		if err != nil {
			return nil, err
		}

		s := limitSample{
			Node:          n.Name(),
			OwnLimit:      n.Limits().MemoryBytes,
			KernelLimit:   limit,
			BaselineUsage: m.baseline[i].Usage,
			Peak:          now.Usage,
			Usage:         now.Usage,
			Hits:          now.Hits - m.baseline[i].Hits,
			OOMKills:      int64(now.OOMKills - m.baseline[i].OOMKills),
		}
		if m.samples != nil {
			s.Peak = max(s.Peak, m.samples[i].Peak)
			if earlier := m.samples[i].KernelLimit; isNearLimit(earlier, m.limit) {
				s.KernelLimit = earlier // a memory.stall lowers the limit at times, and Undone detects other changes
			}
		}
		samples = append(samples, s)
	}
	return samples, nil
}

func (m *limitMeter) Healed(context.Context) (fault.Reading, fault.Answer, error) {
	samples, err := m.readLimits()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	last, err := m.nodes[len(m.nodes)-1].Group().Memory()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.JudgeHeal(judgeLimitHeal, limitHealSamples{OldLimit: m.limit, Nodes: samples, Usage: last.Usage})
}

func (m *limitMeter) readLimits() (limits []kernelLimit, err error) {
	for _, n := range m.nodes {
		now, err := n.Group().MemoryLimit()
		if err != nil {
			return nil, err
		}
		limits = append(limits, kernelLimit{n.Name(), now})
	}
	return limits, nil
}

// A pressureMeter verifies memory.pressure. It measures how often the nodes hit their limits, how long their processes
// waited for memory, and how much headroom they had.
type pressureMeter struct {
	memoryMeter
	headrooms    []headroomTracker
	firstSamples []memorySample // for each node: the first sample during the fault
}

func newPressureMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	if _, err := headroomRequestOf(d); err != nil {
		return nil, err
	}
	m, err := newMemoryMeter(b, site)
	return &pressureMeter{memoryMeter: m}, err
}

const headroomPollInterval = 5 * time.Millisecond

func (m *pressureMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if m.firstSamples == nil {
		for _, n := range m.nodes {
			l, err := sampleMemory(n)
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			m.firstSamples = append(m.firstSamples, l)
			m.headrooms = append(m.headrooms, headroomTracker{hits: l.Hits})
		}
	}
	settledAt := time.Now().Add(limitUpdateInterval) // the load process has to fill the headroom first
	for clock.Sleep(ctx, headroomPollInterval) {
		for i, n := range m.nodes {
			now, err := n.Group().Memory()
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			if time.Now().After(settledAt) {
				m.headrooms[i].add(now.Usage-unreclaimableBytes(now), now.Hits)
			}
		}
	}

	var samples []pressureSample
	for i, n := range m.nodes {
		now, err := sampleMemory(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		first := m.firstSamples[i]
		samples = append(samples, pressureSample{
			Node:         n.Name(),
			Elapsed:      now.when.Sub(first.when),
			Hits:         now.Hits - first.Hits,
			StallTime:    now.stallTime - first.stallTime,
			PeakHeadroom: m.headrooms[i].usualPeak(),
			Polls:        m.headrooms[i].polls,
			OOMKills:     int64(now.OOMKills - m.baseline[i].OOMKills),
		})
	}
	return fault.Judge(judgePressure, samples, d)
}

// Healed watches one node after another, until one of them does not confirm the heal.
func (m *pressureMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	var samples []pressureHealSample
	for _, n := range m.nodes {
		s, err := m.sampleHeal(ctx, n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		samples = append(samples, s)
		if _, answer, _ := judgePressureHeal(samples); !answer.Yes {
			break
		}
	}
	return fault.JudgeHeal(judgePressureHeal, samples)
}

func (m *pressureMeter) sampleHeal(ctx context.Context, n *cluster.Node) (pressureHealSample, error) {
	before, err := sampleMemory(n)
	if err != nil {
		return pressureHealSample{}, err
	}
	clock.Sleep(ctx, liveness.WatchTimeAfterHeal/2)
	after, err := sampleMemory(n)
	if err != nil {
		return pressureHealSample{}, err
	}

	limit, err := n.Group().MemoryLimit()
	return pressureHealSample{
		Node:           n.Name(),
		Elapsed:        after.when.Sub(before.when),
		Hits:           after.Hits - before.Hits,
		Limit:          limit,
		OwnLimit:       n.Limits().MemoryBytes,
		HasOtherFaults: m.b.requests.HasOtherFaults(n.Name(), m.otherFaultCounts[n.Name()]),
	}, err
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

	samples := oomSamples{Exit: innerVerdict{a, r.Values, r.Samples}}
	for i, n := range m.Nodes {
		kills, err := n.Group().OOMKills()
		if err != nil {
			return r, a, err
		}
		samples.Nodes = append(samples.Nodes, oomSample{Node: n.Name(), Kills: int64(kills - m.baselineKills[i])})
	}
	return fault.Judge(judgeOOM, samples, d)
}

// Undone returns a reason if the kernel reports a higher memory limit than requested, if another program has changed
// the cgroup's memory settings, or if a process has left its node's cgroup.
func (m *limitMeter) Undone(_ context.Context, d fault.Dose) string {
	if why := m.members.DescribeEscape(m.nodes); why != "" {
		return why
	}
	for _, n := range m.nodes {
		if now, err := n.Group().MemoryLimit(); err == nil {
			if why := limitRevertedReason(kernelLimit{n.Name(), now}, d); why != "" {
				return why
			}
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

// Raised reads the memory limit back from the kernel.
func (m *limitMeter) Raised(_ context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	limits, err := m.readLimits()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.Judge(judgeRaisedLimit, limits, d)
}
