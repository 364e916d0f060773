package disk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/quantity"
	"brownout/internal/run"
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
		return newDelayMeter(b, site, op, faultfs.Delay{Add: each})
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

func (m *hangMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	<-ctx.Done()
	now := time.Now()
	m.windows.Add(from, now)
	var deviations []string
	minBlocked := m.windows.Length() + time.Second
	others := 0
	ended := 0
	for i, p := range m.blocked {
		took, inFlight, err := p.latencies(m.windows)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		ended += len(took)
		minBlocked = min(minBlocked, inFlight)
		switch {
		case len(took) > 0:
			deviations = append(deviations,
				fmt.Sprintf("%s: %s of the probe returned", p.node, formatOpCount(len(took), p.op)))
		case inFlight < now.Sub(from)/2:
			deviations = append(deviations, fmt.Sprintf("%s: the probe's %s was blocked for only %s", p.node,
				opName(p.op),
				fault.FormatDuration(inFlight)))
		}
		controlOps, inFlight, err := m.controls[i].latencies(m.windows)
		others += len(controlOps)
		if err != nil || len(controlOps) == 0 {
			deviations = append(deviations, fmt.Sprintf("%s: the control %s is blocked, too (for %s, %v)", p.node,
				m.controls[i].op,
				fault.FormatDuration(inFlight), err))
		}
	}
	values := fault.Reading{Values: map[string]any{"on_ns": int64(minBlocked), "returned": ended, "others_n": others}}
	why := fmt.Sprintf("%s blocked for %s; %s of the control probe completed", opName(m.blocked[0].op),
		fault.FormatDuration(minBlocked),
		formatOpCount(others, m.controls[0].op))
	if deviations != nil {
		return values, fault.Answer{Why: strings.Join(deviations, "; ")}, nil
	}
	return values, fault.Answer{Yes: true, Why: why}, nil
}

func (m *hangMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	return m.blocked.checkHealthy(ctx, 1)
}

func (m *hangMeter) Close() error { slices.Concat(m.blocked, m.controls).close(); return nil }

// checkHealthy checks that operations complete without error, until each prober has completed minOps of them.
func (ps diskProbers) checkHealthy(ctx context.Context, minOps int) (fault.Reading, fault.Answer, error) {
	for from := time.Now(); ; {
		more := fault.WaitForSamples(ctx, baselineDuration, func() bool { return ps.allCompleted(from, minOps) })
		var all []time.Duration
		fewest := math.MaxInt
		for _, p := range ps {
			seen, inFlight, err := p.resultsIn(fault.Spans{{From: from, To: time.Now()}})
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			r := fault.Reading{Values: map[string]any{"n": len(seen)}}
			if len(seen) == 0 {
				return fault.AnswerNo(r.Values, "%s: no probe %s completed (one has been blocked for %s)", p.node,
					opName(p.op),
					fault.FormatDuration(inFlight))
			}
			for _, x := range seen {
				if x.outcome != nil {
					return fault.AnswerNo(r.Values, "%s: %s: %v", p.node, opName(p.op), x.outcome)
				}
				all = append(all, x.to.Sub(x.from))
			}
			fewest = min(fewest, len(seen))
		}
		p50 := stats.Quantile(all, 0.5)
		values := map[string]any{"p50_ns": int64(p50), "n": len(all)}
		if fewest >= minOps {
			return fault.AnswerYes(values, "all %s of the probe succeeded, p50 %s", formatOpCount(len(all), ps[0].op),
				fault.FormatDuration(p50))
		}
		if !more {
			return fault.AnswerUnknown(run.CauseProbeStarved, values, "the probe needs %s and completed %d",
				formatOpCount(minOps, ps[0].op),
				fewest)
		}
	}
}

// opName returns the noun for an operation of a class, for use in messages.
func opName(op faultfs.Op) string {
	if op == faultfs.All || op == "" {
		return "operation"
	}
	return string(op)
}

// formatOpCount formats a count of operations.
func formatOpCount(n int, op faultfs.Op) string { return quantity.Plural(n, opName(op)) }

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

// An unexpectedResult describes an operation that neither succeeded nor failed in the way that the fault requests.
type unexpectedResult struct{ why string }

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
		return unexpectedResult{err.Error()}
	}
}

func newDiskFullMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	if free := int64(d.Float("free_bytes")); free > maxProbeFillBytes && d.String("file") == "" {
		nodes, err := b.Nodes(site.Nodes)
		return &spaceMeter{nodes: nodes, requestedFreeBytes: free}, err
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
			return unexpectedResult{err.Error()}
		}
		if bytes.Equal(data, written) {
			return nil
		}
		n := 0
		for i := range data {
			n += bits.OnesCount8(data[i] ^ written[i])
		}
		// A bit that is flipped twice is unchanged, so an even number of flips may be missing.
		if n > flips || (flips-n)%2 != 0 {
			return unexpectedResult{quantity.Plural(n, "bit") + " flipped"}
		}
		return quantity.Plural(n, "bit") + " flipped"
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

func (m *failureRateMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	<-ctx.Done()
	m.windows.Add(from, time.Now())
	var found fault.Findings
	hits := 0
	n := 0
	unexpected := 0
	for _, p := range m.probers {
		seen, inFlight, err := p.resultsIn(m.windows)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		if m.allAfterOnset { // ignore the operations before the first failure
			if i := slices.IndexFunc(seen, func(x probeResult) bool { return x.outcome != nil }); i >= 0 {
				seen = seen[i:]
			}
		}
		hit := 0
		for _, x := range seen {
			switch w := x.outcome.(type) {
			case nil:
			case unexpectedResult:
				unexpected++
				found.Mismatch("%s: unexpected result of a probe %s: %s", p.node, opName(p.op), w.why)
			default:
				hit++
			}
		}
		hits += hit
		n += len(seen)
		if want := m.samplesForOneHit(); len(seen) < minRateSamples || (hit == 0 && len(seen) < want) {
			found.TooFewSamples(fault.EstimateSamplingTime(m.windows.Length(), float64(len(seen)), float64(want)),
				"%s: only %d operations completed (one has been running for %s)", p.node, len(seen),
				fault.FormatDuration(inFlight))
		} else if m.describeMismatch(hit, len(seen)) == "" && m.mayBeHalfRate(hit, len(seen)) {
			found.TooFewSamples(3*m.windows.Length(),
				"%s: %d of %d operations affected, too few to distinguish from half the requested rate",
				p.node, hit, len(seen))
		} else if why := m.describeMismatch(hit, len(seen)); why != "" {
			found.Mismatch("%s: %s (one operation has been running for %s)", p.node, why,
				fault.FormatDuration(inFlight))
		}
	}
	values := fault.Reading{Values: map[string]any{"n": n, "hits": hits, "others": unexpected}}
	share := 0.0
	if n > 0 {
		share = float64(hits) / float64(n)
		values.Values["percent"] = 100 * share
		values.Values["sigma_percent"] = 100 * fault.ProportionStdErr(m.wantFraction, n)
	}
	return found.Answer(values.Values, m.summary(share, n, m.probers[0].op))
}

// mayBeHalfRate reports whether the probe cannot rule out that the fault has only half of the requested failure rate.
// That is the case if a slow host let the probe do far fewer operations than planned, and the measured rate, hits/n, is
// clearly closer to half of the requested rate than to the full rate.
func (m *failureRateMeter) mayBeHalfRate(hits, n int) bool {
	got := float64(hits) / float64(n)
	return 4*time.Duration(n)*m.interval < m.windows.Length() &&
		got < min(0.75*m.wantFraction, m.wantFraction-2*fault.ProportionStdErr(m.wantFraction, n))
}

// minRateSamples is the smallest number of operations from which a failure rate is computed.
const minRateSamples = 5

// samplesForOneHit returns how many operations are needed for the fault to affect at least one of them with a
// probability of 99.9 %.
func (m *failureRateMeter) samplesForOneHit() int {
	if m.wantFraction >= 1 || m.wantFraction <= 0 {
		return minRateSamples
	}
	return max(minRateSamples, int(math.Ceil(math.Log(0.001)/math.Log(1-m.wantFraction))))
}

// summary describes which fraction of a probe's n operations was affected.
func (m *failureRateMeter) summary(share float64, n int, op faultfs.Op) string {
	return fmt.Sprintf("%.4g%% of %s %s (requested %.4g%%)", 100*share, formatOpCount(n, op), m.effectText,
		100*m.wantFraction)
}

// describeMismatch returns why hits affected operations out of n do not match the requested fraction, or "" if they do.
// The tolerance is 5 % of that fraction or 3.5 standard errors, whichever is larger.
func (m *failureRateMeter) describeMismatch(hits, n int) string {
	got := float64(hits) / float64(n)
	tol := max(0.05*m.wantFraction, 3.5*math.Sqrt(m.wantFraction*(1-m.wantFraction)/float64(n)))
	switch {
	case hits == 0:
		return fmt.Sprintf("none of %d operations affected", n)
	case math.Abs(got-m.wantFraction) > tol:
		return fmt.Sprintf("%.4g%% of %d operations affected, tolerance %.3g%%", 100*got, n, 100*tol)
	}
	return ""
}

// Healed checks that operations succeed. It waits for enough operations that an active fault would almost certainly
// have affected one of them.
func (m *failureRateMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	for _, p := range m.probers {
		p.setInterval(m.interval)
	}
	return m.probers.checkHealthy(ctx, m.samplesForOneHit())
}

func (m *failureRateMeter) Close() error { m.probers.close(); return nil }

// Again prepares the meter for a repetition of its fault. It discards the earlier measurements, so that only later
// operations count.
func (m *failureRateMeter) Again() { m.windows = nil }
