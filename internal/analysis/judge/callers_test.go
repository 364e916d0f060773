package judge

import (
	"testing"
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/interference"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestOnlyACallerThatWaitsBeyondTheLimitHasNoTimeout(t *testing.T) {
	const s = int64(time.Second)
	drop := run.Fault{Kind: "http.lose_reply", Start: 2 * s, End: 4 * s}
	waited := func(seconds int64) *run.WaitsData {
		return &run.WaitsData{Longest: []run.Wait{{Since: 3 * s, Until: (3 + seconds) * s}}}
	}
	for _, tt := range []struct {
		name   string
		faults []run.Fault
		waits  *run.WaitsData
		want   run.Verdict
	}{
		{"a long timeout", []run.Fault{drop}, waited(29), run.Pass},
		{"no timeout", []run.Fault{drop}, waited(30), run.Fail},
		{"a kill closes connections", []run.Fault{drop, {Kind: "process.kill", End: 5 * s}}, waited(30), run.Fail},
		{"a power loss does not", []run.Fault{drop, {Kind: "power.loss", End: 5 * s}}, waited(30), run.Inconclusive},
		{"an earlier power loss", []run.Fault{drop, {Kind: "power.loss", End: s}}, waited(30), run.Fail},
		{"a power loss until the wait", []run.Fault{{Kind: "power.loss", End: 3 * s}}, waited(30), run.Inconclusive},
		{"a pause", []run.Fault{{Kind: "process.pause", Start: 33 * s, End: 35 * s}}, waited(30), run.Inconclusive},
		{"a later power loss", []run.Fault{{Kind: "power.loss", Start: 34 * s, End: 35 * s}}, waited(30), run.Fail},
		{"no node waited", []run.Fault{drop}, &run.WaitsData{}, run.Inconclusive},
		{"an interrupted run", []run.Fault{drop}, nil, run.Inconclusive},
	} {
		rec := &record{testbed: testbedEvents{waits: tt.waits}}
		e := rec.judgeCallTimeouts(tt.faults, 30*time.Second)
		if e.Verdict != tt.want || (e.Since == 3*s) != (tt.want == run.Fail) {
			t.Errorf("%s: %s since %d: %s; want %s", tt.name, e.Verdict, e.Since, e.Why, tt.want)
		}
	}
}

func TestCallerIsNotBlamedIfAStalledProxyMayHaveMissedItsTimeout(t *testing.T) {
	for stallEnd, want := range map[int64]run.Verdict{32 * s: run.Fail, 32900 * ms: run.Inconclusive} {
		rec := newSmallRecord(t)
		rec.plan.RecordCalls = true
		rec.testbed.waits = &run.WaitsData{Longest: []run.Wait{{Since: 3 * s, Until: 33 * s}}}
		stall := run.StallData{Span: run.Span{Start: 20 * s, End: stallEnd}, Kind: run.SupervisorStalled}
		rec.testbed.nodeStalls = []interference.NodeStall{stallOf("", stall)}
		if e := rec.judgeCallTimeouts(nil, 30*time.Second); e.Verdict != want {
			t.Errorf("a stall until %d: %s: %s; want %s", stallEnd, e.Verdict, e.Why, want)
		}
	}
}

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
