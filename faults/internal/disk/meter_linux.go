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
	"brownout/internal/run"
	"brownout/internal/stats"
)

// A hangMeter runs two probes on each node: one must block, and a control must complete. The control uses another class
// of operations or, if all classes hang, the underlying disk.
type hangMeter struct {
	stuck, free diskProbers // one prober of each kind for each node
	looks       fault.Spans
}

// meterHang returns the meter of disk.hang. Hangs that end by themselves ("each") are measured as delays.
func meterHang(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	op := diskOp(d)
	if each := d.Duration("each"); each > 0 {
		return newDiskMeter(b, site, op, faultfs.Delay{Add: each})
	}
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	m := &hangMeter{}
	for _, n := range nodes {
		free := newDiskProber(n, faultfs.Write)
		switch op {
		case faultfs.Write:
			free.op = faultfs.Open
		case faultfs.All:
			free = newProberAt(n, n.Dir(), faultfs.Fsync)
		}
		stuck := newDiskProber(n, op)
		stuck.bare = op == faultfs.All // the preparatory write would hang too
		m.stuck = append(m.stuck, stuck)
		m.free = append(m.free, free)
	}
	return m, nil
}

func (m *hangMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	w, err := slices.Concat(m.stuck, m.free).baseline(ctx)
	if err != nil {
		return fault.Reading{}, err
	}
	var all []time.Duration
	for i, p := range m.stuck {
		p.calm()
		m.free[i].calm()
		took, _, _ := p.look(w)
		all = append(all, took...)
	}
	return fault.Reading{Values: map[string]any{"p50_ns": int64(stats.Quantile(all, 0.5)), "n": len(all)}}, nil
}

func (m *hangMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	<-ctx.Done()
	now := time.Now()
	m.looks.Add(from, now)
	var bad []string
	least := m.looks.Length() + time.Second
	others := 0
	ended := 0
	for i, p := range m.stuck {
		took, on, err := p.look(m.looks)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		ended += len(took)
		least = min(least, on)
		switch {
		case len(took) > 0:
			bad = append(bad, fmt.Sprintf("%s: %s of the probe returned", p.node, howMany(len(took), p.op)))
		case on < now.Sub(from)/2:
			bad = append(bad, fmt.Sprintf("%s: the probe's %s was blocked for only %s", p.node, named(p.op),
				fault.Short(on)))
		}
		beside, on, err := m.free[i].look(m.looks)
		others += len(beside)
		if err != nil || len(beside) == 0 {
			bad = append(bad, fmt.Sprintf("%s: the control %s is blocked, too (for %s, %v)", p.node, m.free[i].op,
				fault.Short(on), err))
		}
	}
	values := fault.Reading{Values: map[string]any{"on_ns": int64(least), "returned": ended, "others_n": others}}
	why := fmt.Sprintf("%s blocked for %s; %s of the control probe completed", named(m.stuck[0].op), fault.Short(least),
		howMany(others, m.free[0].op))
	if bad != nil {
		return values, fault.Answer{Why: strings.Join(bad, "; ")}, nil
	}
	return values, fault.Answer{Yes: true, Why: why}, nil
}

func (m *hangMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	return m.stuck.healthy(ctx, 1)
}

func (m *hangMeter) Close() error { slices.Concat(m.stuck, m.free).close(); return nil }

// checkHealthy checks that operations complete without error, until each prober has completed minOps of them.
func (ps diskProbers) healthy(ctx context.Context, least int) (fault.Reading, fault.Answer, error) {
	for from := time.Now(); ; {
		more := fault.Observe(ctx, diskBase, func() bool { return ps.completed(from, least) })
		var all []time.Duration
		fewest := math.MaxInt
		for _, p := range ps {
			seen, on, err := p.probes(fault.Spans{{From: from, To: time.Now()}})
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			r := fault.Reading{Values: map[string]any{"n": len(seen)}}
			if len(seen) == 0 {
				return fault.No(r.Values, "%s: no probe %s completed (one has been blocked for %s)", p.node,
					named(p.op),
					fault.Short(on))
			}
			for _, x := range seen {
				if x.note != nil {
					return fault.No(r.Values, "%s: %s: %v", p.node, named(p.op), x.note)
				}
				all = append(all, x.to.Sub(x.from))
			}
			fewest = min(fewest, len(seen))
		}
		p50 := stats.Quantile(all, 0.5)
		values := map[string]any{"p50_ns": int64(p50), "n": len(all)}
		if fewest >= least {
			return fault.Yes(values, "all %s of the probe succeeded, p50 %s", howMany(len(all), ps[0].op),
				fault.Short(p50))
		}
		if !more {
			return fault.CannotTell(run.ProbeStarved, values, "the probe needs %s and completed %d",
				howMany(least, ps[0].op),
				fewest)
		}
	}
}

// opName returns the noun for an operation of a class, for use in messages.
func named(op faultfs.Op) string {
	if op == faultfs.All || op == "" {
		return "operation"
	}
	return string(op)
}

// howMany formats a count of operations.
func howMany(n int, op faultfs.Op) string { return fault.Plural(n, named(op)) }

// A failureRateMeter measures the fraction of operations that fail or return corrupt data.
type diskShareMeter struct {
	probers diskProbers
	want    float64 // fraction of operations that should be affected; 1 if allAfterOnset is set
	after   bool    // all operations fail from some point on
	pace    time.Duration
	what    string
	looks   fault.Spans
}

// failureProbeInterval limits the probe to 500 operations per second; measuring a fraction needs many. On a cluster
// without load there is no limit.
const diskErrorPace = 2 * time.Millisecond

// An unexpectedResult notes an operation that neither succeeded nor failed in the way that the fault requests.
type wrong struct{ why string }

func meterDiskErrors(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	want, ok := errnos[d.String("errno")]
	if !ok {
		want = syscall.EIO
	}
	m := &diskShareMeter{want: d.Float("percent") / 100, what: "failed with " + unix.ErrnoName(want)}
	if d.Has("after") {
		m.want = 1
		m.after = true
	}
	return m.with(b, site, diskOp(d), failsWith(want))
}

// failsWith returns a judge of operations that expects success or this error.
func failsWith(want syscall.Errno) func(_, _ []byte, err error) any {
	return func(_, _ []byte, err error) any {
		switch {
		case err == nil:
			return nil
		case errors.Is(err, want):
			return unix.ErrnoName(want)
		}
		return wrong{err.Error()}
	}
}

func meterFull(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	if free := int64(d.Float("free_bytes")); free > probeFills && d.String("file") == "" {
		nodes, err := b.Nodes(site.Nodes)
		return &spaceMeter{nodes: nodes, free: free}, err
	}
	m := &diskShareMeter{want: 1, after: true, what: "failed with ENOSPC"}
	return m.with(b, site, grow, failsWith(syscall.ENOSPC))
}

func meterBitFlips(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	flips := max(int(d.Float("bits")), 1)
	m := &diskShareMeter{want: d.Float("percent") / 100, what: fmt.Sprintf("returned data with %s flipped",
		fault.Plural(flips, "bit"))}
	return m.with(b, site, faultfs.Read, func(data, written []byte, err error) any {
		if err != nil {
			return wrong{err.Error()}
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
			return wrong{fault.Plural(n, "bit") + " flipped"}
		}
		return fault.Plural(n, "bit") + " flipped"
	})
}

// addProbers creates a prober for each node, whose results judge classifies, and returns m.
func (m *diskShareMeter) with(b *Bench, site fault.Site, op faultfs.Op, judge func(data, written []byte, err error) any) (fault.Meter, error) {
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	m.pace = diskErrorPace
	if b.Idle {
		m.pace = 0
	}
	for _, n := range nodes {
		p := newDiskProber(n, op)
		p.bare = true
		p.size = 4096
		p.judge = func(data []byte, err error) any { return judge(data, p.block, err) }
		m.probers = append(m.probers, p)
	}
	return m, nil
}

func (m *diskShareMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	w, err := m.probers.baseline(ctx)
	if err != nil {
		return fault.Reading{}, err
	}
	n := 0
	for _, p := range m.probers {
		seen, _, _ := p.probes(w)
		for _, x := range seen {
			if x.note != nil {
				return fault.Reading{}, fmt.Errorf("%s: a probe %s failed at baseline: %v", p.node, named(p.op), x.note)
			}
		}
		n += len(seen)
		if m.after {
			p.calm()
		} else {
			p.setPace(m.pace)
		}
	}
	return fault.Reading{Values: map[string]any{"percent": 0.0, "n": n}}, nil
}

func (m *diskShareMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	<-ctx.Done()
	m.looks.Add(from, time.Now())
	var found fault.Findings
	hits := 0
	n := 0
	wrongs := 0
	for _, p := range m.probers {
		seen, on, err := p.probes(m.looks)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		if m.after { // ignore the operations before the first failure
			if i := slices.IndexFunc(seen, func(x diskProbe) bool { return x.note != nil }); i >= 0 {
				seen = seen[i:]
			}
		}
		hit := 0
		for _, x := range seen {
			switch w := x.note.(type) {
			case nil:
			case wrong:
				wrongs++
				found.Wrong("%s: unexpected result of a probe %s: %s", p.node, named(p.op), w.why)
			default:
				hit++
			}
		}
		hits += hit
		n += len(seen)
		if want := m.enough(); len(seen) < shareSamples || hit == 0 && len(seen) < want {
			found.TooFew(fault.LongEnough(m.looks.Length(), float64(len(seen)), float64(want)),
				"%s: only %d operations completed (one has been running for %s)", p.node, len(seen), fault.Short(on))
		} else if m.judge(hit, len(seen)) == "" && m.mayBeHalf(hit, len(seen)) {
			found.TooFew(3*m.looks.Length(),
				"%s: %d of %d operations affected, too few to distinguish from half the requested rate",
				p.node, hit, len(seen))
		} else if why := m.judge(hit, len(seen)); why != "" {
			found.Wrong("%s: %s (one operation has been running for %s)", p.node, why, fault.Short(on))
		}
	}
	values := fault.Reading{Values: map[string]any{"n": n, "hits": hits, "others": wrongs}}
	share := 0.0
	if n > 0 {
		share = float64(hits) / float64(n)
		values.Values["percent"] = 100 * share
		values.Values["sigma_percent"] = 100 * fault.Sigma(m.want, n)
	}
	return found.Answer(values.Values, m.found(share, n, m.probers[0].op))
}

// mayBeHalf reports whether a slow host left the probe so few operations that half of the requested fraction is within
// the tolerance, and the hits are nearer to that half.
func (m *diskShareMeter) mayBeHalf(hits, n int) bool {
	got := float64(hits) / float64(n)
	return 4*time.Duration(n)*m.pace < m.looks.Length() && got < min(0.75*m.want, m.want-2*fault.Sigma(m.want, n))
}

// minRateSamples is the fewest operations from which a fraction is computed.
const shareSamples = 5

// samplesForOneHit returns the number of operations of which the fault affects at least one in 999 of 1000 cases.
func (m *diskShareMeter) enough() int {
	if m.want >= 1 || m.want <= 0 {
		return shareSamples
	}
	return max(shareSamples, int(math.Ceil(math.Log(0.001)/math.Log(1-m.want))))
}

// summary describes which fraction of a probe's n operations was affected.
func (m *diskShareMeter) found(share float64, n int, op faultfs.Op) string {
	return fmt.Sprintf("%.4g%% of %s %s (requested %.4g%%)", 100*share, howMany(n, op), m.what, 100*m.want)
}

// judge returns why hits out of n does not match the requested fraction, or "" if it does. The tolerance is 5 % of that
// fraction or 3.5 standard errors, whichever is larger.
func (m *diskShareMeter) judge(hits, n int) string {
	got := float64(hits) / float64(n)
	tol := max(0.05*m.want, 3.5*math.Sqrt(m.want*(1-m.want)/float64(n)))
	switch {
	case hits == 0:
		return fmt.Sprintf("none of %d operations affected", n)
	case math.Abs(got-m.want) > tol:
		return fmt.Sprintf("%.4g%% of %d operations affected, tolerance %.3g%%", 100*got, n, 100*tol)
	}
	return ""
}

// Healed waits for so many successful operations that the fault would have affected one of them.
func (m *diskShareMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	for _, p := range m.probers {
		p.setPace(m.pace)
	}
	return m.probers.healthy(ctx, m.enough())
}

func (m *diskShareMeter) Close() error { m.probers.close(); return nil }

// Again discards the measurement windows, so that only later operations count.
func (m *diskShareMeter) Again() { m.looks = nil }
