package expect

import (
	"testing"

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
	bucket := func(low, high float64) metric.Reading {
		return metric.Reading{Value: (low + high) / 2, Low: low, High: high, N: 1000, What: "fsyncs"}
	}
	fast := bucket(1e6, 2e6)
	slow := bucket(8e6, 16e6) // This is between 4 and 16 times as slow as fast.
	for _, tt := range []struct {
		expectation string
		baseline    metric.Reading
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
		source.Series = func(_ metric.Series, spans []metric.Span) metric.Reading {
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

func TestFailsUnknownErrorsAndAbortsEachCountMatchingOperations(t *testing.T) {
	source := newFakeSource()
	source.Count = func(metric.Ops, []metric.Span) metric.Counts {
		return metric.Counts{OK: 1000, Fail: 1, Unknown: 2, Late: 4, Aborts: 8}
	}
	for name, want := range map[string]float64{"fails": 1, "unknown": 2, "errors": 7, "aborts": 8} {
		got := parseAndEval(t, name+" during f1 = 0", source)
		if got.Verdict != run.Fail || got.Observed == nil || *got.Observed != want {
			t.Errorf("%s: got %s (%s), want a failure with %g operations", name, got.Verdict, got.Why, want)
		}
	}
}
