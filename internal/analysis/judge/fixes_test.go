package judge

import (
	"math"
	"testing"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestRegainedFractionMeasuresHowMuchSlowdownAFixUndid(t *testing.T) {
	pace := func(p50, p99 int64, rate float64) *run.Pace {
		return &run.Pace{P50: p50, P99: p99, Throughput: rate, N: 500}
	}
	for _, tt := range []struct {
		name                string
		before, slow, fixed *run.Pace
		lost                string
		share               float64 // NaN if no fraction is expected
	}{
		{"the fix regains nearly all latency", pace(2*ms, 4*ms, 500), pace(22*ms, 90*ms, 500), pace(3*ms, 5*ms, 500), "p50", 0.95},
		{"the fix makes latency worse", pace(2*ms, 4*ms, 500), pace(22*ms, 90*ms, 500), pace(42*ms, 95*ms, 500), "p50", -1},
		{"only the tail was slow", pace(2*ms, 4*ms, 500), pace(2*ms, 44*ms, 500), pace(2*ms, 24*ms, 500), "p99", 0.5},
		{"only throughput degraded", pace(2*ms, 4*ms, 500), pace(2*ms, 4*ms, 100), pace(2*ms, 4*ms, 500), "throughput", 1},
		{"nothing was lost", pace(2*ms, 4*ms, 500), pace(2*ms, 4*ms, 490), pace(2*ms, 4*ms, 500), "", math.NaN()},
		{"no time is left after the fix", pace(2*ms, 4*ms, 500), pace(22*ms, 44*ms, 490), nil, "", math.NaN()},
	} {
		lost, share := regainedFraction(tt.before, tt.slow, tt.fixed)
		if lost != tt.lost || (share == nil) != math.IsNaN(tt.share) ||
			(share != nil && math.Abs(*share-tt.share) > 1e-9) {
			t.Errorf("%s: %q %v, want %q %v", tt.name, lost, share, tt.lost, tt.share)
		}
	}
}

// newHealthyRunWithFix returns a healthy run whose fault lasts 3 s and is fixed after 1.5 s.
func newHealthyRunWithFix() *fakeRun {
	st := newHealthyRun()
	st.plan.Phases = []plan.Phase{
		{Name: "warmup", End: time.Second},
		{Name: "baseline", Start: time.Second, End: 5 * time.Second},
		{Name: "fault", Start: 5 * time.Second, End: 6500 * time.Millisecond},
		{Name: "fixed", Start: 6500 * time.Millisecond, End: 8 * time.Second},
		{Name: "recovery", Start: 8 * time.Second, End: 12 * time.Second},
	}
	st.plan.Fixes = []plan.Fix{{ID: "fix1", Kind: "leader.move", At: 6500 * time.Millisecond, On: "leader", Params: plan.Params{}}}
	st.plan.Expect = append(st.plan.Expect, plan.Expectation{Text: "p50(put) in fixed < 5x fault", Line: 25})
	st.addEvent(run.Event{T: 6500 * ms, Type: run.PhaseStarted, Phase: "fixed"})
	st.addEvent(run.Event{T: 6600 * ms, Type: run.FixApplied, Fix: "fix1", Kind: "leader.move", Nodes: []string{"n2"}, Data: run.Pack(run.FixData{Began: 6500 * ms})})
	st.addEvent(run.Event{T: 6700 * ms, Type: run.FixMeasured, Fix: "fix1", Kind: "leader.move", Nodes: []string{"n2"}, Bit: run.BitYes, Text: "n1 leads now"})
	return st
}

func TestUnverifiedFixMakesRunInconclusive(t *testing.T) {
	for _, tt := range []struct {
		name       string
		edit       func(*fakeRun)
		tookEffect run.Bit
		want       run.Verdict
	}{
		{"the fix took effect", func(*fakeRun) {}, run.BitYes, run.Pass},
		{"the fix had no effect", func(st *fakeRun) { st.event(run.FixMeasured).Bit = run.BitNo }, run.BitNo, run.Inconclusive},
		{"the fix was not measured", func(st *fakeRun) { st.removeEvents(run.FixMeasured) }, run.BitUnmeasured, run.Inconclusive},
	} {
		st := newHealthyRunWithFix()
		tt.edit(st)
		res := mustJudge(t, st.files(t))
		if len(res.Fixes) != 1 {
			t.Fatalf("%s: %d fixes", tt.name, len(res.Fixes))
		}
		f, e := res.Fixes[0], res.Expectations[len(res.Expectations)-1]
		if f.TookHold != tt.tookEffect || e.Verdict != tt.want || res.Verdict != tt.want ||
			(tt.want != run.Pass && (res.Reason != run.FixNotSeen || e.Reason != run.FixNotSeen)) {
			t.Errorf("%s: took hold %s; %s: %s; run %s: %s (%s), want %s", tt.name, f.TookHold, e.Verdict, e.Why,
				res.Verdict, res.Why, res.Reason, tt.want)
		}
		if f.At != 6500*ms || f.Done != 6600*ms || f.Before == nil || f.Slow == nil || f.Fixed == nil ||
			f.Nodes[0] != "n2" {
			t.Errorf("%s: %+v", tt.name, f)
		}
	}
}
