package loadmetrics

import (
	"iter"
	"slices"
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// newTimeSlicedRecord returns a record whose load runs in [0 s, 1 s), [3 s, 5 s), [7 s, 9 s) and so on.
func newTimeSlicedRecord(t *testing.T, ops ...history.Op) *record.Record {
	rec := judgetest.NewSmallRecord(t, ops...)
	rec.Plan.Load.Turns = &plan.Turns{Slice: time.Second}
	return rec
}

func TestThroughputOfInterleavedRunsExcludesEachOthersTimeSlices(t *testing.T) {
	ops := slices.Concat(judgetest.OkPutsEvery10ms(0, s, 10*ms), judgetest.OkPutsEvery10ms(3*s, 4*s, ms))
	rec := newTimeSlicedRecord(t, ops...)
	rec.Plan.Target.Config = map[string]string{"shards": "2"}
	for _, tt := range []struct {
		name       string
		start, end int64
		want       float64
	}{
		{"half of the period is the load's", 0, 4 * s, 100},
		{"all of the period is the load's", 3 * s, 4 * s, 100},
		{"one reply in the other load's slices", s, 3 * s, 0},
	} {
		p := WithMetrics(rec, run.Phase{Start: tt.start, End: tt.end})
		got := []float64{p.Ops[AllKinds].Rate, p.Ops["put"].Rate, p.Shards[0].Rate + p.Shards[1].Rate}
		judgetest.AssertEqual(t, tt.name, got, []float64{tt.want, tt.want, tt.want})
	}
	judgetest.AssertEqual(t, "measurable time of no period", MeasurableTime(rec, nil), 0)
}

func TestSampleTimestampsOfInterleavedRunsSkipEachOthersTimeSlices(t *testing.T) {
	failed := judgetest.OkPutAt(3500*ms, ms)
	failed.Outcome = history.Fail
	rec := newTimeSlicedRecord(t, judgetest.OkPutAt(-5*ms, ms), judgetest.OkPutAt(900*ms, s), failed,
		judgetest.OkPutAt(7*s, ms))
	all := []stats.Sample{
		{Latency: ms, OK: true},
		{Due: 900 * ms, Done: s, Latency: s, OK: true},
		{Due: 1500 * ms, Done: 1501 * ms, Latency: ms},
	}
	judgetest.AssertEqual(t, "from the start", slices.Collect(LatencySamples(rec, 0, 2*s)), all)
	judgetest.AssertEqual(t, "from the end of a slice", slices.Collect(LatencySamples(rec, s, 2*s)), all[1:])
	judgetest.AssertEqual(t, "from within a slice", slices.Collect(LatencySamples(rec, 1200*ms, 2*s)), all[2:])
	judgetest.CheckStopsAfterFirst(t, LatencySamples(rec, 0, 2*s))
}

func TestBaselineCorrectedForStallsIsRecomputedInsteadOfReadFromCache(t *testing.T) {
	base := run.Span{Start: 0, End: 2 * s}
	for name, correct := range map[string]func(*record.Record){
		"a stall is subtracted": func(rec *record.Record) { rec.Correction = judgetest.WithoutStall(0, 3*s) },
	} {
		rec := judgetest.NewSmallRecord(t, judgetest.OkPutsEvery10ms(0, 2*s, 5*ms)...)
		measured := baselineBand(rec, base)
		judgetest.AssertEqual(t, name+": measured", measured, stats.NewBaselineBand(func(from int64,
			to int64,
		) iter.Seq[stats.Sample] {
			return LatencySamples(rec, from, to)
		}, base.Start, base.End))
		corrected := *rec
		correct(&corrected)
		if baselineBand(&corrected, base) == measured {
			t.Errorf("%s: the band did not change", name)
		}
		judgetest.AssertEqual(t, name+": cached", rec.Index().BaselineBands,
			map[run.Span]stats.BaselineBand{base: measured})
	}
}

// putsSlowIn returns 100 puts a second for 12 s. They take 50 ms in the given periods, and 1 ms otherwise.
func putsSlowIn(slow ...run.Span) []history.Op {
	ops := judgetest.OkPutsEvery10ms(0, 12*s, ms)
	for i := range ops {
		if record.OverlapWith(slow, ops[i].Due, ops[i].Due+1) > 0 {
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
		rec := judgetest.NewSmallRecord(t, putsSlowIn(tt.slow...)...)
		rec.Plan.Phases[0].End = 12 * time.Second
		results := make([]int64, maxHealsSearched+1)
		heals := []PendingRecoveryTime{{4050 * ms, &results[0]}}
		for i := int64(1); i <= maxHealsSearched; i++ {
			heals = append(heals, PendingRecoveryTime{4*s + i*100*ms, &results[i]})
		}
		SetRecoveryTimes(rec, heals, []run.Phase{{Name: "baseline", End: 4 * s}})
		judgetest.AssertEqual(t, tt.name, []int64{results[0], results[maxHealsSearched]}, []int64{tt.first, tt.last})
	}
}

// If two loads take turns, the recovery time includes the time slices of the other load.
func TestRecoveryTimeOfInterleavedRunsIncludesEachOthersTimeSlices(t *testing.T) {
	ops := putsSlowIn(run.Span{Start: 4 * s, End: 5500 * ms}) // from 8 s to 11.5 s on the run's clock
	for i, o := range ops {
		ops[i] = judgetest.OkPutAt(int64(plan.Turns{Slice: time.Second}.When(time.Duration(o.Due))), o.Return-o.Due)
	}
	rec := newTimeSlicedRecord(t, ops...)
	rec.Plan.Phases[0].End = 24 * time.Second
	got := []int64{-1, -1, -1}
	heals := []PendingRecoveryTime{{8 * s, &got[0]}, {13500 * ms, &got[1]}, {23900 * ms, &got[2]}}
	SetRecoveryTimes(rec, heals, []run.Phase{{Name: "baseline", End: 8 * s}})
	judgetest.AssertEqual(t, "recovery times", got, []int64{3500 * ms, 0, -1})
}
