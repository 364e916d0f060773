// Package stats computes the statistics behind a verdict: quantiles, confidence intervals, baseline stability and
// recovery time.
//
// Quantiles are always computed from observations or merged distributions, never from other quantiles. Times are ns on
// any one clock.
package stats

import (
	"math"
	"slices"

	hdr "github.com/HdrHistogram/hdrhistogram-go"
)

// maxExactValues is how many values a Hist stores exactly. With more, it becomes a histogram with three significant
// digits (an error below 0.1 %).
const maxExactValues = 4096

// maxHistValue is the largest value that a histogram can record, in nanoseconds. Larger values are clamped to it, but
// Max stays exact.
const maxHistValue = int64(24 * 3600 * 1e9)

// A Hist is a histogram of durations in nanoseconds. The zero value is an empty histogram.
type Hist struct {
	// Exact keeps every value, however many there are.
	Exact bool

	// exactValues holds the values until there are more than maxExactValues of them. From then on, hdr holds all
	// values.
	exactValues []int64
	sorted      bool
	hdr         *hdr.Histogram
	n, max      int64
	sum         float64
}

// Record adds one value to the histogram. A negative value counts as 0.
func (h *Hist) Record(v int64) {
	v = max(v, 0)
	h.n++
	h.sum += float64(v)
	h.max = max(h.max, v)
	if h.hdr == nil && (h.Exact || len(h.exactValues) < maxExactValues) {
		h.exactValues = append(h.exactValues, v)
		h.sorted = false
		return
	}
	h.convertToHDR()
	_ = h.hdr.RecordValue(min(v, maxHistValue)) // cannot fail, because the value is clamped to the histogram's range
}

// convertToHDR moves the exact values into an HDR histogram, unless h already has one.
func (h *Hist) convertToHDR() {
	if h.hdr != nil {
		return
	}
	h.hdr = hdr.New(1, maxHistValue, 3)
	for _, v := range h.exactValues {
		_ = h.hdr.RecordValue(min(v, maxHistValue))
	}
	h.exactValues = nil
}

// Merge adds all values of other.
func (h *Hist) Merge(other *Hist) {
	if other.hdr == nil {
		for _, v := range other.exactValues {
			h.Record(v)
		}
		return
	}
	h.convertToHDR()
	h.hdr.Merge(other.hdr)
	h.n += other.n
	h.sum += other.sum
	h.max = max(h.max, other.max)
}

// N returns the number of values.
func (h *Hist) N() int64 { return h.n }

// Max returns the exact largest value, or 0 if there is none.
func (h *Hist) Max() int64 { return h.max }

// Mean returns the exact arithmetic mean, or 0 if h is empty.
func (h *Hist) Mean() float64 { return h.sum / float64(max(h.n, 1)) }

// MeanOfLowest returns the mean of the n lowest values, and of at least one.
func (h *Hist) MeanOfLowest(n int64) float64 {
	n = max(n, 1)
	var sum float64
	for rank := range n {
		sum += float64(h.Quantile((float64(rank) + 0.5) / float64(h.n)))
	}
	return sum / float64(n)
}

// Quantile returns the q-quantile by nearest rank: the smallest value that is at least as large as the fraction q of
// all values. It returns 0 if h is empty. q is clamped to the range 0 to 1.
func (h *Hist) Quantile(q float64) int64 {
	if h.n == 0 {
		return 0
	}
	q = min(max(q, 0), 1)
	if h.hdr == nil {
		if !h.sorted {
			slices.Sort(h.exactValues)
			h.sorted = true
		}
		return h.exactValues[Rank(q, len(h.exactValues))]
	}
	if q == 1 {
		return h.max
	}
	// The library rounds to the nearest rank. Pass the percentile of an exact rank, so that the result agrees with
	// Rank.
	k := float64(Rank(q, int(h.n)) + 1)
	return min(h.hdr.ValueAtPercentile(k/float64(h.n)*100), h.max)
}

// Rank returns the index of quantile q among n sorted values, by nearest rank. It subtracts a small epsilon so that a
// floating-point error does not round a product such as 0.99 × 100 up to the next rank.
func Rank(q float64, n int) int {
	return min(max(int(math.Ceil(q*float64(n)-1e-9))-1, 0), n-1)
}
