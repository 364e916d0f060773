package cpu

import (
	"cmp"
	"context"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/membership"
	"brownout/faults/internal/tenant"
	"brownout/internal/clock"
	"brownout/internal/sys/proc"
)

const (
	// weightSettleTime lets the kernel's load averages settle, which have a half-life of 32 ms. Until they have, a new
	// process gets a different CPU share than its weight implies.
	weightSettleTime = 500 * time.Millisecond

	// burnerUsageWindow is the shortest time over which WrongCPUUsage averages the CPU usage of the burners.
	burnerUsageWindow = 250 * time.Millisecond
)

// A contendMeter verifies cpu.contend and cpu.steal, whose busy loops (burners) compete with a node. It reads the CPU
// time, the weight and the CPUs of both sides from the kernel, and the time that the node waited for a CPU.
type contendMeter struct {
	b     *Bench
	nodes []*cluster.Node
	contendVariant

	cpus           map[string][]int // maps each node to the CPUs that it should run on during the fault
	otherPinCounts map[string]int   // maps each node to the number of faults that had pinned it at baseline
	lastEarlierID  int              // burners with an id up to this one belong to earlier faults
	samples        []contendSample  // one for each node
	isVerified     bool             // the latest verdict

	// The remaining fields are the state of Undone and WrongCPUUsage.
	confinement   membership.CgroupWatcher
	escapeCheck   pacedCheck
	burnerWindows []usageWindow // one for each node
}

// A contendVariant holds what differs between the meters of cpu.contend and cpu.steal.
type contendVariant struct {
	kind       string
	settingsOf func(fault.Dose) (burnerSettings, error)
	judge      func([]contendSample, fault.Dose) (fault.Reading, fault.Answer, error)
	settleTime time.Duration
}

func newStealMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	return newContendMeter(b, site, d, contendVariant{"cpu.steal", stealSettingsOf, judgeSteal, 0})
}

func newWeightedContendMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	return newContendMeter(b, site, d, contendVariant{"cpu.contend", contendSettingsOf, judgeContend, weightSettleTime})
}

func newContendMeter(b *Bench, site fault.Site, d fault.Dose, variant contendVariant) (fault.Meter, error) {
	if _, err := variant.settingsOf(d); err != nil {
		return nil, err
	}
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	cpusByNode, err := b.assignCPUs(variant.kind, nodes, d.String("cpus"))
	if err != nil {
		return nil, err
	}

	return &contendMeter{
		b: b, nodes: nodes, contendVariant: variant,
		cpus:          cpusByNode,
		samples:       make([]contendSample, len(nodes)),
		burnerWindows: make([]usageWindow, len(nodes)),
	}, nil
}

func (m *contendMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	m.otherPinCounts = map[string]int{}
	for _, n := range m.nodes {
		m.otherPinCounts[n.Name()] = m.b.pins.NumFaults(n.Name())
	}
	m.lastEarlierID = m.b.burners.latestID()
	m.confinement.Members.DescribeEscape(m.nodes) // remembers the processes, so that Undone misses no early escape
	return fault.Reading{}, nil
}

func (m *contendMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	settings, err := m.settingsOf(d)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}

	samples, err := sampleNodes(m.nodes, func(i int, n *cluster.Node) (contendSample, error) {
		return m.extendSample(ctx, n, m.samples[i], settings)
	})
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	m.samples = samples

	reading, answer, err := fault.Judge(m.judge, samples, d)
	m.isVerified = answer.Yes
	if fault.ShouldDiscardSamples(ctx, reading, answer) {
		m.samples = make([]contendSample, len(m.nodes))
	}
	return reading, answer, err
}

// extendSample adds the activity of a node and its burners to s, until ctx ends.
func (m *contendMeter) extendSample(
	ctx context.Context, n *cluster.Node, s contendSample, settings burnerSettings,
) (_ contendSample, err error) {
	s.Node = n.Name()
	s.CPUs = len(m.cpus[n.Name()])
	s.BaselineCPUs = len(n.CPUs())
	s.Burst = settings.burst
	s.Interval = settings.roundUpToPeriods(counterInterval)
	s.HasBusyLoop = !m.b.Played
	if s.RequestedPercent, err = m.expectedLoss(n, settings); err != nil {
		return s, err
	}

	if s.HasBusyLoop {
		stop, err := startBusyLoop(m.b.Exe, n, s.CPUs)
		if err != nil {
			return s, err
		}
		defer stop()
	}
	clock.Sleep(ctx, limitToHalfOfDeadline(ctx, m.settleTime))

	burners, separateReason := m.findCompetingBurners(n)
	if fault.HasEnded(ctx) {
		<-ctx.Done()
		return s, nil // the fault may be healed by now
	}
	s.SeparateReason = separateReason
	if separateReason != "" {
		<-ctx.Done()
		return s, nil
	}

	actual := burnerSettings{threads: cmp.Or(settings.threads, s.CPUs)}
	if actual.shares, err = burners.group.CPUShares(); err != nil {
		return s, err
	}
	if s.WeightPercent, err = m.expectedLoss(n, actual); err != nil {
		return s, err
	}
	return m.addCounters(ctx, n, burners, s)
}

// contendCounters are the cumulative CPU times of a node and its competitors at one time.
type contendCounters struct {
	node                   cpuCounters
	burnerUsage, hostSteal time.Duration
}

// addCounters adds the growth of the kernel's counters to s, until ctx ends.
func (m *contendMeter) addCounters(
	ctx context.Context, n *cluster.Node, burners burnerEntry, s contendSample,
) (contendSample, error) {
	waitBefore, err := ReadSchedWait(n)
	if err != nil {
		return s, err
	}

	read := func() (contendCounters, error) {
		node, nodeErr := readCPUCounters(n)
		usage, burnerErr := burners.group.CPUUsage()
		return contendCounters{node, usage, readStealTime(burners.cpus)}, cmp.Or(nodeErr, burnerErr)
	}
	var window cpuActivity
	err = fault.SampleEvery(ctx, s.Interval, read, func(before, now contendCounters) {
		if m.isVerified && m.b.burners.hasRival(burners) {
			return // a fault on another node takes CPU time from these burners too
		}
		window.add(now.node.since(before.node))
		s.BurnerUsage += now.burnerUsage - before.burnerUsage
		s.HostSteal += now.hostSteal - before.hostSteal
		s.HasQuota = s.HasQuota || n.Limits().CPUs > 0 || m.b.quotas.HasFault(n.Name())
	})
	if err != nil || window.Elapsed == 0 {
		return s, err
	}
	s.Activity.add(window)
	s.Windows++

	// The wait is read only twice, because that takes a file for each thread. Scale it to the counters' time.
	waitAfter, err := ReadSchedWait(n)
	s.Wait += time.Duration(max(waitAfter.PercentSince(waitBefore), 0) / 100 * float64(window.Elapsed))
	return s, err
}

// expectedLoss returns the percentage of each CPU that burners with these settings take from a busy node.
func (m *contendMeter) expectedLoss(n *cluster.Node, settings burnerSettings) (float64, error) {
	if settings.percent > 0 {
		return settings.percent, nil
	}
	own, err := n.Group().CPUShares()
	return weightedLossPercent(settings.threads, len(m.cpus[n.Name()]), settings.shares, own), err
}

// findBurners returns the burners that this fault has started for a node, and whether they are running.
func (m *contendMeter) findBurners(n *cluster.Node) (burnerEntry, bool) {
	for _, e := range m.b.burners.running() {
		if e.id > m.lastEarlierID && e.kind == m.kind && e.node == n.Name() {
			return e, true
		}
	}
	return burnerEntry{}, false
}

// findCompetingBurners returns a node's burners, or a reason unless they and the node are bound to the same CPUs.
func (m *contendMeter) findCompetingBurners(n *cluster.Node) (_ burnerEntry, separateReason string) {
	burners, ok := m.findBurners(n)
	if !ok {
		return burners, "the burners are not running"
	}

	want := m.cpus[n.Name()]
	if list := tenant.UnexpectedAffinity(n, want); list != "" {
		return burners, "the node may run on CPUs " + list
	}
	pids, _ := burners.group.Pids() // the counters show it if the burners have just exited
	for _, pid := range pids {
		if cpus, err := proc.Affinity(pid); err == nil && !slices.Equal(cpus, want) {
			return burners, "the burners run on CPUs " + tenant.FormatCPUs(cpus)
		}
	}
	return burners, ""
}

func (m *contendMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	samples, err := sampleNodes(m.nodes, func(_ int, n *cluster.Node) (s contendHealSample, err error) {
		s.Node = n.Name()
		_, s.HasBurners = m.findBurners(n)
		if cpus, err := AllowedCPUs(n); err == nil && cpus != tenant.FormatCPUs(n.CPUs()) {
			s.PinnedTo = cpus
			s.HasOtherPins = m.b.pins.HasOtherFaults(n.Name(), m.otherPinCounts[n.Name()])
		}
		s.Activity, err = watchActivity(ctx, n, counterInterval)
		return s, err
	})
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.JudgeHeal(judgeContendHeal, samples)
}

func (m *contendMeter) Close() error { return nil }

// Undone returns a reason if the nodes have left the CPUs of the burners, or if their CPU weights have changed.
func (m *contendMeter) Undone(context.Context, fault.Dose) string {
	return m.escapeCheck.run(func() string { return m.confinement.Lost(m.nodes, "cpu", "cpuset") })
}

// WrongCPUUsage returns a reason if the burners use less than a quarter of the requested CPU time.
func (m *contendMeter) WrongCPUUsage(d fault.Dose) (why string) {
	settings, err := m.settingsOf(d)
	if err != nil {
		return ""
	}

	for i, n := range m.nodes {
		why = cmp.Or(why, m.checkBurnerUsage(n, settings, &m.burnerWindows[i]))
	}
	return why
}

func (m *contendMeter) checkBurnerUsage(n *cluster.Node, settings burnerSettings, window *usageWindow) string {
	burners, ok := m.findBurners(n)
	if !ok {
		return "" // the injection reports why they have exited
	}
	requested, err := m.expectedLoss(n, settings)
	if err != nil {
		return ""
	}

	length := settings.roundUpToPeriods(burnerUsageWindow) + m.settleTime
	return window.check(burners.group, length, func(used cpuActivity) string {
		return idleBurnersReason(n.Name(), used.percent()/float64(len(burners.cpus)), requested)
	})
}
