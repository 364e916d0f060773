package process

import (
	"math"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/stats"
)

func TestParetoPauseLengthsHaveTheRequestedMedian(t *testing.T) {
	b := BenchOf(fault.NewBench(fault.Bed{Seed: 7}, nil))
	const median = 40 * time.Millisecond
	d := fault.Dose{"length_ns": int64(median), "dist": "pareto"}
	draw, again := b.PauseLengthGenerator([]string{"n1"}), b.PauseLengthGenerator([]string{"n1"})
	var all []time.Duration
	for range 20_000 {
		x := draw(d)
		if y := again(d); x != y {
			t.Fatalf("drawn %v, then %v", x, y)
		}
		all = append(all, x)
	}
	if got := stats.Quantile(all, 0.5); !fault.WithinTolerance(got, median, 0.03, 0) {
		t.Errorf("median %v, want %v", got, median)
	}
	if got := stats.Quantile(all, 1); got > fault.ParetoMaxFactor*median*102/100 || got < 10*median {
		t.Errorf("longest %v, want up to %v", got, fault.ParetoMaxFactor*median)
	}
	if got, want := stats.Quantile(all,
		0.95), time.Duration(float64(median)*math.Pow(0.1, -1/fault.ParetoShape)); !fault.WithinTolerance(got,
		want, 0.06, 0) {
		t.Errorf("p95 %v, want %v", got, want)
	}
	d["dist"] = "constant"
	if got := draw(d); got != median {
		t.Errorf("constant: %v", got)
	}
}
