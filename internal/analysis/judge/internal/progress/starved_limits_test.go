package progress

import (
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestCPUStarvedIntervalsExplainAnOutageOnlyIfMostWritesTimedOut(t *testing.T) {
	read := judgetest.OkPutAt(3*s, ms)
	read.Kind = history.Get
	for _, tt := range []struct {
		name   string
		ops    []history.Op
		period run.Span // The testbed is starved from 2 s to 4 s.
		want   int64
	}{
		{"most writes time out", judgetest.PutsWithTimeouts(3*s, 3, 2), run.Span{Start: 0, End: 8 * s}, 2 * s},
		{"half of the writes time out", judgetest.PutsWithTimeouts(3*s, 4, 2), run.Span{Start: 0, End: 8 * s}, 0},
		{
			"reads do not count", append(judgetest.PutsWithTimeouts(3*s, 3, 2), read),
			run.Span{Start: 0, End: 8 * s},
			2 * s,
		},
		{
			"earlier writes do not count", append(judgetest.PutsWithTimeouts(3*s, 3, 2), judgetest.OkPutAt(s, 2*s)),
			run.Span{Start: 0, End: 8 * s},
			2 * s,
		},
		{
			"the period starts during the starvation", judgetest.PutsWithTimeouts(3*s, 3, 2),
			run.Span{Start: 3 * s, End: 8 * s},
			s,
		},
	} {
		rec := judgetest.AddHostPhase(judgetest.NewSmallRecord(t, tt.ops...),
			judgetest.CPUIntervalWithUse(2*s, 4*s, judgetest.SaturatedByTestbed))
		judgetest.AssertEqual(t, tt.name, rec.NewModel(LossesThatBlockWrites(rec, tt.period)).LostTime(tt.period),
			tt.want)
	}
}

func TestBaselineIsCPUStarvedOnlyIfOverATenthOfItsOperationsTimedOut(t *testing.T) {
	find := func(timeouts int, phase string) string {
		rec := judgetest.NewSmallRecord(t, judgetest.PutsWithTimeouts(3*s, 10, timeouts)...)
		judgetest.AddHostPhase(rec, judgetest.CPUIntervalWithUse(2*s, 4*s, run.CPUUse{Testbed: 0.5, Stolen: 0.25}))
		_, why := FindStarvationInBaseline(rec, []run.Phase{{Name: phase, End: 4 * s}})
		return why
	}
	judgetest.AssertEqual(t, "two timeouts", find(2, "baseline"),
		"the CPUs were saturated, 50 % by brownout itself, for 2s at 2s, and 20 % of the baseline's operations timed out")
	judgetest.AssertEqual(t, "one timeout", find(1, "baseline"), "")
	judgetest.AssertEqual(t, "no baseline", find(2, "warmup"), "")
}

func TestCPUStarvationExplainsAnUnverifiedFaultOnlyIfCloseInTime(t *testing.T) {
	for _, tt := range []struct {
		name  string
		fault run.Fault
		want  bool
	}{
		{"an unverified fault just after the timeouts", run.Fault{Start: 3500 * ms, End: 5 * s}, true},
		{"an unverified fault much later", run.Fault{Start: 6 * s, End: 7 * s}, false},
		{"a verified fault", run.Fault{Start: 3500 * ms, End: 5 * s, Bit: run.EffectVerified}, false},
		{"a fault that was never active", run.Fault{Start: 3 * s, End: 3 * s}, false},
	} {
		rec := judgetest.NewSmallRecord(t, judgetest.PutsWithTimeouts(3*s, 2, 2)...)
		judgetest.AddHostPhase(rec, judgetest.CPUIntervalWithUse(2*s, 4*s, judgetest.SaturatedByTestbed))
		_, got := FindStarvationAtUnverifiedFault(rec, []run.Fault{tt.fault})
		judgetest.AssertEqual(t, tt.name, got != "", tt.want)
	}
}
