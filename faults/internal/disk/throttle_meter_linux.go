package disk

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/membership"
	"brownout/faults/internal/tenant"
	"brownout/internal/clock"
	"brownout/internal/faultfs"
	"brownout/internal/sys/cgroup"
)

// A throttleMeter verifies a cgroup I/O limit. A node that saturates the limit verifies it by its cgroup's counters.
//
// Otherwise a probe does. It runs in a cgroup of its own, with a copy of the node's limits, and does direct I/O on the
// node's device in busy phases. The kernel releases throttled I/O in batches of up to 100 ms, so the rate is measured
// from the start of one batch to the start of a later one.
type throttleMeter struct {
	limitMeterState
	disks        []*throttledDisk
	nextPhase    time.Time // the earliest start of the next busy phase during the fault
	busyDuration time.Duration
	inRealRun    bool
	opSize       float64                  // the size of one operation: its bytes, or 1 if unit is "ops"
	confinement  membership.CgroupWatcher // used by Undone to detect changes to the cgroup
}

// These constants shape the probe for cgroup I/O limits, which alternates between busy and idle phases.
const (
	minBusyDuration    = time.Second
	idleToBusyRatio    = 2 // an idle phase is this many times as long as a busy phase
	minOpsPerBusyPhase = 5 // a busy phase lasts for at least this many operations at the limit
	// A busy phase ends after phaseOpsFactor times the operations that the limit allows, plus phaseExtraOps.
	phaseOpsFactor = 1.5
	phaseExtraOps  = 64
	// throttleQueueDepth is the number of concurrent operations of the probe. There are several, so that one is queued
	// whenever the kernel allows the next.
	throttleQueueDepth = 4
	minThrottleOpBytes = 4096 // the minimum size of an operation, in bytes
	// throttleOpFraction is the size of an operation, as a fraction of the bytes that the limit allows per second. It
	// is small, so that little of each batch of I/O that the kernel releases goes unused.
	throttleOpFraction = 0.002
)

func newThrottleMeter(b *Bench, site fault.Site, m *throttleMeter, size int) (fault.Meter, error) {
	if m.Limit <= 0 {
		return nil, fmt.Errorf("invalid limit of %v %s/s", m.Limit, m.Unit)
	}
	if m.op != faultfs.Read && m.op != faultfs.Write {
		return nil, fmt.Errorf("a device has no limit for %s operations", m.op)
	}
	m.busyDuration = max(minBusyDuration, time.Duration(minOpsPerBusyPhase*m.opSize/m.Limit*float64(time.Second)))
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}

	m.nodes = nodes
	m.inRealRun = b.Played
	m.ownIO = make([]nodeIO, len(nodes))
	for _, n := range nodes {
		if err := m.addProbe(b, n, size); err != nil {
			return nil, errors.Join(err, m.Close())
		}
	}
	return m, nil
}

func (m *throttleMeter) addProbe(b *Bench, n *cluster.Node, opBytes int) error {
	device, err := DeviceOf(n)
	if err != nil {
		return err
	}
	group, err := b.Cluster.Group().Child(fmt.Sprint("ioprobe", tenant.UniqueIDs.Add(1)))
	if err != nil {
		return err
	}

	opsAtLimit := m.Limit / m.opSize * m.busyDuration.Seconds()
	p := newDiskProber(n, m.op)
	p.skipSetup = true
	p.opBytes = opBytes
	p.remote = &remoteProbe{
		node: n, name: filepath.Base(p.path), cgroupBench: b.Bench, group: group,
		phase: busyPhase{maxDuration: m.busyDuration, maxOps: int64(phaseOpsFactor*opsAtLimit) + phaseExtraOps},
	}

	m.probers = append(m.probers, p)
	m.disks = append(m.disks, &throttledDisk{node: n, device: device, op: m.op, unit: m.Unit, probe: p.remote})
	return nil
}

func (m *throttleMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	w, err := m.probers.measureBaseline(ctx)
	if err != nil {
		return fault.Reading{}, err
	}
	s, err := m.samplesIn(w)
	if err != nil {
		return fault.Reading{}, err
	}

	for _, n := range s.Nodes {
		if s.phaseRates(n) == nil {
			return fault.Reading{}, fmt.Errorf("%s: only %d probe operations completed", n.Node, len(n.Completions))
		}
	}
	lowest, err := m.lowestLimit() // another fault may limit the nodes already
	m.BaselineRate = min(s.peakRate(), lowest)
	return fault.Reading{Values: map[string]any{m.Unit + "_per_s": m.BaselineRate}}, err
}

func (m *throttleMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if err := m.observe(ctx); err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}

	s, err := m.samplesIn(m.windows)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.Judge(judgeThrottle, s, d)
}

// observe counts the nodes' own I/O until ctx ends. Meanwhile it probes the nodes that have not saturated the limit.
func (m *throttleMeter) observe(ctx context.Context) (err error) {
	from := time.Now()
	counters := make([]int64, len(m.disks))
	var unsaturated []*throttledDisk
	for i, disk := range m.disks {
		if counters[i], err = disk.readCounter(); err != nil {
			return err
		}
		if !m.saturates(m.ownIO[i]) {
			unsaturated = append(unsaturated, disk)
		}
	}

	for isActive := true; isActive; {
		if time.Now().After(m.nextPhase) {
			m.nextPhase = time.Now().Add((idleToBusyRatio + 1) * m.busyDuration)
			if err := startProbes(unsaturated); err != nil {
				return err
			}
		}

		isActive = clock.Sleep(ctx, throttleSlice)
		if err := m.addOwnIO(counters); err != nil {
			return err
		}
	}

	m.windows.Add(from, time.Now())
	for i := range m.ownIO {
		m.ownIO[i].Time += time.Since(from)
	}
	return nil
}

// addOwnIO adds each node's I/O since the given readings of its counter, and renews those readings.
func (m *throttleMeter) addOwnIO(counters []int64) error {
	for i, disk := range m.disks {
		now, err := disk.readCounter()
		if err != nil {
			return err
		}
		amount := float64(now - counters[i])
		m.ownIO[i].Amount += amount
		m.ownIO[i].BusiestSlice = max(m.ownIO[i].BusiestSlice, amount)
		counters[i] = now
	}
	return nil
}

func startProbes(disks []*throttledDisk) (err error) {
	for _, disk := range disks {
		err = errors.Join(err, disk.startProbe())
	}
	return err
}

func (m *throttleMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	if err := startProbes(m.disks); err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}

	s := rateSample{rateLimit: m.rateLimit}
	for time.Since(from) < m.busyDuration && clock.Sleep(ctx, raisedPollInterval) {
		var err error
		if s.Rate, err = m.peakRateIn(fault.Spans{{From: from, To: time.Now()}}); err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		if s.Rate >= m.minHealedRate() {
			break
		}
	}
	return fault.JudgeHeal(judgeLimitHeal, s)
}

// Raised waits until the probes are faster than the old limit of the nodes' block devices allows.
func (m *throttleMeter) Raised(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	return m.waitForRaise(ctx, func(w fault.Spans) (float64, error) {
		if err := startProbes(m.disks); err != nil {
			return 0, err
		}
		return m.peakRateIn(w)
	})
}

// samplesIn returns the probes' operations within w, and the nodes' own I/O.
func (m *throttleMeter) samplesIn(w fault.Spans) (throttleSamples, error) {
	s := throttleSamples{
		rateLimit: m.rateLimit, OpSize: m.opSize,
		Busy: m.busyDuration, Idle: idleToBusyRatio * m.busyDuration, Measured: w.Length(), InRealRun: m.inRealRun,
	}
	for i, p := range m.probers {
		seen, inFlight, err := p.resultsIn(w)
		if err != nil {
			return s, err
		}

		n := throttleNode{Node: p.node, InFlight: inFlight, Own: m.ownIO[i]}
		for _, x := range seen {
			n.Completions = append(n.Completions, x.to.Sub(seen[0].to))
		}
		s.Nodes = append(s.Nodes, n)
	}
	return s, nil
}

// peakRateIn returns the rate that every probe has reached within w. The kernel's limit caps it, because the first
// batch of a busy phase runs at the speed of the device.
func (m *throttleMeter) peakRateIn(w fault.Spans) (float64, error) {
	s, err := m.samplesIn(w)
	if err != nil {
		return 0, err
	}
	lowest, err := m.lowestLimit()
	return min(s.peakRate(), lowest), err
}

// lowestLimit returns the lowest limit that the kernel reports for any node.
func (m *throttleMeter) lowestLimit() (float64, error) {
	lowest := math.Inf(1)
	for _, disk := range m.disks {
		limit, err := disk.readLimit()
		if err != nil {
			return 0, err
		}
		lowest = min(lowest, limit)
	}
	return lowest, nil
}

// Undone returns a reason if a cgroup's I/O limit has changed or is higher than requested, or if a process has left its
// node's cgroup.
func (m *throttleMeter) Undone(_ context.Context, d fault.Dose) string {
	if why := m.confinement.Lost(m.nodes, "io"); why != "" {
		return why
	}

	requested := max(d.Float("limit"), d.Float("limit_bytes_per_s"))
	for _, disk := range m.disks {
		if limit, err := disk.readLimit(); err == nil && limit > requested {
			return fmt.Sprintf("%s's cgroup is not limited to %s", disk.node.Name(), m.formatRate(requested))
		}
	}
	return ""
}

func (m *throttleMeter) Close() (err error) {
	for _, disk := range m.disks { // a process cannot exit while its I/O is queued
		err = errors.Join(err, disk.probe.group.SetIOLimit(disk.device, cgroup.IOLimit{}))
	}
	m.probers.close()

	ctx, cancel := context.WithTimeout(context.Background(), fault.DefaultHealTimeout)
	defer cancel()
	for _, disk := range m.disks {
		err = errors.Join(err, disk.probe.group.Delete(ctx))
	}
	m.disks = nil
	return err
}
