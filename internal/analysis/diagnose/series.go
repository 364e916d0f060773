package diagnose

import (
	"sort"

	"brownout/internal/run"
	"brownout/internal/stats"
)

// A series holds one metric of one node over time. A counter is stored as its growth since the first sample, so it
// never decreases when a program restarts.
type series struct {
	isCounter    bool
	isProbeDelay bool    // whether the values are the one-way delays of probe packets, sampled when the packets arrive
	lastRawValue float64 // the latest raw value of a counter
	// resolution is the minimum distance between kept samples, in ns. If the last two samples are closer, the next one
	// replaces the last. 0 keeps all samples.
	resolution int64
	times      []int64
	values     []float64

	// A bucket of a histogram keeps no samples. It adds the squared lengths of its calls to the series squares.
	squares      *series
	bucketLength float64 // in ns
}

// squaresSuffix ends the name of the series that holds Σd² for the calls of length d in each sample.
const squaresSuffix = "_squares"

// probeInterval is the interval between the probe packets that measure a link's delay, in ns.
const probeInterval = int64(100e6)

func (s *series) add(t int64, v float64) {
	if sum := s.squares; sum != nil {
		sum.add(t, 0)
		sum.values[len(sum.values)-1] += v * s.bucketLength * s.bucketLength
		return
	}

	if n := len(s.times); n > 0 && t <= s.times[n-1] {
		return // ignore a duplicate or out-of-order sample
	}
	if s.isCounter {
		grown := 0.0
		if len(s.values) > 0 {
			grown = v - s.lastRawValue
			if grown < 0 {
				grown = v // the counter was reset
			}
			grown += s.values[len(s.values)-1]
		}
		s.lastRawValue = v
		v = grown
	}
	if n := len(s.times); n > 1 && s.times[n-1]-s.times[n-2] < s.resolution {
		s.times = s.times[:n-1]
		s.values = s.values[:n-1]
	}
	// A delayed probe leaves a gap in the samples. Fill the time in which it was in flight with its delay.
	if n := len(s.times); s.isProbeDelay && n > 0 && s.resolution == 0 {
		for at := max(s.times[n-1]+probeInterval, t-int64(v)); at+probeInterval/2 < t; at += probeInterval {
			s.times = append(s.times, at)
			s.values = append(s.values, v)
		}
	}
	s.times = append(s.times, t)
	s.values = append(s.values, v)
}

// maxSampleGap is the largest distance between two samples across which values are interpolated, in ns.
const maxSampleGap = 3e9

// valueAt returns a counter's value at t, interpolated linearly between two samples. It returns false if the value is
// unknown.
func (s *series) valueAt(t int64) (float64, bool) {
	i := sort.Search(len(s.times), func(i int) bool { return s.times[i] >= t })
	switch {
	case i == len(s.times):
		return 0, false
	case s.times[i] == t:
		return s.values[i], true
	case i == 0 || s.times[i]-s.times[i-1] > maxSampleGap+s.resolution:
		return 0, false
	}
	share := float64(t-s.times[i-1]) / float64(s.times[i]-s.times[i-1])
	return s.values[i-1] + share*(s.values[i]-s.values[i-1]), true
}

// growth returns how much a counter grew between two times. If the end time is less than maxSampleGap after the last
// sample, the last sample is used.
func (s *series) growth(from, to int64) (float64, bool) {
	if s == nil || len(s.times) == 0 {
		return 0, false
	}
	end := s.times[len(s.times)-1]
	if to > end && to-end < maxSampleGap && end > from {
		to = end
	}
	from = max(from, s.times[0])
	a, ok := s.valueAt(from)
	b, ok2 := s.valueAt(to)
	if !ok || !ok2 || to <= from {
		return 0, false
	}
	return b - a, true
}

// typicalStallLength returns, for a counter of stalled time, the mean length of an uninterrupted stall weighted by that
// length. This is the expected length of the stall around a random stalled instant. Stalls within one sample interval
// count as one.
func (s *series) typicalStallLength(from, to int64) float64 {
	if s == nil {
		return 0
	}
	var sum, squares, burst float64
	i := max(sort.Search(len(s.times), func(i int) bool { return s.times[i] > from }), 1)
	for ; i < len(s.times) && s.times[i-1] < to; i++ {
		grown := s.values[i] - s.values[i-1]
		squares += grown * (2*burst + grown)
		sum += grown
		burst += grown
		if grown < 0.9*float64(s.times[i]-s.times[i-1]) {
			burst = 0
		}
	}
	return min(squares/max(sum, 1), maxSampleGap)
}

// rate returns a counter's growth per ns between two times.
func (s *series) rate(from, to int64) (float64, bool) {
	if s == nil || len(s.times) == 0 {
		return 0, false
	}
	from, to = max(from, s.times[0]), min(to, s.times[len(s.times)-1])
	g, ok := s.growth(from, to)
	if !ok {
		return 0, false
	}
	return g / float64(to-from), true
}

// valuesIn returns the samples of a gauge in [from, to).
func (s *series) valuesIn(from, to int64) []float64 {
	if s == nil {
		return nil
	}
	i := sort.Search(len(s.times), func(i int) bool { return s.times[i] >= from })
	j := sort.Search(len(s.times), func(i int) bool { return s.times[i] >= to })
	return s.values[i:max(i, j)]
}

// ratesIn returns a counter's growth per ns between each two consecutive samples in the span. s may be nil.
func (s *series) ratesIn(within run.Span) (rates []float64) {
	if s == nil {
		return nil
	}
	first := sort.Search(len(s.times), func(i int) bool { return s.times[i] >= within.Start })
	for i := first + 1; i < len(s.times) && s.times[i] <= within.End; i++ {
		rates = append(rates, (s.values[i]-s.values[i-1])/float64(s.times[i]-s.times[i-1]))
	}
	return rates
}

// spanAbove returns the shortest span that holds all samples above limit within the given span.
func (s *series) spanAbove(limit float64, within run.Span) (out run.Span) {
	first := sort.Search(len(s.times), func(i int) bool { return s.times[i] >= within.Start })
	for i := first; i < len(s.times) && s.times[i] < within.End; i++ {
		if s.values[i] <= limit {
			continue
		}
		if out.Length() == 0 {
			out.Start = s.times[i]
		}
		out.End = s.times[i] + 1
	}
	return out
}

// positiveSpans returns the spans within the given one in which a gauge was above 0. Each sample is taken to describe
// the time since the previous sample.
func (s *series) positiveSpans(within run.Span) (out []run.Span) {
	if s == nil {
		return nil
	}
	first := sort.Search(len(s.times), func(i int) bool { return s.times[i] > within.Start })
	for i := max(first, 1); i < len(s.times) && s.times[i-1] < within.End; i++ {
		if s.values[i] > 0 {
			out = appendOrExtend(out, run.Span{Start: s.times[i-1], End: s.times[i]})
		}
	}
	return out
}

// matchesSince returns the time of the earliest sample from which all samples up to the time t match. ok is false if
// the last sample at or before t does not match. s may be nil.
func (s *series) matchesSince(t int64, match func(float64) bool) (since int64, ok bool) {
	if s == nil {
		return 0, false
	}
	later := sort.Search(len(s.times), func(i int) bool { return s.times[i] > t })
	for i := later - 1; i >= 0 && match(s.values[i]); i-- {
		since = s.times[i]
		ok = true
	}
	return since, ok
}

// spansWithoutGrowth returns the spans within the given one in which a counter kept its value from sample to sample.
func (s *series) spansWithoutGrowth(within run.Span) (out []run.Span) {
	first := sort.Search(len(s.times), func(i int) bool { return s.times[i] >= within.Start })
	for i := first + 1; i < len(s.times) && s.times[i] <= within.End; i++ {
		if s.values[i] == s.values[i-1] {
			out = appendOrExtend(out, run.Span{Start: s.times[i-1], End: s.times[i]})
		}
	}
	return out
}

// appendOrExtend appends s to spans, or extends the last span if s begins where that one ends.
func appendOrExtend(spans []run.Span, s run.Span) []run.Span {
	if last := len(spans) - 1; last >= 0 && spans[last].End == s.Start {
		spans[last].End = s.End
		return spans
	}
	return append(spans, s)
}

func (s *series) mean(from, to int64) (float64, bool) {
	v := s.valuesIn(from, to)
	if len(v) == 0 {
		return 0, false
	}
	return sumOf(v) / float64(len(v)), true
}

// meanOfSeconds returns the mean of a gauge whose samples each describe the second around them, and the seconds that
// they cover. Each sample counts as much as it overlaps the span, so that a short baseline does not get the values of
// the slowdown after it. s may be nil.
func (s *series) meanOfSeconds(within run.Span) (mean, seconds float64) {
	if s == nil {
		return 0, 0
	}

	const halfSecond = int64(500e6)
	sum := 0.0
	first := sort.Search(len(s.times), func(i int) bool { return s.times[i] > within.Start-halfSecond })
	for i := first; i < len(s.times) && s.times[i] < within.End+halfSecond; i++ {
		weight := float64(within.Overlap(run.Span{Start: s.times[i], End: s.times[i]}.Widen(halfSecond))) / 1e9
		sum += weight * s.values[i]
		seconds += weight
	}
	return safeDiv(sum, seconds), seconds
}

func sumOf(v []float64) (sum float64) {
	for _, x := range v {
		sum += x
	}
	return sum
}

// median returns the median of v, or 0 if v is empty.
func median(v []float64) float64 {
	if len(v) == 0 {
		return 0
	}
	return stats.UpperQuantile(v, 0.5)
}

func average(v []float64) float64 { return sumOf(v) / float64(max(len(v), 1)) }

// safeDiv returns a / b, or 0 if b is not positive.
func safeDiv(a, b float64) float64 {
	if b <= 0 {
		return 0
	}
	return a / b
}
