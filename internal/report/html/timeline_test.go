package html

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"brownout/internal/history"
)

func TestLatencyBucketsAreNarrowAndContiguous(t *testing.T) {
	for bucket := 1; bucket < bucketCount; bucket++ {
		start, end := bucketStart(bucket), bucketStart(bucket+1)
		if bucketOf(start) != bucket || (bucketOf(end-1) != bucket && bucket < bucketCount-1) {
			t.Fatalf("row %d begins at %d ns, which is in row %d; %d is in row %d", bucket, start, bucketOf(start),
				end-1, bucketOf(end-1))
		}
		if bucket > 1<<bucketBits && float64(end-start) > 0.016*float64(start) {
			t.Fatalf("row %d is %d ns wide at %d", bucket, end-start, start)
		}
	}
	if got := bucketOf(math.MaxInt64); got != bucketCount-1 {
		t.Errorf("the longest time is in row %d of %d", got, bucketCount)
	}
}

// TestDownsamplingAChartKeepsOperationCountsAndLatencyQuantiles compares a timeline's counts and quantiles with the
// exact values, for runs that are shorter and longer than its initial slices cover.
func TestDownsamplingAChartKeepsOperationCountsAndLatencyQuantiles(t *testing.T) {
	for _, length := range []int64{50e6, 20e9, 3600e9} {
		line := newTimeline()
		const n = 20_000
		var times []int64
		for i := range int64(n) {
			took := 1000 + i*i%9_000_000
			times = append(times, took)
			op := history.Op{
				Kind: history.Kind(fmt.Sprint("op", i%(maxKinds+3))), Due: i * length / n,
				Outcome: history.OK,
			}
			op.Return = op.Due + took
			if i%100 == 0 {
				op.Outcome = history.Unknown
			}
			line.add(&op)
		}
		line.finish()
		if len(line.slices) > maxDrawnSlices {
			t.Errorf("%d ns: %d slices", length, len(line.slices))
		}
		var sum opCounts
		for i := range line.slices {
			sum.merge(&line.slices[i][0])
		}
		if sum.due != n || sum.unknown != n/100 || sum.completed != n-n/100 {
			t.Errorf("%d ns: %d due, %d unknown, %d done", length, sum.due, sum.unknown, sum.completed)
		}
		slices.Sort(times)
		for _, q := range []float64{0.5, 0.99, 1} {
			want := float64(times[int(math.Ceil(q*n))-1])
			if got := sum.quantile(q); math.Abs(got-want) > 0.01*want {
				t.Errorf("%d ns: quantile %v is %v, want %v", length, q, got, want)
			}
		}
	}
	var none opCounts
	if got := none.quantile(0.5); !math.IsNaN(got) {
		t.Errorf("the median of nothing is %v", got)
	}
}
