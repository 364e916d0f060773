package cpu

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/membership"
	"brownout/faults/internal/tenant"
	"brownout/internal/sys/proc"
)

// These are the tolerances of the CPU time that a fault's busy loops take from a node. The larger of the first two
// applies: percentage points of one CPU, or a fraction of the requested percentage.
const (
	contendTolerancePoints   = 3.0
	contendToleranceFraction = 0.1

	// The kernel accounts hypervisor steal late and in whole ticks, so the reported steal may be off by this fraction.
	stealErrorFraction = 0.2
)

// A contendMeter verifies cpu.contend and cpu.steal, whose busy loops (burners) compete with a node. The meter runs its
// own busy loop in each node's cgroup and measures the CPU time that this loop loses. None of the loss may come from
// throttling.
//
// With cpu.contend, the other nodes take CPU time too. The meter therefore compares the node's usage with the burners'
// usage, which it reads as the usage of the run's cgroup minus that of all nodes.
type contendMeter struct {
	b     *Bench
	nodes []*cluster.Node
	// byWeight is true for cpu.contend, for which the node's CPU usage is compared with that of the burners.
	byWeight bool
	// expectedLoss returns the percentage of each CPU that the burners should take, given the node's number of CPUs.
	expectedLoss func(fault.Dose, *cluster.Node, int) (float64, error)

	cpus            map[string][]int // maps each node to the CPUs that it runs on during the fault
	probeSamples    []spinSample
	lostPercent     []float64 // for each node: the CPU time that it lost, in percent
	burnerPercent   []float64 // for each node: the burners' usage of each of its CPUs, in percent
	baselinePercent float64   // the percentage of a CPU that a busy loop got at baseline, plus hypervisor steal
	startCounters   []cpuCounters
	startWaits      []SchedWait

	// the number of cgroups for load processes that other faults had created at baseline
	earlierLoadGroups      int
	baselineNonNodePercent []float64 // for each node: the result of nonNodeCPUTime at baseline, as a percentage of one CPU
	// for each node: the usage at the start of the interval that Undone is currently measuring
	windowStart    []nonNodeUsage
	revertedReason string    // the result of Undone for the previous interval
	lastUndoneCall time.Time // when Undone was last called
	confinement    membership.CgroupWatcher
	// maps each node to the number of other faults that had pinned it to CPUs at baseline
	otherPinCounts map[string]int
}

// A SchedWait is the cumulative run-queue wait of a node's threads at one time.
type SchedWait struct {
	When time.Time
	Wait time.Duration
}

func newStealMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	if _, err := stealSettingsOf(d); err != nil {
		return nil, err
	}
	return newContendMeter(b, site, d, false,
		func(d fault.Dose, _ *cluster.Node, _ int) (float64, error) { return d.Float("percent"), nil })
}

// stealPeriod returns the quota period of a cpu.steal fault with the parameters d, or 0 if they are invalid.
func stealPeriod(d fault.Dose) time.Duration {
	w, err := stealSettingsOf(d)
	if err != nil {
		return 0
	}
	_, period := w.quota(1)
	return period
}

// roundToPeriods rounds d down to a whole number of quota periods, but to at least one, because the CPU share in a
// partial period is not representative. It returns d if period is not positive.
func roundToPeriods(d, period time.Duration) time.Duration {
	if period <= 0 {
		return d
	}
	return max(d/period, 1) * period
}

func newWeightedContendMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	return newContendMeter(b, site, d, true, func(d fault.Dose, n *cluster.Node, cpus int) (float64, error) {
		w, err := contendSettingsOf(d)
		if err != nil {
			return 0, err
		}
		own, err := n.Group().CPUShares()
		// With fewer burners than CPUs, some CPUs stay free, and the node uses those.
		contendedFraction := min(float64(w.threads)/float64(cpus), 1)
		return contendedFraction * 100 * float64(w.shares) / float64(w.shares+own), err
	})
}

func newContendMeter(
	b *Bench, site fault.Site, d fault.Dose, byWeight bool, expect func(fault.Dose, *cluster.Node, int) (float64, error),
) (fault.Meter, error) {
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	cpusByNode, err := b.assignCPUs(site.Nodes, d.String("cpus"))
	if err != nil {
		return nil, err
	}
	m := &contendMeter{b: b, nodes: nodes, byWeight: byWeight, expectedLoss: expect, cpus: map[string][]int{}}
	for name, list := range cpusByNode {
		if m.cpus[name], err = tenant.ParseCPUs(list); err != nil {
			return nil, err
		}
	}
	return m, nil
}

const (
	baselineProbeDuration = 150 * time.Millisecond // how long the probe's busy loop runs at baseline and after the heal
	contendProbeDuration  = 1500 * time.Millisecond

	// weightSettleTime lets the kernel's load averages settle, which have a half-life of 32 ms. Until they have, a new
	// process gets a different CPU share than its weight implies.
	weightSettleTime = 500 * time.Millisecond
)

func (m *contendMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	m.otherPinCounts = map[string]int{}
	for _, n := range m.nodes {
		m.otherPinCounts[n.Name()] = m.b.pins.NumFaults(n.Name())
	}
	m.earlierLoadGroups = tenant.LoadGroupsOf(m.b.Bench).Count()
	was, err := m.sampleNonNodeUsage()
	if err != nil {
		return fault.Reading{}, err
	}
	sample, err := measureWithBusyLoop(ctx, m.b.Exe, m.nodes[0], 1, baselineProbeDuration, nil, 0)
	if err != nil {
		return fault.Reading{}, err
	}
	now, err := m.sampleNonNodeUsage()
	if err != nil {
		return fault.Reading{}, err
	}
	m.baselinePercent = sample.percent + sample.stealPercent
	m.baselineNonNodePercent = make([]float64, len(m.nodes))
	for i := range m.nodes {
		m.baselineNonNodePercent[i] = now[i].percentSince(was[i])
	}
	return fault.Reading{Values: map[string]any{"percent": fault.Round1(m.baselinePercent)}}, nil
}

func percentOf(used, total time.Duration) float64 {
	return 100 * float64(used) / float64(max(total, 1))
}

// ReadSchedWait returns the total time that a node's processes have waited on a run queue so far.
func ReadSchedWait(n *cluster.Node) (SchedWait, error) {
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

// A nonNodeUsage is the cumulative CPU time of the run's cgroup outside its nodes, at one time.
type nonNodeUsage struct {
	when    time.Time
	cpuTime time.Duration
}

// percentSince returns the CPU usage since an earlier sample, in percent of one CPU.
func (u nonNodeUsage) percentSince(then nonNodeUsage) float64 {
	return percentOf(u.cpuTime-then.cpuTime, u.when.Sub(then.when))
}

// sampleNonNodeUsage returns the current nonNodeCPUTime for each of the meter's nodes.
func (m *contendMeter) sampleNonNodeUsage() ([]nonNodeUsage, error) {
	out := make([]nonNodeUsage, len(m.nodes))
	for i, n := range m.nodes {
		used, err := m.nonNodeCPUTime(n)
		if err != nil {
			return nil, err
		}
		out[i] = nonNodeUsage{time.Now(), used}
	}
	return out, nil
}

// nonNodeCPUTime returns the CPU time that the run's cgroup has used outside its nodes. It excludes load that earlier
// faults started, load that is not CPU load, and load on CPUs that n does not use.
func (m *contendMeter) nonNodeCPUTime(n *cluster.Node) (time.Duration, error) {
	sum, err := m.b.Cluster.Group().CPUUsage()
	sum -= tenant.LoadGroupsOf(m.b.Bench).UnrelatedCPUTime(m.cpus[n.Name()], m.earlierLoadGroups)
	for _, o := range m.b.Cluster.Boxes() {
		used, e := o.Group().CPUUsage()
		sum -= used
		err = cmp.Or(err, e)
	}
	return sum, err
}

func (m *contendMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if m.probeSamples == nil {
		length := contendProbeDuration
		if at, ok := ctx.Deadline(); ok {
			length = min(length, time.Until(at)*3/4/time.Duration(len(m.nodes)))
		}
		settle := time.Duration(0)
		if m.byWeight {
			settle = min(weightSettleTime, length/2)
			length -= settle
		} else {
			length = roundToPeriods(length, stealPeriod(d))
		}
		m.startCounters = nil
		m.startWaits = nil
		for _, n := range m.nodes {
			before, err := readCPUCounters(n)
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			cpus := len(m.cpus[n.Name()])
			sample, err := measureWithBusyLoop(ctx, m.b.Exe, n, cpus, length,
				func() (time.Duration, error) { return m.nonNodeCPUTime(n) }, settle)
			if err != nil {
				m.probeSamples = nil
				m.lostPercent = nil
				m.burnerPercent = nil
				if ctx.Err() != nil {
					return fault.AnswerTooShort(2*time.Duration(len(m.nodes))*max(contendProbeDuration, length),
						"the probe did not finish")
				}
				return fault.Reading{}, fault.Answer{}, err
			}
			wait, err := ReadSchedWait(n)
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			taken := 100 - sample.stealPercent - sample.percent/float64(cpus)
			if m.byWeight {
				taken = percentOf(sample.competitorUsage, sample.competitorUsage+sample.usage)
			}
			m.lostPercent = append(m.lostPercent, taken)
			// Subtract the run's baseline usage outside its nodes, which does not come from the burners.
			burnerUsage := percentOf(sample.competitorUsage,
				sample.wallTime) - m.baselineNonNodePercent[len(m.burnerPercent)]
			m.burnerPercent = append(m.burnerPercent, burnerUsage/float64(cpus))
			m.probeSamples = append(m.probeSamples, sample)
			m.startCounters = append(m.startCounters, before)
			m.startWaits = append(m.startWaits, wait)
		}
	}
	<-ctx.Done()
	var got, want, waited, missing, stolen float64
	var throttled uint64
	var deviations []string
	for i, n := range m.nodes {
		stolen = max(stolen, m.probeSamples[i].stealPercent)
		cpus := len(m.cpus[n.Name()])
		requested, err := m.expectedLoss(d, n, cpus)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		taken := m.lostPercent[i]
		c, err := readCPUCounters(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		wait, err := ReadSchedWait(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		waited += 100 * float64(wait.Wait-m.startWaits[i].Wait) / float64(max(wait.When.Sub(m.startWaits[i].When),
			1)) / float64(len(m.nodes))
		if own := 100 * n.Limits().CPUs; own == 0 {
			throttled += c.throttledPeriods - m.startCounters[i].throttledPeriods
		} else if m.byWeight { // the burners also get the CPU time that the node's own limit leaves unused
			requested = max(requested, 100-own/float64(cpus))
		}
		measured := taken
		// for cpu.steal, report the CPU usage of the fault's busy loops, because the node's loss includes host noise
		if !m.byWeight {
			measured = m.burnerPercent[i]
			missing += taken / float64(len(m.nodes))
		}
		got, want = got+measured/float64(len(m.nodes)), want+requested/float64(len(m.nodes))
		tol := max(contendTolerancePoints, contendToleranceFraction*requested) +
			stealErrorFraction*m.probeSamples[i].stealPercent
		off := taken - requested
		// For cpu.steal, a larger loss is accepted, because other nodes and clients use that CPU too. Host noise is
		// checked separately.
		if !m.byWeight {
			off = min(off, 0)
		}
		if math.Abs(off) > tol {
			deviations = append(deviations,
				fmt.Sprintf("%s: a busy loop lost %.1f%% of a CPU (requested %.4g%%, tolerance %.1f)",
					n.Name(), taken, requested, tol))
		} else if !m.byWeight && math.Abs(m.burnerPercent[i]-requested) > tol {
			deviations = append(deviations, fmt.Sprintf("%s: other processes on the host took the CPU time: "+
				"the burners used %.1f%% of a CPU", n.Name(), m.burnerPercent[i]))
		}
	}
	if throttled > 0 {
		deviations = append(deviations, fmt.Sprintf("%d periods were throttled, which indicates a quota", throttled))
	}
	values := fault.Reading{Values: map[string]any{
		"percent": fault.Round1(got), "asked_percent": fault.Round1(want), "node_wait_percent": fault.Round1(max(waited,
			0)), "throttled_periods": int64(throttled), "n": len(m.probeSamples),
	}}
	if !m.byWeight {
		values.Values["missing_percent"] = fault.Round1(missing)
	}
	why := fmt.Sprintf("%.1f%% of a CPU taken (requested %.4g%%); a busy loop got %.1f%% at baseline; "+
		"the node's run-queue wait was %.1f%%", got, want, m.baselinePercent, max(waited, 0))
	if !m.byWeight {
		why += fmt.Sprintf("; the busy loop lost %.1f%%", missing)
	}
	if stolen >= 1 {
		why += fmt.Sprintf("; hypervisor steal was another %.0f%%", stolen)
	}
	if deviations != nil {
		// Discard the samples, so that the next call measures again.
		m.probeSamples = nil
		m.lostPercent = nil
		m.burnerPercent = nil
	}
	return fault.AnswerFromDeviations(values.Values, why, deviations)
}

// Healed runs a busy loop in each node's cgroup. The loop must get about as much CPU time as at baseline, or nearly a
// whole CPU.
func (m *contendMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	values := fault.Reading{Values: map[string]any{}}
	for _, n := range m.nodes {
		sample, err := measureWithBusyLoop(ctx, m.b.Exe, n, 1, baselineProbeDuration, nil, 0)
		if err != nil {
			return values, fault.Answer{}, err
		}
		got := sample.percent + sample.stealPercent
		values.Values["percent"] = fault.Round1(got)
		if minPercent := min(m.baselinePercent, 100, cmp.Or(100*n.Limits().CPUs, 100)) * 0.9; got < minPercent {
			return fault.AnswerNo(values.Values, "%s: a busy loop got only %.1f%% of a CPU (baseline %.1f%%)",
				n.Name(), got,
				m.baselinePercent)
		}
		cpus, err := AllowedCPUs(n)
		if err == nil && cpus != tenant.FormatCPUs(n.CPUs()) &&
			!m.b.pins.HasOtherFaults(n.Name(), m.otherPinCounts[n.Name()]) {
			return fault.AnswerNo(values.Values, "%s is still pinned to CPUs %s", n.Name(), cpus)
		}
	}
	return fault.AnswerYes(values.Values, "a busy loop got %v%% of a CPU (baseline %.1f%%)", values.Values["percent"],
		m.baselinePercent)
}

func (m *contendMeter) Close() error { return nil }

// A usageWindow is the time interval over which [quotaMeter.checkFreezerQuota] measures a node's CPU usage.
type usageWindow struct {
	from, lastCall time.Time
	usageAtStart   time.Duration
	violation      string // describes how the node exceeded its quota in the previous interval; "" if it did not
}

const (
	// burnerUsageWindow is the time over which Undone averages the CPU usage of the fault's busy loops. It spans
	// several of their quota periods.
	burnerUsageWindow = 250 * time.Millisecond
)

// Undone returns a reason if the fault is no longer active: the nodes have left the CPUs of the busy loops, their CPU
// weights have changed, or the busy loops use less than a quarter of the requested CPU time.
func (m *contendMeter) Undone(_ context.Context, d fault.Dose) string {
	if why := m.confinement.Lost(m.nodes, "cpu", "cpuset"); why != "" {
		return why
	}
	now, err := m.sampleNonNodeUsage()
	if err != nil {
		return ""
	}
	window := burnerUsageWindow
	if m.byWeight { // a process that has just become busy gets more than its share for a while
		window += weightSettleTime
	}
	was := m.windowStart
	called := m.lastUndoneCall
	m.lastUndoneCall = now[0].when
	switch {
	case was == nil || m.lastUndoneCall.Sub(called) > fault.MaxWatchGap: // a gap between calls means that the fault was inactive
		m.windowStart = now
		m.revertedReason = ""
		return ""
	case m.lastUndoneCall.Sub(was[0].when) < window:
		return m.revertedReason
	}
	m.windowStart = now
	m.revertedReason = ""
	for i, n := range m.nodes {
		cpus := len(m.cpus[n.Name()])
		requested, err := m.expectedLoss(d, n, cpus)
		if err != nil {
			return ""
		}
		if used := (now[i].percentSince(was[i]) - m.baselineNonNodePercent[i]) / float64(cpus); used < requested/4 {
			m.revertedReason = fmt.Sprintf("%s: the burners used %.1f%% of a CPU (requested %.4g%%)", n.Name(),
				max(used, 0),
				requested)
		}
	}
	return m.revertedReason
}
