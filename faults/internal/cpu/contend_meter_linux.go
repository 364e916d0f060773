package cpu

import (
	"cmp"
	"context"
	"errors"
	"os"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/membership"
	"brownout/faults/internal/tenant"
	"brownout/internal/sys/proc"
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
	probes          []contendProbe   // one for each node; nil until all probes have run
	baselinePercent float64          // the percentage of a CPU that a busy loop got at baseline, plus hypervisor steal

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

// A contendProbe is the result of the busy loop on one node.
type contendProbe struct {
	sample         spinSample
	countersBefore cpuCounters
	waitAfter      SchedWait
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
		return weightedLossPercent(w.threads, cpus, w.shares, own), err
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
	m.baselinePercent = sample.Percent + sample.StealPercent
	m.baselineNonNodePercent = make([]float64, len(m.nodes))
	for i := range m.nodes {
		m.baselineNonNodePercent[i] = now[i].percentSince(was[i])
	}
	return fault.Reading{Values: map[string]any{"percent": fault.Round1(m.baselinePercent)}}, nil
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
	if m.probes == nil {
		settle, length := m.probeTimes(ctx, d)
		probes, err := m.runProbes(ctx, settle, length)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		if len(probes) < len(m.nodes) {
			minDuration := 2 * time.Duration(len(m.nodes)) * max(contendProbeDuration, length)
			return fault.AnswerTooShort(minDuration, "the probe did not finish")
		}
		m.probes = probes
	}

	<-ctx.Done()
	samples, err := m.collectSamples(d)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}

	judge := judgeSteal
	if m.byWeight {
		judge = judgeContend
	}
	reading, answer, err := fault.Judge(judge, samples, d)
	if !answer.Yes {
		m.probes = nil // the next call measures again
	}
	return reading, answer, err
}

// probeTimes returns how long the busy loop on each node runs before and during its measurement.
func (m *contendMeter) probeTimes(ctx context.Context, d fault.Dose) (settle, length time.Duration) {
	length = contendProbeDuration
	if at, ok := ctx.Deadline(); ok {
		length = min(length, time.Until(at)*3/4/time.Duration(len(m.nodes)))
	}

	if !m.byWeight {
		return 0, roundToPeriods(length, stealPeriod(d))
	}
	settle = min(weightSettleTime, length/2)
	return settle, length - settle
}

// runProbes runs a busy loop on one node after another. If ctx ends first, it returns the probes that have finished.
func (m *contendMeter) runProbes(ctx context.Context, settle, length time.Duration) (probes []contendProbe, err error) {
	for _, n := range m.nodes {
		var p contendProbe
		if p.countersBefore, err = readCPUCounters(n); err != nil {
			return nil, err
		}

		competitorUsage := func() (time.Duration, error) { return m.nonNodeCPUTime(n) }
		p.sample, err = measureWithBusyLoop(ctx, m.b.Exe, n, len(m.cpus[n.Name()]), length, competitorUsage, settle)
		if err != nil {
			if ctx.Err() != nil {
				break
			}
			return nil, err
		}

		if p.waitAfter, err = ReadSchedWait(n); err != nil {
			return nil, err
		}
		probes = append(probes, p)
	}
	return probes, nil
}

// collectSamples combines the probes' results with the nodes' current counters.
func (m *contendMeter) collectSamples(d fault.Dose) (contendSamples, error) {
	samples := contendSamples{BaselinePercent: m.baselinePercent}
	for i, n := range m.nodes {
		cpus := len(m.cpus[n.Name()])
		requested, err := m.expectedLoss(d, n, cpus)
		if err != nil {
			return samples, err
		}
		counters, err := readCPUCounters(n)
		if err != nil {
			return samples, err
		}
		wait, err := ReadSchedWait(n)
		if err != nil {
			return samples, err
		}

		probe := m.probes[i]
		samples.Nodes = append(samples.Nodes, contendSample{
			Node:                   n.Name(),
			CPUs:                   cpus,
			OwnLimitCPUs:           n.Limits().CPUs,
			RequestedPercent:       requested,
			Probe:                  probe.sample,
			ThrottledPeriods:       counters.since(probe.countersBefore).ThrottledPeriods,
			WaitPercent:            wait.PercentSince(probe.waitAfter),
			BaselineNonNodePercent: m.baselineNonNodePercent[i],
		})
	}
	return samples, nil
}

// Healed runs a busy loop on one node after another, until one of them does not confirm the heal.
func (m *contendMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	samples := contendHealSamples{BaselinePercent: m.baselinePercent}
	for _, n := range m.nodes {
		probe, err := measureWithBusyLoop(ctx, m.b.Exe, n, 1, baselineProbeDuration, nil, 0)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}

		s := contendHealSample{Node: n.Name(), OwnLimitCPUs: n.Limits().CPUs, Probe: probe}
		if cpus, err := AllowedCPUs(n); err == nil && cpus != tenant.FormatCPUs(n.CPUs()) {
			s.PinnedTo = cpus
			s.HasOtherPins = m.b.pins.HasOtherFaults(n.Name(), m.otherPinCounts[n.Name()])
		}

		samples.Nodes = append(samples.Nodes, s)
		if _, answer, _ := judgeContendHeal(samples); !answer.Yes {
			break
		}
	}
	return fault.JudgeHeal(judgeContendHeal, samples)
}

func (m *contendMeter) Close() error { return nil }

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
		used := burnerPercent(now[i].percentSince(was[i]), m.baselineNonNodePercent[i], cpus)
		if why := idleBurnersReason(n.Name(), used, requested); why != "" {
			m.revertedReason = why
		}
	}
	return m.revertedReason
}
