package disk

import (
	"context"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"brownout/cluster"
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

// readMisses returns a node's calls during the fault, if glob has selected none of them.
func readMisses(ctx context.Context, n *cluster.Node, glob string) []faultfs.Miss {
	if glob == "" {
		return nil
	}
	return readSlowfsCounts(ctx, n).Misses[glob]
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
	s := filterSamples{
		Matching: innerVerdictOf(r, answer), Op: m.controls[0].op, Glob: m.glob, MinDelay: m.minAddedLatency,
		Measured: window.Length(),
	}
	for i, p := range m.controls {
		if !m.b.slowfsRules.HasAtMostOneFault(p.node) { // another fault may affect the control file
			continue
		}
		control, err := p.samplesIn(window)
		if err != nil {
			return r, fault.Answer{}, err
		}
		s.Controls = append(s.Controls, controlFile{probeSamples: control, BaselineP10: m.baselineP10[i]})
	}
	return fault.Judge(judgeFilter, s, d)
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

	delay     faultfs.Delay    // what an affected operation gets
	observers []*delayObserver // one for each node; nil if affected operations hang until the heal
}

// withPartialMeter wraps a meter constructor. The result returns a partialMeter if the fault has a percentage below
// 100, and calls fullMeter otherwise.
func withPartialMeter(fullMeter meterConstructor) meterConstructor {
	return func(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
		if !d.Has("percent") || d.Float("percent") >= 100 {
			return fullMeter(b, site, d)
		}
		nodes, err := b.Nodes(site.Nodes)
		if err != nil {
			return nil, err
		}

		m := &partialMeter{wantFraction: d.Float("percent") / 100, slowThreshold: longDelay}
		if d.Has("add_ns") || d.Has("trace") || d.Has("each_ns") {
			m.slowThreshold = minDelayOf(d)
			m.observers = newDelayObservers(b, nodes, d)
			m.delay.Add = d.Duration("each")
			if m.delay.Add == 0 {
				m.delay, err = diskDelayOf(d)
			}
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
	s, err := m.samples()
	hits, n, _ := s.countOps()
	m.baselineSlowFraction = float64(hits) / float64(n)
	return fault.Reading{Values: map[string]any{"percent": 100 * m.baselineSlowFraction, "n": n}}, err
}

func (m *partialMeter) Fires() { m.startTime = time.Now() }

// samples returns the operations since m.startTime.
func (m *partialMeter) samples() (partialSamples, error) {
	probes, err := m.probers.samplesIn(fault.Spans{{From: m.startTime, To: time.Now()}})
	return partialSamples{
		Op: m.probers[0].op, Want: m.wantFraction, SlowThreshold: m.slowThreshold,
		BaselineSlowFraction: m.baselineSlowFraction, Measured: time.Since(m.startTime), Probes: probes,
	}, err
}

func (m *partialMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	var observing sync.WaitGroup
	for _, o := range m.observers {
		observing.Go(func() { o.sampleQueue(ctx) })
	}
	<-ctx.Done()
	s, err := m.samples()
	observing.Wait()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}

	s.Delay = m.delay
	for _, o := range m.observers {
		s.Queue = s.Queue.orLonger(o.queue)
	}
	return fault.Judge(judgePartial, s, d)
}

func (m *partialMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	m.startTime = time.Now()
	health, err := m.probers.sampleHealth(ctx, samplesForOneHit(m.wantFraction)/partialProbersPerNode+1)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	s, err := m.samples()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.JudgeHeal(judgePartialHeal, partialHealSamples{partialSamples: s, Health: health})
}

func (m *partialMeter) Close() error { m.probers.close(); return nil }
