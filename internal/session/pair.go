// Package session runs one plan: it starts the cluster, applies the load, injects the faults and records
// everything in the run directory. It does not judge the run.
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
const startIn = 100 * time.Millisecond

// A Pair lets two runs share a host for a comparison: both start at the same instant, and their loads alternate in time
// slices. Each is otherwise a complete run.
//
// Each run writes zero and rate under mu before it closes its ready channel. Once both channels are closed, the two
// fields are final and are read without the lock.
type Pair struct {
	ready [2]chan struct{} // for each run, a channel that is closed when the run is ready or has given up

	mu   sync.Mutex
	met  [2]bool // whether each run is ready or has given up
	left bool    // one of the runs gave up before it was ready
	zero int64
	rate float64
	cpu  [2]func() time.Duration
}

// errPartnerNotReady ends a run whose partner in a comparison did not become ready.
var errAlone = errors.New("the other cluster of the comparison did not become ready")

// NewPair changes two plans for [Options.Pair], so that their loads alternate in slices of the given length.
func NewPair(first, second *plan.Plan, slice time.Duration) *Pair {
	for i, p := range []*plan.Plan{first, second} {
		p.Load.Turns = &plan.Turns{Slice: slice, Second: i == 1}
		p.Ops = workload.Describe(p.Load, p.Seed)
	}
	return &Pair{ready: [2]chan struct{}{make(chan struct{}), make(chan struct{})}}
}

// pairIndex returns 0 for the first run of a pair and 1 for the second.
func side(p *plan.Plan) int {
	if p.Load.Turns.Second {
		return 1
	}
	return 0
}

// awaitSetup blocks until a run may be set up. If the load needs calibration, the second run waits for the first,
// because a target's maximum rate can be measured only while the other target is idle.
func (p *Pair) await(ctx context.Context, of *plan.Plan) error {
	if side(of) == 0 || !of.Load.NeedsMax() {
		return nil
	}
	return p.wait(ctx, 0)
}

func (p *Pair) wait(ctx context.Context, until int) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-p.ready[until]:
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.left {
		return errAlone
	}
	return nil
}

// rendezvous marks a run as ready for its load, waits for the other run, and returns their common clock. If the load is
// a share of the maximum rate, both runs get the lower of their two rates. cpu returns the CPU time that the run has
// used.
func (p *Pair) meet(ctx context.Context, of *plan.Plan, rate float64, cpu func() time.Duration) (clock.Clock, float64, error) {
	i := side(of)
	p.mu.Lock()
	p.cpu[i] = cpu
	p.met[i] = true
	p.zero = clock.Raw() + int64(startIn) // the later run overwrites the earlier run's value
	if p.rate == 0 || rate < p.rate {
		p.rate = rate
	}
	p.mu.Unlock()
	close(p.ready[i])
	if err := p.wait(ctx, 1-i); err != nil {
		return clock.Clock{}, 0, err
	}
	if of.Load.NeedsMax() {
		rate = p.rate
	}
	return clock.At(p.zero), rate, nil
}

// leave marks a run as ended. If the run never became ready, the other run ends too.
func (p *Pair) leave(of *plan.Plan) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := side(of); !p.met[i] {
		p.met[i] = true
		p.left = true
		close(p.ready[i])
	}
}

// partnerCPU returns the CPU time that the other run has used so far, which must not count as external load.
func (p *Pair) used(of *plan.Plan) time.Duration {
	p.mu.Lock()
	cpu := p.cpu[1-side(of)]
	p.mu.Unlock()
	if cpu == nil {
		return 0
	}
	return cpu()
}
