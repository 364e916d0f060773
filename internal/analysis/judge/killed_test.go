package judge

import (
	"math"
	"slices"
	"testing"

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
		if last.Name != phase || last.End != wantEnd || math.Abs(last.Ops[allKinds].Rate-50) > 2 {
			t.Errorf("last phase %+v, want %s until %d at 50/s", last, phase, wantEnd)
		}
		if phase == "fault" && (res.Faults[0].End != wantEnd || math.Abs(res.Periods[0].Ops.Rate-50) > 2) {
			t.Errorf("fault until %d at %.1f/s, want until %d at 50/s", res.Faults[0].End, res.Periods[0].Ops.Rate,
				wantEnd)
		}
		assertEqual(t, "verdict", res.Verdict, run.Inconclusive)
	}
}
