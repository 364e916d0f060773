package disk

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/stats"
)

// A proberOwner is a meter that can list the probers that its fault must affect.
type proberOwner interface{ affectedProbers() diskProbers }

func (m *delayMeter) affectedProbers() diskProbers       { return m.probers }
func (m *hangMeter) affectedProbers() diskProbers        { return m.blocked }
func (m *failureRateMeter) affectedProbers() diskProbers { return m.probers }
func (m *limitMeterState) affectedProbers() diskProbers  { return m.probers }
func (m *partialMeter) affectedProbers() diskProbers     { return m.probers }

// moveToOwnDir gives a prober its own directory, because a blocked operation may hold the lock of its directory. If
// glob is not empty, the prober's file gets a name that matches it. Call it before start.
func (p *diskProber) moveToOwnDir(glob string) {
	dir, parts, hasParts := strings.Cut(filepath.Base(p.path), "+")
	p.dir = filepath.Join(filepath.Dir(p.path), dir)
	p.remote = nil
	p.path = filepath.Join(p.dir, "file")
	if glob != "" {
		p.path += faultfs.ProbeGlobMarker(glob)
	}
	if hasParts {
		p.path += "+" + parts
	}
}

// A filterMeter verifies a fault that affects only the files that match its "file" parameter. It measures the fault on
// a probe file that matches, and checks that a control file that does not match is unaffected.
type filterMeter struct {
	fault.Meter
	b               *Bench
	glob            string
	controls        diskProbers
	minAddedLatency time.Duration // the minimum latency that the fault adds to an affected operation; 0 if it adds none
	baselineP10     []time.Duration
}

// withFilter adapts the meter of a fault that selects only some operations or files.
func (b *Bench) withFilter(m fault.Meter, site fault.Site, d fault.Dose) (fault.Meter, error) {
	glob := d.String("file")
	probers := m.(proberOwner).affectedProbers()
	for _, p := range probers {
		p.moveToOwnDir(glob)
	}
	// If the glob matches any name, there can be no control file.
	if glob == "" || faultfs.MatchGlob(glob, faultfs.ProbeFilePrefix+"/file") {
		return m, nil
	}
	nodes, err := b.Nodes(site.Nodes)
	f := &filterMeter{Meter: m, b: b, glob: glob, minAddedLatency: minDelayOf(d)}
	for _, n := range nodes {
		p := newDiskProber(n, probers[0].op)
		p.skipSetup = probers[0].skipSetup
		p.classify = func(data []byte, err error) any {
			if err == nil && data != nil && string(data) != string(p.block) {
				return "wrong data"
			}
			return err
		}
		p.moveToOwnDir("")
		f.controls = append(f.controls, p)
	}
	return f, err
}

// minDelayOf returns the latency that a fault with the parameters d adds to nearly all operations that it affects, or 0
// if it adds no delay.
func minDelayOf(d fault.Dose) time.Duration {
	delay, _ := diskDelayOf(d)
	return max(d.Duration("each"), delay.Quantile(0.02))
}

func (m *filterMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	from := time.Now()
	for _, p := range m.controls {
		p.start()
	}
	r, err := m.Meter.Baseline(ctx)
	for _, p := range m.controls {
		took, _, _ := p.latencies(fault.Spans{{From: from, To: time.Now()}})
		m.baselineP10 = append(m.baselineP10, stats.Quantile(took, comparedQuantile))
		p.slowDown()
	}
	return r, err
}

func (m *filterMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	r, answer, err := m.Meter.Measure(ctx, d)
	if err != nil || !answer.Yes {
		return r, answer, err
	}
	window := fault.Spans{{From: from, To: time.Now()}}
	n := 0
	for i, p := range m.controls {
		if !m.b.slowfsRules.HasAtMostOneFault(p.node) { // another fault may affect the control file
			continue
		}
		seen, inFlight, err := p.resultsIn(window)
		took, _, _ := p.latencies(window)
		n += len(seen)
		why := ""
		added := stats.Quantile(took, comparedQuantile) - m.baselineP10[i]
		for _, x := range seen {
			if x.outcome != nil {
				why = fmt.Sprint("failed: ", x.outcome)
			}
		}
		switch {
		case err != nil:
			return r, fault.Answer{}, err
		case len(seen) == 0 && inFlight > max(window.Length()/2, longDelay):
			why = "is blocked"
		case m.minAddedLatency > 0 && len(took) >= minDelaySamples &&
			added > max(m.minAddedLatency*3/4, 4*minDelayTolerance):
			why = "took " + fault.FormatDuration(added) + " longer"
		}
		if why != "" {
			return fault.AnswerNo(r.Values, "%s: a probe %s on a file that does not match %s %s", p.node, opName(p.op),
				m.glob, why)
		}
	}
	r.Values["other_files_n"] = n
	answer.Why += fmt.Sprintf("; on a file that matches %s, while %s on another file were unaffected", m.glob,
		formatOpCount(n, m.controls[0].op))
	return r, answer, nil
}

func (m *filterMeter) Fires() {
	if m, ok := m.Meter.(fault.PreInjectionHook); ok {
		m.Fires()
	}
}

func (m *filterMeter) Close() error { m.controls.close(); return m.Meter.Close() }

// partialProbersPerNode is the number of probers that a partialMeter runs on each node. It needs several, because a
// hang blocks a prober from its first affected operation until the heal.
const partialProbersPerNode = 8

// A partialMeter verifies a delay or a hang that has the "percent" parameter. It measures the fraction of operations
// that the fault affects.
type partialMeter struct {
	probers              diskProbers
	wantFraction         float64
	slowThreshold        time.Duration // an operation with at least this latency counts as affected
	baselineSlowFraction float64       // the fraction of operations that reached slowThreshold at baseline
	startTime            time.Time
}

// withPartialMeter wraps a meter constructor. The result returns a partialMeter if the fault has a percentage below
// 100, and calls fullMeter otherwise.
func withPartialMeter(fullMeter meterConstructor) meterConstructor {
	return func(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
		if !d.Has("percent") || d.Float("percent") >= 100 {
			return fullMeter(b, site, d)
		}
		nodes, err := b.Nodes(site.Nodes)
		m := &partialMeter{wantFraction: d.Float("percent") / 100, slowThreshold: longDelay}
		if d.Has("add_ns") || d.Has("trace") || d.Has("each_ns") {
			m.slowThreshold = minDelayOf(d)
		}
		for _, n := range nodes {
			for range partialProbersPerNode {
				p := newDiskProber(n, diskOp(d))
				p.skipSetup = true
				p.interval = repeatedFaultProbeInterval
				m.probers = append(m.probers, p)
			}
		}
		return m, err
	}
}

func (m *partialMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	w, err := m.probers.measureBaseline(ctx)
	if err != nil {
		return fault.Reading{}, err
	}
	var all []time.Duration
	for _, p := range m.probers {
		took, _, _ := p.latencies(w)
		all = append(all, took...)
	}
	m.slowThreshold += stats.Quantile(all, comparedQuantile) / 2
	m.startTime = w[0].From
	hits, n, _, err := m.countOps()
	m.baselineSlowFraction = float64(hits) / float64(n)
	return fault.Reading{Values: map[string]any{"percent": 100 * m.baselineSlowFraction, "n": n}}, err
}

func (m *partialMeter) Fires() { m.startTime = time.Now() }

// countOps counts the operations since m.startTime. hits is the number of slow operations. n is the number of
// operations that have finished or are already slow. running is the number of other operations that are still in
// progress.
func (m *partialMeter) countOps() (hits, n, running int, err error) {
	for _, p := range m.probers {
		took, inFlight, err := p.latencies(fault.Spans{{From: m.startTime, To: time.Now()}})
		if err != nil {
			return 0, 0, 0, err
		}
		if inFlight >= m.slowThreshold {
			took = append(took, inFlight)
		} else if inFlight > 0 {
			running++
		}
		for _, t := range took {
			n++
			if t >= m.slowThreshold {
				hits++
			}
		}
	}
	return hits, n, running, nil
}

func (m *partialMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	<-ctx.Done()
	hits, n, running, err := m.countOps()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	var found fault.Findings
	rate := failureRateMeter{
		wantFraction: m.wantFraction + (1-m.wantFraction)*m.baselineSlowFraction,
		effectText:   "took " + fault.FormatDuration(m.slowThreshold) + " or longer",
	}
	got := float64(hits) / float64(max(n, 1))
	lasted := time.Since(m.startTime)
	switch {
	case n < minRateSamples ||
		(hits == 0 && (n < rate.samplesForOneHit() || (running > 0 && lasted < 2*m.slowThreshold))):
		found.TooFewSamples(max(2*lasted, 2*m.slowThreshold), "only %d operations completed", n)
	case m.baselineSlowFraction > m.wantFraction/2:
		found.TooFewSamples(lasted, "%.3g%% of the operations were that slow at baseline; use a longer delay",
			100*m.baselineSlowFraction)
	case rate.describeMismatch(hits, n) != "":
		found.Mismatch("%s", rate.describeMismatch(hits, n))
	}
	rate.wantFraction = m.wantFraction
	values := map[string]any{"n": n, "hits": hits, "percent": 100 * got}
	return found.Answer(values, rate.summary(got, n, m.probers[0].op))
}

func (m *partialMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	m.startTime = time.Now()
	r, answer, err := m.probers.checkHealthy(ctx,
		(&failureRateMeter{wantFraction: m.wantFraction}).samplesForOneHit()/partialProbersPerNode+1)
	if hits, n, _, _ := m.countOps(); answer.Yes &&
		float64(hits) > (m.baselineSlowFraction+m.wantFraction/2)*float64(n) {
		return fault.AnswerNo(r.Values, "%d of %d operations still took %s or longer", hits, n,
			fault.FormatDuration(m.slowThreshold))
	}
	return r, answer, err
}

func (m *partialMeter) Close() error { m.probers.close(); return nil }
