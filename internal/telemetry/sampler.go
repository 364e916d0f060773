// Package telemetry samples metrics from the kernel, the nodes' programs and their disks.
//
// A [Source] returns the metrics of one node. One loop ticks ten times a second and reads the sources that are due.
// Sources that can block, such as a frozen program, have their own goroutines, so a stalled node never delays the
// samples of other nodes. Metrics are cumulative counters or gauges; readers compute rates. [run.Metrics] lists the
// names.
//
// The package has no access to the plan or the injected faults. It records only what an operator's dashboard would
// show.
package telemetry

import (
	"cmp"
	"context"
	"math"
	"sync"
	"time"

	"brownout/internal/clock"
	"brownout/internal/run"
	"brownout/internal/telemetry/cost"
)

// MetricsFunc is a function that returns metric values by name. It may block until ctx ends.
type MetricsFunc func(ctx context.Context) (map[string]float64, error)

// A Source is one provider of metrics for one node, such as its cgroup or its TCP sockets.
type Source struct {
	Node        string        // node name, "host" or "client"
	Name        string        // source name, such as [run.CgroupSource]
	MayBlock    bool          // whether Read may block, and so runs in a goroutine of its own
	SkipTicks   int           // ticks to skip between samples, for expensive sources
	ReadTimeout time.Duration // timeout of a read that may block; the default is 1s
	Read        MetricsFunc
	// ExtraSources lists further sources whose metrics come from the same call of Read.
	ExtraSources []ExtraSource
}

// An ExtraSource is an additional source whose metrics come from another source's read. Its function is called after
// each successful read, and may return nil.
type ExtraSource struct {
	Name    string // source name, such as [run.SchedSource]
	Metrics func() map[string]float64
}

// DefaultInterval is the default sampling interval.
const DefaultInterval = 100 * time.Millisecond

// slowReadPhase is the offset within each sampling period at which sources that may block are read. The stall probes
// wake the process at that time anyway. The offset also ensures that thread states are not sampled while the node is
// busy answering the metrics query.
const slowReadPhase = DefaultInterval / 2

// defaultReadTimeout is the default timeout for one read of a source that may block.
const defaultReadTimeout = time.Second

// A Sampler reads sources periodically. Only Clock is required.
type Sampler struct {
	Clock    clock.Clock
	Interval time.Duration // sampling interval; the default is [DefaultInterval]

	// NewTicker creates a ticker that fires at the offset phase after each multiple of the given period. The default is
	// a [time.Ticker], which ignores phase.
	NewTicker func(every, phase time.Duration) (c <-chan time.Time, stop func())
}

// Run samples the sources until ctx ends or emit fails. Calls of emit come from several goroutines but never overlap. A
// failed read is not an error. Its sample has the metric "failed", which counts the failures so far and so reveals an
// unresponsive node.
func (s *Sampler) Run(ctx context.Context, sources []Source, emit func(run.Sample) error) error {
	interval := s.Interval
	if interval <= 0 {
		interval = DefaultInterval
	}
	newTicker := s.NewTicker
	if newTicker == nil {
		newTicker = func(interval, _ time.Duration) (<-chan time.Time, func()) {
			t := time.NewTicker(interval)
			return t.C, t.Stop
		}
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var mu sync.Mutex
	var firstErr error
	emitLocked := func(sm run.Sample) {
		mu.Lock()
		defer mu.Unlock()
		if firstErr == nil {
			firstErr = emit(sm)
			if firstErr != nil {
				stop()
			}
		}
	}
	var fast []*sourceReader
	var wg sync.WaitGroup
	for _, src := range sources {
		r := &sourceReader{Source: src, clock: s.Clock, emit: emitLocked}
		if !src.MayBlock {
			fast = append(fast, r)
			continue
		}
		wg.Go(func() {
			tick, end := newTicker(time.Duration(r.SkipTicks+1)*interval, slowReadPhase)
			defer end()
			sample := func() { r.sample(ctx) }
			callOnTicks(ctx, tick, func() { cost.MeasureQuery(sample) })
		})
	}
	tick, end := newTicker(interval, 0)
	defer end()
	round := 0
	sample := func() {
		for _, r := range fast {
			if round%(r.SkipTicks+1) == 0 {
				r.sample(ctx)
			}
		}
		round++
	}
	callOnTicks(ctx, tick, func() { cost.Telemetry.Do(sample) })
	wg.Wait()
	return firstErr
}

// callOnTicks calls f at once and then at each tick until ctx ends.
func callOnTicks(ctx context.Context, tick <-chan time.Time, f func()) {
	for ctx.Err() == nil {
		f()
		select {
		case <-ctx.Done():
		case <-tick:
		}
	}
}

// A sourceReader holds the state of one source while it is sampled.
type sourceReader struct {
	Source
	clock       clock.Clock
	emit        func(run.Sample)
	failedReads float64
}

func (r *sourceReader) sample(ctx context.Context) {
	readCtx := ctx
	if r.MayBlock {
		var cancel context.CancelFunc
		readCtx, cancel = context.WithTimeout(ctx, cmp.Or(r.ReadTimeout, defaultReadTimeout))
		defer cancel()
	}
	v, err := r.Read(readCtx)
	if ctx.Err() != nil {
		return
	}
	// Use the time of the reply, not of the query. If the program was frozen in between, its metrics describe the later
	// time.
	at := int64(r.clock.Now())
	if err != nil {
		r.failedReads++
	}
	emit := func(source string, numbers func() map[string]float64) {
		v := map[string]float64{run.FailedSamples: r.failedReads}
		if err == nil {
			v = numbers()
		}
		if v == nil {
			return // the source has no sample in this round
		}
		for name, x := range v {
			if math.IsNaN(x) || math.IsInf(x, 0) {
				delete(v, name) // JSON cannot represent NaN or infinity
			}
		}
		r.emit(run.Sample{T: at, Node: r.Node, Source: source, Values: v})
	}
	emit(r.Name, func() map[string]float64 { return v })
	for _, p := range r.ExtraSources {
		emit(p.Name, p.Metrics)
	}
}
