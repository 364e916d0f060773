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

func TestClientLatencyStatisticsHaveQuantilesOnlyForClassesWithRequests(t *testing.T) {
	o := observedOps(opsTaking(history.Put, 98, 0, 5), opsTaking(history.Put, 2, 0, 8))
	want := clientStats{
		p50:        [2]clientValue{{value: math.NaN()}, {value: 5}},
		p99:        [2]clientValue{{value: math.NaN()}, {value: 8}},
		mean:       clientValue{value: 5.06},
		offered:    100,
		throughput: 100,
		adjusted:   100,
	}
	assertEqual(t, "statistics", o.clientStatsIn(secs(0, 1)), want)
}

func TestExcludingATimeRangeAlsoExcludesAMarginAroundIt(t *testing.T) {
	all := secs(0, 10)
	assertEqual(t, "unsorted", subtractSpans(all, []run.Span{secs(6, 7), secs(2, 3)}),
		[]run.Span{secs(0, 1.75), secs(3.25, 5.75), secs(7.25, 10)})
	assertEqual(t, "only margins remain", subtractSpans(all, []run.Span{secs(0.25, 9.75)}), nil)
	assertEqual(t, "from two spans", excludeSpan([]run.Span{secs(0, 3), secs(4, 9)}, secs(2, 5)),
		[]run.Span{secs(0, 1.75), secs(5.25, 9)})
}

func TestClientsWereSlowerOnlyIfWorseThanBeforeAndAfter(t *testing.T) {
	period, baselines := secs(8, 12), []run.Span{secs(0, 8), secs(12, 20)}
	for _, tt := range []struct {
		name  string
		delay scriptedDelay
		want  bool
	}{
		{"31 % slower", scriptedDelay{period, 31e4}, true},
		{"29 % slower", scriptedDelay{period, 29e4}, false},
		{"as slow afterwards", scriptedDelay{secs(8, 20), 31e4}, false},
		{"as slow before", scriptedDelay{secs(0, 12), 31e4}, false},
		{"twice the p99", scriptedDelay{secs(9, 9.2), 1e6}, true},
		{"a little less", scriptedDelay{secs(9, 9.2), 9e5}, false},
	} {
		o := scriptedRun{delays: []scriptedDelay{tt.delay}}.observations()
		assertEqual(t, tt.name, o.clientsWereSlower(period, baselines), tt.want)
	}
}

func TestMeanIsReportedOnlyIfNoPercentileShowsAsMuch(t *testing.T) {
	for want, delay := range map[string]scriptedDelay{"mean": {secs(9, 9.01), 1e9}, "throughput": {secs(9, 10), 1e7}} {
		impact := scriptedRun{delays: []scriptedDelay{delay}}.observations().clientImpact(secs(8, 12), secs(0, 8))
		assertEqual(t, "last metric", impact[len(impact)-1].What, want)
	}
}
