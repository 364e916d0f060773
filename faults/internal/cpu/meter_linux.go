package cpu

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/membership"
	"brownout/faults/internal/tenant"
	"brownout/internal/run"
	"brownout/internal/sys/proc"
)

// Tolerances of a quota. The kernel lets a group overrun by up to a tick in
// each period.
const (
	quotaPoints = 3.0 // percentage points, or
	quotaShare  = 0.1
	spinLength  = 500 * time.Millisecond

	// A node that is held back in nearly all periods is a spinning process itself,
	// and can be looked at for longer: half a second of a probe is a few periods,
	// each of which may overrun and be repaid in the next.
	busyShare   = 0.9
	busyPeriods = 10
)

// A quotaMeter asks two questions: whether a process that wants everything gets
// just the quota, and whether the node itself was held back by it. A quota that
// the node never reached did nothing to it.
//
// The first is asked by a process of ours in the node's cgroup, right after the
// injection and for at most half a second; the node shares its quota with it
// for as long. The second is nr_throttled, outside of that time.
type quotaMeter struct {
	b      *Bench
	nodes  []*cluster.Node
	dose   fault.Dose
	asked  []float64 // of each node, in percent of one CPU; known once it is in force
	period time.Duration

	spins []spinLook // one a node, when they were made
	since []counted  // after them
	last  []counted

	kernelQuota bool // Measure found the quota in the bandwidth controller

	// Of Undone.
	byController bool // a quota was read back
	grip         membership.Grip
	draws        map[string]draw // by node
}

func quotaTolerance(percent float64) float64 {
	return max(min(quotaPoints, percent), quotaShare*percent)
}

// counted are a group's counters at a time. Where the kernel does not count
// throttling, its periods are looks at the group's freezers.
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
	if err == nil && len(nodes) == 0 {
		err = errors.New("no nodes")
	}
	return &quotaMeter{b: b, nodes: nodes, dose: d, period: q.period}, err
}

func count(n *cluster.Node) (counted, error) {
	st, err := n.Group().Stat()
	if err == nil && !st.Has.CPU {
		err = fmt.Errorf("%s: its CPU time is not counted", n.Name())
	}
	return counted{time.Now(), st.Usage, st.Periods, st.Throttled, st.ThrottledTime}, err
}

// Baseline reads what the nodes use unthrottled, for the report only.
func (m *quotaMeter) Baseline(ctx context.Context) (fault.Reading, error) {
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
		m.dose, m.asked = d, nil
		length := spinLength
		if at, ok := ctx.Deadline(); ok {
			length = min(length, time.Until(at)/3)
		}
		for _, n := range m.nodes {
			own, err := q.of(n.Name())
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			m.asked = append(m.asked, own.percent)
			// What overruns a freezer's quota is repaid over several periods.
			if k, err := n.Group().CPUQuota(); err == nil && k.Quota >= 0 {
				m.kernelQuota = true
			} else {
				if at, ok := ctx.Deadline(); ok {
					length = max(length, min(time.Until(at)*2/3/time.Duration(len(m.nodes)), 3*spinLength))
				}
			}
			look, err := spin(ctx, m.b.Exe, n, SpinThreads(own.percent), length, nil, 0)
			if err != nil && ctx.Err() == nil {
				m.spins, m.since, m.last = nil, nil, nil // of the nodes before it
				return fault.Reading{}, fault.Answer{}, err
			}
			if err == nil {
				m.spins = append(m.spins, look)
			}
			c, err := count(n)
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			m.since, m.last = append(m.since, c), append(m.last, c)
		}
		if len(m.spins) < len(m.nodes) {
			m.spins = nil
			return fault.TooShort(m.timeToSpin(), "the probe did not end")
		}
	}
	frozen := m.lookFrozen(ctx)
	for i, n := range m.nodes {
		c, err := count(n)
		c.periods, c.throttled = c.periods+frozen[i].looks, c.throttled+frozen[i].yes
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		m.last[i] = c
	}
	return m.judge()
}

// timeToSpin is how long the fault has to last for a probe on each node, which has to start within the quota.
func (m *quotaMeter) timeToSpin() time.Duration {
	return 2*time.Second + 2*time.Duration(len(m.nodes))*max(3*spinLength, 3*m.period)
}

// frozenLooks are how often a group was looked at, and found frozen.
type frozenLooks struct{ looks, yes uint64 }

// lookFrozen waits for ctx's end, and looks meanwhile whether nodes that no
// bandwidth controller holds back are frozen from time to time.
func (m *quotaMeter) lookFrozen(ctx context.Context) []frozenLooks {
	out := make([]frozenLooks, len(m.nodes))
	const every = 7 * time.Millisecond // out of step with any period
	for fault.Sleep(ctx, every) {
		for i, n := range m.nodes {
			if q, err := n.Group().CPUQuota(); err == nil && q.Quota >= 0 {
				continue
			}
			out[i].looks++
			for _, v := range []int{2, 1} {
				f, err := n.Group().Freezer(v)
				if err != nil {
					continue
				}
				if is, _ := f.Frozen(); is {
					out[i].yes++
					break
				}
			}
		}
	}
	return out
}

func (m *quotaMeter) judge() (fault.Reading, fault.Answer, error) {
	var want, got, used float64
	var looked time.Duration // at the first node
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
		nodeThrottled, nodePeriods := b.throttled-a.throttled, b.periods-a.periods
		throttled, periods, stalled = throttled+nodeThrottled, periods+nodePeriods, stalled+b.stalled-a.stalled
		busy := nodePeriods >= busyPeriods && float64(nodeThrottled) >= busyShare*float64(nodePeriods)
		best, wall := s.percent, s.wall
		if busy { // it wanted more all the time, and what was too much for the probe is repaid later
			wall += b.when.Sub(a.when)
			best = percentOf(s.usage+b.usage-a.usage, wall)
		}
		if i == 0 {
			looked = wall
		}
		got += best / float64(len(m.nodes))
		switch {
		case busy && math.Abs(best-asked) <= tol:
		case s.percent > asked+tol:
			found.Wrong("%s: a spinning process got %.1f %% of a CPU, more than %.4g %%, tolerance %.1f", n.Name(),
				s.percent, asked, tol)
		case s.percent < asked-tol && s.throttled == 0 && nodeThrottled == 0:
			found.NoEffect(run.NotReached, "%s: this host gave a spinning process only %.1f %% of a CPU, "+
				"so a quota of %.4g %% had no effect", n.Name(), s.percent, asked)
		case s.percent < asked-tol:
			found.Wrong("%s: a spinning process got %.1f %% of a CPU, less than %.4g %%, tolerance %.1f", n.Name(),
				s.percent, asked, tol)
		case nodeThrottled == 0:
			found.NoEffect(run.NotReached, "%s: a quota of %.4g %% had no effect: the node used only %.1f %%",
				n.Name(), asked, share)
		}
	}
	values := fault.Reading{Values: map[string]any{
		"percent": fault.Round1(got), "asked_percent": fault.Round1(want), "node_percent": fault.Round1(used), "n": int(looked / m.period),
		"throttled_periods": int64(throttled), "periods": int64(periods), "throttled_ns": int64(stalled),
	}}
	why := fmt.Sprintf("%.4g %% of a CPU asked, %.1f %% got by a process that wants all (n=%d periods of %s); the node itself was throttled in %d of %d periods and got %.1f %%",
		want, got, int(looked/m.period), m.period, throttled, periods, used)
	if m.dose.Has("of_demand") {
		why = fmt.Sprintf("%.4g %% of the demand in the baseline: ", m.dose.Float("of_demand")) + why
	}
	if !found.None() {
		m.spins, m.since, m.last = nil, nil, nil // to be looked at again
	}
	return found.Answer(values.Values, why)
}

// Healed lets a process spin once more: nothing may throttle it. A process that gets less than the quota from a busy
// host is not throttled either, so the quota must also be gone from the controller, or be exceeded.
func (m *quotaMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	q, err := quotaOf(m.dose, m.b.lastDemand())
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	values := map[string]any{}
	no := func(format string, args ...any) (fault.Reading, fault.Answer, error) {
		return fault.Reading{Values: values}, fault.Answer{Why: fmt.Sprintf(format, args...)}, nil
	}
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
		values["percent"], values["throttled_periods"] = fault.Round1(look.percent), int64(look.throttled)
		most := own.percent + quotaTolerance(own.percent)
		now, err := n.Group().CPUQuota()
		switch why := Stopped(n); {
		case why != "":
			return no("%s: %s", n.Name(), why)
		case look.throttled > 0:
			return no("%s: a spinning process is throttled in %d of %d periods", n.Name(), look.throttled, look.periods)
		case err == nil && now.Quota >= 0 && now.Percent() <= most:
			return no("the kernel still grants %s's cgroup only %s", n.Name(), now)
		case (err != nil || !m.kernelQuota) && look.percent <= most:
			return fault.CannotTell(run.ProbeStarved, values, "%s: a spinning process got %.1f %% of a CPU, "+
				"which the quota allows as well", n.Name(), look.percent)
		}
	}
	why := fmt.Sprintf("a spinning process got %.1f %% and was not throttled", values["percent"])
	return fault.Reading{Values: values}, fault.Answer{Yes: true, Why: why}, nil
}

func (m *quotaMeter) Close() error { return nil }

// Stopped says by which freezer a node is frozen, "" if by none.
func Stopped(n *cluster.Node) string {
	for _, v := range []int{2, 1} {
		f, err := n.Group().Freezer(v)
		if err != nil {
			continue
		}
		if is, _ := f.Frozen(); is {
			return fmt.Sprintf("it is frozen by cgroup v%d", v)
		}
	}
	return ""
}

// Tolerances of what burners leave of a CPU: in percentage points of one CPU, or
// as a share of what they take.
const (
	takePoints = 3.0
	takeShare  = 0.1

	// What the hypervisor steals is counted when it is over, and by tick: the kernel
	// may have it too high or too low by so much of it.
	stealShare = 0.2
)

// A takeMeter has a process spin in each node's cgroup, as the node would if it
// wanted all, and says what it no longer gets. None of it may be throttling.
//
// Where weights decide, the other nodes have theirs, too. So there it is what
// the run's cgroup used beside its nodes that is compared with what the node got.
type takeMeter struct {
	b      *Bench
	nodes  []*cluster.Node
	ratio  bool                                                  // compare the two
	expect func(fault.Dose, *cluster.Node, int) (float64, error) // taken of each of so many CPUs, in percent

	cpus  map[string][]int // on which a node is while it lasts
	spins []spinLook
	taken []float64 // of what the node and the burners had, in percent
	ours  []float64 // what the burners used of each of the node's CPUs, in percent
	base  float64   // what a process got before, and would have if the hypervisor had withheld nothing
	since []counted
	waits []SchedWait

	earlier int        // tenants of other faults that there had been then
	idle    []float64  // what the run used beside its nodes before, in percent of a CPU, as others has it
	watched []besideOf // of Undone, when it looked last
	verdict string     // and what it found
	called  time.Time  // when it was asked last
	grip    membership.Grip
	pinned  map[string]int // by node: how many other faults had pinned it before
}

// A SchedWait is how long a node's threads had waited to run, at a time.
type SchedWait struct {
	When time.Time
	Wait time.Duration
}

func meterSteal(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	if _, err := stealOf(d); err != nil {
		return nil, err
	}
	return newTakeMeter(b, site, d, false, func(d fault.Dose, _ *cluster.Node, _ int) (float64, error) { return d.Float("percent"), nil })
}

// stealPeriod is the time in which a steal takes its share once; 0 of what is none.
func stealPeriod(d fault.Dose) time.Duration {
	w, err := stealOf(d)
	if err != nil {
		return 0
	}
	_, period := w.quota(1)
	return period
}

// whole is about a time, in whole periods: a part of one would have the share of
// that part. It is one at least; of no period, the time as it is.
func whole(d, period time.Duration) time.Duration {
	if period <= 0 {
		return d
	}
	return max(d/period, 1) * period
}

func meterContend(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	return newTakeMeter(b, site, d, true, func(d fault.Dose, n *cluster.Node, cpus int) (float64, error) {
		w, err := contentionOf(d)
		if err != nil {
			return 0, err
		}
		own, err := n.Group().CPUShares()
		// Fewer burners than CPUs leave some alone, of which the node takes the best.
		reach := min(float64(w.threads)/float64(cpus), 1)
		return reach * 100 * float64(w.shares) / float64(w.shares+own), err
	})
}

func newTakeMeter(b *Bench, site fault.Site, d fault.Dose, ratio bool, expect func(fault.Dose, *cluster.Node, int) (float64, error)) (fault.Meter, error) {
	nodes, err := b.Nodes(site.Nodes)
	if err == nil && len(nodes) == 0 {
		err = errors.New("no nodes")
	}
	if err != nil {
		return nil, err
	}
	at, err := places(site.Nodes, d.String("cpus"))
	if err != nil {
		return nil, err
	}
	m := &takeMeter{b: b, nodes: nodes, ratio: ratio, expect: expect, cpus: map[string][]int{}}
	for name, list := range at {
		if m.cpus[name], err = tenant.ParseCPUs(list); err != nil {
			return nil, err
		}
	}
	return m, nil
}

const (
	baseSpin   = 150 * time.Millisecond // before and after
	takeLength = 1500 * time.Millisecond

	// What weights come to is known to the kernel once its averages of load have
	// settled, which have a half-life of 32 ms: before, who is new gets another share.
	weighSettle = 500 * time.Millisecond
)

func (m *takeMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	m.pinned = map[string]int{}
	for _, n := range m.nodes {
		m.pinned[n.Name()] = m.b.pins.Asks(n.Name())
	}
	m.earlier = tenant.BystandersAt(m.b.Bench).Count()
	was, err := m.shares()
	if err != nil {
		return fault.Reading{}, err
	}
	look, err := spin(ctx, m.b.Exe, m.nodes[0], 1, baseSpin, nil, 0)
	if err != nil {
		return fault.Reading{}, err
	}
	now, err := m.shares()
	if err != nil {
		return fault.Reading{}, err
	}
	m.base, m.idle = look.percent+look.stolen, make([]float64, len(m.nodes))
	for i := range m.nodes {
		m.idle[i] = now[i].since(was[i])
	}
	return fault.Reading{Values: map[string]any{"percent": fault.Round1(m.base)}}, nil
}

func percentOf(used, of time.Duration) float64 { return 100 * float64(used) / float64(max(of, 1)) }

func WaitOf(n *cluster.Node) (SchedWait, error) {
	pids, err := n.Pids()
	w := SchedWait{When: time.Now()}
	for _, pid := range pids {
		s, err := proc.ReadSchedStats(pid)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return w, err
		}
		w.Wait += s.Wait
	}
	return w, err
}

// A besideOf is what the run had used beside its nodes, at a time.
type besideOf struct {
	when time.Time
	used time.Duration
}

// since is what it used since then, in percent of a CPU.
func (s besideOf) since(then besideOf) float64 {
	return percentOf(s.used-then.used, s.when.Sub(then.when))
}

// shares are those of each node's company.
func (m *takeMeter) shares() ([]besideOf, error) {
	out := make([]besideOf, len(m.nodes))
	for i, n := range m.nodes {
		used, err := m.others(n)
		if err != nil {
			return nil, err
		}
		out[i] = besideOf{time.Now(), used}
	}
	return out, nil
}

// others are what the run used beside its nodes, but for tenants that other faults
// had before, that take no CPU time, or only of CPUs on which this node is not.
func (m *takeMeter) others(n *cluster.Node) (time.Duration, error) {
	sum, err := m.b.Cluster.Group().CPUUsage()
	sum -= tenant.BystandersAt(m.b.Bench).Used(m.cpus[n.Name()], m.earlier)
	for _, o := range m.b.Cluster.Boxes() {
		used, e := o.Group().CPUUsage()
		sum, err = sum-used, cmp.Or(err, e)
	}
	return sum, err
}

func (m *takeMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if m.spins == nil {
		length := takeLength
		if at, ok := ctx.Deadline(); ok {
			length = min(length, time.Until(at)*3/4/time.Duration(len(m.nodes)))
		}
		settle := time.Duration(0)
		if m.ratio {
			settle = min(weighSettle, length/2)
			length -= settle
		} else {
			length = whole(length, stealPeriod(d))
		}
		m.since, m.waits = nil, nil
		for _, n := range m.nodes {
			before, err := count(n)
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			cpus := len(m.cpus[n.Name()])
			look, err := spin(ctx, m.b.Exe, n, cpus, length, func() (time.Duration, error) { return m.others(n) }, settle)
			if err != nil {
				m.spins, m.taken, m.ours = nil, nil, nil
				if ctx.Err() != nil {
					return fault.TooShort(2*time.Duration(len(m.nodes))*max(takeLength, length),
						"the probe did not end")
				}
				return fault.Reading{}, fault.Answer{}, err
			}
			wait, err := WaitOf(n)
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			taken := 100 - look.stolen - look.percent/float64(cpus)
			if m.ratio {
				taken = percentOf(look.beside, look.beside+look.usage)
			}
			m.taken = append(m.taken, taken)
			// Less what the run used beside its nodes before: that is not burnt.
			burnt := percentOf(look.beside, look.wall) - m.idle[len(m.ours)]
			m.ours = append(m.ours, burnt/float64(cpus))
			m.spins, m.since, m.waits = append(m.spins, look), append(m.since, before), append(m.waits, wait)
		}
	}
	<-ctx.Done()
	var got, want, waited, missing, stolen float64
	var throttled uint64
	var bad []string
	for i, n := range m.nodes {
		stolen = max(stolen, m.spins[i].stolen)
		cpus := len(m.cpus[n.Name()])
		asked, err := m.expect(d, n, cpus)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		taken := m.taken[i]
		c, err := count(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		wait, err := WaitOf(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		waited += 100 * float64(wait.Wait-m.waits[i].Wait) / float64(max(wait.When.Sub(m.waits[i].When), 1)) / float64(len(m.nodes))
		throttled += c.throttled - m.since[i].throttled
		had := taken
		if !m.ratio { // what they used is the dose; what is missing has the host's noise in it
			had, missing = m.ours[i], missing+taken/float64(len(m.nodes))
		}
		got, want = got+had/float64(len(m.nodes)), want+asked/float64(len(m.nodes))
		tol := max(takePoints, takeShare*asked) + stealShare*m.spins[i].stolen
		off := taken - asked
		if !m.ratio { // other nodes and clients on that CPU have theirs, too, and a noisy host is judged as such
			off = min(off, 0)
		}
		if math.Abs(off) > tol {
			bad = append(bad, fmt.Sprintf("%s: %.1f %% of a CPU were taken from a spinning process, not %.4g %%, tolerance %.1f", n.Name(), taken, asked, tol))
		} else if !m.ratio && math.Abs(m.ours[i]-asked) > tol {
			bad = append(bad, fmt.Sprintf("%s: others of this host took it: what the run has beside its nodes used %.1f %% of a CPU", n.Name(), m.ours[i]))
		}
	}
	if throttled > 0 {
		bad = append(bad, fmt.Sprintf("%d periods were throttled: that is a quota", throttled))
	}
	values := fault.Reading{Values: map[string]any{
		"percent": fault.Round1(got), "asked_percent": fault.Round1(want), "node_wait_percent": fault.Round1(max(waited, 0)), "throttled_periods": int64(throttled), "n": len(m.spins),
	}}
	if !m.ratio {
		values.Values["missing_percent"] = fault.Round1(missing)
	}
	why := fmt.Sprintf("%.4g %% of a CPU to be taken from a spinning process, %.1f %% were (it got %.1f %% before); the node's own threads waited %.1f %% of the time, none was throttled",
		want, got, m.base, max(waited, 0))
	if !m.ratio {
		why += fmt.Sprintf("; %.1f %% were missing to it", missing)
	}
	if stolen >= 1 {
		why += fmt.Sprintf("; the hypervisor withheld %.0f %% of each CPU besides", stolen)
	}
	if bad != nil {
		m.spins, m.taken, m.ours = nil, nil, nil // to be looked at again
		return values, fault.Answer{Why: why + ": " + strings.Join(bad, "; ")}, nil
	}
	return values, fault.Answer{Yes: true, Why: why}, nil
}

// Healed lets a process spin where the node is now: it must get about what it
// got before, or nearly all of a CPU.
func (m *takeMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	values := fault.Reading{Values: map[string]any{}}
	for _, n := range m.nodes {
		look, err := spin(ctx, m.b.Exe, n, 1, baseSpin, nil, 0)
		if err != nil {
			return values, fault.Answer{}, err
		}
		got := look.percent + look.stolen
		values.Values["percent"] = fault.Round1(got)
		if least := min(m.base, 100) * 0.9; got < least {
			return values, fault.Answer{Why: fmt.Sprintf("%s: a spinning process got %.1f %% of a CPU, less than the %.1f %% before", n.Name(), got, m.base)}, nil
		}
		if cpus, err := AllowedCPUs(n); err == nil && cpus != tenant.FormatCPUs(tenant.UsableCPUs()) && !m.b.pins.Still(n.Name(), m.pinned[n.Name()]) {
			return values, fault.Answer{Why: fmt.Sprintf("%s may run on CPUs %s only", n.Name(), cpus)}, nil
		}
	}
	return values, fault.Answer{Yes: true, Why: fmt.Sprintf("a spinning process got %v %% of a CPU, %.1f %% before", values.Values["percent"], m.base)}, nil
}

func (m *takeMeter) Close() error { return nil }

// Undone reads the quota back from the kernel, and who is under it. Where a
// freezer gives the quota, what the node uses tells.
func (m *quotaMeter) Undone(_ context.Context, d fault.Dose) string {
	q, err := quotaOf(d, m.b.lastDemand())
	if err != nil {
		return ""
	}
	if why := m.grip.Insiders.Escaped(m.nodes, "cpu"); why != "" {
		return why
	}
	for _, n := range m.nodes {
		own, err := q.of(n.Name())
		if err != nil {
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
			return fmt.Sprintf("the kernel grants %s's cgroup %s, not %.4g %%", n.Name(), now, own.percent)
		}
	}
	return m.grip.Lost(m.nodes, "cpu")
}

// overdrawLook is over how long what a node uses is compared with a freezer's
// quota: what overruns a period is repaid in the next ones.
const overdrawLook = time.Second

// overdrawn says that a node that a freezer holds back uses more than its quota.
func (m *quotaMeter) overdrawn(n *cluster.Node, own quota) string {
	used, err := n.Group().CPUUsage()
	if err != nil {
		return ""
	}
	now := time.Now()
	w, ok := m.draws[n.Name()]
	switch took := now.Sub(w.from); {
	case !ok || now.Sub(w.called) > fault.TakeGap: // not asked for a while: it was not in force
		w = draw{from: now, used: used}
	case took >= max(overdrawLook, 10*own.period):
		share, why := 100*float64(used-w.used)/float64(took), ""
		if share > own.percent+2*quotaTolerance(own.percent) {
			why = fmt.Sprintf("%s used %.1f %% of a CPU in %s, not %.4g %%", n.Name(), share, fault.Short(took), own.percent)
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

// A draw is what a node has used of a quota since a time.
type draw struct {
	from, called time.Time
	used         time.Duration
	why          string // what the time before that showed
}

const (
	takeLook = 250 * time.Millisecond // over which burners are looked at: some of their periods
)

// Undone looks whether the nodes are where the burners are, weigh what they did,
// and whether the run still uses, beside its nodes, a quarter of what is to be taken.
func (m *takeMeter) Undone(_ context.Context, d fault.Dose) string {
	if why := m.grip.Lost(m.nodes, "cpu", "cpuset"); why != "" {
		return why
	}
	now, err := m.shares()
	if err != nil {
		return ""
	}
	look := takeLook
	if m.ratio { // who begins to want the CPU has more than its share for a while
		look += weighSettle
	}
	was, called := m.watched, m.called
	m.called = now[0].when
	switch {
	case was == nil || m.called.Sub(called) > fault.TakeGap: // not asked for a while: it was not in force
		m.watched, m.verdict = now, ""
		return ""
	case m.called.Sub(was[0].when) < look:
		return m.verdict
	}
	m.watched, m.verdict = now, ""
	for i, n := range m.nodes {
		cpus := len(m.cpus[n.Name()])
		asked, err := m.expect(d, n, cpus)
		if err != nil {
			return ""
		}
		if used := (now[i].since(was[i]) - m.idle[i]) / float64(cpus); used < asked/4 {
			m.verdict = fmt.Sprintf("%s: burners used %.1f %% of a CPU, not %.4g %%", n.Name(), max(used, 0), asked)
		}
	}
	return m.verdict
}
