package stages

import (
	"math"
	"math/bits"
)

// A latencyHistogram counts request latencies in eight buckets per power of two, which is precise enough to separate
// the slowest requests from the rest.
type latencyHistogram struct {
	n       int
	buckets [64 * 8]uint32
}

func (h *latencyHistogram) add(ns int64) {
	h.n++
	h.buckets[bucketIndex(uint64(max(ns, 0)))]++
}

// bucketIndex returns the bucket of ns, which is determined by its highest set bit and the three bits below it.
func bucketIndex(ns uint64) int {
	if ns < 8 {
		return int(ns)
	}
	exp := bits.Len64(ns) - 1
	return (exp-2)*8 + int(ns>>(exp-3))&7
}

// bucketLowerBound returns the smallest latency in bucket i, in nanoseconds.
func bucketLowerBound(i int) int64 {
	if i < 8 {
		return int64(i)
	}
	exp := i/8 + 2
	rest := i % 8
	return int64(8+rest) << (exp - 3)
}

// takeSlowThreshold returns the latency at which the slowest 1% of requests begin, and resets the histogram. It returns
// math.MaxInt64 if there were so few requests that all of them were recorded anyway.
func (h *latencyHistogram) takeSlowThreshold() int64 {
	from := int64(math.MaxInt64)
	if h.n > requestsPerFlush {
		left := h.n / 100
		for i := len(h.buckets) - 1; i >= 0; i-- {
			left -= int(h.buckets[i])
			if left <= 0 && h.buckets[i] > 0 {
				from = bucketLowerBound(i)
				break
			}
		}
	}
	*h = latencyHistogram{}
	return from
}
