// Package session runs one plan: it starts the cluster, applies the load, injects the faults and records everything in
// the run directory. It does not decide whether the run passed.
//
// run_linux.go has the steps in order. load_linux.go starts the load generator, and tool_linux.go a user's load tool.
// After the load, settle_linux.go waits for the store, and replicas_linux.go reads every replica, whatever the routing.
// With [plan.Trials], each part of a timeline starts on evidence of recovery (trials_linux.go).
package session

import (
	"context"
	"errors"
	"sync"
	"time"

	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/workload"
)

// startDelay is how far in the future a run's time zero is set, so that all components are waiting when it arrives.
const startDelay = 100 * time.Millisecond

// A Pair lets two runs share a host for a comparison: both start at the same instant, and their loads alternate in time
// slices. Each is otherwise a complete run.
//
// Each run writes startTimeNS and lowestRate under mu before it closes its ready channel. Once both channels are
// closed, the two fields are final and are read without the lock.
type Pair struct {
	ready [2]chan struct{} // for each run, a channel that is closed when the run is ready or has given up

	mu          sync.Mutex
	arrived     [2]bool // whether each run is ready or has given up
	aborted     bool    // whether one of the runs gave up before it was ready
	startTimeNS int64
	// lowestRate is the lower of the two runs' load rates, in operations per second.
	lowestRate float64
	runs       [2]pairedRun
}

// A pairedRun reports the resources of one run, so that its partner does not take them for external load.
type pairedRun interface {
	childCPU() time.Duration
	clusterProcesses() []int
}

// errPartnerNotReady ends a run whose partner in a comparison did not become ready.
var errPartnerNotReady = errors.New("the other cluster of the comparison did not become ready")

// NewPair returns the value of [Options.Pair] for two runs. It changes both plans, so that their loads alternate in
// time slices of the given length.
func NewPair(first, second *plan.Plan, slice time.Duration) *Pair {
	for i, p := range []*plan.Plan{first, second} {
		p.Load.Turns = &plan.Turns{Slice: slice, Second: i == 1}
		p.Ops = workload.Describe(p.Load, p.Seed)
	}
	return &Pair{ready: [2]chan struct{}{make(chan struct{}), make(chan struct{})}}
}

// pairIndex returns 0 for the first run of a pair and 1 for the second.
func pairIndex(p *plan.Plan) int {
	if p.Load.Turns.Second {
		return 1
	}
	return 0
}

// awaitSetupTurn blocks until a run may be set up. If the load's rate depends on the store's maximum rate, the second
// run waits for the first, because that maximum can be measured only while the other store is idle.
func (p *Pair) awaitSetupTurn(ctx context.Context, runPlan *plan.Plan) error {
	if pairIndex(runPlan) == 0 || !runPlan.Load.NeedsMax() {
		return nil
	}
	return p.awaitReady(ctx, 0)
}

func (p *Pair) awaitReady(ctx context.Context, index int) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-p.ready[index]:
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.aborted {
		return errPartnerNotReady
	}
	return nil
}

// rendezvous marks a run as ready for its load, waits for the other run, and returns their common clock. If the load is
// a share of the maximum rate, both runs get the lower of their two rates.
func (p *Pair) rendezvous(
	ctx context.Context, runPlan *plan.Plan, rate float64, self pairedRun,
) (clock.Clock, float64, error) {
	i := pairIndex(runPlan)
	p.mu.Lock()
	p.runs[i] = self
	p.arrived[i] = true
	p.startTimeNS = clock.MonotonicNow() + int64(startDelay) // the run that arrives second overwrites the value of the first
	if p.lowestRate == 0 || rate < p.lowestRate {
		p.lowestRate = rate
	}
	p.mu.Unlock()
	close(p.ready[i])
	if err := p.awaitReady(ctx, 1-i); err != nil {
		return clock.Clock{}, 0, err
	}
	if runPlan.Load.NeedsMax() {
		rate = p.lowestRate
	}
	return clock.NewWithZero(p.startTimeNS), rate, nil
}

// markEnded marks a run as ended. If the run never became ready, the other run ends too.
func (p *Pair) markEnded(runPlan *plan.Plan) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := pairIndex(runPlan); !p.arrived[i] {
		p.arrived[i] = true
		p.aborted = true
		close(p.ready[i])
	}
}

// partnerOf returns the other run. It returns nil until that run is ready, and if p is nil.
func (p *Pair) partnerOf(runPlan *plan.Plan) pairedRun {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.runs[1-pairIndex(runPlan)]
}
