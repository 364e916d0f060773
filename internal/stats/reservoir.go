package stats

import (
	"math/rand/v2"
	"slices"
	"time"
)

const reservoirSize = 256

// A Reservoir keeps a uniform sample of a stream of durations (Vitter's algorithm R). The zero value is ready for use,
// and Add never allocates.
type Reservoir struct {
	count  uint64
	kept   [reservoirSize]time.Duration
	random rand.PCG
}

// Add offers a value to the sample.
func (r *Reservoir) Add(value time.Duration) {
	slot := r.count
	r.count++
	if slot >= reservoirSize {
		slot = r.random.Uint64() % r.count
	}
	if slot < reservoirSize {
		r.kept[slot] = value
	}
}

// Values returns a copy of the sample.
func (r *Reservoir) Values() []time.Duration {
	return slices.Clone(r.kept[:min(r.count, reservoirSize)])
}
