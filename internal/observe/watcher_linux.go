package observe

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"brownout/internal/analysis/diagnose"
	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/telemetry"
	"brownout/internal/telemetry/requests"
	"brownout/internal/telemetry/stacks"
)

const (
	watcherSampleInterval = 200 * time.Millisecond // half the sampling rate of a run, since a watcher is always on
	// diagnoseInterval is the time between a watcher's automatic diagnoses. They run periodically so that a slowdown is
	// noticed before it becomes the baseline.
	diagnoseInterval = 2 * time.Second
)

// A Watcher observes nodes continuously and diagnoses current slowdowns. The diagnosis runs in the process that holds
// the samples, because copying megabytes of samples to another process would itself slow a small host down.
type Watcher struct {
	Nodes  []Node
	Clock  clock.Clock
	OwnCPU func() time.Duration // CPU time used by the nodes and the observer; the rest is host noise
	Leader func() string        // returns the name of the leader, or "" if there is none; may be nil
	// Clients records client operations until ctx ends. If it is nil, client impact is unknown.
	Clients func(ctx context.Context, record func(history.Op)) error

	mu       sync.Mutex // guards the next five fields; never held for long, so that sampling does not wait
	samples  []run.Sample
	stacks   []run.StackSample
	requests []run.RequestSample
	ops      []history.Op
	err      error // the error that stopped the observation

	diagnoseMu sync.Mutex
	recent     *diagnose.LiveBuffer
}

// Run observes the nodes until ctx ends or sampling fails. After a failure, [Watcher.Diagnose] returns the error.
func (w *Watcher) Run(ctx context.Context) {
	g, ctx := errgroup.WithContext(ctx)
	tracer, openErr := requests.Open()
	if openErr == nil { // without request tracing, the other measurements still work
		defer tracer.Close()
		g.Go(func() error { return TraceRequests(ctx, w.Clock, w.Nodes, tracer, appendTo(w, &w.requests)) })
	}
	g.Go(func() error {
		host, err := telemetry.NewHostMonitor(w.OwnCPU)
		if err != nil {
			return err
		}
		sampler := telemetry.Sampler{Clock: w.Clock, Interval: watcherSampleInterval}
		return SampleTelemetry(ctx, sampler, w.Nodes, host, appendTo(w, &w.samples))
	})
	g.Go(func() error {
		_, err := SampleStacks(ctx, w.Clock, w.Nodes, LoadSymbols(w.Nodes), tracer, stacks.LongRunningRate,
			appendTo(w, &w.stacks))
		if errors.Is(err, errors.ErrUnsupported) {
			return nil
		}
		return err
	})
	if w.Clients != nil {
		g.Go(func() error { return w.Clients(ctx, func(op history.Op) { _ = appendTo(w, &w.ops)(op) }) })
	}
	for tick := time.Tick(diagnoseInterval); ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-tick:
			_, _, _ = w.Diagnose(diagnose.Options{})
		}
	}
	err := g.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.err = err
}

// appendTo returns a function that appends to one of w's buffers.
func appendTo[T any](w *Watcher, buffer *[]T) func(T) error {
	return func(v T) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		*buffer = append(*buffer, v)
		return nil
	}
}

// Diagnose returns the current slowdowns. known is false until there is enough data for a baseline.
func (w *Watcher) Diagnose(opt diagnose.Options) (d run.Diagnosis, known bool, err error) {
	w.diagnoseMu.Lock()
	defer w.diagnoseMu.Unlock()
	w.mu.Lock()
	samples := w.samples
	stacks := w.stacks
	traced := w.requests
	ops := w.ops
	err = w.err
	w.samples = nil
	w.stacks = nil
	w.requests = nil
	w.ops = nil
	w.mu.Unlock()
	if err != nil {
		return d, false, fmt.Errorf("monitoring has stopped: %w", err)
	}
	if w.recent == nil {
		w.recent = diagnose.NewLiveBuffer()
	}
	w.recent.Add(samples, ops)
	w.recent.AddStacks(stacks)
	w.recent.AddRequests(traced)
	if w.Leader != nil {
		w.recent.RecordLeader(w.Leader(), int64(w.Clock.Now()))
	}
	d, known = w.recent.Now(opt)
	return d, known, nil
}
