package judge

import (
	"testing"
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestRetryStormNeedsAHighRateAndALargeIncrease(t *testing.T) {
	for _, tt := range []struct {
		name           string
		before, during float64 // requests in 10 s before the fault, and in its 2 s
		want           run.Verdict
	}{
		{"retries without a limit", 40, 400, run.Fail},
		{"three nested calls with three attempts each", 1000, 5400, run.Pass},
		{"exactly the lowest rate", 10, 200, run.Fail},
		{"a worker that polls for a rare job", 1, 100, run.Pass},
		{"no earlier request to compare with", 0, 5000, run.Inconclusive},
	} {
		f := run.Fault{
			Start: int64(10 * time.Second), End: int64(12 * time.Second),
			Measured: map[string]any{run.RequestsBeforeKey: tt.before, run.RequestsMatchedKey: tt.during},
		}
		if e := judgeRetryRates([]run.Fault{f}); e.Verdict != tt.want {
			t.Errorf("%s: %s: %s; want %s", tt.name, e.Verdict, e.Why, tt.want)
		}
	}
}

func TestExpectationsOnCallersReportTheirMeasurementAndPosition(t *testing.T) {
	fault := func(start int64, during float64) run.Fault {
		measured := map[string]any{run.RequestsBeforeKey: 100.0, run.RequestsMatchedKey: during}
		return run.Fault{ID: "f1", Kind: plan.HTTPError, Start: start, End: start + 2*s, Measured: measured}
	}
	const storm, timeout = "no retry storm", "every call times out within 30s"
	const rose = "during f1 http.error, the matching requests rose from 10/s to 500/s"
	const noMatch = "no request fault matched requests that were also sent before it"
	for _, tt := range []struct {
		text    string
		faults  []run.Fault
		verdict run.Verdict
		why     string
		since   int64
	}{
		{timeout, nil, run.Pass, "the longest wait was 7s", 0},
		{storm, []run.Fault{fault(10*s, 60), fault(10*s, 20)}, run.Pass, "the matching requests rose at most 3.0×", 0},
		{storm, []run.Fault{fault(10*s, 0)}, run.Pass, "the matching requests rose at most 0.0×", 0},
		{storm, []run.Fault{fault(10*s, 1000)}, run.Fail, rose, 10 * s},
		{storm, []run.Fault{fault(0, 1000)}, run.Inconclusive, noMatch, 0},
		{storm, []run.Fault{{Start: s, End: s, Measured: fault(0, 9).Measured}}, run.Inconclusive, noMatch, 0},
	} {
		j := newSmallJudgement(newSmallRecord(t))
		j.res.Faults = tt.faults
		j.rec.plan.File = "shop.yaml"
		j.rec.testbed.waits = &run.WaitsData{Longest: []run.Wait{{Since: s, Until: 8 * s}, {Since: s, Until: 2 * s}}}
		parsed, err := expect.Parse(tt.text)
		if err != nil {
			t.Fatal(err)
		}
		planned := plan.Expectation{Text: tt.text, Line: 9}
		got, _ := j.evaluateCallers(expectation{Expectation: planned, Expression: parsed})
		want := run.Expectation{
			Text: tt.text, File: "shop.yaml", Line: 9, Verdict: tt.verdict, Why: tt.why, Since: tt.since,
		}
		if tt.verdict == run.Inconclusive {
			want.Reason = run.TooLittleData
		}
		assertEqual(t, tt.why, got, want)
	}
}

func TestRequestFaultWithoutFromSelectsAnyCaller(t *testing.T) {
	rec := newSmallRecord(t)
	rec.plan.Faults = []plan.Fault{{Kind: plan.HTTPError, To: "web"}, {Kind: "process.kill", On: "n1"}}
	faults := make([]run.Fault, 2)
	rec.addPlannedDetails(faults)
	assertEqual(t, "selectors", []string{faults[0].Selector, faults[1].Selector}, []string{"any caller → web", "n1"})
}
