package judge

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestPlannedLoadChangeIsVerifiedAgainstRecordedOperations(t *testing.T) {
	// The healthy run offers 50 operations per second, of which two thirds are puts.
	for name, c := range map[string]struct {
		change plan.LoadChange
		stall  []run.Span
		want   run.Bit
		why    string
	}{
		"as requested":                         {plan.LoadChange{Factor: 2}, nil, run.EffectVerified, "offered 50/s (requested 50/s)"},
		"rate as a share of the maximum":       {plan.LoadChange{OfMax: 0.5}, nil, run.EffectVerified, "within 0.0 %"},
		"fewer operations than requested":      {plan.LoadChange{Factor: 10}, nil, run.EffectAbsent, "offered 50/s (requested 250/s)"},
		"another operation mix than requested": {plan.LoadChange{Rate: 50, Mix: []plan.Share{{Kind: "put", P: 1}}}, nil, run.EffectAbsent, "put was 6"},
		"no hot key":                           {plan.LoadChange{Rate: 50, Dist: plan.HotDist, Hot: 0.9}, nil, run.EffectAbsent, "hot key was 20"},
		"late":                                 {plan.LoadChange{Rate: 50}, []run.Span{{Start: 6500 * ms, End: 7 * s}}, run.EffectAbsent, "from 6s"},
	} {
		st := newHealthyRun()
		st.plan.Load.Rate = 25
		st.plan.Load.Entries = []plan.LoadEntry{
			{ID: "l1", Name: "burst", Start: 5 * time.Second, End: 8 * time.Second, LoadChange: c.change},
		}
		st.plan.Expect = []plan.Expectation{{Text: "errors during burst = 0"}, {Text: "time_to_recover(l1) < 2s"}}
		for _, stall := range c.stall {
			st.event(run.LoadEnded).Data = run.Pack(run.LoadData{Stalls: c.stall})
			for i := stall.Start / (20 * ms); i < stall.End/(20*ms); i++ {
				st.ops[i].Call, st.ops[i].Return, st.ops[i].Client = stall.End, stall.End+ms, int(i)
			}
		}
		res := mustJudge(t, st.files(t))
		if e := res.LoadEntries[0]; e.Verified != c.want || !strings.Contains(e.Why, c.why) {
			t.Errorf("%s: %s, %s; want %s, %q", name, e.Verified, e.Why, c.want, c.why)
		}
		if want := map[run.Bit]run.Verdict{run.EffectVerified: run.Pass, run.EffectAbsent: run.Inconclusive}[c.want]; res.Verdict != want {
			t.Errorf("%s: %s, %s; want %s", name, res.Verdict, res.Why, want)
		}
	}
}
