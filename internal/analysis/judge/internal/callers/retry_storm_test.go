package callers

import (
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/run"
)

func TestCounterRateSkipsAResetAndUnsampledTime(t *testing.T) {
	rate := counterRate{period: run.Span{End: 100}}
	sink := newCounterSink([]*counterRate{&rate})
	for i, v := range []float64{500, 530, 0, 0} {
		sink(int64(10+10*i), v)
	}
	judgetest.AssertEqual(t, "mean", rate.mean(), 1.5)
}

func TestFaultOfLessThanASecondShowsNoTrendInCPUUse(t *testing.T) {
	for length, want := range map[int64]bool{s: true, s - 2: false} {
		r := newNodeCPURates(0, run.Span{End: length})
		r.onset.add(run.Span{End: s}, 1e9)
		r.secondHalf.add(run.Span{End: s}, 1e9)
		judgetest.AssertEqual(t, "peaked at once", r.use().peakedAtOnce, want)
	}
}
