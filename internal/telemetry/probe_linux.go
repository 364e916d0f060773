package telemetry

import (
	"context"
	"slices"
	"sync"
	"time"

	"brownout/internal/run"
	"brownout/internal/sys/beat"
)

// timerEvery is how often a timer wakes this process: when it has to look after the nodes anyway.
const timerEvery = lookEvery

// A Probe detects host stalls that also affect the nodes: it runs a timer, and syncs a small file on the same device
// and journal 20 times a second.
type Probe struct {
	syncs *syncs
	err   error // why there are none

	timer *beat.Ticker

	mu   sync.Mutex
	told int // of the syncs
}

// StartProbe starts a probe that ends with ctx. Its file is in dir, and has no name.
func StartProbe(ctx context.Context, dir string) *Probe {
	p := &Probe{timer: beat.New(timerEvery, 0)}
	context.AfterFunc(ctx, p.timer.Stop)
	p.syncs, p.err = startSyncs(ctx, dir, syncEvery)
	return p
}

// Stalls waits until ctx ends and returns the disk stalls and the longest fsync in that time. A pending fsync counts
// with its duration so far.
func (p *Probe) Stalls(ctx context.Context) (Stalls, error) {
	if p.err != nil {
		return Stalls{}, p.err
	}
	began := time.Now()
	<-ctx.Done()
	waits, err := p.syncs.since(began)
	if err != nil {
		return Stalls{}, err
	}
	return stood(waits, time.Since(began)), nil
}

// since returns all waits after a time, of one that had begun before only the rest.
func (p *syncs) since(from time.Time) ([]Wait, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	first := len(p.took)
	for first > 0 && p.took[first-1].Began.Add(p.took[first-1].Took).After(from) {
		first--
	}
	waits := slices.Clone(p.took[first:])
	if !p.began.IsZero() {
		waits = append(waits, Wait{p.began, time.Since(p.began)})
	}
	if len(waits) > 0 {
		if before := from.Sub(waits[0].Began); before > 0 {
			waits[0] = Wait{from, waits[0].Took - before}
		}
	}
	return waits, p.err
}

// add adds the longest sync and the latest timer since it was last called.
func (p *Probe) add(v map[string]float64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if late, ok := p.timer.Late(); ok {
		v[run.HostTimerLate] = float64(late)
	}
	if p.err != nil {
		return
	}
	s := p.syncs
	s.mu.Lock()
	defer s.mu.Unlock()
	longest := time.Duration(-1)
	for _, w := range s.took[p.told:] {
		longest = max(longest, w.Took)
	}
	p.told = len(s.took)
	if !s.began.IsZero() {
		longest = max(longest, time.Since(s.began))
	}
	if longest >= 0 {
		v[run.HostFsync] = float64(longest)
	}
}
