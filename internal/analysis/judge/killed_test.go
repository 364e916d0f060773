package judge

import (
	"math"
	"slices"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestPhasesAndFaultsOfAKilledRunEndAtTheLastRecordedTime(t *testing.T) {
	for phase, killedAt := range map[string]int64{"baseline": 2500 * ms, "fault": 6500 * ms, "recovery": 9500 * ms} {
		st := newHealthyRun()
		st.events = slices.DeleteFunc(st.events, func(e run.Event) bool { return e.T > killedAt })
		st.ops = slices.DeleteFunc(st.ops, func(o history.Op) bool { return o.Return > killedAt })
		wantEnd := st.ops[len(st.ops)-1].Return
		st.ops = append(st.ops, history.Op{ // a planned write that may have been sent, with estimated times
			ID: 9000, Client: 1 << 30, Key: "k0", Kind: history.Put, Value: new("v9000"), Outcome: history.Unknown,
			Due: killedAt + 100*ms, Call: killedAt + 100*ms, Return: killedAt + s,
		})
		res := mustJudge(t, st.files(t))
		last := res.Phases[len(res.Phases)-1]
		if last.Name != phase || last.End != wantEnd || math.Abs(last.Ops[loadmetrics.AllKinds].Rate-50) > 2 {
			t.Errorf("last phase %+v, want %s until %d at 50/s", last, phase, wantEnd)
		}
		if phase == "fault" && (res.Faults[0].End != wantEnd || math.Abs(res.Periods[0].Ops.Rate-50) > 2) {
			t.Errorf("fault until %d at %.1f/s, want until %d at 50/s", res.Faults[0].End, res.Periods[0].Ops.Rate,
				wantEnd)
		}
		judgetest.AssertEqual(t, "verdict", res.Verdict, run.Inconclusive)
	}
}

func TestRunCountsAsKilledOnlyIfItsEventsEndWhileTheLoadIsRunning(t *testing.T) {
	for _, tt := range []struct {
		name   string
		events []run.Event
		want   bool
	}{
		{"load never started", nil, false},
		{"load still running", []run.Event{{Type: run.LoadStarted}}, true},
		{"load ended", []run.Event{{Type: run.LoadStarted}, {Type: run.LoadEnded}}, false},
		{"run ended during the load", []run.Event{{Type: run.LoadStarted}, {Type: run.RunEnded}}, false},
	} {
		rec := judgetest.NewBareRecord(t)
		rec.Events = tt.events
		judgetest.AssertEqual(t, tt.name, rec.WasKilled(), tt.want)
	}
}

func TestLastRecordedTimeOfAKilledRunIgnoresEstimatedTimes(t *testing.T) {
	inFlight := func(call int64) history.Op { return judgetest.OpSentWhenDue(history.Put, history.Unknown, call, 9*s) }
	planned := inFlight(6 * s)
	planned.Node = ""
	for _, tt := range []struct {
		name string
		op   history.Op
		want int64 // the latest event is at 5 s
	}{
		{"return before the latest event", judgetest.AckedPut(s, s, 2*s), 5 * s},
		{"return after the latest event", judgetest.AckedPut(s, s, 7*s), 7 * s},
		{"failure after the latest event", judgetest.OpSentWhenDue(history.Put, history.Fail, s, 7*s), 7 * s},
		{"operation in flight since before the latest event", inFlight(4 * s), 5 * s},
		{"operation in flight since after the latest event", inFlight(6 * s), 6 * s},
		{"planned write that may have been sent", planned, 5 * s},
	} {
		rec := judgetest.NewBareRecord(t, tt.op)
		rec.Events = []run.Event{{T: 5 * s}, {T: 3 * s}}
		judgetest.AssertEqual(t, tt.name, rec.LastRecordedTime(), tt.want)
	}
}
