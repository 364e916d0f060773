package diagnose

import (
	"math"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

func TestLatencyMetricsAreNamedAfterWorkloadOperations(t *testing.T) {
	for kind, want := range map[history.Kind]string{
		history.CAS: "p50(put)", history.Txn: "p50(put)", history.Get: "p50(get)", history.Inspect: "p50(inspect)",
		history.Publish: "p50(publish)", history.Enqueue: "p50(enqueue)", history.Transact: "p50(transact)",
		history.Query: "p50(query)", history.ToolRequest: "p50",
	} {
		var packer opPacker
		var o Observations
		for due := range int64(minQuantileOps) {
			o.ops = append(o.ops, packer.pack(&history.Op{Kind: kind, Due: due, Call: due, Return: due + 7}))
		}
		if got := o.metricsWithoutBaseline(run.Span{Start: 0, End: minQuantileOps})[0]; got.What != want ||
			got.Now != 7 {
			t.Errorf("%s: got %+v, want %s of 7 ns", kind, got, want)
		}
	}
}

func TestWriteLatencyIsDiagnosedUnlessReadsSlowedDownFarMore(t *testing.T) {
	reads := func(at, latency int64) []packedOp { return opsTaking(history.Get, 1, at, latency) }
	writes := func(at, latency int64) []packedOp { return opsTaking(history.Put, 1, at, latency) }
	for _, tt := range []struct {
		name             string
		o                *Observations // the baseline is at time 0, and the period at time 1
		dominant, slowed int
	}{
		{"both alike", observedOps(reads(1, 10), writes(1, 10)), 1, 1},
		{"reads rose twice as much", observedOps(reads(0, 10), writes(0, 10), reads(1, 30), writes(1, 20)), 0, 1},
		{"reads rose even more", observedOps(reads(0, 10), writes(0, 10), reads(1, 31), writes(1, 20)), 0, 0},
		{"only reads, unchanged", observedOps(reads(0, 10), reads(1, 10)), 0, 0},
		{"only writes, faster", observedOps(writes(0, 10), writes(1, 5)), 1, 1},
	} {
		assertEqual(t, tt.name+": dominant", tt.o.dominantRequestClass(run.Span{Start: 1, End: 2}), tt.dominant)
		assertEqual(t, tt.name+": most slowed",
			tt.o.mostSlowedRequestClass(run.Span{Start: 1, End: 2}, run.Span{Start: 0, End: 1}), tt.slowed)
	}
}

func TestRequestsFromThirdPartyLoadGeneratorAreNotLabelledReadsOrWrites(t *testing.T) {
	assertEqual(t, "no operations", observedOps().className(0), "reads")
	assertEqual(t, "puts", observedOps(opsTaking(history.Put, 1, 0, 1)).className(1), "writes")
	assertEqual(t, "a load tool", observedOps(opsTaking(history.ToolRequest, 1, 0, 1)).className(1), "requests")
}

// An operation counts as offered when it is due, and as served when it succeeds.
func TestOfferedLoadCountsScheduledOperationsAndThroughputSuccessfulOnes(t *testing.T) {
	put := func(due, latency int64) []packedOp { return opsTaking(history.Put, 1, due, latency) }
	failed := put(12e8, 1)
	failed[0].bits &^= flagOK
	o := observedOps(put(5e8, 1), put(5e8, 5e8), put(1e9, 1), failed, put(15e8, 5e8), put(2e9, 1))
	offered, served := o.offeredAndServedRates(secs(1, 2))
	assertEqual(t, "offered", offered, 3)
	assertEqual(t, "served", served, 2)
}

func TestClientLatencyStatisticsAreCachedPerTimeRange(t *testing.T) {
	o := observedOps(opsTaking(history.Put, 98, 0, 5), opsTaking(history.Put, 2, 0, 8))
	want := clientStats{
		p50: [2]float64{math.NaN(), 5}, p99: [2]float64{math.NaN(), 8}, mean: 5.06, offered: 100, throughput: 100,
	}
	assertEqual(t, "first call", o.clientStatsIn(secs(0, 1)), want)
	o.ops = nil
	assertEqual(t, "another span", o.clientStatsIn(secs(0, 2)).throughput, 0)
	assertEqual(t, "second call", o.clientStatsIn(secs(0, 1)), want)
}

func TestWorkloadDeterminesWhichLatencyPercentilesAreReported(t *testing.T) {
	for kind, want := range map[history.Kind][]string{
		history.ToolRequest:  {"p50", "p99", "throughput"},
		history.IntervalMean: {"mean", "throughput"},
		history.Query:        {"p50(query)", "p99(query)", "p50(transact)", "p99(transact)", "throughput"},
	} {
		var names []string
		for _, m := range clientMetricsFor(nil, opsTaking(kind, 1, 0, 1)) {
			names = append(names, m.name)
		}
		assertEqual(t, string(kind), names, want)
	}
}

func TestLatencyRiseMustExceedThirtyPercentAndBaselineVariation(t *testing.T) {
	type second struct {
		writes  int
		latency int64
	}
	latencies := func(before, now float64) []run.Felt {
		return []run.Felt{
			{What: "p50(put)", Before: before, Now: now, Unit: "ns"},
			{What: "p99(put)", Before: before, Now: now, Unit: "ns"},
			{What: "throughput", Before: 20, Now: 20, Unit: "per_s"},
		}
	}
	throughput := func(before, now float64) []run.Felt {
		return []run.Felt{{What: "throughput", Before: before, Now: now, Unit: "per_s"}}
	}
	noisy := []second{{20, 100}, {20, 200}, {20, 100}, {20, 200}, {20, 400}}
	for _, tt := range []struct {
		name    string
		seconds []second // the last is compared with the others
		sigmas  float64
		impact  []run.Felt
		factor  float64
	}{
		{"30 % slower", []second{{20, 100}, {20, 130}}, 3, latencies(100, 130), 1},
		{"31 % slower", []second{{20, 100}, {20, 131}}, 3, latencies(100, 131), 1.31},
		{"within the baseline's variation", noisy, 1, latencies(200, 400), 1},
		{"variation is ignored", noisy, 0, latencies(200, 400), 2},
		{"half the throughput, after idle seconds", []second{{20, 9}, {}, {}, {}, {10, 9}}, 3, throughput(20, 10), 2},
		{"too few writes in the baseline", []second{{10, 9}, {20, 99}}, 3, throughput(10, 20), 1},
	} {
		o := &Observations{}
		for i, s := range tt.seconds {
			o.ops = append(o.ops, opsTaking(history.Put, s.writes, int64(i)*1e9, s.latency)...)
		}
		last := float64(len(tt.seconds) - 1)
		impact, factor := o.clientImpact(secs(last, last+1), []run.Span{secs(0, last)}, tt.sigmas)
		assertEqual(t, tt.name+": metrics", impact, tt.impact)
		assertEqual(t, tt.name+": factor", factor, tt.factor)
	}
}

// The result is the median of the three nearest windows before the period or after it, whichever is worse.
func TestBaselineValueIsMedianOfPeriodsNearestTheSlowdown(t *testing.T) {
	for _, tt := range []struct {
		name   string
		values []float64 // the fifth window is the period itself; 0 is an unknown value
		sign   float64
		skip   int
		want   float64
	}{
		{"only earlier windows", []float64{9, 5, 3, 1}, 1, -1, 3},
		{"an earlier window is skipped", []float64{9, 5, 3, 1}, 1, 3, 5},
		{"an earlier window is unknown", []float64{9, 5, 3, 0}, 1, -1, 5},
		{"only later windows", []float64{0, 0, 0, 0, 99, 0, 1, 3, 5, 9}, 1, 4, 3},
		{"later windows are worse", []float64{1, 1, 1, 1, 99, 7}, 1, 4, 7},
		{"the adjacent earlier window is not a later one", []float64{0, 1, 1, 9, 99, 2}, 1, 4, 2},
		{"earlier windows are worse", []float64{8, 8, 8, 8, 99, 7}, 1, 4, 8},
		{"a lower value is worse", []float64{8, 8, 8, 8, 99, 7}, -1, 4, 7},
	} {
		var stats []clientStats
		var windows []run.Span
		for i, v := range tt.values {
			stats = append(stats, clientStats{throughput: v})
			windows = append(windows, run.Span{Start: int64(i), End: int64(i + 1)})
		}
		m := clientMetric{value: func(s clientStats) float64 { return s.throughput }, sign: tt.sign}
		assertEqual(t, tt.name, m.typicalNear(stats, windows, run.Span{Start: 4, End: 5}, tt.skip), tt.want)
	}
}

// The windows are shortened until three fit, down to a minimum length.
func TestShortBaselineIsSplitMoreFinelyToMeasureItsVariation(t *testing.T) {
	for baseline, want := range map[run.Span][]run.Span{
		secs(0, 12):   {secs(0, 4), secs(4, 8), secs(8, 12)},
		secs(0, 7):    {secs(1, 3), secs(3, 5), secs(5, 7)},
		secs(0, 2.5):  {secs(0.5, 1.5), secs(1.5, 2.5)},
		secs(0, 0.75): {secs(0.25, 0.75)},
	} {
		assertEqual(t, "windows", comparisonWindows([]run.Span{baseline}, 9e9), want)
	}
}

func TestExcludingATimeRangeAlsoExcludesHalfASecondAroundIt(t *testing.T) {
	all := secs(0, 10)
	assertEqual(t, "unsorted", subtractSpans(all, []run.Span{secs(6, 7), secs(2, 3)}),
		[]run.Span{secs(0, 1.5), secs(3.5, 5.5), secs(7.5, 10)})
	assertEqual(t, "only margins remain", subtractSpans(all, []run.Span{secs(0.5, 9.5)}), nil)
	assertEqual(t, "from two spans", excludeSpan([]run.Span{secs(0, 3), secs(4, 9)}, secs(2, 5)),
		[]run.Span{secs(0, 1.5), secs(5.5, 9)})
}

func TestAdjacentOrOverlappingTimeRangesAreMerged(t *testing.T) {
	assertEqual(t, "union", unionSpans([]run.Span{{Start: 7, End: 8}, {Start: 3, End: 6}, {Start: 0, End: 3}, {Start: 4, End: 5}}), []run.Span{{Start: 0, End: 6}, {Start: 7, End: 8}})
}
