package html

import (
	"math"
	"math/bits"
	"slices"

	"brownout/internal/history"
	"brownout/internal/run"
)

// all stands for every kind of operation.
const all history.Kind = "all"

// maxKinds is how many kinds of operation are counted separately; further ones count only in the total.
const maxKinds = 16

// index returns the place of a kind's tally in a slice; 0 is that of all.
func (t *timeline) index(k history.Kind) int {
	i := slices.Index(t.kinds, k)
	if i < 0 && len(t.kinds) < maxKinds && k != all {
		i = len(t.kinds)
		t.kinds = append(t.kinds, k)
	}
	return i + 1
}

// Bounds of the slices that a run is cut into, and of what is drawn.
const (
	firstWidth = int64(1e6) // ns
	mostSlices = 512        // while counting; then two become one
	mostDrawn  = 260
	fewOps     = 40 // on average in a slice that is drawn, unless few slices were left
	fewSlices  = 30
)

// A timeline counts operations and response times in slices of the run, all of one width.
// It learns how long the run is as it goes: when there are too many slices, two become one.
// Times are counted in rows, so that slices are merged without loss.
type timeline struct {
	width  int64
	slices []slice
	kinds  []history.Kind // in order of appearance

	background []history.Kind // those of kinds that the total leaves out
	timeout    int64          // of an operation; 0 if it is not known
}

// A slice is what was due, and what was done, in a part of the run.
type slice [1 + maxKinds]tally

// A tally is of one kind of operation.
type tally struct {
	due           int64
	done          int64 // that came back ok within the slice, whenever they were due
	fail, unknown int64
	late          int64    // succeeded after the timeout
	max, total    int64    // of the latencies
	rows          []uint32 // response times, see [rowOf]
}

func newTimeline() *timeline { return &timeline{width: firstWidth} }

// at returns the slice of a time. Times before the run's zero count as it.
func (t *timeline) at(ns int64) *slice {
	for max(ns, 0)/t.width >= mostSlices {
		t.merge()
	}
	i := int(max(ns, 0) / t.width)
	for len(t.slices) <= i {
		t.slices = append(t.slices, slice{})
	}
	return &t.slices[i]
}

func (t *timeline) add(op *history.Op) {
	k := t.index(op.Kind)
	due := &t.at(op.Due)[k]
	due.time(max(op.Return-op.Due, 0))
	switch op.Outcome {
	case history.Fail:
		due.fail++
	case history.Unknown:
		due.unknown++
	case history.OK:
		if t.late(op) {
			due.late++
		}
		t.at(op.Return)[k].done++
	}
}

// late reports whether an operation took longer than its timeout.
func (t *timeline) late(op *history.Op) bool {
	return t.timeout > 0 && op.Return-op.Due > t.timeout && op.Kind != history.IntervalMean
}

// time counts an operation that took so long.
func (c *tally) time(ns int64) {
	c.due++
	c.max = max(c.max, ns)
	c.total += ns
	if c.rows == nil {
		c.rows = make([]uint32, rowCount)
	}
	c.rows[rowOf(ns)]++
}

// merge makes one slice of two.
func (t *timeline) merge() {
	half := t.slices[:(len(t.slices)+1)/2]
	for i := range half {
		s := t.slices[2*i]
		if 2*i+1 < len(t.slices) {
			for k := range s {
				s[k].merge(&t.slices[2*i+1][k])
			}
		}
		half[i] = s
	}
	clear(t.slices[len(half):])
	t.slices = half
	t.width *= 2
}

func (c *tally) merge(o *tally) {
	c.due += o.due
	c.done += o.done
	c.fail += o.fail
	c.late += o.late
	c.unknown += o.unknown
	c.max = max(c.max, o.max)
	c.total += o.total
	switch {
	case c.rows == nil:
		c.rows = o.rows
	case o.rows != nil:
		for i, n := range o.rows {
			c.rows[i] += n
		}
	}
}

// finish merges slices until they can be drawn and say something, and adds up the kinds.
func (t *timeline) finish() {
	n := int64(0)
	for i := range t.slices {
		for k := range t.slices[i] {
			n += t.slices[i][k].due
		}
	}
	for len(t.slices) > mostDrawn || len(t.slices) >= 2*fewSlices && n < fewOps*int64(len(t.slices)) {
		t.merge()
	}
	t.sum()
}

// sum adds up the kinds of operations.
func (t *timeline) sum() {
	for i := range t.slices {
		sum := &t.slices[i][0]
		if sum.rows == nil {
			sum.rows = make([]uint32, rowCount)
		}
		for k, kind := range t.kinds {
			if !slices.Contains(t.background, kind) {
				sum.merge(&t.slices[i][k+1])
			}
		}
	}
}

// over returns a timeline with one slice: the sum of those that lie within a phase.
func (t *timeline) over(p run.Phase) *timeline {
	var sum slice
	for i := range t.slices {
		if start := int64(i) * t.width; start < p.Start || start+t.width > p.End {
			continue
		}
		for k := range 1 + len(t.kinds) {
			if sum[k].rows == nil {
				sum[k].rows = make([]uint32, rowCount)
			}
			sum[k].merge(&t.slices[i][k])
		}
	}
	return &timeline{width: p.End - p.Start, slices: []slice{sum}, kinds: t.kinds}
}

// middles are the times in the middle of each slice, in s.
func (t *timeline) middles() []float64 {
	out := make([]float64, len(t.slices))
	for i := range out {
		out[i] = seconds(int64(i)*t.width + t.width/2)
	}
	return out
}

// Rows of response times: 64 for each doubling, so that a row is at most 1.6 % wide.
const (
	rowBits  = 6
	rowCount = 33 << rowBits // longer than 2 minutes counts as that
)

// rowOf is the row of a time in ns.
func rowOf(ns int64) int {
	if ns < 1<<rowBits {
		return int(ns)
	}
	up := bits.Len64(uint64(ns)) - rowBits - 1
	return min(up<<rowBits+int(ns>>up), rowCount-1)
}

// rowStart is the shortest time of a row, in ns.
func rowStart(row int) int64 {
	if row < 1<<rowBits {
		return int64(row)
	}
	up := row>>rowBits - 1
	return int64(row-up<<rowBits) << up
}

// quantile returns the response time that the share q does not exceed, by nearest rank; NaN
// if there is none.
func (c *tally) quantile(q float64) float64 {
	if c.due == 0 {
		return math.NaN()
	}
	if q >= 1 {
		return float64(c.max)
	}
	rank := max(int64(math.Ceil(q*float64(c.due)-1e-9)), 1)
	for row, n := range c.rows {
		rank -= int64(n)
		if rank <= 0 {
			return float64(min((rowStart(row)+rowStart(row+1))/2, c.max))
		}
	}
	return float64(c.max)
}
