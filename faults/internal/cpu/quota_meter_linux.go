package cpu

import (
	"context"
	"fmt"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/membership"
)

// quotaProbeDuration is how long the busy loop runs, unless the quota's period or the fault's end requires otherwise.
const quotaProbeDuration = 500 * time.Millisecond

// A quotaMeter checks that a busy loop gets exactly the quota, and that the node itself was throttled. A quota that the
// node never reached had no effect.
//
// The busy loop runs in the node's cgroup and shares its quota, for [quotaMeter.probeLength] after the injection. The
// throttling of the node itself is read from the cgroup's counter nr_throttled outside that time.
type quotaMeter struct {
	b      *Bench
	nodes  []*cluster.Node
	params fault.Dose
	period time.Duration

	probes []quotaProbe // one for each node; nil until all probes have run

	usesKernelQuota bool // whether Measure found the quota in the kernel's bandwidth controller
	// whether the quota is a permanent resource limit instead of a fault; the node then need not reach it
	isBaselineLimit bool

	// The remaining fields are the state of Undone.
	sawKernelQuota bool // whether Undone has found the quota in the kernel's bandwidth controller
	confinement    membership.CgroupWatcher
	usageWindows   map[string]usageWindow // maps each node to the interval that checkFreezerQuota is currently measuring
}

// A quotaProbe is the result of the busy loop on one node.
type quotaProbe struct {
	sample   quotaSample // lacks AfterProbe
	counters cpuCounters // the node's counters right after the probe
}

// cpuCounters are a cgroup's CPU counters at one time.
type cpuCounters struct {
	when             time.Time
	usage            time.Duration
	periods          uint64
	throttledPeriods uint64
	throttledTime    time.Duration
}

func (c cpuCounters) since(then cpuCounters) cpuActivity {
	return cpuActivity{
		Elapsed:          c.when.Sub(then.when),
		Usage:            c.usage - then.usage,
		Periods:          c.periods - then.periods,
		ThrottledPeriods: c.throttledPeriods - then.throttledPeriods,
		ThrottledTime:    c.throttledTime - then.throttledTime,
	}
}

func newQuotaMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	q, err := quotaOf(d, nil)
	if err != nil {
		return nil, err
	}
	nodes, err := b.Nodes(site.Nodes)
	return &quotaMeter{b: b, nodes: nodes, params: d, period: q.period}, err
}

func readCPUCounters(n *cluster.Node) (cpuCounters, error) {
	st, err := n.Group().Stat()
	if err == nil && !st.Has.CPU {
		err = fmt.Errorf("%s: its cgroup has no CPU accounting", n.Name())
	}
	return cpuCounters{time.Now(), st.Usage, st.Periods, st.Throttled, st.ThrottledTime}, err
}

// watchActivity returns a node's CPU activity during the next length of time, or until ctx ends.
func watchActivity(ctx context.Context, n *cluster.Node, length time.Duration) (cpuActivity, error) {
	before, err := readCPUCounters(n)
	if err != nil {
		return cpuActivity{}, err
	}
	fault.Sleep(ctx, length)
	after, err := readCPUCounters(n)
	return after.since(before), err
}

// Baseline measures the nodes' CPU usage before they are throttled. The result is only reported, and does not affect
// the verdict.
func (m *quotaMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	if m.isBaselineLimit {
		return fault.Reading{}, nil
	}
	var sum float64
	for _, n := range m.nodes {
		activity, err := watchActivity(ctx, n, 300*time.Millisecond/time.Duration(len(m.nodes)))
		if err != nil {
			return fault.Reading{}, err
		}
		sum += activity.percent()
	}
	return fault.Reading{Values: map[string]any{"percent": fault.Round1(sum / float64(len(m.nodes)))}}, ctx.Err()
}

func (m *quotaMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if m.probes == nil {
		probes, err := m.runProbes(ctx, d)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		if len(probes) < len(m.nodes) {
			return fault.AnswerTooShort(m.minFaultDuration(), "the probe did not finish")
		}
		m.probes = probes
	}

	samples, err := m.collectSamples(ctx)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}

	reading, answer, err := fault.Judge(judgeQuota, samples, m.params)
	if !answer.Yes {
		m.probes = nil // the next call measures again
	}
	return reading, answer, err
}

// runProbes runs a busy loop on one node after another. It leaves out the probes that the end of ctx interrupted.
func (m *quotaMeter) runProbes(ctx context.Context, d fault.Dose) (probes []quotaProbe, err error) {
	q, err := quotaOf(d, m.b.lastBaselineUsage())
	if err != nil {
		return nil, err
	}
	m.params = d

	length := m.probeLength()
	deadline, hasDeadline := ctx.Deadline()
	if hasDeadline {
		length = min(length, time.Until(deadline)/3)
	}

	for _, n := range m.nodes {
		own, err := q.forNode(n.Name())
		if err != nil {
			return nil, err
		}

		// A quota that a freezer enforces needs a longer probe, because an overrun is compensated over several periods.
		if k, err := n.Group().CPUQuota(); err == nil && k.Quota >= 0 {
			m.usesKernelQuota = true
		} else if hasDeadline {
			length = max(length, min(time.Until(deadline)*2/3/time.Duration(len(m.nodes)), 3*quotaProbeDuration))
		}

		s := quotaSample{Node: n.Name(), RequestedPercent: own.percent, OwnLimitCPUs: n.Limits().CPUs}
		s.Probe, err = measureWithBusyLoop(ctx, m.b.Exe, n, BusyThreadsFor(own.percent), length, nil, 0)
		if err != nil {
			if ctx.Err() != nil {
				continue
			}
			return nil, err
		}

		counters, err := readCPUCounters(n)
		if err != nil {
			return nil, err
		}
		probes = append(probes, quotaProbe{s, counters})
	}
	return probes, nil
}

// collectSamples returns the probes' results. For a fault, it waits until ctx ends and adds each node's own activity.
func (m *quotaMeter) collectSamples(ctx context.Context) (quotaSamples, error) {
	samples := quotaSamples{Period: m.period, IsBaselineLimit: m.isBaselineLimit}
	for _, p := range m.probes {
		samples.Nodes = append(samples.Nodes, p.sample)
	}
	if m.isBaselineLimit {
		return samples, nil
	}

	freezers := m.pollFreezers(ctx)
	for i, n := range m.nodes {
		now, err := readCPUCounters(n)
		if err != nil {
			return samples, err
		}
		activity := now.since(m.probes[i].counters)
		activity.Periods += freezers[i].polls
		activity.ThrottledPeriods += freezers[i].frozen
		samples.Nodes[i].AfterProbe = activity
	}
	return samples, nil
}

// probeLength returns how long the busy loop runs. The probe skips two quota periods and measures at least two whole
// ones, because in a part of a period the loop may get the whole quota or none of it.
func (m *quotaMeter) probeLength() time.Duration { return max(quotaProbeDuration, 5*m.period) }

// minFaultDuration returns how long the fault must last to run a probe on each node. Each probe has to start up under
// the quota.
func (m *quotaMeter) minFaultDuration() time.Duration {
	return 2*time.Second + 2*time.Duration(len(m.nodes))*max(3*quotaProbeDuration, 3*m.period)
}

// A freezerPolls counts how often a cgroup was polled, and how often it was found frozen.
type freezerPolls struct{ polls, frozen uint64 }

// pollFreezers polls until ctx ends whether each node is frozen. It skips nodes whose quota the bandwidth controller
// enforces.
func (m *quotaMeter) pollFreezers(ctx context.Context) []freezerPolls {
	out := make([]freezerPolls, len(m.nodes))
	const interval = 7 * time.Millisecond // the interval is chosen not to align with the quota period
	for fault.Sleep(ctx, interval) {
		for i, n := range m.nodes {
			if q, err := n.Group().CPUQuota(); err == nil && q.Quota >= 0 {
				continue
			}
			out[i].polls++
			if FrozenReason(n) != "" {
				out[i].frozen++
			}
		}
	}
	return out
}

// Healed runs a busy loop on one node after another, until one of them does not confirm the heal.
func (m *quotaMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	q, err := quotaOf(m.params, m.b.lastBaselineUsage())
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}

	var samples []quotaHealSample
	for _, n := range m.nodes {
		s, err := m.sampleHeal(ctx, n, q)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		samples = append(samples, s)
		if _, answer, _ := judgeQuotaHeal(samples); !answer.Yes {
			break
		}
	}
	return fault.JudgeHeal(judgeQuotaHeal, samples)
}

func (m *quotaMeter) sampleHeal(ctx context.Context, n *cluster.Node, healed quota) (quotaHealSample, error) {
	own, err := healed.forNode(n.Name())
	if err != nil {
		return quotaHealSample{}, err
	}

	threads := 1
	if !m.usesKernelQuota {
		threads = BusyThreadsFor(own.percent)
	}
	probe, err := measureWithBusyLoop(ctx, m.b.Exe, n, threads, max(2*m.period, 100*time.Millisecond), nil, 0)
	if err != nil {
		return quotaHealSample{}, err
	}

	s := quotaHealSample{
		Node:             n.Name(),
		RequestedPercent: own.percent,
		OwnLimitCPUs:     n.Limits().CPUs,
		WasKernelQuota:   m.usesKernelQuota,
		Probe:            probe,
		FrozenReason:     FrozenReason(n),
	}
	if now, err := n.Group().CPUQuota(); err == nil {
		s.KernelQuota = &now
	}
	return s, nil
}

func (m *quotaMeter) Close() error { return nil }

// FrozenReason returns a message that names the cgroup freezer that has frozen a node, or "" if the node is not frozen.
func FrozenReason(n *cluster.Node) string {
	for _, v := range []int{2, 1} {
		f, err := n.Group().Freezer(v)
		if err != nil {
			continue
		}
		if is, _ := f.Frozen(); is {
			return fmt.Sprintf("still frozen by cgroup v%d", v)
		}
	}
	return ""
}

// Undone returns a reason if the kernel reports a higher quota than requested, or if a process has left its node's
// cgroup. If a freezer enforces the quota, it checks the node's CPU usage instead of the kernel's quota.
func (m *quotaMeter) Undone(_ context.Context, d fault.Dose) string {
	q, err := quotaOf(d, m.b.lastBaselineUsage())
	if err != nil {
		return ""
	}
	if why := m.confinement.Members.DescribeEscape(m.nodes, "cpu"); why != "" {
		return why
	}
	for _, n := range m.nodes {
		own, err := q.forNode(n.Name())
		if err != nil || anyUnlimited(m.b.quotas.Timeline(n.Name()).At(time.Now())) {
			continue
		}
		now, err := n.Group().CPUQuota()
		switch {
		case err != nil:
			continue
		case now.Quota >= 0:
			m.sawKernelQuota = true
		case !m.sawKernelQuota:
			if why := m.checkFreezerQuota(n, own); why != "" {
				return why
			}
			continue
		}
		if why := kernelQuotaRevertedReason(n.Name(), now, own.percent); why != "" {
			return why
		}
	}
	return m.confinement.Lost(m.nodes, "cpu")
}

// A usageWindow is the time interval over which [quotaMeter.checkFreezerQuota] measures a node's CPU usage.
type usageWindow struct {
	from, lastCall time.Time
	usageAtStart   time.Duration
	violation      string // describes how the node exceeded its quota in the previous interval; "" if it did not
}

// freezerUsageWindow is the minimum time over which a node's CPU usage is compared with a quota that a freezer
// enforces. It spans many periods, because an overrun in one period is compensated in the next ones.
const freezerUsageWindow = time.Second

// checkFreezerQuota returns a reason if a node used more CPU time than the quota that a freezer should enforce, and ""
// otherwise.
func (m *quotaMeter) checkFreezerQuota(n *cluster.Node, own quota) string {
	used, err := n.Group().CPUUsage()
	if err != nil {
		return ""
	}
	now := time.Now()
	w, ok := m.usageWindows[n.Name()]
	switch took := now.Sub(w.from); {
	case !ok || now.Sub(w.lastCall) > fault.MaxWatchGap: // a gap between calls means that the fault was inactive
		w = usageWindow{from: now, usageAtStart: used}
	case took >= max(freezerUsageWindow, 10*own.period):
		activity := cpuActivity{Elapsed: took, Usage: used - w.usageAtStart}
		why := freezerQuotaRevertedReason(n.Name(), activity, own.percent)
		w = usageWindow{from: now, usageAtStart: used, violation: why}
	}
	w.lastCall = now
	if m.usageWindows == nil {
		m.usageWindows = map[string]usageWindow{}
	}
	m.usageWindows[n.Name()] = w
	return w.violation
}

// raisedQuotaWindow is how long the nodes are measured after their quota was raised.
const raisedQuotaWindow = 500 * time.Millisecond

// Raised reads the raised quota back from the kernel. If a freezer enforces the quota, it runs a busy loop instead.
func (m *quotaMeter) Raised(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	raised, err := quotaOf(d, m.b.lastBaselineUsage())
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	old, err := quotaOf(m.params, m.b.lastBaselineUsage())
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}

	var samples []raisedQuotaSample
	for _, n := range m.nodes {
		s, err := m.sampleRaise(ctx, n, old, raised)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		samples = append(samples, s)
		if !s.isRaised() {
			break
		}
	}
	return fault.Judge(judgeRaisedQuota, samples, d)
}

func (m *quotaMeter) sampleRaise(
	ctx context.Context, n *cluster.Node, old, raised quota,
) (s raisedQuotaSample, err error) {
	if raised, err = raised.forNode(n.Name()); err != nil {
		return s, err
	}
	if old, err = old.forNode(n.Name()); err != nil {
		return s, err
	}
	s = raisedQuotaSample{Node: n.Name(), OldPercent: old.percent, RequestedPercent: raised.percent}

	if now, err := n.Group().CPUQuota(); err == nil && now.Quota >= 0 {
		s.IsKernelQuota = true
		s.Percent = now.Percent()
	} else {
		probe, err := measureWithBusyLoop(ctx, m.b.Exe, n, BusyThreadsFor(raised.percent), raisedQuotaWindow, nil, 0)
		if err != nil {
			return s, err
		}
		s.Percent = probe.Percent
	}

	s.Activity, err = watchActivity(ctx, n, raisedQuotaWindow/time.Duration(len(m.nodes)))
	return s, err
}
