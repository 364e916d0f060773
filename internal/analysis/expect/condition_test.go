package expect

import (
	"math"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

func parseAndEval(t *testing.T, text string, source metric.Source) run.Expectation {
	t.Helper()
	s, err := Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return Eval(s, source)
}

func TestExpectationIsInconclusiveIfLimitLiesInsideHistogramBucket(t *testing.T) {
	bucket := func(low, high float64) metric.SeriesValue {
		return metric.SeriesValue{Value: (low + high) / 2, Low: low, High: high, N: 1000, What: "fsyncs"}
	}
	fast := bucket(1e6, 2e6)
	slow := bucket(8e6, 16e6) // This is between 4 and 16 times as slow as fast.
	for _, tt := range []struct {
		expectation string
		baseline    metric.SeriesValue
		want        run.Verdict
	}{
		{"p99(fsync) during f1 < 20ms", fast, run.Pass},
		{"p99(fsync) during f1 < 14ms", fast, run.Inconclusive},
		{"p99(fsync) during f1 < 10ms", fast, run.Inconclusive},
		{"p99(fsync) during f1 < 5ms", fast, run.Fail},
		{"p99(fsync) during f1 < 20x baseline", fast, run.Pass},
		{"p99(fsync) during f1 < 12x baseline", fast, run.Inconclusive},
		{"p99(fsync) during f1 < 5x baseline", fast, run.Inconclusive},
		{"p99(fsync) during f1 < 3x baseline", fast, run.Fail},
		{"p99(fsync) during f1 > 3x baseline", bucket(0, 0), run.Inconclusive},
	} {
		source := newFakeSource()
		source.Series = func(_ metric.Series, spans []run.Span) metric.SeriesValue {
			if spans[0].Start < 10*sec {
				return tt.baseline
			}
			return slow
		}
		if got := parseAndEval(t, tt.expectation, source); got.Verdict != tt.want {
			t.Errorf("%s: got %s (%s), want %s", tt.expectation, got.Verdict, got.Why, tt.want)
		}
	}
}

// The metrics "fails", "unknown" and "aborts" each count one outcome. "errors" counts failed, unknown and late
// operations.
func TestFailedUnknownAndAbortedOperationsAreCountedBySeparateMetrics(t *testing.T) {
	source := newFakeSource()
	source.Count = func(metric.Ops, []run.Span) metric.Counts {
		return metric.Counts{OK: 1000, Fail: 1, Unknown: 2, Late: 4, Aborts: 8}
	}
	for name, want := range map[string]float64{"fails": 1, "unknown": 2, "errors": 7, "aborts": 8} {
		got := parseAndEval(t, name+" during f1 = 0", source)
		if got.Verdict != run.Fail || got.Observed == nil || *got.Observed != want {
			t.Errorf("%s: got %s (%s), want a failure with %g operations", name, got.Verdict, got.Why, want)
		}
	}
}

// An outcome is the verdict of an expectation and its explanation.
type outcome struct {
	Verdict run.Verdict
	Reason  run.Reason
	Why     string
}

func passOutcome(why string) outcome { return outcome{run.Pass, "", why} }
func failOutcome(why string) outcome { return outcome{run.Fail, "", why} }
func inconclusiveOutcome(why string) outcome {
	return outcome{run.Inconclusive, run.TooLittleData, why}
}

func checkOutcome(t *testing.T, text string, source metric.Source, want outcome) {
	t.Helper()
	e := parseAndEval(t, text, source)
	if diff := cmp.Diff(want, outcome{e.Verdict, e.Reason, e.Why}); diff != "" {
		t.Errorf("%s (-want +got):\n%s", text, diff)
	}
}

// sourceWithReading returns a source in which every series and catch-up time has the given value and bounds.
func sourceWithReading(value, low, high float64) metric.Source {
	r := metric.SeriesValue{Value: value, Low: low, High: high, N: 9, Of: "n1", What: "samples"}
	source := newFakeSource()
	source.Series = func(metric.Series, []run.Span) metric.SeriesValue { return r }
	source.CatchUp = func(metric.Series, []metric.Fault) metric.SeriesValue { return r }
	return source
}

// If a value is only known to lie in a range, every value in that range must give the same verdict.
func TestExpectationIsInconclusiveIfTheMetricIsTooImpreciseToDecideIt(t *testing.T) {
	const (
		fsync = "max(fsync) 12ms on n1 during f1 (9 samples), limit "
		lag   = "max(lag) 12 on n1 during f1 (9 samples), limit "
		only  = "; but the data show only that it is "
		finer = "; target.disk: slowfs has finer buckets"
	)
	coarse := sourceWithReading(12e6, 8e6, 16e6)
	for _, tt := range []struct {
		text   string
		source metric.Source
		want   outcome
	}{
		{"max(fsync) during f1 > 8ms", coarse, passOutcome(fsync + "> 8ms")}, // A bucket excludes its lower bound.
		{"max(fsync) during f1 <= 16ms", coarse, passOutcome(fsync + "<= 16ms")},
		{"max(fsync) during f1 < 16ms", coarse, inconclusiveOutcome(fsync + "< 16ms" + only + "between 8ms and 16ms" + finer)},
		{
			"max(fsync) during f1 < 14ms", sourceWithReading(12e6, 8e6, 15e6),
			inconclusiveOutcome(fsync + "< 14ms" + only + "between 8ms and 15ms"),
		},
		{"max(lag) during f1 = 12", sourceWithReading(12, 8, 16), inconclusiveOutcome(lag + "= 12" + only + "between 8 and 16")},
		{"max(lag) during f1 = 12", sourceWithReading(12, 12, 12), passOutcome(lag + "= 12")},
		{
			"max(lag) during f1 < 99",
			sourceWithReading(12, 12, math.Inf(1)), inconclusiveOutcome(lag + "< 99" + only + "more than 12"),
		},
	} {
		checkOutcome(t, tt.text, tt.source, tt.want)
	}
}

func TestExplanationShowsTheLimitInTheUnitOfTheMetric(t *testing.T) {
	source := sourceWithReading(2048, 2048, 2048)
	checkOutcome(t, "max(memory) during f1 < 1MiB", source,
		passOutcome("max(memory) 2KiB on n1 during f1 (9 samples), limit < 1MiB"))
	checkOutcome(t, "rate(io.write_bytes) during f1 < 1KiB/s", source,
		failOutcome("rate(io.write_bytes) 2KiB/s on n1 during f1 (9 samples), limit < 1KiB/s"))
}

func TestComparisonWithAMissingShortOrZeroBaselineIsInconclusive(t *testing.T) {
	completing := func(n int64) metric.Source {
		source := newFakeSource()
		source.Completed = func(metric.Ops, []run.Span) int64 { return n }
		return source
	}
	// No operation is due in the fault phase of this run.
	nothingDue := newFakeSource()
	nothingDue.Count = func(_ metric.Ops, spans []run.Span) metric.Counts {
		if spans[0].Start == 10*sec {
			return metric.Counts{}
		}
		return metric.Counts{OK: 600}
	}
	noBaseline := newFakeSource()
	noBaseline.Phases = noBaseline.Phases[2:]
	shortBaseline := newFakeSource()
	shortBaseline.Phases[1].Start = 10*sec - sec/10
	for _, tt := range []struct {
		text   string
		source metric.Source
		want   outcome
	}{
		{"p50 during f1 < 2x baseline", noBaseline, inconclusiveOutcome("the run has no baseline")},
		{"p50 during f1 < 2x baseline", shortBaseline, inconclusiveOutcome("only 10 operations in baseline; p50 needs 20")},
		{"throughput during f1 > 0.5x baseline", completing(19), inconclusiveOutcome("only 19 operations in baseline")},
		{
			"throughput during f1 > 0.5x baseline", completing(20),
			passOutcome("throughput 2/s during f1 (n=20) vs 2.5/s in baseline (n=20): 0.8x, limit > 0.5x"),
		},
		{
			"throughput in recovery > 2x fault",
			completing(0), inconclusiveOutcome("throughput was 0 in fault: nothing to compare with"),
		},
		{
			"throughput in recovery > 2x fault", nothingDue,
			failOutcome("throughput 100/s in recovery (n=600) vs 90/s in fault (n=1800): 1.11x, limit > 2x"),
		},
		{
			"max(lag) during f1 < 2x baseline", sourceWithReading(0, 0, 0),
			inconclusiveOutcome("max(lag) was 0 on n1 in baseline (9 samples): nothing to compare with"),
		},
		{
			"max(lag) during f1 < 2x baseline", sourceWithReading(4, 4, 4),
			passOutcome("max(lag) 4 on n1 during f1 (9 samples) vs 4 on n1 in baseline (9 samples): 1x, limit < 2x"),
		},
	} {
		tt.source.Faults = tt.source.Faults[:1]
		checkOutcome(t, tt.text, tt.source, tt.want)
	}
}

// A metric of operations defaults to the fault phase, so it is inconclusive in such a run unless it names another
// period.
func TestLatencyExpectationMustNameAPeriodIfTheRunHasNoFaults(t *testing.T) {
	source := sourceWithReading(4, 4, 4)
	source.Phases = source.Phases[:2]
	checkOutcome(t, "time_to_recover(f1) < 2s", source,
		passOutcome("f1: back to baseline 1.5s after the heal, limit < 2s"))
	unverified := outcome{run.Inconclusive, run.FaultHadNoEffect, "f1 disk.delay had no verified effect"}
	source.Faults[0].Bit = run.EffectAbsent
	checkOutcome(t, "p50 < 1s", source, unverified)
	source.Faults = nil
	checkOutcome(t, "p50 < 1s", source, inconclusiveOutcome("the run has no such period (during faults)"))
	checkOutcome(t, "p50 in baseline < 1s", source, passOutcome("p50 2ms in baseline (n=800), limit < 1s"))
	checkOutcome(t, "max(lag) < 5", source, passOutcome("max(lag) 4 on n1 in run (9 samples), limit < 5"))
}

func TestLeaderChangeIsMentionedOnceAndOnlyForClientSideMetrics(t *testing.T) {
	source := sourceWithReading(4, 4, 4)
	repetition := source.Faults[1]
	repetition.ID = "f2.2"
	source.Faults = append(source.Faults, repetition)
	for text, want := range map[string]string{
		"p50 during f2 < 1s":       "p50 22ms during f2 (n=1000), limit < 1s (f2: n1 no longer leads)",
		"max(lag) during f2 < 5":   "max(lag) 4 on n1 during f2 (9 samples), limit < 5",
		"time_to_recover(f2) < 1s": "f2: back to baseline 500ms after the heal, limit < 1s",
	} {
		checkOutcome(t, text, source, passOutcome(want))
	}
}

// The run lasts for as long after the heal as the limit allows, so the limit is certainly missed.
func TestExpectationOnRecoveryTimeFailsIfTheStoreNeverRecovered(t *testing.T) {
	source := newFakeSource()
	source.Faults[0].Recovery = -1
	want := run.Expectation{
		Text: "time_to_recover(f1) < 16s", Verdict: run.Fail, Limit: new(16e9), Unit: "ns",
		Why: "f1 had not recovered when the run ended 16s after the heal, limit < 16s",
	}
	if diff := cmp.Diff(want, parseAndEval(t, want.Text, source)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
