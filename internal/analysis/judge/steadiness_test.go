package judge

import (
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestBaselineThatEndsWithItsLastReplyIsLongEnough(t *testing.T) {
	var ops []history.Op
	for due := int64(0); due < s; due += 10 * ms {
		ops = append(ops, history.Op{Kind: history.Put, Outcome: history.OK, Due: due, Call: due, Return: due + ms})
	}

	for end, wantSteady := range map[int64]bool{1000 * ms: true, 991 * ms: true, 900 * ms: false} {
		res := &run.Result{Phases: []run.Phase{{Name: "baseline", Start: 1, End: end}}}
		j := &judgement{rec: judgetest.NewSmallRecord(t, ops...), res: res}
		if why := j.unsteadyBaselineReason(); (why == "") != wantSteady {
			t.Errorf("a baseline of %d ms: reason %q, want steady = %t", end/ms, why, wantSteady)
		}
	}
}

func TestBaselineIsNotUnsteadyBecauseSummariesSpanItsEdges(t *testing.T) {
	var ops []history.Op
	for number := 1; number <= 4; number++ {
		ops = append(ops, summaryOps(number, 40, judgetest.OkPutAt(0, ms))...)
	}
	rec := judgetest.NewSmallRecord(t, ops...)
	rec.Testbed.Tool = &run.Tool{Source: run.FromIntervals}

	j := &judgement{rec: rec, res: &run.Result{Phases: []run.Phase{{Name: "baseline", Start: s, End: 2 * s}}}}
	judgetest.AssertEqual(t, "reason", j.unsteadyBaselineReason(), "")
}
