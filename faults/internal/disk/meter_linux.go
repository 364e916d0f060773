package disk

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/quantity"
	"brownout/internal/stats"
)

// A hangMeter verifies disk.hang. It runs two probes on each node: one must block, and a control must complete. The
// control uses another class of operations or, if all classes hang, the underlying disk.
type hangMeter struct {
	blocked, controls diskProbers // for each node: the prober that must block, and the prober that must not
	windows           fault.Spans
}

// newHangMeter returns the meter of disk.hang. A hang with the parameter "each" ends by itself, and is measured as a
// delay.
func newHangMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	op := diskOp(d)
	if each := d.Duration("each"); each > 0 {
		return newDelayMeter(b, site, d, faultfs.Delay{Add: each})
	}
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	m := &hangMeter{}
	for _, n := range nodes {
		control := newDiskProber(n, faultfs.Write)
		switch op {
		case faultfs.Write:
			control.op = faultfs.Open
		case faultfs.All:
			control = newProberAt(n, n.Dir(), faultfs.Fsync)
		}
		blocked := newDiskProber(n, op)
		blocked.skipSetup = op == faultfs.All // the preparatory write would hang too
		m.blocked = append(m.blocked, blocked)
		m.controls = append(m.controls, control)
	}
	return m, nil
}

func (m *hangMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	w, err := slices.Concat(m.blocked, m.controls).measureBaseline(ctx)
	if err != nil {
		return fault.Reading{}, err
	}
	var all []time.Duration
	for i, p := range m.blocked {
		p.slowDown()
		m.controls[i].slowDown()
		took, _, _ := p.latencies(w)
		all = append(all, took...)
	}
	return fault.Reading{Values: map[string]any{"p50_ns": int64(stats.Quantile(all, 0.5)), "n": len(all)}}, nil
}

func (m *hangMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	<-ctx.Done()
	now := time.Now()
	m.windows.Add(from, now)

	s := hangSamples{
		Op: m.blocked[0].op, ControlOp: m.controls[0].op, Measured: m.windows.Length(), LastWindow: now.Sub(from),
	}
	for i, p := range m.blocked {
		blocked, err := p.samplesIn(m.windows)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		n := hangNode{Blocked: blocked}
		if n.Control, err = m.controls[i].samplesIn(m.windows); err != nil {
			n.ControlError = err.Error()
		}
		s.Nodes = append(s.Nodes, n)
	}
	return fault.Judge(judgeHang, s, d)
}

func (m *hangMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	return m.blocked.checkHealthy(ctx, 1)
}

func (m *hangMeter) Close() error { slices.Concat(m.blocked, m.controls).close(); return nil }

// checkHealthy checks that operations complete without error, until each prober has completed minOps of them.
func (ps diskProbers) checkHealthy(ctx context.Context, minOps int) (fault.Reading, fault.Answer, error) {
	s, err := ps.sampleHealth(ctx, minOps)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.JudgeHeal(judgeHealth, s)
}

// A failureRateMeter measures the fraction of operations that fail or return corrupt data.
type failureRateMeter struct {
	probers       diskProbers
	wantFraction  float64 // the fraction of operations that should be affected; 1 if allAfterOnset is set
	allAfterOnset bool    // whether all operations fail once the first one has failed
	interval      time.Duration
	effectText    string
	windows       fault.Spans
}

// failureProbeInterval limits the probe to 500 operations per second. Measuring a fraction needs many operations, so
// there is no limit on a cluster without load.
const failureProbeInterval = 2 * time.Millisecond

func newDiskErrorMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	want, ok := errnoByName[d.String("errno")]
	if !ok {
		want = syscall.EIO
	}
	m := &failureRateMeter{wantFraction: d.Float("percent") / 100, effectText: "failed with " + unix.ErrnoName(want)}
	if d.Has("after") {
		m.wantFraction = 1
		m.allAfterOnset = true
	}
	return m.addProbers(b, site, diskOp(d), expectErrno(want))
}

// expectErrno returns a function that classifies the result of a probe operation. That function returns nil for
// success, the name of the error if it is want, and an unexpectedResult otherwise.
func expectErrno(want syscall.Errno) func(_, _ []byte, err error) any {
	return func(_, _ []byte, err error) any {
		switch {
		case err == nil:
			return nil
		case errors.Is(err, want):
			return unix.ErrnoName(want)
		}
		return unexpectedResult(err.Error())
	}
}

// isVerifiedByStatfs reports whether d leaves so much space that it can affect a store even if no operation fails.
func isVerifiedByStatfs(d fault.Dose) bool {
	return d.Float("free_bytes") > maxProbeFillBytes && d.String("file") == ""
}

func newDiskFullMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	if isVerifiedByStatfs(d) {
		nodes, err := b.Nodes(site.Nodes)
		return &spaceMeter{nodes: nodes, requestedFreeBytes: int64(d.Float("free_bytes"))}, err
	}
	m := &failureRateMeter{wantFraction: 1, allAfterOnset: true, effectText: "failed with ENOSPC"}
	return m.addProbers(b, site, appendOp, expectErrno(syscall.ENOSPC))
}

func newBitFlipMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	flips := max(int(d.Float("bits")), 1)
	m := &failureRateMeter{
		wantFraction: d.Float("percent") / 100,
		effectText: fmt.Sprintf("returned data with %s flipped",
			quantity.Plural(flips, "bit")),
	}
	return m.addProbers(b, site, faultfs.Read, func(data, written []byte, err error) any {
		if err != nil {
			return unexpectedResult(err.Error())
		}
		return classifyFlips(data, written, flips)
	})
}

// addProbers creates a prober for each node, and returns m. The probers call classify with the result of each
// operation.
func (m *failureRateMeter) addProbers(
	b *Bench, site fault.Site, op faultfs.Op, classify func(data, written []byte, err error) any,
) (fault.Meter, error) {
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	m.interval = failureProbeInterval
	if b.Idle {
		m.interval = 0
	}
	for _, n := range nodes {
		p := newDiskProber(n, op)
		p.skipSetup = true
		p.opBytes = 4096
		p.classify = func(data []byte, err error) any { return classify(data, p.block, err) }
		m.probers = append(m.probers, p)
	}
	return m, nil
}

func (m *failureRateMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	w, err := m.probers.measureBaseline(ctx)
	if err != nil {
		return fault.Reading{}, err
	}
	n := 0
	for _, p := range m.probers {
		seen, _, _ := p.resultsIn(w)
		for _, x := range seen {
			if x.outcome != nil {
				return fault.Reading{}, fmt.Errorf("%s: a probe %s failed at baseline: %v", p.node,
					opName(p.op), x.outcome)
			}
		}
		n += len(seen)
		if m.allAfterOnset {
			p.slowDown()
		} else {
			p.setInterval(m.interval)
		}
	}
	return fault.Reading{Values: map[string]any{"percent": 0.0, "n": n}}, nil
}

func (m *failureRateMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	<-ctx.Done()
	m.windows.Add(from, time.Now())

	probes, err := m.probers.samplesIn(m.windows)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.Judge(judgeFailures, failureSamples{
		Op: m.probers[0].op, Want: m.wantFraction, AllAfterOnset: m.allAfterOnset, Effect: m.effectText,
		Interval: m.interval, Measured: m.windows.Length(), Probes: probes,
	}, d)
}

// Healed checks that operations succeed. It waits for enough operations that an active fault would almost certainly
// have affected one of them.
func (m *failureRateMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	for _, p := range m.probers {
		p.setInterval(m.interval)
	}
	return m.probers.checkHealthy(ctx, samplesForOneHit(m.wantFraction))
}

func (m *failureRateMeter) Close() error { m.probers.close(); return nil }
