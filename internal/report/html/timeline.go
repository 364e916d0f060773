package html

import (
	"math"
	"math/bits"
	"slices"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// allKinds is the pseudo-kind that stands for all operations together.
const allKinds history.Kind = "all"

// maxKinds is how many kinds of operation are counted separately; further ones count only in the total.
const maxKinds = 16

// kindIndex returns the index of a kind's counts in a timeSlice, and registers the kind if it is new. Index 0 holds the
// total, which also counts the kinds beyond maxKinds.
func (t *timeline) kindIndex(k history.Kind) int {
	i := slices.Index(t.kinds, k)
	if i < 0 && len(t.kinds) < maxKinds && k != allKinds {
		i = len(t.kinds)
		t.kinds = append(t.kinds, k)
	}
	return i + 1
}

// Limits on the width and number of a timeline's slices.
const (
	initialSliceWidth = int64(1e6) // initial width of a slice, in ns
	maxSlices         = 512        // the most slices while operations are added; beyond it, adjacent slices are merged
	maxDrawnSlices    = 260
	// [timeline.finish] merges slices until they average minOpsPerSlice operations, but keeps at least minDrawnSlices
	// slices.
	minOpsPerSlice = 40
	minDrawnSlices = 30
)

// A timeline counts operations and their latencies in time slices of equal width. It need not know the length of the
// run in advance: when there are too many slices, it merges adjacent pairs. Latencies are counted in histogram buckets,
// so merging loses no precision.
type timeline struct {
	// width is the length of each time slice, in ns.
	width  int64
	slices []timeSlice
	kinds  []history.Kind // the kinds of operation, in order of first appearance

	background []history.Kind // the kinds of operation that the total excludes
	timeout    int64          // operation timeout in ns; 0 if it is unknown
	load       run.Span       // when the load ran; zero if that is unknown
}

// A timeSlice holds the operation counts of one interval of the run: the total at index 0, then one entry for each kind
// of operation.
type timeSlice [1 + maxKinds]opCounts

// An opCounts counts the operations of one kind that were due in one time slice, and records their latencies.
type opCounts struct {
	// due counts the operations that were scheduled to be sent within the slice.
	due                      int64
	completed                int64 // operations that returned OK within the slice, whenever they were due
	fail, unknown            int64
	late                     int64    // operations that succeeded after the timeout
	refused, unanswered      int64    // operations without a latency, and with only a lower bound of it
	maxLatency, totalLatency int64    // maximum and sum of the latencies, in ns
	buckets                  []uint32 // latency histogram, indexed by [bucketOf]
}

func newTimeline() *timeline { return &timeline{width: initialSliceWidth} }

// emptyTimeline returns the timeline to which the run's operations are added.
func (r *runData) emptyTimeline() *timeline {
	t := newTimeline()
	t.timeout = int64(r.load.Timeout)
	for _, p := range r.result.Phases {
		t.load.End = max(t.load.End, p.End)
	}
	return t
}

// sliceAt returns the slice that contains a time, and grows the timeline if necessary. Negative times map to the first
// slice.
func (t *timeline) sliceAt(ns int64) *timeSlice {
	for max(ns, 0)/t.width >= maxSlices {
		t.mergePairs()
	}
	i := int(max(ns, 0) / t.width)
	for len(t.slices) <= i {
		t.slices = append(t.slices, timeSlice{})
	}
	return &t.slices[i]
}

func (t *timeline) add(op *history.Op) {
	k := t.kindIndex(op.Kind)
	due := &t.sliceAt(opstats.TimeOf(op))[k]
	due.recordOp(op, t.timeout)
	switch op.Outcome {
	case history.Fail:
		due.fail++
	case history.Unknown:
		due.unknown++
	case history.OK:
		if opstats.IsLate(op, t.timeout) {
			due.late++
		}
		t.sliceAt(op.Return)[k].completed++
	}
}

// recordOp counts an operation with its latency. Operations must arrive in the order of their calls.
func (c *opCounts) recordOp(op *history.Op, timeout int64) {
	latency := opstats.LatencyRule{Timeout: timeout}.Latency(op)
	if op.DroppedByTool() {
		latency.NS = opstats.MissedLatency(c.maxLatency, timeout)
	}

	switch latency.Ending {
	case opstats.Refused:
		c.due++
		c.refused++
	case opstats.Unanswered:
		c.unanswered++
		c.record(latency.NS)
	default:
		c.record(latency.NS)
	}
}

// timed returns the number of operations in the histogram.
func (c *opCounts) timed() int64 { return c.due - c.refused }

// isLowerBound reports whether the q-quantile falls on an unanswered request.
func (c *opCounts) isLowerBound(q float64) bool {
	return c.unanswered > 0 && int64(stats.Rank(q, int(c.timed()))) >= c.timed()-c.unanswered
}

// record counts an operation with a latency of ns nanoseconds.
func (c *opCounts) record(ns int64) {
	c.due++
	c.maxLatency = max(c.maxLatency, ns)
	c.totalLatency += ns
	if c.buckets == nil {
		c.buckets = make([]uint32, bucketCount)
	}
	c.buckets[bucketOf(ns)]++
}

// mergePairs merges each pair of adjacent slices, which doubles the slice width.
func (t *timeline) mergePairs() {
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

func (c *opCounts) merge(o *opCounts) {
	c.due += o.due
	c.completed += o.completed
	c.fail += o.fail
	c.late += o.late
	c.refused += o.refused
	c.unanswered += o.unanswered
	c.unknown += o.unknown
	c.maxLatency = max(c.maxLatency, o.maxLatency)
	c.totalLatency += o.totalLatency
	switch {
	case c.buckets == nil:
		c.buckets = o.buckets
	case o.buckets != nil:
		for i, n := range o.buckets {
			c.buckets[i] += n
		}
	}
}

// finish merges slices until there are few enough to draw and each has enough operations. It then computes the totals.
func (t *timeline) finish() {
	n := int64(0)
	for i := range t.slices {
		for k := range t.slices[i] {
			n += t.slices[i][k].due
		}
	}
	for len(t.slices) > maxDrawnSlices ||
		(len(t.slices) >= 2*minDrawnSlices && n < minOpsPerSlice*int64(len(t.slices))) {
		t.mergePairs()
	}
	t.computeTotals()
}

// computeTotals adds the counts of all kinds, except background kinds, to each slice's total.
func (t *timeline) computeTotals() {
	for i := range t.slices {
		sum := &t.slices[i][0]
		if sum.buckets == nil {
			sum.buckets = make([]uint32, bucketCount)
		}
		for k, kind := range t.kinds {
			if !slices.Contains(t.background, kind) {
				sum.merge(&t.slices[i][k+1])
			}
		}
	}
}

// sumOverPhase returns a timeline with one slice: the sum of the slices that lie entirely within a phase.
func (t *timeline) sumOverPhase(p run.Phase) *timeline {
	var sum timeSlice
	for i := range t.slices {
		if start := int64(i) * t.width; start < p.Start || start+t.width > p.End {
			continue
		}
		for k := range 1 + len(t.kinds) {
			if sum[k].buckets == nil {
				sum[k].buckets = make([]uint32, bucketCount)
			}
			sum[k].merge(&t.slices[i][k])
		}
	}
	return &timeline{width: p.End - p.Start, slices: []timeSlice{sum}, kinds: t.kinds}
}

// midpoints returns the time at the middle of each slice, in seconds.
func (t *timeline) midpoints() []float64 {
	out := make([]float64, len(t.slices))
	for i := range out {
		out[i] = seconds(int64(i)*t.width + t.width/2)
	}
	return out
}

// Layout of the latency histogram: 64 buckets for each doubling, so that a bucket is at most 1.6 % wide.
const (
	bucketBits  = 6
	bucketCount = 33 << bucketBits // the last bucket counts all latencies above about 4.5 minutes
)

// bucketOf returns the histogram bucket of a latency in ns.
func bucketOf(ns int64) int {
	if ns < 1<<bucketBits {
		return int(ns)
	}
	shift := bits.Len64(uint64(ns)) - bucketBits - 1
	return min(shift<<bucketBits+int(ns>>shift), bucketCount-1)
}

// bucketStart returns the lowest latency in a bucket, in ns.
func bucketStart(bucket int) int64 {
	if bucket < 1<<bucketBits {
		return int64(bucket)
	}
	shift := bucket>>bucketBits - 1
	return int64(bucket-shift<<bucketBits) << shift
}

// quantile returns the q-quantile of the latencies in ns, by nearest rank. It returns NaN if no operation was counted.
func (c *opCounts) quantile(q float64) float64 {
	if c.timed() == 0 {
		return math.NaN()
	}
	if q >= 1 {
		return float64(c.maxLatency)
	}
	rank := max(int64(math.Ceil(q*float64(c.timed())-1e-9)), 1)
	for bucket, n := range c.buckets {
		rank -= int64(n)
		if rank <= 0 {
			return float64(min((bucketStart(bucket)+bucketStart(bucket+1))/2, c.maxLatency))
		}
	}
	return float64(c.maxLatency)
}
