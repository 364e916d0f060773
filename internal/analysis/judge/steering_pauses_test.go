package judge

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// steeredJudgement returns a steered run with a steady baseline until 4 s, a heal at that time, and then these requests.
func steeredJudgement(t *testing.T, afterHeal ...history.Op) *judgement {
	j := newSmallJudgement(judgetest.NewSmallRecord(t,
		slices.Concat(judgetest.OkPutsEvery10ms(0, 4*s, ms), afterHeal)...))
	j.rec.Plan.Load.Tool = &plan.Tool{TimeLimit: time.Minute}
	j.res.Phases[0] = loadmetrics.WithMetrics(j.rec, j.res.Phases[0])
	j.res.Faults = []run.Fault{{ID: "f1", Start: 3 * s, End: 4 * s, Recovery: -1}}
	return j
}

func TestPauseOfATestIsNotBlamedOnTheStore(t *testing.T) {
	type ops = []history.Op
	const recovers, keepsUp = "time_to_recover(f1) < 2s", "throughput in recovery > 90% of baseline"
	pausing := func(pause int64) ops {
		return append(judgetest.OkPutsEvery10ms(4*s, 5*s, 10*ms), judgetest.OkPutsEvery10ms(5*s+pause, 8*s, ms)...)
	}

	for _, tt := range []struct {
		name, expect string
		verdict      run.Verdict
		afterHeal    ops
		isExcused    bool
	}{
		{"a late, fast request", recovers, run.Fail, ops{judgetest.AckedPutOp(7*s, 7*s+2*ms)}, true},
		{"a late, slow request", recovers, run.Fail, ops{judgetest.AckedPutOp(7*s, 7*s+3*ms)}, false},
		{"a late failure", recovers, run.Fail, ops{judgetest.FailedOpAt(history.Put, 7*s, "refused")}, false},
		{"slow within the limit", recovers, run.Fail, ops{judgetest.AckedPutOp(5*s, 6*s)}, true},
		{"recovered", recovers, run.Pass, nil, false},
		{"no pause", keepsUp, run.Fail, pausing(200 * ms), false},
		{"a pause", keepsUp, run.Fail, pausing(201 * ms), true},
		{"met despite a pause", keepsUp, run.Pass, pausing(s), false},
		{"latency", "p50 in recovery < 1ms", run.Fail, pausing(s), false},
	} {
		j := steeredJudgement(t, tt.afterHeal...)
		p := parsedExpectationOf(t, tt.expect)
		judgetest.AssertEqual(t, tt.name, j.findPauseOfTest(p, tt.verdict).Why != "", tt.isExcused)

		j.rec.Plan.Load.Tool = nil
		judgetest.AssertEqual(t, tt.name+", not steered", j.findPauseOfTest(p, tt.verdict).Why, "")
	}
}

func TestBadRecoveryOfASteeredRunNeedsALateFailure(t *testing.T) {
	for _, tt := range []struct {
		name                string
		failedAt            int64
		isSteered, nodeDown bool
		isUnknown           bool
	}{
		{"an early failure", 5900 * ms, true, false, true},
		{"a late failure", 6100 * ms, true, false, false},
		{"after the end", 8 * s, true, false, true},
		{"a failed node", 5 * s, true, true, false},
		{"not steered", 5 * s, false, false, false},
	} {
		j := steeredJudgement(t, judgetest.FailedOpAt(history.Put, tt.failedAt, "refused"))
		j.res.Recovery = &run.Recovery{Class: run.Unavailable, Start: 4 * s, End: 8 * s}
		if !tt.isSteered {
			j.rec.Plan.Load.Tool = nil
		}
		if tt.nodeDown {
			j.rec.FailedNodes = []run.FailedNode{{Node: "n1"}}
		}

		j.decideVerdict()
		judgetest.AssertEqual(t, tt.name, j.res.Recovery.Class == run.RecoveryUnknown, tt.isUnknown)
	}
}

func TestLaterRequestOfATestMeetsOnlyABriefPause(t *testing.T) {
	for _, tt := range []struct {
		timeLimit time.Duration
		length    int64
		isMet     bool
	}{{time.Minute, minTestPause, true}, {time.Minute, minTestPause + 1, false}, {0, s, true}} {
		rec := judgetest.NewSmallRecord(t, judgetest.AckedPutOp(7*s, 7*s+ms))
		rec.Plan.Load.Tool = &plan.Tool{TimeLimit: tt.timeLimit}
		faults := []run.Fault{{Kind: "process.pause", Provider: "freezer", Start: s, End: s + tt.length}}
		countInstantFaultOverlaps(rec, faults)
		judgetest.AssertEqual(t, fmt.Sprint(tt), faults[0].Overlap > 0, tt.isMet)
	}
}
