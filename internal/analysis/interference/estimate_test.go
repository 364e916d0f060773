package interference

import (
	"math"
	"testing"

	"brownout/internal/run"
)

func TestRatioIsBoundedBothWays(t *testing.T) {
	latency := func(measured, quiet, level float64) Estimate {
		return Estimate{Measured: measured, Quiet: quiet, Level: level}
	}
	rate := func(measured, quiet float64) Estimate {
		return Estimate{Measured: measured, Quiet: quiet, IsRate: true}
	}
	for _, tt := range []struct {
		name           string
		own, reference Estimate
		want           [2]float64
	}{
		{"a quiet host", latency(6, 6, 0), latency(2, 2, 0), [2]float64{3, 3}},
		{"noise in the period", latency(6, 2, 4), latency(2, 2, 0), [2]float64{1, 3}},
		{"noise in the baseline", latency(6, 6, 0), latency(3, 1, 2), [2]float64{2, 6}},
		{"steady noise and a harmless fault", latency(9, 1, 8), latency(9, 1, 8), [2]float64{1, 1}},
		{"the same in a tail", latency(9, 1, 0), latency(9, 1, 0), [2]float64{1.0 / 9, 9}},
		{"half as much noise as in the baseline", latency(9, 1, 4), latency(9, 1, 8), [2]float64{1, 5}},
		{"steady noise hides a delay", latency(13, 5, 8), latency(9, 1, 8), [2]float64{1, 5}},
		{"a queue says nothing about the baseline", latency(50, 3, 1), latency(2, 1, 1), [2]float64{1.5, 49}},
		{"a stalled baseline", latency(6, 6, 0), latency(3, 0, 9), [2]float64{2, math.Inf(1)}},
		{"both are stalled", latency(6, 0, 9), latency(3, 0, 9), [2]float64{0, math.Inf(1)}},
		{"rates", rate(50, 80), rate(100, 200), [2]float64{0.25, 0.8}},
		{"nothing completed", rate(0, 0), rate(100, 200), [2]float64{0, 0}},
	} {
		low, high := tt.own.RangeRelativeTo(tt.reference)
		assertEqual(t, tt.name, [2]float64{low, high}, tt.want)
	}

	assertEqual(t, "dilution of latencies", Dilution(latency(4, 1, 0), latency(5, 3, 0)), 2)
	assertEqual(t, "dilution of rates", Dilution(rate(100, 400), rate(100, 400)), 4)
	assertEqual(t, "the largest dilution", Dilution(latency(4, 0, 0), latency(4, 0, 0)), 10)
	assertEqual(t, "a narrow range", IsWide(rate(85, 100).Range()), false)
	assertEqual(t, "a wide range", IsWide(latency(100, 84, 0).Range()), true)
}

func TestLevelIsTheMeanDelayOfATypicalRequest(t *testing.T) {
	m := New([]Loss{steady(Cost{Share: 0.2, Typical: ms}), stallOf(Disk, 0, 100)}, openLoop())
	period := []run.Span{spanOf(0, 1000)}
	assertEqual(t, "median", m.Correct(period, 0.5).Level(), (4+1+5)*ms)
	assertEqual(t, "tail", m.Correct(period, 0.9).Level(), 0)
}
