package scenarios

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"brownout/cluster"
	"brownout/internal/analysis/diagnose"
	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/telemetry"
)

// measureEvery is half as often as in a run: a standing cluster is measured all the time.
const measureEvery = 200 * time.Millisecond

// takeEvery is how often a watcher looks at what came, also if nobody asks: it has to notice
// that something is slow before that fills its memory and counts as usual.
const takeEvery = 2 * time.Second

// A watcher measures a standing cluster and says what is slow in it.
//
// It diagnoses here, where the samples are, and not in the command that asks: they would be
// megabytes, which to copy makes a small host slow by itself.
type watcher struct {
	cluster *cluster.Cluster
	target  cluster.Target
	kind    string // of the target
	clock   clock.Clock

	mu      sync.Mutex // of what came; held for an instant, since samples are not to wait
	samples []run.Sample
	stacks  []run.StackSample
	ops     []history.Op
	err     error // why it does not measure any more

	thinking sync.Mutex
	recent   *diagnose.Recent
}

func newWatcher(c *cluster.Cluster, target cluster.Target, kind string, zero clock.Clock) *watcher {
	return &watcher{cluster: c, target: target, kind: kind, clock: zero, recent: diagnose.NewRecent()}
}

// run measures until ctx ends. An error ends the measuring, not the cluster; who asks is told.
func (w *watcher) run(ctx context.Context) {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		host, err := telemetry.NewHost(func() time.Duration { return telemetry.CPUTime(0) + usedCPU(w.cluster) })
		if err != nil {
			return err
		}
		return wrap("telemetry", sampleCluster(ctx, telemetry.Sampler{Clock: w.clock, Every: measureEvery}, w.cluster, w.target, host, func(s run.Sample) error {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.samples = append(w.samples, s)
			return nil
		}))
	})
	g.Go(func() error { return wrap("stacks", w.sampleStacks(ctx)) })
	g.Go(func() error { return wrap("send requests", w.ask(ctx)) })
	g.Go(func() error {
		tick := time.NewTicker(takeEvery)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return nil
			case <-tick.C:
				w.think(false)
			}
		}
	})
	if err := g.Wait(); err != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.err = err
	}
}

// sampleStacks collects where the nodes' threads are until ctx ends, if this host allows it.
func (w *watcher) sampleStacks(ctx context.Context) error {
	sampler, end, err := openStacks(w.clock, w.cluster, readSymbols(w.cluster))
	if errors.Is(err, errors.ErrUnsupported) {
		return nil
	} else if err != nil {
		return err
	}
	return errors.Join(sampler.Run(ctx, func(s run.StackSample) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.stacks = append(w.stacks, s)
		return nil
	}), end())
}

// now says what is slow.
func (w *watcher) now(blackbox bool) (*Now, error) {
	if w == nil {
		return nil, errors.New("nothing measures this cluster: it was started with --measure=false, or kept after a run (brownout diagnose RUN tells of that)")
	}
	w.mu.Lock()
	err := w.err
	w.mu.Unlock()
	if err != nil {
		return nil, fmt.Errorf("the cluster is not measured any more: %w", err)
	}
	d, known := w.think(blackbox)
	return &Now{Up: w.clock.Now(), Known: known, Diagnosis: d}, nil
}

// think takes in what came since the last time and diagnoses it.
func (w *watcher) think(blackbox bool) (d run.Diagnosis, known bool) {
	w.thinking.Lock()
	defer w.thinking.Unlock()
	w.mu.Lock()
	samples, stacks, ops := w.samples, w.stacks, w.ops
	w.samples, w.stacks, w.ops = nil, nil, nil
	w.mu.Unlock()
	w.recent.Add(samples, ops)
	w.recent.AddStacks(stacks)
	w.recent.Leads(w.cluster.Leaders()[0], int64(w.clock.Now()))
	return w.recent.Now(diagnose.Options{BlackBox: blackbox})
}
