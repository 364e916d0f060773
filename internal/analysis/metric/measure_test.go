package metric

import (
	"iter"
	"math"
	"slices"
	"strings"
	"testing"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// verifiedFault returns a fault that took effect and was healed.
func verifiedFault(id, kind string, start, end int64) Fault {
	return Fault{Fired: true, Fault: run.Fault{
		ID: id, Kind: kind, Bit: run.EffectVerified, Healed: run.HealedYes, Start: start, End: end,
	}}
}

// latenciesOf returns a function for [Source.Latencies] that yields the same values for any operations and spans.
func latenciesOf(values ...int64) func(Ops, bool, []run.Span) iter.Seq[opstats.Latency] {
	var answered []opstats.Latency
	for _, ns := range values {
		answered = append(answered, opstats.Latency{NS: ns})
	}
	return func(Ops, bool, []run.Span) iter.Seq[opstats.Latency] { return slices.Values(answered) }
}

func countsOf(c Counts) func(Ops, []run.Span) Counts {
	return func(Ops, []run.Span) Counts { return c }
}

// newRunWithOneFault returns a run of 10 s with the fault f1 from 3 s to 5 s. In any period, 100 operations are due.
func newRunWithOneFault() Source {
	return Source{
		Load: plan.Load{}.Source(),
		Phases: []run.Phase{
			{Name: "warmup", End: 1e9},
			{Name: "baseline", Start: 1e9, End: 3e9},
			{Name: "fault", Start: 3e9, End: 5e9},
			{Name: "recovery", Start: 5e9, End: 10e9},
		},
		Faults:    []Fault{verifiedFault("f1", "disk.delay", 3e9, 5e9)},
		Latencies: latenciesOf(1e6, 2e6, 6e6),
		Count: func(ops Ops, _ []run.Span) Counts {
			if ops.Kind == string(history.Redelivery) {
				return Counts{OK: 9 + int64(len(ops.Shard))}
			}
			return Counts{OK: 85, Fail: 3, Unknown: 5, Aborts: 7, Late: 2, Queued: 4}
		},
		Completed:     func(Ops, []run.Span) int64 { return 85 },
		LeaderChanges: func(shard string, _ []run.Span) int { return 2 - len(shard) },
	}
}

func mustParse(t *testing.T, text string) Query {
	t.Helper()
	q, err := Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return q
}

func missingDataMeasurement(problem string) Measurement {
	return Measurement{Reason: run.TooLittleData, Problem: problem}
}

func tooFewOpsResult(n int64, problem string) Measurement {
	return Measurement{Reason: run.TooLittleData, Problem: problem, N: n, TooFew: true}
}

// A measureCase is a query on the run of [newRunWithOneFault], optionally after a change to that run.
type measureCase struct {
	name, query string
	policy      SamplePolicy
	change      func(*Source)
	want        Measurement
}

func checkMeasurements(t *testing.T, cases []measureCase) {
	t.Helper()
	for _, tt := range cases {
		src := newRunWithOneFault()
		if tt.change != nil {
			tt.change(&src)
		}
		if got := mustParse(t, tt.query).Measure(src, tt.policy); got != tt.want {
			t.Errorf("%s (%s):\n got %+v\nwant %+v", tt.query, tt.name, got, tt.want)
		}
	}
}

func TestErrorsAbortsAndUnknownOutcomesEachHaveTheirOwnCount(t *testing.T) {
	const ofAll = " of 100 operations during faults"
	count := func(v float64, text string) Measurement { return Measurement{Value: v, N: 100, Text: text} }
	noOperations := func(s *Source) { s.Count = countsOf(Counts{}) }
	checkMeasurements(t, []measureCase{
		{query: "unknown", want: count(5, "5 unknown outcomes"+ofAll)},
		{query: "fails", want: count(3, "3 fails"+ofAll)},
		{query: "aborts", want: count(7, "7 aborts"+ofAll)},
		{query: "redeliveries", want: count(9, "9 repeated messages"+ofAll)},
		{
			query: "redeliveries of shard 1",
			want:  count(10, "10 repeated messages of 100 operations of shard 1 during faults"),
		},
		{
			name: "fails, unknown outcomes and late replies", query: "errors",
			want: Measurement{
				Value: 10, N: 100, Queued: 4, Text: "10 errors" + ofAll + " (2 answered after the timeout)",
			},
		},
		{
			name: "one late reply", query: "errors",
			change: func(s *Source) { s.Count = countsOf(Counts{OK: 100, Late: 1}) },
			want:   count(1, "1 error"+ofAll+" (1 answered after the timeout)"),
		},
		{
			name: "no late reply", query: "errors",
			change: func(s *Source) { s.Count = countsOf(Counts{OK: 100}) }, want: count(0, "0 errors"+ofAll),
		},
		{
			name: "just enough operations", query: "fails", policy: SamplePolicy{MinOutcomes: 100},
			want: count(3, "3 fails"+ofAll),
		},
		{
			name: "one operation too few", query: "fails(put) of shard 1", policy: SamplePolicy{MinOutcomes: 101},
			want: tooFewOpsResult(100, "only 100 put operations of shard 1 during faults; fails needs 101"),
		},
		{
			name: "no operations", query: "errors", change: noOperations,
			want: missingDataMeasurement("no operation was due during faults"),
		},
		{
			name: "no operations", query: "errors(get) of shard 0", change: noOperations,
			want: missingDataMeasurement("no get operation of shard 0 was due during faults"),
		},
		{query: "leader_changes in run", want: Measurement{Value: 2, Text: "2 leader changes in run"}},
		{
			query: "leader_changes of shard 1",
			want:  Measurement{Value: 1, Text: "1 leader change of shard 1 during faults"},
		},
	})
}

// Only the time that [Source.MeasurableTime] returns counts.
func TestThroughputIsSuccessesPerSecond(t *testing.T) {
	usual := Measurement{Value: 42.5, N: 85, Text: "42.5/s during faults (n=85)"}
	length := func(ns int64) func(*Source) {
		return func(s *Source) { s.MeasurableTime = func([]run.Span) int64 { return ns } }
	}
	checkMeasurements(t, []measureCase{
		{name: "the whole period counts", query: "throughput", want: usual},
		{
			name: "half a second counts", query: "throughput", change: length(5e8),
			want: Measurement{Value: 170, N: 85, Text: "170/s during faults (n=85)"},
		},
		{
			name: "too short for a rate", query: "throughput", change: length(5e7),
			want: missingDataMeasurement("50ms during faults is too short for a rate"),
		},
		{
			name: "no time counts", query: "throughput", change: length(0),
			want: missingDataMeasurement("no measurable time during faults"),
		},
		{name: "just enough were due", query: "throughput", policy: SamplePolicy{MinDueOps: 100}, want: usual},
		{
			name: "too few were due", query: "throughput", policy: SamplePolicy{MinDueOps: 101},
			want: missingDataMeasurement("only 100 operations due during faults"),
		},
		{
			name: "none were due", query: "throughput", policy: SamplePolicy{MinDueOps: 1},
			change: func(s *Source) { s.Count = countsOf(Counts{}) },
			want:   missingDataMeasurement("only 0 operations due during faults"),
		},
		{
			name: "a closed loop has no schedule", query: "throughput", policy: SamplePolicy{MinDueOps: 101},
			change: func(s *Source) { s.Load.Scheduled = false }, want: usual,
		},
		{
			name: "nor has a load tool", query: "throughput", policy: SamplePolicy{MinDueOps: 101},
			change: func(s *Source) { s.Load.Adjustable = false }, want: usual,
		},
		{name: "no minimum, so no count", query: "throughput", change: func(s *Source) { s.Count = nil }, want: usual},
	})
}

// [SamplePolicy.AllowUnverifiedRun] exempts a query over the whole run.
func TestMetricHasNoValueIfTheInjectedFaultHadNoEffect(t *testing.T) {
	noEffect := func(s *Source) { s.Faults[0].Bit = run.EffectAbsent }
	unproven := Measurement{Reason: run.FaultHadNoEffect, Problem: "f1 disk.delay had no verified effect"}
	exempt := SamplePolicy{AllowUnverifiedRun: true}
	checkMeasurements(t, []measureCase{
		{name: "not exempt", query: "max in run", change: noEffect, want: unproven},
		{name: "another period", query: "max", policy: exempt, change: noEffect, want: unproven},
		{
			name: "exempt", query: "max in run", policy: exempt, change: noEffect,
			want: Measurement{Value: 6e6, N: 3, Text: "6ms in run (n=3)"},
		},
	})
}

// Summaries give only means and counts, and only over a period that has a whole summary.
func TestPercentilesAreUnavailableIfLoadToolPrintsOnlyPeriodicMeans(t *testing.T) {
	summaries := func(lacking bool) func(*Source) {
		return func(s *Source) {
			s.Load.PerRequest = false
			s.LacksSummary = func([]run.Span) bool { return lacking }
		}
	}
	unknown := func(problem string) Measurement { return Measurement{Reason: run.NoPercentiles, Problem: problem} }
	tooSeldom := unknown("not measured during f1: no summary of the load tool lies wholly in that period")
	checkMeasurements(t, []measureCase{
		{
			query: "p99", change: summaries(false),
			want: unknown("p99 is unknown: the load tool prints only the mean latency of each interval"),
		},
		{
			name: "a whole summary", query: "mean during f1", change: summaries(false),
			want: Measurement{Value: 3e6, N: 3, Text: "3ms during f1 (n=3)"},
		},
		{name: "no whole summary", query: "mean during f1", change: summaries(true), want: tooSeldom},
		{name: "no whole summary", query: "errors during f1", change: summaries(true), want: tooSeldom},
		{
			name: "events do not come from summaries", query: "leader_changes during f1", change: summaries(true),
			want: Measurement{Value: 2, Text: "2 leader changes during f1"},
		},
		{
			name: "a missing period is reported first", query: "p99 in warmup",
			change: func(s *Source) {
				s.Load.PerRequest = false
				s.Phases = s.Phases[1:]
			},
			want: missingDataMeasurement("the run has no such period (in warmup)"),
		},
	})
}

func TestMeanAndPercentileLatenciesAreComputedFromEnoughOperations(t *testing.T) {
	latencies := func(values ...int64) func(*Source) {
		return func(s *Source) { s.Latencies = latenciesOf(values...) }
	}
	means := func(s *Source) { s.Means = latenciesOf(8e6) }
	value := func(v float64, n int64, text string) Measurement { return Measurement{Value: v, N: n, Text: text} }
	checkMeasurements(t, []measureCase{
		{query: "p50", want: value(2e6, 3, "2ms during faults (n=3)")},
		{name: "exact", query: "p50", policy: SamplePolicy{Exact: true}, want: value(2e6, 3, "2ms during faults (n=3)")},
		{name: "rounded", query: "mean", change: latencies(1, 2), want: value(2, 2, "2ns during faults (n=2)")},
		{
			name: "exact", query: "mean", policy: SamplePolicy{Exact: true}, change: latencies(1, 2),
			want: value(1.5, 2, "1ns during faults (n=2)"),
		},
		{name: "from summaries", query: "mean", change: means, want: value(8e6, 1, "8ms during faults (n=1)")},
		{
			name: "not from summaries", query: "trimmed_mean", change: means,
			want: value(15e5, 3, "1.5ms during faults (n=3)"),
		},
		{
			name: "one operation", query: "trimmed_mean", change: latencies(7),
			want: value(7, 1, "7ns during faults (n=1)"),
		},
		{
			name: "no operation", query: "trimmed_mean", change: latencies(),
			want: tooFewOpsResult(0, "only 0 operations during faults; trimmed_mean needs 1"),
		},
		{query: "p75", policy: SamplePolicy{MinTailOps: 2}, want: tooFewOpsResult(3, "only 3 operations during faults; p75 needs 8")},
		{query: "p25", policy: SamplePolicy{MinTailOps: 2}, want: tooFewOpsResult(3, "only 3 operations during faults; p25 needs 8")},
		{
			name: "the larger minimum applies", query: "p50", policy: SamplePolicy{MinTailOps: 1, MinLatencies: 4},
			want: tooFewOpsResult(3, "only 3 operations during faults; p50 needs 4"),
		},
		{query: "max", policy: SamplePolicy{MinTailOps: 9, MinLatencies: 3}, want: value(6e6, 3, "6ms during faults (n=3)")},
	})
}

func TestLatencyQuantileHasNoHistogramRoundingInExactMode(t *testing.T) {
	// A histogram would round these values to three digits.
	src := Source{Latencies: latenciesOf(append(slices.Repeat([]int64{1_234_567}, 5000), 9e6)...)}
	median := func(exact bool) (float64, int64) {
		m := Metric{Name: "p50"}.measureLatency(src, SamplePolicy{Exact: exact}, nil, "")
		return m.Value, m.N
	}
	if v, n := median(true); v != 1_234_567 || n != 5001 {
		t.Errorf("exact median %v of %d, want 1234567 of 5001", v, n)
	}
	if v, n := median(false); math.Abs(v/1_234_567-1) > 0.001 || n != 5001 {
		t.Errorf("estimated median %v of %d, want about 1234567 of 5001", v, n)
	}
}

func TestRecoveryTimeOfSeveralFaultsIsThatOfTheSlowest(t *testing.T) {
	// recoveries returns an edit that gives the run one fault for each of the recovery times. All faults are healed 5 s
	// before the run ends. confirmTime becomes [Source.RecoveryConfirmTime].
	recoveries := func(confirmTime int64, times ...int64) func(*Source) {
		return func(s *Source) {
			s.RecoveryConfirmTime = confirmTime
			s.Faults = nil
			for i, ns := range times {
				f := verifiedFault([]string{"f1", "f2", "f3"}[i], "disk.delay", 3e9, 5e9)
				f.Recovery = ns
				s.Faults = append(s.Faults, f)
			}
		}
	}
	const query = "time_to_recover(disk.delay)"
	const notYet = " had not recovered when the run ended 5s after the heal"
	checkMeasurements(t, []measureCase{
		{
			name: "at once", query: query,
			want: Measurement{N: 1, Text: "f1: back to baseline immediately after the heal"},
		},
		{
			name: "the second is slowest", query: query, change: recoveries(0, 1e9, 3e9, 2e9),
			want: Measurement{Value: 3e9, N: 3, Text: "f2: back to baseline 3s after the heal"},
		},
		{
			name: "the second never recovers", query: query, change: recoveries(2e9, 1e9, -1),
			want: Measurement{Value: 3e9, Low: 3e9, IsLowerBound: true, N: 2, Text: "f2" + notYet},
		},
		{
			name: "just enough time to confirm", query: query, change: recoveries(5e9, -1),
			want: Measurement{IsLowerBound: true, N: 1, Text: "f1" + notYet},
		},
		{
			name: "too little time to confirm", query: query, change: recoveries(6e9, -1),
			want: Measurement{
				IsLowerBound: true, Text: "f1" + notYet, Reason: run.TooLittleData,
				Problem: "the run ended 5s after the heal, and confirming a recovery takes 6s: " +
					"lengthen timeline.recovery",
			},
		},
		{
			name: "healed after the last phase", query: query,
			change: func(s *Source) {
				s.Faults[0].End = 11e9
				s.Faults[0].Recovery = -1
			},
			want: Measurement{IsLowerBound: true, N: 1, Text: "f1 had not recovered when the run ended 0s after the heal"},
		},
		{
			name: "no baseline", query: query, change: func(s *Source) { s.Phases = s.Phases[2:] },
			want: missingDataMeasurement("the run has no baseline to measure recovery against"),
		},
	})
}

func TestTelemetryRatioAndItsErrorBoundsAreConvertedToPercent(t *testing.T) {
	reads := func(r SeriesValue) func(*Source) {
		r.N = 4
		r.What = "samples"
		return func(s *Source) { s.Series = func(Series, []run.Span) SeriesValue { return r } }
	}
	const share, samples = "max(hit_ratio)", " during faults (4 samples)"
	noData := func(why string) Measurement {
		return missingDataMeasurement("no data for max(hit_ratio) during faults: " + why)
	}
	checkMeasurements(t, []measureCase{
		{name: "no telemetry", query: share, want: missingDataMeasurement("the run's telemetry was not read")},
		{
			name: "exact", query: "max(memory)",
			change: reads(SeriesValue{Value: 2048, Low: 2048, High: 2048, Of: "n2"}),
			want:   Measurement{Value: 2048, N: 4, Text: "2KiB on n2" + samples},
		},
		{
			name: "estimated", query: share, change: reads(SeriesValue{Value: 0.5, Low: 0.25, High: 0.75}),
			want: Measurement{Value: 50, Low: 25, High: 75, N: 4, Text: "50 %" + samples},
		},
		{
			name: "no upper bound", query: share, change: reads(SeriesValue{Value: 0.5, Low: 0.25, High: math.Inf(1)}),
			want: Measurement{Value: 50, Low: 25, IsLowerBound: true, N: 4, Text: "50 %" + samples},
		},
		{name: "no samples", query: share, change: reads(SeriesValue{Problem: "no samples"}), want: noData("no samples")},
		{name: "NaN", query: share, change: reads(SeriesValue{Value: math.NaN()}), want: noData("its value is not finite")},
		{
			name: "infinite", query: share, change: reads(SeriesValue{Value: math.Inf(1)}),
			want: noData("its value is not finite"),
		},
		{
			name: "no lower bound", query: share, change: reads(SeriesValue{Low: math.Inf(-1)}),
			want: noData("its value is not finite"),
		},
		{
			name: "NaN with a reason", query: share,
			change: reads(SeriesValue{Value: math.NaN(), Problem: "no samples"}),
			want:   noData("no samples"),
		},
	})
}

func TestTimeToCatchUpIgnoresUnhealedFaults(t *testing.T) {
	reads := func(r SeriesValue) func(*Source) {
		return func(s *Source) {
			s.Faults = append(s.Faults, verifiedFault("f2", "process.kill", 4e9, 0))
			s.Faults = append(s.Faults, verifiedFault("f3", "process.kill", 5e9, 0))
			s.Series = func(Series, []run.Span) SeriesValue { return SeriesValue{} }
			s.CatchUp = func(_ Series, faults []Fault) SeriesValue {
				r.N = int64(len(faults))
				return r
			}
		}
	}
	const query = "time_to_catch_up(n3)"
	checkMeasurements(t, []measureCase{
		{
			name: "caught up", query: query, change: reads(SeriesValue{Value: 2e9, Low: 1e9, High: 2e9, Of: "n3"}),
			want: Measurement{Value: 2e9, Low: 1e9, High: 2e9, N: 1, Text: "2s on n3"},
		},
		{
			name: "still behind", query: query, change: reads(SeriesValue{
				Value: 5e9, Low: 5e9, High: math.Inf(1),
				Of: "n3",
			}),
			want: Measurement{
				Value: 5e9, Low: 5e9, IsLowerBound: true, N: 1,
				Text: "unknown: n3 was still behind the leader 5s after the heal",
			},
		},
		{
			name: "no positions", query: query, change: reads(SeriesValue{Problem: "no samples"}),
			want: missingDataMeasurement("no samples"),
		},
	})
}

func TestExactAndEstimatedMetricValuesHaveLowerAndUpperBounds(t *testing.T) {
	for m, want := range map[Measurement][2]float64{
		{Value: 5}:                             {5, 5},
		{Value: 5, Low: 4, High: 7}:            {4, 7},
		{Value: 5, Low: 4, IsLowerBound: true}: {4, math.Inf(1)},
		{IsLowerBound: true}:                   {0, math.Inf(1)},
	} {
		if low, high := m.Bounds(); [2]float64{low, high} != want {
			t.Errorf("%+v: from %v to %v, want %v", m, low, high, want)
		}
	}
}

func TestErrorCountIsConvertedToAPercentageOfAllOperations(t *testing.T) {
	for m, want := range map[Measurement]Measurement{
		{Value: 2, Queued: 1, N: 8}: {Value: 25, Queued: 12.5, N: 8},
		{Value: 1, N: 1}:            {Value: 100, N: 1},
		{}:                          {},
	} {
		if got := m.AsPercentOfOps(); got != want {
			t.Errorf("%+v: %+v, want %+v", m, got, want)
		}
	}
}

func TestMetricValueIsPrintedWithAReadableUnit(t *testing.T) {
	for _, tt := range []struct {
		v          float64
		unit, want string
	}{
		{15e5, "ns", "1.5ms"},
		{math.Inf(1), "ns", "9223372037s"},
		{1023, "bytes", "1023B"},
		{1024, "bytes", "1KiB"},
		{-3 << 20, "bytes_per_s", "-3MiB/s"},
		{1 << 50, "bytes", "1PiB"},
		{12.34, "%", "12.3 %"},
		{2, "x", "2x"},
		{2000, "per_s", "2000/s"},
		{7, "count", "7"},
	} {
		if got := FormatValue(tt.v, tt.unit); got != tt.want {
			t.Errorf("Show(%v, %q) = %q, want %q", tt.v, tt.unit, got, tt.want)
		}
	}
	if got := (Metric{Name: LeaderChanges}).FormatOpCount(1); got != "1 operation" {
		t.Errorf("one operation of no kind is shown as %q", got)
	}
}

func TestRequestsThatALoadToolDroppedAreNamedWhereTheyCount(t *testing.T) {
	src := newRunWithOneFault()
	src.ToolDropped = true
	src.Count = countsOf(Counts{OK: 2, Fail: 1, Dropped: 1})

	for _, tt := range []struct {
		query                 string
		isNamed, setByDropped bool
	}{
		{"errors", true, false},
		{"fails", true, false},
		{"unknown", false, false},
		{"p50", true, false},
		{"max", true, true},
	} {
		got := mustParse(t, tt.query).Measure(src, SamplePolicy{})
		isNamed := strings.Contains(got.Text, "1 dropped by the load tool")
		if isNamed != tt.isNamed || got.SetByDropped != tt.setByDropped {
			t.Errorf("got %+v, want %+v", got, tt)
		}
	}
	if n := (Metric{Service: true}).countDropped(src, nil); n != 0 {
		t.Errorf("%d dropped requests have a service time", n)
	}
}

func TestRecoveryIsNotMeasuredAgainstABaselineWithoutASummary(t *testing.T) {
	checkMeasurements(t, []measureCase{{
		query:  "time_to_recover(f1)",
		change: func(s *Source) { s.LacksSummary = func([]run.Span) bool { return true } },
		want:   newMeasurementWithoutSummary("in baseline"),
	}})
}
