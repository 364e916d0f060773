package judge

import (
	"slices"
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// If a load is constant within its own time slices, the gaps between the slices must count neither as variation nor as
// lost throughput.
func TestPausesOfAnInterleavedRunDoNotAffectItsBaselineOrThroughput(t *testing.T) {
	turns := &plan.Turns{Slice: 500 * time.Millisecond}
	rec := &record{plan: plan.Plan{Load: plan.Load{Turns: turns}, Phases: []plan.Phase{{Name: "baseline", End: 8 * time.Second}}}}
	rec.measuredOps = &history.Table{}
	for i := range 400 {
		due := int64(turns.When(time.Duration(i) * 10 * time.Millisecond))
		rec.measuredOps.Add(&history.Op{ID: int64(i + 1), Key: "k1", Kind: history.Put, Outcome: history.OK, Due: due, Call: due, Return: due + 1e6})
	}
	base := run.Phase{Name: "baseline", End: 8e9}
	j := &judgement{rec: rec, res: &run.Result{Phases: []run.Phase{base}}}
	if why := j.unsteadyBaselineReason(); why != "" {
		t.Errorf("not steady: %s", why)
	}
	if ops := rec.withMetrics(base).Ops; ops["put"].Rate < 99 || ops["put"].Rate > 101 {
		t.Errorf("%v/s, want 100/s", ops["put"].Rate)
	}
	if got := rec.measurableTime([]run.Span{{Start: 0, End: 1e9}, {Start: 2e9, End: 3e9}}); got != 1e9 {
		t.Errorf("%v of two seconds count, want one", time.Duration(got))
	}
	got := int64(-1)
	if rec.setRecoveryTimes([]pendingRecoveryTime{{4e9, &got}}, []run.Phase{{Name: "baseline", End: 4e9}}); got != 0 {
		t.Errorf("recovered %v after a fault that did nothing", time.Duration(got))
	}
}

// newTimeSlicedRecord returns a record whose load runs in [0 s, 1 s), [3 s, 5 s), [7 s, 9 s) and so on.
func newTimeSlicedRecord(t *testing.T, ops ...history.Op) *record {
	rec := newSmallRecord(t, ops...)
	rec.plan.Load.Turns = &plan.Turns{Slice: time.Second}
	return rec
}

func TestThroughputOfInterleavedRunsExcludesEachOthersTimeSlices(t *testing.T) {
	ops := slices.Concat(okPutsEvery10ms(0, s, 10*ms), okPutsEvery10ms(3*s, 4*s, ms))
	rec := newTimeSlicedRecord(t, ops...)
	rec.plan.Target.Config = map[string]string{"shards": "2"}
	for _, tt := range []struct {
		name       string
		start, end int64
		want       float64
	}{
		{"half of the period is the load's", 0, 4 * s, 100},
		{"all of the period is the load's", 3 * s, 4 * s, 100},
		{"one reply in the other load's slices", s, 3 * s, 0},
	} {
		p := rec.withMetrics(run.Phase{Start: tt.start, End: tt.end})
		got := []float64{p.Ops[allKinds].Rate, p.Ops["put"].Rate, p.Shards[0].Rate + p.Shards[1].Rate}
		assertEqual(t, tt.name, got, []float64{tt.want, tt.want, tt.want})
	}
	assertEqual(t, "measurable time of no period", rec.measurableTime(nil), 0)
}

func TestSampleTimestampsOfInterleavedRunsSkipEachOthersTimeSlices(t *testing.T) {
	failed := okPutAt(3500*ms, ms)
	failed.Outcome = history.Fail
	rec := newTimeSlicedRecord(t, okPutAt(-5*ms, ms), okPutAt(900*ms, s), failed, okPutAt(7*s, ms))
	all := []stats.Sample{
		{Latency: ms, OK: true},
		{Due: 900 * ms, Done: s, Latency: s, OK: true},
		{Due: 1500 * ms, Done: 1501 * ms, Latency: ms},
	}
	assertEqual(t, "from the start", slices.Collect(rec.latencySamples(0, 2*s)), all)
	assertEqual(t, "from the end of a slice", slices.Collect(rec.latencySamples(s, 2*s)), all[1:])
	assertEqual(t, "from within a slice", slices.Collect(rec.latencySamples(1200*ms, 2*s)), all[2:])
	checkStopsAfterFirst(t, rec.latencySamples(0, 2*s))
}

func TestBaselineCorrectedForStallsIsRecomputedInsteadOfReadFromCache(t *testing.T) {
	base := run.Span{Start: 0, End: 2 * s}
	for name, correct := range map[string]func(*record){
		"a stall is subtracted": func(rec *record) { rec.correction = withoutStall(0, 3*s) },
	} {
		rec := newSmallRecord(t, okPutsEvery10ms(0, 2*s, 5*ms)...)
		measured := rec.baselineBand(base)
		assertEqual(t, name+": measured", measured, stats.NewBaselineBand(rec.latencySamples, base.Start, base.End))
		corrected := *rec
		correct(&corrected)
		if corrected.baselineBand(base) == measured {
			t.Errorf("%s: the band did not change", name)
		}
		assertEqual(t, name+": cached", rec.index().baselineBands, map[run.Span]stats.BaselineBand{base: measured})
	}
}

// putsSlowIn returns 100 puts a second for 12 s. They take 50 ms in the given periods, and 1 ms otherwise.
func putsSlowIn(slow ...run.Span) []history.Op {
	ops := okPutsEvery10ms(0, 12*s, ms)
	for i := range ops {
		if overlapWith(slow, ops[i].Due, ops[i].Due+1) > 0 {
			ops[i].Return = ops[i].Due + 50*ms
		}
	}
	return ops
}

// If the clients have not recovered within maxHealsSearched later heals, their recovery from the later heal is used.
func TestRecoveryTimeAfterManyRepeatedFaultsIsComputedWithBoundedLookahead(t *testing.T) {
	// The search from the first heal, at 4.05 s, ends soon after the last, at 7.2 s. It moves in steps of 100 ms.
	for _, tt := range []struct {
		name        string
		slow        []run.Span
		first, last int64
	}{
		{"recovered at once", []run.Span{{Start: 6 * s, End: 10 * s}}, 0, 2800 * ms},
		{"recovered at the last heal", []run.Span{{Start: 4 * s, End: 7200 * ms}}, 3200 * ms, 0},
		{"recovered for just one second", []run.Span{{Start: 4 * s, End: 7200 * ms}, {Start: 8200 * ms, End: 12 * s}}, 3150 * ms, 0},
		{"recovered long after the last heal", []run.Span{{Start: 4 * s, End: 10 * s}}, 5950 * ms, 2800 * ms},
		{"never recovered", []run.Span{{Start: 4 * s, End: 12 * s}}, -1, -1},
	} {
		rec := newSmallRecord(t, putsSlowIn(tt.slow...)...)
		rec.plan.Phases[0].End = 12 * time.Second
		results := make([]int64, maxHealsSearched+1)
		heals := []pendingRecoveryTime{{4050 * ms, &results[0]}}
		for i := int64(1); i <= maxHealsSearched; i++ {
			heals = append(heals, pendingRecoveryTime{4*s + i*100*ms, &results[i]})
		}
		rec.setRecoveryTimes(heals, []run.Phase{{Name: "baseline", End: 4 * s}})
		assertEqual(t, tt.name, []int64{results[0], results[maxHealsSearched]}, []int64{tt.first, tt.last})
	}
}

// If two loads take turns, the recovery time includes the time slices of the other load.
func TestRecoveryTimeOfInterleavedRunsIncludesEachOthersTimeSlices(t *testing.T) {
	ops := putsSlowIn(run.Span{Start: 4 * s, End: 5500 * ms}) // from 8 s to 11.5 s on the run's clock
	for i, o := range ops {
		ops[i] = okPutAt(int64(plan.Turns{Slice: time.Second}.When(time.Duration(o.Due))), o.Return-o.Due)
	}
	rec := newTimeSlicedRecord(t, ops...)
	rec.plan.Phases[0].End = 24 * time.Second
	got := []int64{-1, -1, -1}
	heals := []pendingRecoveryTime{{8 * s, &got[0]}, {13500 * ms, &got[1]}, {23900 * ms, &got[2]}}
	rec.setRecoveryTimes(heals, []run.Phase{{Name: "baseline", End: 8 * s}})
	assertEqual(t, "recovery times", got, []int64{3500 * ms, 0, -1})
}

func TestBaselineOfOneSecondWithoutWarmupCanBeSteady(t *testing.T) {
	rec := &record{measuredOps: &history.Table{}}
	for id := int64(1); id < 100; id++ {
		due := id * 10e6
		rec.measuredOps.Add(&history.Op{
			ID: id, Key: "k1", Kind: history.Put, Outcome: history.OK, Due: due, Call: due, Return: due + 1e6,
		})
	}

	j := &judgement{rec: rec, res: &run.Result{Phases: []run.Phase{{Name: "baseline", Start: 1, End: 1e9}}}}
	assertEqual(t, "reason", j.unsteadyBaselineReason(), "")
}
