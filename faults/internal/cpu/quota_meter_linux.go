package cpu

import (
	"context"
	"fmt"
	"math"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/membership"
	"brownout/internal/run"
)

// The tolerances and the probe settings of a CPU quota. The kernel lets a cgroup overrun its quota by up to a timer
// tick in each period.
const (
	// the absolute tolerance in percentage points; quotaTolerance combines it with the relative tolerance
	quotaTolerancePoints   = 3.0
	quotaToleranceFraction = 0.1
	quotaProbeDuration     = 500 * time.Millisecond

	// A node counts as always busy if it is throttled in this fraction of at least minBusyPeriods periods. Its own CPU
	// usage then extends the probe's measurement. That improves accuracy, because the probe covers only a few periods,
	// each of which may overrun the quota at the expense of the next.
	minBusyThrottledFraction = 0.9
	minBusyPeriods           = 10
)

// A quotaMeter checks that a busy loop gets exactly the quota, and that the node itself was throttled. A quota that the
// node never reached had no effect.
//
// The busy loop runs in the node's cgroup and shares its quota, for [quotaMeter.probeLength] after the injection. The
// throttling of the node itself is read from the cgroup's counter nr_throttled outside that time.
type quotaMeter struct {
	b                *Bench
	nodes            []*cluster.Node
	params           fault.Dose
	requestedPercent []float64 // for each node: the quota in percent of one CPU; set by Measure
	period           time.Duration

	probeSamples  []spinSample  // one probe result for each node; nil until the probes have run
	startCounters []cpuCounters // for each node: its counters right after the probe
	endCounters   []cpuCounters

	usesKernelQuota bool // whether Measure found the quota in the kernel's bandwidth controller
	// whether the quota is a permanent resource limit instead of a fault; the node then need not reach it
	isBaselineLimit bool

	// The remaining fields are the state of Undone.
	sawKernelQuota bool // whether Undone has found the quota in the kernel's bandwidth controller
	confinement    membership.CgroupWatcher
	usageWindows   map[string]usageWindow // maps each node to the interval that checkFreezerQuota is currently measuring
}

// quotaTolerance returns how many percentage points the measured usage may differ from a quota of percent.
func quotaTolerance(percent float64) float64 {
	return max(min(quotaTolerancePoints, percent), quotaToleranceFraction*percent)
}

// cpuCounters are a cgroup's CPU counters at one time. If a freezer enforces the quota, the kernel counts no
// throttling. Then periods counts how often the freezer was polled, and throttled counts the polls that found the
// cgroup frozen.
type cpuCounters struct {
	when             time.Time
	usage            time.Duration
	periods          uint64
	throttledPeriods uint64
	throttledTime    time.Duration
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

// Baseline measures the nodes' CPU usage before they are throttled. The result is only reported, and does not affect
// the verdict.
func (m *quotaMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	if m.isBaselineLimit {
		return fault.Reading{}, nil
	}
	var sum float64
	for _, n := range m.nodes {
		a, err := readCPUCounters(n)
		if err != nil {
			return fault.Reading{}, err
		}
		fault.Sleep(ctx, 300*time.Millisecond/time.Duration(len(m.nodes)))
		b, err := readCPUCounters(n)
		if err != nil {
			return fault.Reading{}, err
		}
		sum += 100 * float64(b.usage-a.usage) / float64(b.when.Sub(a.when))
	}
	return fault.Reading{Values: map[string]any{"percent": fault.Round1(sum / float64(len(m.nodes)))}}, ctx.Err()
}

func (m *quotaMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if m.probeSamples == nil {
		q, err := quotaOf(d, m.b.lastBaselineUsage())
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		m.params = d
		m.requestedPercent = nil
		length := m.probeLength()
		if at, ok := ctx.Deadline(); ok {
			length = min(length, time.Until(at)/3)
		}
		for _, n := range m.nodes {
			own, err := q.forNode(n.Name())
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			m.requestedPercent = append(m.requestedPercent, own.percent)
			// A quota that a freezer enforces needs a longer probe, because an overrun is compensated over several
			// periods.
			if k, err := n.Group().CPUQuota(); err == nil && k.Quota >= 0 {
				m.usesKernelQuota = true
			} else {
				if at, ok := ctx.Deadline(); ok {
					length = max(length, min(time.Until(at)*2/3/time.Duration(len(m.nodes)), 3*quotaProbeDuration))
				}
			}
			sample, err := measureWithBusyLoop(ctx, m.b.Exe, n, BusyThreadsFor(own.percent), length, nil, 0)
			if err != nil && ctx.Err() == nil {
				m.discardSamples()
				return fault.Reading{}, fault.Answer{}, err
			}
			if err == nil {
				m.probeSamples = append(m.probeSamples, sample)
			}
			c, err := readCPUCounters(n)
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			m.startCounters = append(m.startCounters, c)
			m.endCounters = append(m.endCounters, c)
		}
		if len(m.probeSamples) < len(m.nodes) {
			m.discardSamples()
			return fault.AnswerTooShort(m.minFaultDuration(), "the probe did not finish")
		}
	}
	if m.isBaselineLimit {
		return m.judgeSamples()
	}
	frozen := m.pollFreezers(ctx)
	for i, n := range m.nodes {
		c, err := readCPUCounters(n)
		c.periods += frozen[i].polls
		c.throttledPeriods += frozen[i].frozen
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		m.endCounters[i] = c
	}
	return m.judgeSamples()
}

// discardSamples forgets an incomplete round of probes, so that the next measurement starts again with the first node.
func (m *quotaMeter) discardSamples() {
	m.probeSamples = nil
	m.startCounters = nil
	m.endCounters = nil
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

// judgeSamples compares the collected samples with the requested quota.
func (m *quotaMeter) judgeSamples() (fault.Reading, fault.Answer, error) {
	var want, got, used float64
	var measuredDuration time.Duration // how long the first node was measured
	var throttled, periods uint64
	var stalled time.Duration
	var found fault.Findings
	for i, n := range m.nodes {
		requested := m.requestedPercent[i]
		tol := quotaTolerance(requested)
		s := m.probeSamples[i]
		want += requested / float64(len(m.nodes))
		a, b := m.startCounters[i], m.endCounters[i]
		share := 100 * float64(b.usage-a.usage) / float64(max(b.when.Sub(a.when), 1))
		used += share / float64(len(m.nodes))
		nodeThrottled := b.throttledPeriods - a.throttledPeriods
		nodePeriods := b.periods - a.periods
		throttled += nodeThrottled
		periods += nodePeriods
		stalled = stalled + b.throttledTime - a.throttledTime
		busy := nodePeriods >= minBusyPeriods && float64(nodeThrottled) >= minBusyThrottledFraction*float64(nodePeriods)
		best := s.percent
		wall := s.wallTime
		if busy { // the node was always busy, so include its usage, which compensates for any overrun of the probe
			wall += b.when.Sub(a.when)
			best = percentOf(s.usage+b.usage-a.usage, wall)
		}
		if i == 0 {
			measuredDuration = wall
		}
		got += best / float64(len(m.nodes))
		switch own := 100 * n.Limits().CPUs; {
		case !m.isBaselineLimit && own > 0 && own <= requested:
			found.NoEffect(run.CauseLimitNotReached,
				"%s: a quota of %.4g%% had no effect: the node's own limit is %.4g%%",
				n.Name(), requested, own)
		case busy && math.Abs(best-requested) <= tol:
		case s.percent > requested+tol:
			found.Mismatch("%s: a busy loop got %.1f%% of a CPU, above the quota of %.4g%% (tolerance %.1f)", n.Name(),
				s.percent, requested, tol)
		case s.percent < requested-tol && s.throttledPeriods == 0 && nodeThrottled == 0:
			found.NoEffect(run.CauseLimitNotReached, "%s: this host gave a busy loop only %.1f%% of a CPU, "+
				"so a quota of %.4g%% had no effect", n.Name(), s.percent, requested)
		case s.percent < requested-tol:
			found.Mismatch("%s: a busy loop got %.1f%% of a CPU, below the quota of %.4g%% (tolerance %.1f)", n.Name(),
				s.percent, requested, tol)
		case nodeThrottled == 0 && !m.isBaselineLimit:
			found.NoEffect(run.CauseLimitNotReached, "%s: a quota of %.4g%% had no effect: the node used only %.1f%%",
				n.Name(), requested, share)
		}
	}
	values := fault.Reading{Values: map[string]any{
		"percent": fault.Round1(got), "asked_percent": fault.Round1(want), "node_percent": fault.Round1(used),
		"n":                 int(measuredDuration / m.period),
		"throttled_periods": int64(throttled), "periods": int64(periods), "throttled_ns": int64(stalled),
	}}
	why := fmt.Sprintf("CPU usage %.1f%% (requested quota %.4g%%); n=%d periods of %s; the node was throttled in %d "+
		"of %d periods and used %.1f%%", got, want, int(measuredDuration/m.period), m.period, throttled, periods, used)
	if m.isBaselineLimit {
		values.Values = map[string]any{"percent": fault.Round1(got), "n": int(measuredDuration / m.period)}
		why = fmt.Sprintf("a busy loop got %.1f%% of a CPU (limit %.4g%%); n=%d periods of %s", got, want,
			int(measuredDuration/m.period), m.period)
	}
	if m.params.Has("of_demand") {
		why = fmt.Sprintf("%.4g%% of baseline CPU usage: ", m.params.Float("of_demand")) + why
	}
	if !found.IsEmpty() {
		// Discard the samples, so that the next call measures again.
		m.probeSamples = nil
		m.startCounters = nil
		m.endCounters = nil
	}
	return found.Answer(values.Values, why)
}

// Healed checks that a busy loop is no longer throttled. That alone is not enough, because on a busy host the loop may
// never reach the quota. So the quota must also be gone from the controller, or the loop must exceed it.
func (m *quotaMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	q, err := quotaOf(m.params, m.b.lastBaselineUsage())
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	values := map[string]any{}
	for _, n := range m.nodes {
		own, err := q.forNode(n.Name())
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		threads := 1
		if !m.usesKernelQuota {
			threads = BusyThreadsFor(own.percent)
		}
		sample, err := measureWithBusyLoop(ctx, m.b.Exe, n, threads, max(2*m.period, 100*time.Millisecond), nil, 0)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		values["percent"] = fault.Round1(sample.percent)
		values["throttled_periods"] = int64(sample.throttledPeriods)
		maxPercent := own.percent + quotaTolerance(own.percent)
		now, err := n.Group().CPUQuota()
		cpus := n.Limits().CPUs
		switch why := FrozenReason(n); {
		case why != "":
			return fault.AnswerNo(values, "%s: %s", n.Name(), why)
		case cpus > 0 && err == nil && m.usesKernelQuota && now.Quota >= 0 && now.Percent() >= 99*cpus:
			// Only the node's permanent CPU limit is left, and that limit may throttle the busy loop.
		case sample.throttledPeriods > 0 && cpus == 0:
			return fault.AnswerNo(values, "%s: a busy loop is still throttled in %d of %d periods", n.Name(),
				sample.throttledPeriods,
				sample.periods)
		case err == nil && now.Quota >= 0 && now.Percent() <= maxPercent:
			return fault.AnswerNo(values, "%s's cgroup still has a CPU quota of %s", n.Name(), now)
		case (err != nil || !m.usesKernelQuota) && sample.percent <= maxPercent:
			return fault.AnswerUnknown(run.CauseProbeStarved, values, "%s: a busy loop got %.1f%% of a CPU, "+
				"which is within the quota", n.Name(), sample.percent)
		}
	}
	return fault.AnswerYes(values, "a busy loop got %.1f%% of a CPU, and the fault's quota is gone", values["percent"])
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
		if now.Percent() > own.percent*(1+quotaToleranceFraction) {
			return fmt.Sprintf("%s's CPU quota is now: %s (requested %.4g%%)", n.Name(), now, own.percent)
		}
	}
	return m.confinement.Lost(m.nodes, "cpu")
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
		share := 100 * float64(used-w.usageAtStart) / float64(took)
		why := ""
		if share > own.percent+2*quotaTolerance(own.percent) {
			why = fmt.Sprintf("%s used %.1f%% of a CPU over %s (quota %.4g%%)", n.Name(), share,
				fault.FormatDuration(took),
				own.percent)
		}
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

// Raised reads the raised quota back from the kernel, and counts how often it still throttles the nodes. If a freezer
// enforces the quota, a busy loop must get more than the old quota instead.
func (m *quotaMeter) Raised(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	q, err := quotaOf(d, m.b.lastBaselineUsage())
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	old, err := quotaOf(m.params, m.b.lastBaselineUsage())
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	var minPercent float64
	var periods, throttled uint64
	for i, n := range m.nodes {
		own, err := q.forNode(n.Name())
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		before, err := old.forNode(n.Name())
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		now, err := n.Group().CPUQuota()
		got := now.Percent()
		wanted := own.percent * (1 - quotaToleranceFraction)
		if err != nil || now.Quota < 0 {
			wanted = before.percent + quotaTolerance(before.percent)
			sample, err := measureWithBusyLoop(ctx, m.b.Exe, n, BusyThreadsFor(own.percent), raisedQuotaWindow, nil, 0)
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			got = sample.percent
		}
		a, err := readCPUCounters(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		fault.Sleep(ctx, raisedQuotaWindow/time.Duration(len(m.nodes)))
		b, err := readCPUCounters(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		periods = periods + b.periods - a.periods
		throttled = throttled + b.throttledPeriods - a.throttledPeriods
		if i == 0 || got < minPercent {
			minPercent = got
		}
		if got < wanted {
			return fault.AnswerNo(map[string]any{"percent": fault.Round1(got)},
				"%s gets %.4g%% of a CPU (requested %.4g%%)",
				n.Name(), got, own.percent)
		}
	}
	values := map[string]any{
		"percent": fault.Round1(minPercent), "throttled_periods": int64(throttled),
		"periods": int64(periods),
	}
	return fault.AnswerYes(values, "CPU quota is now %.4g%%; throttled in %d of %d periods since", minPercent,
		throttled, periods)
}
