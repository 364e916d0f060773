package stats

import (
	"fmt"
	"iter"
	"math"
	"slices"
	"time"
)

// A Sample holds the times of one operation, in ns.
type Sample struct {
	Due     int64 // when the request should have been sent
	Done    int64 // when the reply arrived
	Latency int64 // time from Due until the reply
	OK      bool
	IsRead  bool
}

// Samples yields, in any order, at least the samples that were due or done in [from, to).
type Samples func(from, to int64) iter.Seq[Sample]

// Limits within which [CheckSteadyState] considers a load stable. A bucket is one of the equal time intervals that it
// divides the period into.
const (
	maxRateCV = 0.25 // limit on the coefficient of variation of completions per bucket, beyond counting noise
	// Limit on the coefficient of variation of the buckets' median latencies. It is loose, because disk latency
	// fluctuates.
	maxMedianCV = 0.60
	maxDrift    = 0.50 // limit on the change of the buckets' trend line from start to end, relative to their mean
	minBuckets  = 4
	// Reads or writes with a smaller share of the requests have too few latencies for a median in each bucket.
	minClassShare = 0.25

	minBucketWidth = int64(250 * time.Millisecond)
)

// MinSteadyTime is the length in ns of the shortest period that [CheckSteadyState] can assess.
const MinSteadyTime = minBuckets * minBucketWidth

// CheckSteadyState reports whether the throughput and median latency of the load due in [start, end) neither vary nor
// drift. If ok is false, why gives the measurement that exceeded its limit. Too few operations or too short an interval
// also count as not steady.
//
// Variation is the coefficient of variation over windows (Georges, Buytaert and Eeckhout 2007), less the counting noise
// of random arrivals. A trend test detects drift.
func CheckSteadyState(samples Samples, start, end int64) (ok bool, why string) {
	width := min(max((end-start)/8, minBucketWidth), int64(time.Second))
	n := int((end - start) / width)
	if n < minBuckets {
		return false, fmt.Sprintf("%v is too short to assess (at least %v)", time.Duration(end-start),
			time.Duration(minBuckets*width))
	}
	counts := make([]float64, n)
	var reads, writes bucketMedians
	total := 0.0
	for i := range counts {
		from := start + int64(i)*width
		var readLatencies, writeLatencies Hist
		for s := range samples(from, from+width) {
			if s.OK && s.Done >= from && s.Done < from+width {
				counts[i]++
			}
			switch isDue := s.Due >= from && s.Due < from+width; {
			case isDue && s.IsRead:
				readLatencies.Record(s.Latency)
			case isDue:
				writeLatencies.Record(s.Latency)
			}
		}
		total += counts[i]
		reads.add(&readLatencies)
		writes.add(&writeLatencies)
	}

	if total < 30 {
		return false, fmt.Sprintf("only %.0f completions", total)
	}
	window := time.Duration(width).Round(time.Millisecond)
	mean := total / float64(n)
	if cv := excessCV(counts, mean); cv > maxRateCV {
		return false, fmt.Sprintf("throughput per %v varies by %.0f %% (limit %.0f %%)", window, cv*100,
			maxRateCV*100)
	}

	// A median of reads and writes together would jump between the two, depending on which a bucket has more of.
	for _, class := range []bucketMedians{writes, reads} {
		isCommon := class.requests >= minClassShare*(reads.requests+writes.requests)
		if why := class.whyUnsteady(window); isCommon && why != "" {
			return false, why
		}
	}

	if d := trendChange(counts); math.Abs(d) > maxDrift*mean+3*math.Sqrt(mean) {
		return false, fmt.Sprintf("throughput drifts by %+.0f %% (limit %.0f %%)", d/mean*100, maxDrift*100)
	}
	return true, ""
}

// bucketMedians holds the median latency of the reads, or of the writes, in each bucket that has any.
type bucketMedians struct {
	medians  []float64
	requests float64
}

func (b *bucketMedians) add(latencies *Hist) {
	if latencies.N() > 0 {
		b.medians = append(b.medians, float64(latencies.Quantile(0.5)))
		b.requests += float64(latencies.N())
	}
}

// whyUnsteady returns how the medians vary or drift, or "" if they do neither.
func (b bucketMedians) whyUnsteady(window time.Duration) string {
	mean, cv := meanAndCV(b.medians)
	if cv > maxMedianCV {
		return fmt.Sprintf("median latency per %v varies by %.0f %% (limit %.0f %%)", window, cv*100, maxMedianCV*100)
	}
	if d := trendChange(b.medians); math.Abs(d) > maxDrift*mean {
		return fmt.Sprintf("median latency drifts by %+.0f %% (limit %.0f %%)", d/mean*100, maxDrift*100)
	}
	return ""
}

// meanAndCV returns the mean of xs and their coefficient of variation.
func meanAndCV(xs []float64) (mean, cv float64) {
	for _, x := range xs {
		mean += x / float64(len(xs))
	}
	v := 0.0
	for _, x := range xs {
		v += (x - mean) * (x - mean) / float64(len(xs))
	}
	if mean == 0 {
		return 0, 0
	}
	return mean, math.Sqrt(v) / mean
}

// excessCV returns the coefficient of variation of counts in excess of that of a Poisson stream with the same mean.
func excessCV(counts []float64, mean float64) float64 {
	_, cv := meanAndCV(counts)
	return math.Sqrt(max(cv*cv-1/mean, 0))
}

// trendChange returns how much the trend line of ys changes from the first value to the last. The line's slope is the
// Theil-Sen estimate, the median of the slopes of all pairs. A long series is sampled at about 1000 evenly spaced
// values.
func trendChange(ys []float64) float64 {
	var slopes []float64
	stride := len(ys)/1000 + 1
	for i := 0; i < len(ys); i += stride {
		for j := i + stride; j < len(ys); j += stride {
			slopes = append(slopes, (ys[j]-ys[i])/float64(j-i))
		}
	}
	if len(slopes) == 0 {
		return 0
	}
	slices.Sort(slopes)
	return slopes[len(slopes)/2] * float64(len(ys)-1)
}
