package diagnose

import (
	"math"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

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

func TestExcludingATimeRangeAlsoExcludesHalfASecondAroundIt(t *testing.T) {
	all := secs(0, 10)
	assertEqual(t, "unsorted", subtractSpans(all, []run.Span{secs(6, 7), secs(2, 3)}),
		[]run.Span{secs(0, 1.5), secs(3.5, 5.5), secs(7.5, 10)})
	assertEqual(t, "only margins remain", subtractSpans(all, []run.Span{secs(0.5, 9.5)}), nil)
	assertEqual(t, "from two spans", excludeSpan([]run.Span{secs(0, 3), secs(4, 9)}, secs(2, 5)),
		[]run.Span{secs(0, 1.5), secs(5.5, 9)})
}
