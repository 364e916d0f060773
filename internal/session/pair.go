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

// startIn is how far ahead of now the run's zero lies: enough for everyone to
// be waiting when it comes.
const startIn = 100 * time.Millisecond

// A Pair lets two runs share a host for a comparison: both start at the same instant, and their loads alternate in time
// slices. Each is otherwise a complete run.
//
// Each run writes zero and rate under mu before it closes its ready channel. Once both channels are closed, the two
// fields are final and are read without the lock.
type Pair struct {
	ready [2]chan struct{} // closed when the first, or the second, is ready or has given up

	mu   sync.Mutex
	met  [2]bool // is ready, or has given up
	left bool    // one has given up
	zero int64
	rate float64
	cpu  [2]func() time.Duration
}

// errAlone ends a run whose partner did not get ready.
var errAlone = errors.New("the other cluster of the comparison did not become ready")

// NewPair changes two plans for [Options.Pair], so that their loads alternate in slices of the given length.
func NewPair(first, second *plan.Plan, slice time.Duration) *Pair {
	for i, p := range []*plan.Plan{first, second} {
		p.Load.Turns = &plan.Turns{Slice: slice, Second: i == 1}
		p.Ops = workload.Describe(p.Load, p.Seed)
	}
	return &Pair{ready: [2]chan struct{}{make(chan struct{}), make(chan struct{})}}
}

// side is 0 for the first run of a pair and 1 for the second.
func side(p *plan.Plan) int {
	if p.Load.Turns.Second {
		return 1
	}
	return 0
}

// await returns when a run may be set up. What a target sustains can only be found
// while the other one is idle.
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

// meet says that a run is ready for its load, waits for the other one and returns when
// both begin. Where each rate is a share of what the target sustains, both get the lower
// one. cpu is the CPU time that the run has used.
func (p *Pair) meet(ctx context.Context, of *plan.Plan, rate float64, cpu func() time.Duration) (clock.Clock, float64, error) {
	i := side(of)
	p.mu.Lock()
	p.cpu[i] = cpu
	p.met[i] = true
	p.zero = clock.Raw() + int64(startIn) // that of the later one counts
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

// leave says that a run has ended. One that never was ready ends the other.
func (p *Pair) leave(of *plan.Plan) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := side(of); !p.met[i] {
		p.met[i] = true
		p.left = true
		close(p.ready[i])
	}
}

// used is the CPU time that the other run has used so far: it is no disturbance from outside.
func (p *Pair) used(of *plan.Plan) time.Duration {
	p.mu.Lock()
	cpu := p.cpu[1-side(of)]
	p.mu.Unlock()
	if cpu == nil {
		return 0
	}
	return cpu()
}
