package judge

import (
	"testing"
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// newTwoPhaseJudgement returns the judgement of a run without faults, and the parsed form of its only expectation. The
// run has a baseline up to 10 s and a recovery phase up to 20 s. Every 100 ms a put is due, which takes 1 ms unless
// edit changes it.
func newTwoPhaseJudgement(t *testing.T, text string, edit func(*history.Op)) (*judgement, record.Expectation) {
	t.Helper()
	var ops []history.Op
	for due := int64(0); due < 20*s; due += 100 * ms {
		o := judgetest.AckedPut(due, due, due+ms)
		o.ID = int64(len(ops) + 1)
		if edit != nil {
			edit(&o)
		}
		ops = append(ops, o)
	}
	rec := judgetest.NewBareRecord(t, ops...)
	rec.Plan.File = "scenario.yaml"
	rec.Plan.Load.Clients = 4
	rec.Plan.Phases = []plan.Phase{{Name: "recovery", End: 20 * time.Second}}
	rec.Plan.Expect = []plan.Expectation{{Text: text, Line: 7}}
	rec.Expectations = record.ParseExpectations(&rec.Plan)
	rec.Testbed.Load = &run.LoadData{MinStallNS: ms}
	phases := []run.Phase{{Name: "baseline", End: 10 * s}, {Name: "recovery", Start: 10 * s, End: 20 * s}}
	return &judgement{rec: rec, res: &run.Result{Phases: phases}}, rec.Expectations[0]
}

func phaseBetween(name string, start, end int64) run.Phase {
	return run.Phase{Name: name, Start: start, End: end}
}

// newSmallJudgement returns the judgement of a run without faults: a baseline until 4 s, and a recovery until 8 s.
func newSmallJudgement(rec *record.Record) *judgement {
	phases := []run.Phase{{Name: "baseline", End: 4 * s}, {Name: "recovery", Start: 4 * s, End: 8 * s}}
	return &judgement{rec: rec, res: &run.Result{Phases: phases}}
}

func parsedExpectationOf(t *testing.T, text string) record.Expectation {
	t.Helper()
	sentence, err := expect.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return record.Expectation{Expectation: plan.Expectation{Text: text}, Expression: sentence}
}
