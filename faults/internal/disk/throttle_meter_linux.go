package disk

import (
	"context"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/membership"
	"brownout/internal/faultfs"
)

// A throttleMeter verifies a cgroup I/O limit. A process in the node's cgroup does direct I/O on the node's device as
// fast as it can, in busy phases that take a third of the time. The kernel releases throttled I/O in batches of up to
// 100 ms, so the rate is measured from the start of one batch to the start of a later one.
//
// A node that uses much of the limit leaves less for the probe. The cgroup's I/O counters, read from batch to batch,
// then show whether both together reached the limit.
type throttleMeter struct {
	limitMeterState
	busyDuration time.Duration
	opSize       float64                  // the size of one operation: its bytes, or 1 if unit is "ops"
	confinement  membership.CgroupWatcher // used by Undone to detect changes to the cgroup
}

// These are the tolerance and the timing of the probe for cgroup I/O limits, which alternates between busy and idle
// phases.
const (
	throttleToleranceFraction = 0.08
	minBusyDuration           = time.Second
	idleToBusyRatio           = 2 // an idle phase is this many times as long as a busy phase
	minOpsPerBusyPhase        = 5 // a busy phase lasts for at least this many operations at the limit
	// throttleQueueDepth is the number of concurrent operations of the probe. There are several, so that one is queued
	// whenever the kernel allows the next.
	throttleQueueDepth   = 4
	minGapBetweenBatches = 10 * time.Millisecond // a longer gap between two completions starts a new batch
	minThrottleOpBytes   = 4096                  // the minimum size of an operation, in bytes
	// throttleOpFraction is the size of an operation, as a fraction of the bytes that the limit allows per second. It
	// is small, so that little of each batch of I/O that the kernel releases goes unused.
	throttleOpFraction = 0.002
	minOpsForRate      = 3 // the smallest number of operations in a busy phase from which a rate is computed
)

func newThrottleMeter(b *Bench, site fault.Site, m *throttleMeter, size int) (fault.Meter, error) {
	if m.limit <= 0 {
		return nil, fmt.Errorf("invalid limit of %v %s/s", m.limit, m.unit)
	}
	if m.op != faultfs.Read && m.op != faultfs.Write {
		return nil, fmt.Errorf("a device has no limit for %s operations", m.op)
	}
	m.busyDuration = max(minBusyDuration, time.Duration(minOpsPerBusyPhase*m.opSize/m.limit*float64(time.Second)))
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	m.nodes = nodes
	for _, n := range nodes {
		dev, err := DeviceOf(n)
		if err != nil {
			return nil, err
		}
		files, err := n.Group().IOAccount()
		if err != nil {
			return nil, err
		}
		counter := ioCounter{
			file: files.Ops, dev: dev, op: m.op, countsBytes: m.unit == "bytes",
			countsSubmitted: files.Asked,
		}
		if counter.countsBytes {
			counter.file = files.Bytes
		}
		p := newDiskProber(n, m.op)
		p.skipSetup = true
		p.opBytes = size
		p.remote = &remoteProbe{
			node: n, name: filepath.Base(p.path), cgroupBench: b.Bench, busyDuration: m.busyDuration,
			counter: counter,
		}
		m.probers = append(m.probers, p)
	}
	return m, nil
}

func (m *throttleMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	w, err := m.probers.measureBaseline(ctx)
	if err != nil {
		return fault.Reading{}, err
	}
	m.baseline = math.Inf(1)
	for _, p := range m.probers {
		seen, _, err := p.resultsIn(w)
		if err != nil {
			return fault.Reading{}, err
		}
		rs := m.rates(seen)
		if rs == nil {
			return fault.Reading{}, fmt.Errorf("%s: only %d probe operations completed", p.node, len(seen))
		}
		m.baseline = min(m.baseline, m.opSize*slices.Max(rs))
	}
	return fault.Reading{Values: map[string]any{m.unit + "_per_s": m.baseline}}, nil
}

// rates returns the operations per second in each of the probe's busy phases.
func (m *throttleMeter) rates(seen []probeResult) (rates []float64) {
	for len(seen) > 0 {
		n := 1
		var batchStarts []int // the index of the first operation of each batch
		for ; n < len(seen); n++ {
			gap := seen[n].to.Sub(seen[n-1].to)
			if gap > idleToBusyRatio*m.busyDuration/2 {
				break
			}
			if gap > minGapBetweenBatches {
				batchStarts = append(batchStarts, n)
			}
		}
		phase := seen[:n]
		seen = seen[n:]
		first, last := 0, n-1
		if len(batchStarts) > 2 { // with fewer batches the I/O flows evenly, and the whole phase counts
			first, last = batchStarts[0], batchStarts[len(batchStarts)-1]
		}
		if length := phase[last].to.Sub(phase[first].to); last-first >= minOpsForRate-1 && length > 0 {
			rates = append(rates, float64(last-first)/length.Seconds())
		}
	}
	return rates
}

func (m *throttleMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	<-ctx.Done()
	m.windows.Add(from, time.Now())
	var found fault.Findings
	var details []string
	n := 0
	typical := math.Inf(1)
	for _, p := range m.probers {
		seen, inFlight, err := p.resultsIn(m.windows)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		rs := m.rates(seen)
		n += len(seen)
		if len(rs) == 0 {
			found.TooFewSamples(max(2*(idleToBusyRatio+1)*m.busyDuration, 2*m.windows.Length()),
				"%s: only %d probe operations completed (one has been running for %s)", p.node, len(seen),
				fault.FormatDuration(inFlight))
			continue
		}
		slices.Sort(rs)
		// Use the lower median, because some rates are too high: when a limit changes, the kernel immediately grants
		// the budget that the idle probe left unused under the old limit.
		got := m.opSize * rs[(len(rs)-1)/2]
		all := m.cgroupRate(p)
		reported := got
		details = append(details, fmt.Sprintf("%s: %s over %d probe operations", p.node, m.formatRate(got), len(seen)))
		switch {
		case got > m.limit*(1+throttleToleranceFraction):
			found.Mismatch("%s got %s, above the limit of %s (tolerance %.0f%%)", p.node, m.formatRate(got),
				m.formatRate(m.limit), 100*throttleToleranceFraction)
		case got >= m.limit*(1-throttleToleranceFraction):
		case math.Abs(all/m.limit-1) <= throttleToleranceFraction+
			throttleQueueDepth*m.opSize/(m.limit*m.busyDuration.Seconds()):
			// The probe and the node together reached the limit. The tolerance is wider here, because each concurrent
			// operation may be counted in the next batch.
			reported = all
			details = append(details, fmt.Sprintf("%s including the node's I/O", m.formatRate(all)))
		default:
			found.Mismatch("%s got %s, below the limit of %s, and %s including the node's I/O", p.node,
				m.formatRate(got), m.formatRate(m.limit), m.formatRate(all))
		}
		typical = min(typical, reported)
	}
	values := fault.Reading{Values: map[string]any{"n": n}}
	if !math.IsInf(typical, 1) {
		values.Values[m.unit+"_per_s"] = typical
	}
	m.judgeBaseline(&found)
	return found.Answer(values.Values, m.summary(typical, details))
}

func (m *throttleMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	got := 0.0
	for time.Since(from) < (idleToBusyRatio+1)*m.busyDuration { // wait long enough for the probe's next busy phase to begin
		if !fault.Sleep(ctx, baselineDuration) {
			break
		}
		got = math.Inf(1)
		for _, p := range m.probers {
			seen, _, err := p.resultsIn(fault.Spans{{From: from, To: time.Now()}})
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			own := 0.0
			if rs := m.rates(seen); rs != nil {
				own = m.opSize * slices.Max(rs)
			}
			got = min(got, own)
		}
		if got >= m.minHealedRate() {
			break
		}
	}
	return m.judgeHealed(got)
}

// cgroupRate returns the I/O rate of the whole cgroup during the probe's busy phases, in m.unit per second, from the
// kernel's counters. It returns NaN if there were no batches.
func (m *throttleMeter) cgroupRate(p *diskProber) float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	var sum, length float64
	for i := 1; i < len(p.ioSamples); i++ {
		from, to := p.ioSamples[i-1], p.ioSamples[i]
		if from.n != idlePhaseMarker && to.n != idlePhaseMarker && m.windows.Contain(from.at, to.at) {
			length += to.at.Sub(from.at).Seconds()
			sum += float64(to.n - from.n)
		}
	}
	return sum / length
}

// Undone returns a reason if the cgroups' I/O limits have changed, or if a process has left its node's cgroup.
func (m *throttleMeter) Undone(context.Context, fault.Dose) string {
	return m.confinement.Lost(m.nodes, "io")
}
