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

// Tolerances of a quota. The kernel lets a group overrun by up to a tick in
// each period.
const (
	quotaPoints = 3.0 // absolute tolerance in percentage points; quotaTolerance combines it with the relative one
	quotaShare  = 0.1
	spinLength  = 500 * time.Millisecond

	// A node that is throttled in nearly all periods acts as a busy loop itself, so its usage can extend the
	// measurement. That helps because half a second of probing covers only a few periods, each of which may overrun and
	// be repaid in the next.
	busyShare   = 0.9
	busyPeriods = 10
)

// A quotaMeter checks that a busy loop gets exactly the quota, and that the node itself was throttled. A quota that the
// node never reached had no effect.
//
// The busy loop runs in the node's cgroup and shares its quota, for [quotaMeter.probeLength] after the injection. The
// node's throttling is nr_throttled outside that time.
type quotaMeter struct {
	b      *Bench
	nodes  []*cluster.Node
	dose   fault.Dose
	asked  []float64 // for each node: the quota in percent of one CPU; set by Measure
	period time.Duration

	spins []spinSample // one probe result for each node; nil until the probes have run
	since []counted    // for each node: its counters right after the probe
	last  []counted

	kernelQuota bool // Measure found the quota in the bandwidth controller
	resource    bool // the quota is part of the baseline, so the node need not reach it

	// The remaining fields are the state of Undone.
	byController bool // the quota was read back from the bandwidth controller
	confinement  membership.Confinement
	draws        map[string]draw // by node: the current window of exceedsFreezerQuota
}

// quotaTolerance returns how many percentage points the measured usage may differ from a quota of percent.
func quotaTolerance(percent float64) float64 {
	return max(min(quotaPoints, percent), quotaShare*percent)
}

// cpuCounters are a cgroup's CPU counters at one time. If a freezer enforces the quota, the kernel counts no
// throttling, so periods and throttled count the polls of the freezer and those that found it frozen.
type counted struct {
	when      time.Time
	usage     time.Duration
	periods   uint64
	throttled uint64
	stalled   time.Duration
}

func meterQuota(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	q, err := quotaOf(d, nil)
	if err != nil {
		return nil, err
	}
	nodes, err := b.Nodes(site.Nodes)
	return &quotaMeter{b: b, nodes: nodes, dose: d, period: q.period}, err
}

func count(n *cluster.Node) (counted, error) {
	st, err := n.Group().Stat()
	if err == nil && !st.Has.CPU {
		err = fmt.Errorf("%s: its cgroup has no CPU accounting", n.Name())
	}
	return counted{time.Now(), st.Usage, st.Periods, st.Throttled, st.ThrottledTime}, err
}

// Baseline reads what the nodes use unthrottled, for the report only.
func (m *quotaMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	if m.resource {
		return fault.Reading{}, nil
	}
	var sum float64
	for _, n := range m.nodes {
		a, err := count(n)
		if err != nil {
			return fault.Reading{}, err
		}
		fault.Sleep(ctx, 300*time.Millisecond/time.Duration(len(m.nodes)))
		b, err := count(n)
		if err != nil {
			return fault.Reading{}, err
		}
		sum += 100 * float64(b.usage-a.usage) / float64(b.when.Sub(a.when))
	}
	return fault.Reading{Values: map[string]any{"percent": fault.Round1(sum / float64(len(m.nodes)))}}, ctx.Err()
}

func (m *quotaMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if m.spins == nil {
		q, err := quotaOf(d, m.b.lastDemand())
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		m.dose = d
		m.asked = nil
		length := m.probeLength()
		if at, ok := ctx.Deadline(); ok {
			length = min(length, time.Until(at)/3)
		}
		for _, n := range m.nodes {
			own, err := q.of(n.Name())
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			m.asked = append(m.asked, own.percent)
			// A freezer's quota needs a longer probe, because an overrun is repaid over several periods.
			if k, err := n.Group().CPUQuota(); err == nil && k.Quota >= 0 {
				m.kernelQuota = true
			} else {
				if at, ok := ctx.Deadline(); ok {
					length = max(length, min(time.Until(at)*2/3/time.Duration(len(m.nodes)), 3*spinLength))
				}
			}
			look, err := spin(ctx, m.b.Exe, n, SpinThreads(own.percent), length, nil, 0)
			if err != nil && ctx.Err() == nil {
				// Discard the samples of the earlier nodes.
				m.spins = nil
				m.since = nil
				m.last = nil
				return fault.Reading{}, fault.Answer{}, err
			}
			if err == nil {
				m.spins = append(m.spins, look)
			}
			c, err := count(n)
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			m.since = append(m.since, c)
			m.last = append(m.last, c)
		}
		if len(m.spins) < len(m.nodes) {
			m.spins = nil
			return fault.TooShort(m.timeToSpin(), "the probe did not finish")
		}
	}
	if m.resource {
		return m.judge()
	}
	frozen := m.lookFrozen(ctx)
	for i, n := range m.nodes {
		c, err := count(n)
		c.periods += frozen[i].looks
		c.throttled += frozen[i].yes
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		m.last[i] = c
	}
	return m.judge()
}

// probeLength returns how long the busy loop runs. It skips two periods and measures at least two whole ones: in a part
// of a period, it may get the whole quota or none of it.
func (m *quotaMeter) probeLength() time.Duration { return max(spinLength, 5*m.period) }

// minFaultDuration returns how long the fault must last to run a probe on each node. Each probe has to start up under
// the quota.
func (m *quotaMeter) timeToSpin() time.Duration {
	return 2*time.Second + 2*time.Duration(len(m.nodes))*max(3*spinLength, 3*m.period)
}

// frozenSamples counts how often a cgroup was polled, and how often it was found frozen.
type frozenSamples struct{ looks, yes uint64 }

// pollFreezers polls until ctx ends whether each node is frozen. It skips nodes whose quota the bandwidth controller
// enforces.
func (m *quotaMeter) lookFrozen(ctx context.Context) []frozenSamples {
	out := make([]frozenSamples, len(m.nodes))
	const every = 7 * time.Millisecond // chosen not to align with the quota period
	for fault.Sleep(ctx, every) {
		for i, n := range m.nodes {
			if q, err := n.Group().CPUQuota(); err == nil && q.Quota >= 0 {
				continue
			}
			out[i].looks++
			if Stopped(n) != "" {
				out[i].yes++
			}
		}
	}
	return out
}

// judge compares the collected samples with the requested quota.
func (m *quotaMeter) judge() (fault.Reading, fault.Answer, error) {
	var want, got, used float64
	var looked time.Duration // how long the first node was measured
	var throttled, periods uint64
	var stalled time.Duration
	var found fault.Findings
	for i, n := range m.nodes {
		asked := m.asked[i]
		tol := quotaTolerance(asked)
		s := m.spins[i]
		want += asked / float64(len(m.nodes))
		a, b := m.since[i], m.last[i]
		share := 100 * float64(b.usage-a.usage) / float64(max(b.when.Sub(a.when), 1))
		used += share / float64(len(m.nodes))
		nodeThrottled := b.throttled - a.throttled
		nodePeriods := b.periods - a.periods
		throttled += nodeThrottled
		periods += nodePeriods
		stalled = stalled + b.stalled - a.stalled
		busy := nodePeriods >= busyPeriods && float64(nodeThrottled) >= busyShare*float64(nodePeriods)
		best := s.percent
		wall := s.wall
		if busy { // the node was always busy, so include its usage, which repays any overrun of the probe
			wall += b.when.Sub(a.when)
			best = percentOf(s.usage+b.usage-a.usage, wall)
		}
		if i == 0 {
			looked = wall
		}
		got += best / float64(len(m.nodes))
		switch own := 100 * n.Limits().CPUs; {
		case !m.resource && own > 0 && own <= asked:
			found.NoEffect(run.NotReached, "%s: a quota of %.4g%% had no effect: the node's own limit is %.4g%%",
				n.Name(), asked, own)
		case busy && math.Abs(best-asked) <= tol:
		case s.percent > asked+tol:
			found.Wrong("%s: a busy loop got %.1f%% of a CPU, above the quota of %.4g%% (tolerance %.1f)", n.Name(),
				s.percent, asked, tol)
		case s.percent < asked-tol && s.throttled == 0 && nodeThrottled == 0:
			found.NoEffect(run.NotReached, "%s: this host gave a busy loop only %.1f%% of a CPU, "+
				"so a quota of %.4g%% had no effect", n.Name(), s.percent, asked)
		case s.percent < asked-tol:
			found.Wrong("%s: a busy loop got %.1f%% of a CPU, below the quota of %.4g%% (tolerance %.1f)", n.Name(),
				s.percent, asked, tol)
		case nodeThrottled == 0 && !m.resource:
			found.NoEffect(run.NotReached, "%s: a quota of %.4g%% had no effect: the node used only %.1f%%",
				n.Name(), asked, share)
		}
	}
	values := fault.Reading{Values: map[string]any{
		"percent": fault.Round1(got), "asked_percent": fault.Round1(want), "node_percent": fault.Round1(used), "n": int(looked / m.period),
		"throttled_periods": int64(throttled), "periods": int64(periods), "throttled_ns": int64(stalled),
	}}
	why := fmt.Sprintf("CPU usage %.1f%% (requested quota %.4g%%); n=%d periods of %s; the node was throttled in %d "+
		"of %d periods and used %.1f%%", got, want, int(looked/m.period), m.period, throttled, periods, used)
	if m.resource {
		values.Values = map[string]any{"percent": fault.Round1(got), "n": int(looked / m.period)}
		why = fmt.Sprintf("a busy loop got %.1f%% of a CPU (limit %.4g%%); n=%d periods of %s", got, want,
			int(looked/m.period), m.period)
	}
	if m.dose.Has("of_demand") {
		why = fmt.Sprintf("%.4g%% of baseline CPU usage: ", m.dose.Float("of_demand")) + why
	}
	if !found.None() {
		// Discard the samples, so that the next call measures again.
		m.spins = nil
		m.since = nil
		m.last = nil
	}
	return found.Answer(values.Values, why)
}

// Healed runs the busy loop again, which must not be throttled. On a busy host the loop may stay below the quota and so
// avoid throttling. Therefore the quota must also be gone from the controller, or the loop must exceed it.
func (m *quotaMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	q, err := quotaOf(m.dose, m.b.lastDemand())
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	values := map[string]any{}
	for _, n := range m.nodes {
		own, err := q.of(n.Name())
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		threads := 1
		if !m.kernelQuota {
			threads = SpinThreads(own.percent)
		}
		look, err := spin(ctx, m.b.Exe, n, threads, max(2*m.period, 100*time.Millisecond), nil, 0)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		values["percent"] = fault.Round1(look.percent)
		values["throttled_periods"] = int64(look.throttled)
		most := own.percent + quotaTolerance(own.percent)
		now, err := n.Group().CPUQuota()
		cpus := n.Limits().CPUs
		switch why := Stopped(n); {
		case why != "":
			return fault.No(values, "%s: %s", n.Name(), why)
		case cpus > 0 && err == nil && m.kernelQuota && now.Quota >= 0 && now.Percent() >= 99*cpus:
			// The node is back at its own limit, which may throttle the busy loop.
		case look.throttled > 0 && cpus == 0:
			return fault.No(values, "%s: a busy loop is still throttled in %d of %d periods", n.Name(), look.throttled,
				look.periods)
		case err == nil && now.Quota >= 0 && now.Percent() <= most:
			return fault.No(values, "%s's cgroup still has a CPU quota of %s", n.Name(), now)
		case (err != nil || !m.kernelQuota) && look.percent <= most:
			return fault.CannotTell(run.ProbeStarved, values, "%s: a busy loop got %.1f%% of a CPU, "+
				"which is within the quota", n.Name(), look.percent)
		}
	}
	return fault.Yes(values, "a busy loop got %.1f%% of a CPU, and the fault's quota is gone", values["percent"])
}

func (m *quotaMeter) Close() error { return nil }

// Stopped describes the freezer that has frozen a node, or returns "".
func Stopped(n *cluster.Node) string {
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
	q, err := quotaOf(d, m.b.lastDemand())
	if err != nil {
		return ""
	}
	if why := m.confinement.Members.Escaped(m.nodes, "cpu"); why != "" {
		return why
	}
	for _, n := range m.nodes {
		own, err := q.of(n.Name())
		if err != nil || anyLifted(m.b.quotas.Timeline(n.Name()).At(time.Now())) {
			continue
		}
		now, err := n.Group().CPUQuota()
		switch {
		case err != nil:
			continue
		case now.Quota >= 0:
			m.byController = true
		case !m.byController:
			if why := m.overdrawn(n, own); why != "" {
				return why
			}
			continue
		}
		if now.Percent() > own.percent*(1+quotaShare) {
			return fmt.Sprintf("%s's CPU quota is now: %s (requested %.4g%%)", n.Name(), now, own.percent)
		}
	}
	return m.confinement.Lost(m.nodes, "cpu")
}

// freezerUsageWindow is the minimum time over which a node's usage is compared with a freezer's quota. It spans many
// periods, because an overrun in one period is repaid in the next ones.
const overdrawLook = time.Second

// exceedsFreezerQuota returns a reason if a node used more CPU time than the quota that a freezer should enforce.
func (m *quotaMeter) overdrawn(n *cluster.Node, own quota) string {
	used, err := n.Group().CPUUsage()
	if err != nil {
		return ""
	}
	now := time.Now()
	w, ok := m.draws[n.Name()]
	switch took := now.Sub(w.from); {
	case !ok || now.Sub(w.called) > fault.WatchGap: // a gap between calls means that the fault was inactive
		w = draw{from: now, used: used}
	case took >= max(overdrawLook, 10*own.period):
		share := 100 * float64(used-w.used) / float64(took)
		why := ""
		if share > own.percent+2*quotaTolerance(own.percent) {
			why = fmt.Sprintf("%s used %.1f%% of a CPU over %s (quota %.4g%%)", n.Name(), share, fault.Short(took),
				own.percent)
		}
		w = draw{from: now, used: used, why: why}
	}
	w.called = now
	if m.draws == nil {
		m.draws = map[string]draw{}
	}
	m.draws[n.Name()] = w
	return w.why
}

// raisedQuotaWindow is how long a raised quota is measured.
const raisedLook = 500 * time.Millisecond

// Raised reads the raised quota back from the kernel, and counts how often it still throttles the nodes. If a freezer
// enforces the quota, a busy loop must get more than the old quota instead.
func (m *quotaMeter) Raised(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	q, err := quotaOf(d, m.b.lastDemand())
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	old, err := quotaOf(m.dose, m.b.lastDemand())
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	var least float64
	var periods, throttled uint64
	for i, n := range m.nodes {
		own, err := q.of(n.Name())
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		before, err := old.of(n.Name())
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		now, err := n.Group().CPUQuota()
		got := now.Percent()
		wanted := own.percent * (1 - quotaShare)
		if err != nil || now.Quota < 0 {
			wanted = before.percent + quotaTolerance(before.percent)
			look, err := spin(ctx, m.b.Exe, n, SpinThreads(own.percent), raisedLook, nil, 0)
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			got = look.percent
		}
		a, err := count(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		fault.Sleep(ctx, raisedLook/time.Duration(len(m.nodes)))
		b, err := count(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		periods = periods + b.periods - a.periods
		throttled = throttled + b.throttled - a.throttled
		if i == 0 || got < least {
			least = got
		}
		if got < wanted {
			return fault.No(map[string]any{"percent": fault.Round1(got)}, "%s gets %.4g%% of a CPU (requested %.4g%%)",
				n.Name(), got, own.percent)
		}
	}
	values := map[string]any{"percent": fault.Round1(least), "throttled_periods": int64(throttled), "periods": int64(periods)}
	return fault.Yes(values, "CPU quota is now %.4g%%; throttled in %d of %d periods since", least, throttled, periods)
}
