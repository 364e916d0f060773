package judge

import (
	"slices"
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// newBurstRecord returns a run of 10 s whose plan doubles a load of 50 puts per second from 1 s to 3 s. counts holds
// the number of puts in each second from 1 s on.
func newBurstRecord(counts ...int64) *record.Record {
	var ops []history.Op
	for second, n := range counts {
		for i := range n {
			due := int64(second+1)*s + i*s/n
			ops = append(ops, judgetest.AckedPutOp(due, due+ms))
		}
	}
	rec := judgetest.RecordEndingAt(10*s, ops...)
	rec.Testbed.LoadStart = &run.LoadStartData{}
	rec.Plan.Load = plan.Load{Rate: 50, Mix: []plan.Share{{Kind: "put", P: 1}}, Entries: []plan.LoadEntry{
		{ID: "l1", Name: "burst", Start: time.Second, End: 3 * time.Second, LoadChange: plan.LoadChange{Factor: 2}},
	}}
	return rec
}

func newLoadEntryTally(start, end int64) *loadEntryTally {
	return &loadEntryTally{
		start: start, end: end, requested: map[string]float64{}, observed: map[string]float64{},
		seconds: make([]struct{ requested, offered, sent float64 }, (end-start)/s),
	}
}

func TestLoadChangeIsVerifiedOnlyIfOfferedRateMatchesRequestedRate(t *testing.T) {
	const (
		asRequested = "offered 100/s (requested 100/s), within "
		behind      = ": the load generator fell behind, or its queue was full; use a lower rate"
		notStarted  = "the run ended before it started"
	)
	type outcome struct {
		verified run.Bit
		why      string
	}
	unchanged := func(*record.Record) {}
	change := func(c plan.LoadChange) func(*record.Record) {
		return func(rec *record.Record) { rec.Plan.Load.Entries[0].LoadChange = c }
	}
	endAt := func(at int64) func(*record.Record) { return func(rec *record.Record) { rec.Events[0].T = at } }
	for _, tt := range []struct {
		name   string
		counts []int64
		modify func(*record.Record)
		want   outcome
	}{
		{
			"off by one operation",
			[]int64{101, 99},
			unchanged,
			outcome{run.EffectVerified, asRequested + "0.0 % in each second"},
		},
		// A second may be off by 10 % and two operations, and two seconds together by 5 % and two operations.
		{"at the tolerance", []int64{112, 88}, unchanged, outcome{run.EffectVerified, asRequested + "12.0 % in each second"}},
		{
			"both seconds are too slow",
			[]int64{87, 80},
			unchanged,
			outcome{run.EffectAbsent, "offered 87/s (requested 100/s) in the second from 1s" + behind},
		},
		{
			"only the sum is too low",
			[]int64{90, 90},
			unchanged,
			outcome{run.EffectAbsent, "offered 90/s (requested 100/s)" + behind},
		},
		{
			"another mix",
			[]int64{100, 100},
			change(plan.LoadChange{Factor: 2, Mix: []plan.Share{{Kind: "get", P: 1}}}),
			outcome{run.EffectAbsent, "get was 0.0 % of the operations (requested 100.0 %)"},
		},
		{
			"idle as requested", nil, change(plan.LoadChange{Idle: true}),
			outcome{run.EffectVerified, "offered 0/s (requested 0/s), within 0.0 % in each second"},
		},
		{
			"too slow to show anything", nil, change(plan.LoadChange{Rate: 0.5}),
			outcome{run.EffectUnmeasured, "no operation was due during the entry; use a longer entry or a higher rate"},
		},
		{
			"a closed loop",
			[]int64{30, 10},
			func(rec *record.Record) { rec.Plan.Load.Closed = true },
			outcome{run.EffectVerified, "40 operations in a closed loop"},
		},
		{
			"a share of the maximum throughput",
			[]int64{100, 100},
			func(rec *record.Record) {
				rec.Plan.Load.Entries[0].LoadChange = plan.LoadChange{OfMax: 0.5}
				rec.Testbed.LoadStart.MaxPerS = 200
			},
			outcome{run.EffectVerified, asRequested + "0.0 % in each second"},
		},
		{
			"a stall of the generator delays the operations",
			[]int64{0, 100},
			func(rec *record.Record) {
				rec.Testbed.Load = &run.LoadData{Stalls: []run.Span{{Start: s, End: 2 * s}}}
				for range 100 {
					rec.MeasuredOps.Add(&history.Op{Kind: history.Put, Due: s, Call: 2 * s, Return: 3 * s})
				}
			},
			outcome{run.EffectAbsent, "offered 0/s (requested 100/s) in the second from 1s" + behind},
		},
		{"cut short", []int64{100}, endAt(2 * s), outcome{run.EffectUnmeasured, "the run ended before the entry did"}},
		{"the load ends at its start", nil, endAt(s), outcome{run.EffectUnmeasured, notStarted}},
		{
			"the load never started", nil, func(rec *record.Record) { rec.Testbed.LoadStart = nil },
			outcome{run.EffectUnmeasured, notStarted},
		},
		{
			"another load had the host", nil,
			func(rec *record.Record) { rec.Plan.Load.Turns = &plan.Turns{Slice: time.Second} },
			outcome{
				run.EffectUnmeasured,
				"the entry lies within time slices of the other run of the comparison; use a longer entry",
			},
		},
	} {
		rec := newBurstRecord(tt.counts...)
		tt.modify(rec)
		e := verifyLoadEntries(rec, nil)[0]
		judgetest.AssertEqual(t, tt.name, outcome{e.Verified, e.Why}, tt.want)
	}
}

func TestLoadChangeReportsPerSecondRates(t *testing.T) {
	rec := newBurstRecord(100, 100, 100)
	rec.Plan.Load.Entries[0].End = 3500 * time.Millisecond
	for range 5 {
		rec.MeasuredOps.Add(new(judgetest.UnsentPutOp(s, 10*s)))
	}
	rates := func(offered float64) run.LoadRates {
		return run.LoadRates{RequestedPerS: 100, OfferedPerS: offered, SentPerS: 100}
	}
	judgetest.AssertEqual(t, "entries", verifyLoadEntries(rec, nil), []run.LoadEntry{{
		ID: "l1", Name: "burst", Requested: "rate 2x", Start: s, End: 3500 * ms, Verified: run.EffectVerified,
		Why:       "offered 102/s (requested 100/s), within 5.0 % in each second",
		LoadRates: rates(102), Deviation: 0.05, Recovery: -1,
		// The last second includes the remaining half second.
		Seconds: []run.LoadSecond{{Start: s, LoadRates: rates(105)}, {Start: 2 * s, LoadRates: rates(100)}},
	}})
}

func TestLoadChangeThatNeverRanHasNoRecoveryTime(t *testing.T) {
	rec := newBurstRecord(20, 20, 20, 20, 20)
	entries := []run.LoadEntry{{Start: 2 * s, End: 3 * s, Recovery: 7}, {Start: 3 * s, End: 3 * s, Recovery: 7}}
	original := slices.Clone(entries)
	judgetest.AssertEqual(t, "result", withRecoveryTimes(rec, entries, []run.Phase{phaseBetween("baseline", s, 2*s)}),
		[]run.LoadEntry{{Start: 2 * s, End: 3 * s, Recovery: 0}, {Start: 3 * s, End: 3 * s, Recovery: -1}})
	judgetest.AssertEqual(t, "argument", entries, original)
}

func TestRequestedRatePerSecondIsExactIfLoadChangeStartsMidSecond(t *testing.T) {
	// The slots of the schedule end at multiples of 20 ms, so one of them lies in both seconds.
	tally := newLoadEntryTally(10*ms, 2010*ms)
	tally.addRequested(plan.Load{Rate: 100, Mix: []plan.Share{{Kind: "put", P: 1}}})
	got := []float64{tally.seconds[0].requested, tally.seconds[1].requested, tally.requested["put"]}
	judgetest.AssertEqual(t, "each second and all puts", got, []float64{100, 100, 200})
}

// Each operation is divided among the kinds of the mix that was active at its due time.
func TestRequestedRateOfClosedLoopLoadExcludesRetries(t *testing.T) {
	load := plan.Load{Mix: []plan.Share{{Kind: "put", P: 1}}, Entries: []plan.LoadEntry{
		{
			Start: 2 * time.Second, End: 3 * time.Second,
			LoadChange: plan.LoadChange{Mix: []plan.Share{{Kind: "get", P: 1}}},
		},
	}}
	ops := history.NewTable([]history.Op{
		{Due: s - 1}, {Due: s}, {Due: s, ID: history.RetryIDStep}, {Due: 2 * s}, {Due: 3 * s},
	})
	got := newLoadEntryTally(s, 3*s)
	got.addRequestedClosedLoop(load, ops.All())
	want := newLoadEntryTally(s, 3*s)
	want.seconds[0].requested = 1
	want.seconds[1].requested = 1
	want.kinds = load.Kinds()
	want.requested = map[string]float64{"put": 1, "get": 1, hotKeyShareName: 0}
	judgetest.AssertEqual(t, "tally", got, want)
}

// The latest entry takes its fraction of the operations first, and each earlier entry takes its fraction of the rest.
func TestOverlappingLoadChangesEachApplyToAFractionOfTheOperations(t *testing.T) {
	half := func(c plan.LoadChange) plan.Layer {
		return plan.Layer{LoadEntry: &plan.LoadEntry{LoadChange: c}, Severity: 0.5}
	}
	only := func(kind string) []plan.Share { return []plan.Share{{Kind: kind, P: 1}} }
	slot := plan.Slot{Layers: []plan.Layer{
		half(plan.LoadChange{Mix: only("cas"), Dist: plan.HotDist, Hot: 0.5}),
		half(plan.LoadChange{Factor: 2}),
		half(plan.LoadChange{Mix: only("get")}),
	}}
	tally := newLoadEntryTally(0, s)
	tally.kinds = []string{"put", "cas", "get"}
	tally.addRequestedShares(plan.Load{Mix: only("put"), Hot: 0.25}, slot, 64)
	// The hot key gets half of the first entry's 32 operations, and a quarter of the other 32.
	judgetest.AssertEqual(t, "requested", tally.requested,
		map[string]float64{"get": 32, "cas": 16, "put": 16, hotKeyShareName: 24})
}

// Without a stall of the load generator, an operation counts as offered when it is due.
func TestOperationsScheduledDuringALoadGeneratorStallCountAsOfferedAfterIt(t *testing.T) {
	stall := []run.Span{{Start: 1500 * ms, End: 2500 * ms}}
	put := func(due, call int64) history.Op {
		return history.Op{Kind: history.Put, Outcome: history.OK, Due: due, Call: call, Return: call + ms}
	}
	retry := put(s, s)
	retry.ID = history.RetryIDStep
	// The entry lasts from 1 s to 4 s. offered and sent are indexes of its seconds, or -1.
	for _, tt := range []struct {
		name          string
		op            history.Op
		offered, sent int
		due           bool
	}{
		{"on time", put(s, s), 0, 0, true},
		{"waits for a client", put(s, 3*s), 0, 2, true},
		{"due as a stall starts", put(1500*ms, 3*s), 1, 2, true},
		{"sent although due during a stall", put(1600*ms, 1700*ms), 0, 0, true},
		{"due after the stall", put(3*s, 3*s), 2, 2, true},
		{"due before the entry", put(s-1, s), -1, 0, false},
		{"due at its end", put(4*s, 4*s), -1, -1, false},
		{"never sent", judgetest.UnsentPutOp(s, 3*s), 0, -1, true},
		{"a retry", retry, -1, -1, false},
	} {
		got := newLoadEntryTally(s, 4*s)
		got.add(&tt.op, stall)
		want := newLoadEntryTally(s, 4*s)
		if tt.offered >= 0 {
			want.seconds[tt.offered].offered = 1
		}
		if tt.sent >= 0 {
			want.seconds[tt.sent].sent = 1
		}
		if tt.due {
			want.due = 1
			want.observed["put"] = 1
		}
		judgetest.AssertEqual(t, tt.name, got, want)
	}
}

func TestObservedOperationMixMayDifferFromRequestedBySamplingError(t *testing.T) {
	// Of 100 operations, a share may be off by five standard deviations, 1 % and one operation.
	for _, tt := range []struct {
		name                string
		share               string
		requested, observed float64
		mismatch            string
	}{
		{"within the sampling error", "put", 50, 76, ""},
		{"too many", "put", 50, 78, "put was 78.0 % of the operations (requested 50.0 %)"},
		{"at the tolerance of an excluded kind", "put", 0, 2, ""},
		{"more on the hot key", hotKeyShareName, 50, 100, ""},
		{"too few on the hot key", hotKeyShareName, 50, 22, "hot key was 22.0 % of the operations (requested 50.0 %)"},
	} {
		change := plan.LoadChange{Mix: []plan.Share{{Kind: tt.share}}}
		if tt.share == hotKeyShareName {
			change = plan.LoadChange{Hot: 0.5}
		}
		tally := loadEntryTally{
			due: 100, requested: map[string]float64{tt.share: tt.requested},
			observed: map[string]float64{tt.share: tt.observed},
		}
		var e run.LoadEntry
		judgetest.AssertEqual(t, tt.name, tally.verifyShares(&e, plan.LoadEntry{LoadChange: change}, 100), tt.mismatch)
		judgetest.AssertEqual(t, tt.name, e.Shares,
			[]run.LoadShare{{Name: tt.share, Requested: tt.requested / 100, Offered: tt.observed / 100}})
	}
}

func TestOperationMixIsNotReportedForALoadChangeWithoutOperations(t *testing.T) {
	for _, tt := range []struct{ due, requested float64 }{{0, 1}, {1, 0}} {
		var e run.LoadEntry
		tally := loadEntryTally{due: tt.due}
		mismatch := tally.verifyShares(&e, plan.LoadEntry{LoadChange: plan.LoadChange{Hot: 0.5}}, tt.requested)
		if mismatch != "" || e.Shares != nil {
			t.Errorf("%+v: mismatch %q, shares %v", tt, mismatch, e.Shares)
		}
	}
}
