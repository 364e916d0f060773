package judge

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestRemedyIsScoredByTheFractionOfTheSlowdownItUndid(t *testing.T) {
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
	st.addEvent(run.Event{T: 6600 * ms, Type: run.FixApplied, Fix: "fix1", Kind: "leader.move", Nodes: []string{"n2"}, Data: run.Pack(run.FixData{StartNS: 6500 * ms})})
	st.addEvent(run.Event{T: 6700 * ms, Type: run.FixMeasured, Fix: "fix1", Kind: "leader.move", Nodes: []string{"n2"}, Bit: run.EffectVerified, Text: "n1 leads now"})
	return st
}

func TestIneffectiveOrUnmeasuredRemedyMakesRunInconclusive(t *testing.T) {
	for _, tt := range []struct {
		name       string
		edit       func(*fakeRun)
		tookEffect run.Bit
		want       run.Verdict
	}{
		{"the fix took effect", func(*fakeRun) {}, run.EffectVerified, run.Pass},
		{"the fix had no effect", func(st *fakeRun) { st.event(run.FixMeasured).Bit = run.EffectAbsent }, run.EffectAbsent, run.Inconclusive},
		{"the fix was not measured", func(st *fakeRun) { st.removeEvents(run.FixMeasured) }, run.EffectUnmeasured, run.Inconclusive},
	} {
		st := newHealthyRunWithFix()
		tt.edit(st)
		res := mustJudge(t, st.files(t))
		if len(res.Fixes) != 1 {
			t.Fatalf("%s: %d fixes", tt.name, len(res.Fixes))
		}
		f, e := res.Fixes[0], res.Expectations[len(res.Expectations)-1]
		if f.TookHold != tt.tookEffect || e.Verdict != tt.want || res.Verdict != tt.want ||
			(tt.want != run.Pass && (res.Reason != run.FixUnverified || e.Reason != run.FixUnverified)) {
			t.Errorf("%s: took hold %s; %s: %s; run %s: %s (%s), want %s", tt.name, f.TookHold, e.Verdict, e.Why,
				res.Verdict, res.Why, res.Reason, tt.want)
		}
		if f.At != 6500*ms || f.Done != 6600*ms || f.Before == nil || f.Slow == nil || f.Fixed == nil ||
			f.Nodes[0] != "n2" {
			t.Errorf("%s: %+v", tt.name, f)
		}
	}
}

func TestMetricCountsAsDegradedOnlyIfClearlyWorseThanBaseline(t *testing.T) {
	pace := func(p50, p99 int64, throughput float64, n int64) *run.Pace {
		return &run.Pace{P50: p50, P99: p99, Throughput: throughput, N: n}
	}
	healthy := pace(10, 20, 10, 500)
	for _, tt := range []struct {
		name         string
		before, slow *run.Pace
		want         string
	}{
		{"p50 at its factor", healthy, pace(13, 20, 10, minOpsForP50), "p50"},
		{"too few operations for p50", healthy, pace(13, 20, 10, minOpsForP50-1), ""},
		{"p99 at its factor", healthy, pace(12, 30, 10, minOpsForP99), "p99"},
		{"too few operations for p99", healthy, pace(12, 30, 10, minOpsForP99-1), ""},
		{"throughput at its factor", healthy, pace(12, 29, 9, 500), "throughput"},
		{"no baseline", nil, pace(13, 30, 9, 500), ""},
		{"no time before the fix", healthy, nil, ""},
	} {
		lost, _ := regainedFraction(tt.before, tt.slow, healthy)
		judgetest.AssertEqual(t, tt.name, lost, tt.want)
	}
}

func TestEachRemedyIsReportedWithItsOwnTimesAndOutcome(t *testing.T) {
	rec := judgetest.NewBareRecord(t)
	rec.Plan.Fixes = []plan.Fix{
		{ID: "fix1", Kind: plan.LeaderMove, At: time.Second},
		{ID: "fix2", Kind: "load.thin", At: 9 * time.Second},
	}
	rec.Events = []run.Event{
		{T: 3 * s, Type: run.FixApplied, Fix: "fix1", Data: run.Pack(run.FixData{StartNS: 2 * s})},
		{
			T: 4 * s, Type: run.FixMeasured, Fix: "fix1", Nodes: []string{"n2"}, Bit: run.EffectVerified,
			Text:     "n1 leads",
			Measured: map[string]any{"term": 3},
		},
	}
	judgetest.AssertEqual(t, "fixes", fixResults(rec, nil), []run.Fix{
		{
			ID: "fix1", Kind: plan.LeaderMove, At: 2 * s, Done: 3 * s, Nodes: []string{"n2"},
			TookHold: run.EffectVerified,
			Why:      "n1 leads", Requested: map[string]any{}, Measured: map[string]any{"term": 3},
		},
		{
			ID: "fix2", Kind: "load.thin", At: 9 * s, Nodes: []string{}, TookHold: run.EffectUnmeasured,
			Why: "the run ended first", Requested: map[string]any{}, Measured: map[string]any{},
		},
	})
}

// With several fixes, the neighbouring fixes limit the periods.
func TestRemedyIsMeasuredBeforeAndAfterWithoutOverlappingOtherRemedies(t *testing.T) {
	var ops []history.Op
	for due := int64(0); due < 20*s; due += 40 * ms {
		// latency grows, so that no two periods are alike
		ops = append(ops, judgetest.AckedPut(due, due, due+ms+due/1000))
	}
	rec := judgetest.NewBareRecord(t, ops...)
	fix := func(id string, at, done int64) run.Fix { return run.Fix{ID: id, At: at * s, Done: done * s} }
	phases := []run.Phase{
		{Name: "baseline", End: 2 * s},
		{Name: "fault", Start: 2 * s, End: 8 * s},
		{Name: "fixed", Start: 8 * s, End: 14 * s},
		{Name: "recovery", Start: 14 * s, End: 20 * s},
	}
	for _, tt := range []struct {
		name, missingPhase string
		fixes              []run.Fix // the first is measured
		slow, fixed        run.Span  // in seconds
	}{
		{"the only fix", "", []run.Fix{fix("a", 8, 9)}, run.Span{Start: 2, End: 8}, run.Span{Start: 9, End: 14}},
		{"an instant fix", "", []run.Fix{fix("a", 8, 8)}, run.Span{Start: 2, End: 8}, run.Span{Start: 8, End: 14}},
		{"after another fix", "", []run.Fix{fix("a", 8, 9), fix("b", 4, 5)}, run.Span{Start: 5, End: 8}, run.Span{Start: 9, End: 14}},
		{"before another fix", "", []run.Fix{fix("a", 8, 9), fix("b", 12, 13)}, run.Span{Start: 2, End: 8}, run.Span{Start: 9, End: 12}},
		{"another fix follows at once", "", []run.Fix{fix("a", 8, 9), fix("b", 9, 10)}, run.Span{Start: 2, End: 8}, run.Span{Start: 9, End: 9}},
		{"together with another fix", "", []run.Fix{fix("a", 8, 9), fix("b", 8, 10)}, run.Span{Start: 2, End: 8}, run.Span{Start: 9, End: 14}},
		{"during the recovery", "fixed", []run.Fix{fix("a", 16, 17)}, run.Span{Start: 14, End: 16}, run.Span{Start: 17, End: 20}},
		{"as the recovery starts", "fixed", []run.Fix{fix("a", 14, 15)}, run.Span{Start: 14, End: 14}, run.Span{Start: 15, End: 20}},
		{"a run without a recovery", "recovery", []run.Fix{fix("a", 8, 9)}, run.Span{Start: 2, End: 8}, run.Span{Start: 9, End: 14}},
		{"a run without a fault", "fault", []run.Fix{fix("a", 16, 17)}, run.Span{}, run.Span{}},
		{"a run without a fixed phase", "fixed", []run.Fix{fix("a", 8, 9)}, run.Span{}, run.Span{}},
		{"never applied", "", []run.Fix{fix("a", 8, 0)}, run.Span{}, run.Span{}},
	} {
		want := tt.fixes[0]
		want.Before = performanceIn(rec, 0, 2*s)
		want.Slow = performanceIn(rec, tt.slow.Start*s, tt.slow.End*s)
		want.Fixed = performanceIn(rec, tt.fixed.Start*s, tt.fixed.End*s)
		want.Lost, want.Regained = regainedFraction(want.Before, want.Slow, want.Fixed)
		present := slices.DeleteFunc(slices.Clone(phases), func(p run.Phase) bool { return p.Name == tt.missingPhase })
		got := tt.fixes[0]
		until := measureFixEffect(rec, &got, tt.fixes, present)
		judgetest.AssertEqual(t, tt.name, got, want)
		judgetest.AssertEqual(t, tt.name+": end", until, tt.fixed.End*s)
	}
}

// newHalvedLoadRecord returns a record whose plan has 8 clients, and a fix that halves the load at 10 s. before and
// after are the numbers of operations that are due before and after the fix, and clients is how many clients send them.
func newHalvedLoadRecord(t *testing.T, before, after, clients int) *record.Record {
	t.Helper()
	var ops []history.Op
	for i := range before + after {
		due := s
		if i >= before {
			due = 11 * s
		}
		o := judgetest.AckedPut(due, due, due+ms)
		o.Client = i % clients
		ops = append(ops, o)
	}
	rec := judgetest.NewBareRecord(t, ops...)
	rec.Plan.Fixes = []plan.Fix{
		{ID: "fix1", Kind: "load.thin", At: 10 * time.Second, Params: plan.Params{"to": 50.0}},
		{ID: "fix2", Kind: plan.LeaderMove, At: 5 * time.Second},
	}
	rec.Testbed.LoadStart = &run.LoadStartData{}
	rec.Plan.Load = plan.Load{Clients: 8, Rate: 10, Thin: []plan.Thin{{At: 10 * time.Second, To: 0.5}}}
	return rec
}

// The load must fall by at least half of the requested reduction.
func TestLoadReductionMustReachHalfOfTheRequestedAmountToBeVerified(t *testing.T) {
	scheduled := func(percent float64, bit run.Bit) run.Fix {
		why := fmt.Sprintf("%.0f %% of the full load was scheduled", percent)
		return run.Fix{TookHold: bit, Why: why, Measured: map[string]any{"percent": percent}}
	}
	active := func(clients int, bit run.Bit) run.Fix {
		why := fmt.Sprintf("%d of 8 clients stayed active", clients)
		return run.Fix{TookHold: bit, Why: why, Measured: map[string]any{"clients": clients}}
	}
	tooFew := run.Fix{Why: "too few operations to verify it"}
	doubled := []plan.LoadEntry{{Start: 10e9, End: 20e9, LoadChange: plan.LoadChange{Factor: 2}}}
	for _, tt := range []struct {
		name                   string
		before, after, clients int
		closed                 bool
		entries                []plan.LoadEntry
		want                   run.Fix
	}{
		// These counts make the share exactly 0.75 in floating point.
		{"halfway to the requested load", 104, 78, 8, false, nil, scheduled(75, run.EffectVerified)},
		{"less than halfway", 100, 76, 8, false, nil, scheduled(76, run.EffectAbsent)},
		{"a load entry doubles the full load", 100, 100, 8, false, doubled, scheduled(50, run.EffectVerified)},
		{"too few operations before", 99, 50, 8, false, nil, tooFew},
		{"no operation afterwards", 100, 0, 8, false, nil, tooFew},
		{"half of a closed loop's clients", 100, 100, 4, true, nil, active(4, run.EffectVerified)},
		{"one client more", 100, 100, 5, true, nil, active(5, run.EffectAbsent)},
	} {
		rec := newHalvedLoadRecord(t, tt.before, tt.after, tt.clients)
		rec.Plan.Load.Closed = tt.closed
		rec.Plan.Load.Entries = tt.entries
		got := run.Fix{ID: "fix1", Kind: "load.thin", Done: 10 * s}
		verifyLoadReduction(rec, &got, 20*s)
		judgetest.AssertEqual(t, tt.name, run.Fix{TookHold: got.TookHold, Why: got.Why, Measured: got.Measured},
			tt.want)
	}
}

func TestOperationsAreCountedInHalfOpenPeriods(t *testing.T) {
	for call, want := range map[int64]int{9: 0, 10: 1, 19: 1, 20: 0} {
		rec := judgetest.NewBareRecord(t, judgetest.AckedPut(call, call, 30))
		judgetest.AssertEqual(t, fmt.Sprint("operations due at ", call), countDue(rec, 10, 20), want)
		judgetest.AssertEqual(t, fmt.Sprint("clients that call at ", call), countActiveClients(rec, 10, 20), want)
	}
}

func TestClientGivenANewIDAfterATimeoutCountsAsOneClient(t *testing.T) {
	for outcome, want := range map[history.Outcome]int{history.OK: 2, history.Fail: 2, history.Unknown: 1} {
		next := judgetest.AckedPut(3, 3, 4)
		next.Client = 1
		rec := judgetest.NewBareRecord(t, judgetest.OpSentWhenDue(history.Put, outcome, 1, 2), next)
		judgetest.AssertEqual(t, string(outcome), countActiveClients(rec, 0, 10), want)
	}
}

func TestUnverifiedRemedyIsReportedAsUnmeasuredOrIneffective(t *testing.T) {
	fix := run.Fix{ID: "fix1", Kind: plan.LeaderMove, TookHold: run.EffectUnmeasured}
	judgetest.AssertEqual(t, "unmeasured", findUnverifiedFix([]run.Fix{fix}),
		findings.Finding{Reason: run.FixUnverified, Why: "a fix could not be verified: fix1 leader.move"})
	fix.TookHold = run.EffectAbsent
	fix.Why = "n2 still leads"
	judgetest.AssertEqual(t, "without effect", findUnverifiedFix([]run.Fix{fix}),
		findings.Finding{Reason: run.FixUnverified, Why: "a fix had no effect: fix1 leader.move: n2 still leads"})
}

func TestLoadReductionIsVerifiedEvenIfRunFilesAreIncomplete(t *testing.T) {
	for name, edit := range map[string]func(*record.Record){
		"the plan lacks load.thin": func(rec *record.Record) { rec.Plan.Load.Thin = nil },
		"the load has no start event": func(rec *record.Record) {
			rec.Plan.Load.Entries = []plan.LoadEntry{{Start: time.Second, End: 2 * time.Second}}
			rec.Testbed.LoadStart = nil
		},
	} {
		rec := newHalvedLoadRecord(t, 100, 50, 8)
		edit(rec)
		fix := run.Fix{ID: "fix1", Kind: "load.thin", Done: 10 * s}
		verifyLoadReduction(rec, &fix, 20*s)
		judgetest.AssertEqual(t, name, fix.Why, "50 % of the full load was scheduled")
	}
}
