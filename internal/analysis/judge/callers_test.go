package judge

import (
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestExpectationsOnCallersReportTheirMeasurementAndPosition(t *testing.T) {
	const storm, rose = "no retry storm", "during f1 http.error, the calls per request went from 1 to "
	const unit = "calls per request"
	for calls, want := range map[float64]run.Expectation{
		1:  {Text: "every call times out within 30s", Verdict: run.Pass, Why: "the longest wait was 7s"},
		3:  {Text: storm, Verdict: run.Pass, Why: rose + "3", Observed: new(3.0), Unit: unit},
		50: {Text: storm, Verdict: run.Fail, Why: rose + "50", Observed: new(50.0), Unit: unit, Since: 2 * s},
		0: {
			Text: storm, Verdict: run.Inconclusive, Reason: run.TooLittleData,
			Why: "no request fault hit calls of a service that were also sent before it",
		},
	} {
		j := newRetryRun(50, calls).judgement(t)
		j.rec.Plan.File = "shop.yaml"
		j.rec.Testbed.Waits = &run.WaitsData{Longest: []run.Wait{{Since: s, Until: 8 * s}, {Since: s, Until: 2 * s}}}
		x := parsedExpectationOf(t, want.Text)
		x.Line = 9

		got := j.evaluate(x)
		want.File, want.Line = "shop.yaml", 9
		judgetest.AssertEqual(t, want.Why, got, want)
	}
}

func TestRequestFaultWithoutFromSelectsAnyCaller(t *testing.T) {
	rec := judgetest.NewSmallRecord(t)
	rec.Plan.Faults = []plan.Fault{{Kind: plan.HTTPError, To: "web"}, {Kind: "process.kill", On: "n1"}}
	faults := make([]run.Fault, 2)
	addPlannedDetails(rec, faults)
	judgetest.AssertEqual(t, "selectors", []string{faults[0].Selector, faults[1].Selector},
		[]string{"any caller → web", "n1"})
}
