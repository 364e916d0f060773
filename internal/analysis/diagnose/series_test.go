package diagnose

import (
	"math"
	"testing"

	"brownout/internal/run"
)

func TestTimeSeriesHandlesLateSamplesCounterResetsAndDelayedProbes(t *testing.T) {
	type samples struct {
		times  []int64
		values []float64
	}
	for _, tt := range []struct {
		name     string
		line     series
		in, want samples
	}{
		{
			"duplicate and late samples are ignored",
			series{},
			samples{[]int64{5, 5, 4, 6}, []float64{1, 2, 3, 4}},
			samples{[]int64{5, 6}, []float64{1, 4}},
		},
		{
			"a counter grows from 0, and keeps growing after a reset",
			series{isCounter: true},
			samples{[]int64{0, 1, 2, 3, 4}, []float64{100, 110, 110, 3, 5}},
			samples{[]int64{0, 1, 2, 3, 4}, []float64{0, 10, 10, 13, 15}},
		},
		{
			"a sample closer than the resolution is replaced by the next",
			series{resolution: 10},
			samples{[]int64{0, 5, 10, 15, 30}, []float64{1, 2, 3, 4, 5}},
			samples{[]int64{0, 10, 30}, []float64{1, 3, 5}},
		},
		{
			"a delayed probe fills the time in which it was in flight",
			series{isProbeDelay: true},
			samples{[]int64{0, 450e6}, []float64{1, 250e6}},
			samples{[]int64{0, 200e6, 300e6, 450e6}, []float64{1, 250e6, 250e6, 250e6}},
		},
		{
			"a thinned series of probes is not filled",
			series{isProbeDelay: true, resolution: 1},
			samples{[]int64{0, 450e6}, []float64{1, 250e6}},
			samples{[]int64{0, 450e6}, []float64{1, 250e6}},
		},
		{
			"another gauge is not filled",
			series{},
			samples{[]int64{0, 450e6}, []float64{1, 250e6}},
			samples{[]int64{0, 450e6}, []float64{1, 250e6}},
		},
	} {
		for i, at := range tt.in.times {
			tt.line.add(at, tt.in.values[i])
		}
		assertEqual(t, tt.name, samples{tt.line.times, tt.line.values}, tt.want)
	}
}

// valueOrNaN returns v if it is known, and NaN otherwise.
func valueOrNaN(v float64, known bool) float64 {
	if !known {
		return math.NaN()
	}
	return v
}

// counterWithGap has samples at 1 s, 2 s, 5 s, 9 s and 10 s. Only the gap before 9 s is too long to interpolate.
var counterWithGap = &series{times: []int64{1e9, 2e9, 5e9, 9e9, 10e9}, values: []float64{0, 10, 40, 50, 70}}

func TestCounterIsInterpolatedOnlyAcrossShortGaps(t *testing.T) {
	unknown := math.NaN()
	for _, tt := range []struct {
		name string
		at   int64
		want float64
	}{
		{"before the first sample", 5e8, unknown},
		{"at the first sample", 1e9, 0},
		{"between two samples", 15e8, 5},
		{"in the longest gap allowed", 3e9, 20},
		{"in a longer gap", 6e9, unknown},
		{"at the sample after that gap", 9e9, 50},
		{"after the last sample", 11e9, unknown},
	} {
		assertEqual(t, tt.name, valueOrNaN(counterWithGap.valueAt(tt.at)), tt.want)
	}
}

func TestCounterGrowthIsNotExtrapolatedBeyondSamples(t *testing.T) {
	unknown := math.NaN()
	for _, tt := range []struct {
		name         string
		line         *series
		span         run.Span
		growth, rate float64
	}{
		{"no series", nil, secs(1, 2), unknown, unknown},
		{"no samples", &series{}, secs(1, 2), unknown, unknown},
		{"between samples", counterWithGap, secs(1.5, 3), 15, 10e-9},
		{"starts before the first sample", counterWithGap, secs(0, 2), 10, 10e-9},
		{"ends soon after the last sample", counterWithGap, secs(9, 12), 20, 20e-9},
		{"ends long after the last sample", counterWithGap, secs(9, 13), unknown, 20e-9},
		{"starts at the last sample", counterWithGap, secs(10, 11), unknown, unknown},
		{"starts in a long gap", counterWithGap, secs(6, 10), unknown, unknown},
		{"ends in a long gap", counterWithGap, secs(2, 6), unknown, unknown},
		{"empty span", counterWithGap, secs(2, 2), unknown, unknown},
	} {
		assertEqual(t, tt.name+": growth", valueOrNaN(tt.line.growth(tt.span.Start, tt.span.End)), tt.growth)
		assertEqual(t, tt.name+": rate", valueOrNaN(tt.line.rate(tt.span.Start, tt.span.End)), tt.rate)
	}
}

func TestTypicalStallLengthWeightsEachStallByItsLength(t *testing.T) {
	twoStalls := seriesEvery(10, 0, 10, 20, 25, 25, 30) // a stall of 25 ns, and one of 5 ns
	for _, tt := range []struct {
		name string
		line *series
		span run.Span
		want float64
	}{
		{"no series", nil, run.Span{Start: 0, End: 50}, 0},
		{"both stalls", twoStalls, run.Span{Start: 0, End: 99}, (25*25 + 5*5) / 30.0},
		{"the span starts in the first stall", twoStalls, run.Span{Start: 10, End: 50}, (15*15 + 5*5) / 20.0},
		{"the span ends in the first stall", twoStalls, run.Span{Start: 0, End: 20}, 20},
		{"a stall of 90 % of an interval continues", seriesEvery(10, 0, 9, 10), run.Span{Start: 0, End: 20}, 10},
		{"a stall of 80 % of an interval has ended", seriesEvery(10, 0, 8, 10), run.Span{Start: 0, End: 20}, (8*8 + 2*2) / 10.0},
	} {
		assertEqual(t, tt.name, tt.line.typicalStallLength(tt.span.Start, tt.span.End), tt.want)
	}
}

func TestGaugeMeanIncludesStartAndExcludesEnd(t *testing.T) {
	line := seriesEvery(10, 1, 2, 4, 8)
	assertEqual(t, "two samples", valueOrNaN(line.mean(10, 30)), 3)
	assertEqual(t, "no samples", valueOrNaN(line.mean(11, 19)), math.NaN())
	_, known := line.mean(11, 19)
	assertEqual(t, "known without samples", known, false)
	assertEqual(t, "median of nothing", median(nil), 0)
}

func TestPositiveSpansOfGaugeOverlapTheGivenSpan(t *testing.T) {
	s := seriesEvery(1e9, 1, 1, 1, 0, 1, 1)
	for within, want := range map[run.Span][]run.Span{
		secs(-1, 9):    {secs(0, 2), secs(3, 5)},
		secs(1, 4):     {secs(1, 2), secs(3, 4)},
		secs(1.5, 3.5): {secs(1, 2), secs(3, 4)},
		secs(2, 3):     nil,
	} {
		assertEqual(t, "spans", s.positiveSpans(within), want)
	}
}

func TestSpansWithoutGrowthOfCounterLieInsideTheGivenSpan(t *testing.T) {
	s := counterBySecond(0, 0, 1, 0, 0)
	for within, want := range map[run.Span][]run.Span{
		secs(-1, 9):    {secs(0, 2), secs(3, 5)},
		secs(1, 4):     {secs(1, 2), secs(3, 4)},
		secs(1.5, 3.5): nil,
	} {
		assertEqual(t, "spans", s.spansWithoutGrowth(within), want)
	}
}

func TestCounterRateIsUnknownOutsideItsSamples(t *testing.T) {
	rate, ok := counterBySecond(5, 5).rate(2e9, 3e9)
	assertEqual(t, "rate", rate, 0)
	assertEqual(t, "known", ok, false)
}

func TestMatchesSinceReturnsTheStartOfAnUnbrokenSeriesOfSamples(t *testing.T) {
	s := seriesEvery(1e9, 1, 0, 1, 1, 0)
	for at, want := range map[int64]int64{-1e9: -1, 0: 0, 1.5e9: -1, 2e9: 2e9, 3.5e9: 2e9, 4e9: -1} {
		since, ok := s.matchesSince(at, func(v float64) bool { return v > 0 })
		assertEqual(t, formatNS(float64(at)), []any{since, ok}, []any{max(want, 0), want >= 0})
	}
}

func TestUnknownGrowthIsZero(t *testing.T) {
	grown, isKnown := counterBySecond(5, 5).growth(1e9, 60e9)
	assertEqual(t, "known after the last sample", isKnown, false)
	assertEqual(t, "growth", grown, 0.0)
}
