package plan

import "time"

// Turns describes the time slices of a load that shares the host with another load. The two loads, A and B, take turns
// in slices of equal length and in the order ABBA, so that a drift in the host's performance affects both equally.
type Turns struct {
	// Slice is the length of each time slice.
	Slice time.Duration `json:"slice_ns"`
	// Second is set for load B, which runs in the second and third slice of each cycle.
	Second bool `json:"second,omitempty"`
}

// ownSliceIndexes returns the indexes of this load's two slices in each cycle of four.
func (t Turns) ownSliceIndexes() [2]time.Duration {
	if t.Second {
		return [2]time.Duration{1, 2}
	}
	return [2]time.Duration{0, 3}
}

// Has reports whether the time at, relative to the load's start, falls into one of the load's slices.
func (t Turns) Has(at time.Duration) bool {
	own := t.ownSliceIndexes()
	n := at / t.Slice % 4
	return n == own[0] || n == own[1]
}

// When returns the elapsed time at which the load has been running for the duration offered, counting only its own time
// slices. It is the inverse of [Turns.Offered].
func (t Turns) When(offered time.Duration) time.Duration {
	n := offered / t.Slice
	return (4*(n/2)+t.ownSliceIndexes()[n%2])*t.Slice + offered%t.Slice
}

// Offered returns how much of the elapsed time since the load's start falls into the load's own slices.
func (t Turns) Offered(at time.Duration) time.Duration {
	at = max(at, 0)
	sum := at / (4 * t.Slice) * 2 * t.Slice
	for _, n := range t.ownSliceIndexes() {
		sum += min(max(at%(4*t.Slice)-n*t.Slice, 0), t.Slice)
	}
	return sum
}
