package opstats

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/history"
	"brownout/internal/run"
)

func sent(outcome history.Outcome, due, latency int64) history.Op {
	return history.Op{Kind: history.ToolRequest, Outcome: outcome, Due: due, Call: due, Return: due + latency}
}

func dropped(due int64) history.Op {
	o := sent(history.Fail, due, 0)
	o.Error = history.DroppedByToolText
	return o
}

// summaryOf returns n requests of the summary that covers the 1000 ns from 1000 × number. Their mean is 5000 ns.
func summaryOf(number int, outcome history.Outcome, n int64) (ops []history.Op) {
	for i := range n {
		o := history.Op{Kind: history.IntervalMean, Client: number, Outcome: outcome}
		o.Return = int64(number)*1000 + (2*i+1)*500/n
		SetLatency(&o, 5000)
		ops = append(ops, o)
	}
	return ops
}

func loadOf(ops ...history.Op) Load {
	table := history.NewTable(ops)
	return Load{Ops: table.During, Summaries: FindSummaries(table), Timeout: 100}
}

func measure(l Load, period ...run.Span) (all *Tally, latencies []int64, covered []run.Span) {
	all = &Tally{Observe: func(o *history.Op) { latencies = append(latencies, o.Return-o.Due) }}
	covered = l.Measure(period, func(*history.Op) []*Tally { return []*Tally{all} })
	return all, latencies, covered
}

func assertEqual[T any](t *testing.T, name string, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", name, diff)
	}
}

func TestOperationThatLastsThroughSeveralSpansCountsOnce(t *testing.T) {
	load := loadOf(sent(history.OK, 5, 9e9), sent(history.OK, 10, 1), sent(history.Fail, 20, 2))
	all, latencies, _ := measure(load, run.Span{End: 10}, run.Span{Start: 20, End: 30}, run.Span{Start: 9e9, End: 1e10})
	assertEqual(t, "counts", all.Counts, run.Ops{OK: 1, Late: 1, Fail: 1})
	assertEqual(t, "completed", all.Completed, 1)
	assertEqual(t, "latencies", latencies, []int64{9e9, 2})
}

func TestSummaryBelongsOnlyToAPeriodThatContainsIt(t *testing.T) {
	// Summary 4 has no requests, and the timeline cuts off a half of the first and of the last.
	load := loadOf(slices.Concat(
		summaryOf(0, history.OK, 10)[5:], summaryOf(1, history.OK, 2), summaryOf(2, history.OK, 1),
		summaryOf(3, history.OK, 10), summaryOf(3, history.Unknown, 4), summaryOf(5, history.OK, 10)[:5],
	)...)
	for _, tt := range []struct {
		name                           string
		start, end                     int64
		length, ok, errors, edgeErrors int64
	}{
		{"exactly three summaries", 1000, 4000, 3000, 13, 4, 4},
		{"1 ns less on each side", 1001, 3999, 1000, 1, 0, 4},
		{"the whole timeline", 500, 5500, 4000, 13, 4, 4},
		{"two halves", 1500, 2500, 0, 0, 0, 0},
		{"within one summary", 3100, 3900, 0, 0, 0, 4},
		{"a summary without requests", 3500, 5200, 1000, 0, 0, 4},
		{"a gap that may be jitter", 4000, 4500, 0, 0, 0, 0},
	} {
		period := run.Span{Start: tt.start, End: tt.end}
		all, _, covered := measure(load, period)
		length := int64(0)
		for _, s := range covered {
			length += s.Length()
		}
		upper := load
		upper.CountEdgeErrors = true
		bound, _, _ := measure(upper, period)

		assertEqual(t, tt.name,
			[]int64{length, all.Counts.OK, all.Completed, all.Counts.Errors(), bound.Counts.Errors()},
			[]int64{tt.length, tt.ok, tt.ok, tt.errors, tt.edgeErrors})
		assertEqual(t, tt.name+": successes in the bound", bound.Counts.OK, tt.ok)
		assertEqual(t, tt.name+": not measured", load.Summaries.NoneWithin([]run.Span{period}), tt.length == 0)
	}
}

func TestDroppedRequestIsAnErrorAndSlowerThanAllOthers(t *testing.T) {
	period := run.Span{End: 10}
	load := loadOf(dropped(1), sent(history.OK, 2, 7), dropped(10))
	all, latencies, _ := measure(load, period)
	assertEqual(t, "counts", all.Counts, run.Ops{OK: 1, Fail: 1, Dropped: 1})
	assertEqual(t, "above the timeout", latencies, []int64{7, 101})

	load.RoundTrips = loadOf(sent(history.OK, 2, 3), sent(history.OK, 5, 400)).Ops
	_, latencies, _ = measure(load, period)
	assertEqual(t, "two round trips for each request", latencies, []int64{3, 400, 401, 401})
}

// The request is due at 1000 ns, and the timeout is 100 ns.
func TestDroppedRequestWouldHaveEndedLikeItsNeighbours(t *testing.T) {
	const ok, unknown = history.OK, history.Unknown
	for _, tt := range []struct {
		name    string
		ops     []history.Op
		outcome history.Outcome
		latency int64
	}{
		{"a quick store", []history.Op{sent(ok, 0, 900), sent(ok, 900, 2), sent(ok, 5000, 2)}, ok, 2},
		{"a slow store", []history.Op{sent(ok, 990, 80), sent(ok, 1070, 80)}, ok, 80},
		{"a stall that ends in time", []history.Op{sent(ok, 0, 1099), sent(ok, 1099, 1), sent(ok, 2000, 1)}, ok, 100},
		{"a stall that ends too late", []history.Op{sent(ok, 0, 1100), sent(ok, 1100, 1)}, unknown, 101},
		{"an outage", []history.Op{sent(unknown, 990, 50), sent(unknown, 1040, 50)}, unknown, 50},
		{"an outage that has ended", []history.Op{sent(unknown, 990, 50), sent(ok, 1040, 1)}, ok, 41},
		{"an outage to the end", []history.Op{sent(unknown, 990, 50)}, unknown, 50},
		{"a request at the same time", []history.Op{sent(unknown, 1000, 50)}, unknown, 50},
		{"a request before the timeline", []history.Op{sent(ok, -10, 5)}, ok, 5},
		{"a later drop", []history.Op{dropped(2000), sent(ok, 0, 5), sent(unknown, 1500, 50)}, ok, 5},
		{"no earlier request", []history.Op{sent(unknown, 1040, 50)}, ok, 0},
	} {
		outcome, latency := NewDropModel(loadOf(append(tt.ops, dropped(1000))...)).IfSent(1000)
		assertEqual(t, tt.name, []any{outcome, latency}, []any{tt.outcome, tt.latency})
	}
}

func TestDropModelPrefersRoundTripsAndNeedsNoTimeout(t *testing.T) {
	load := loadOf(sent(history.OK, 0, 7), dropped(1000))
	load.RoundTrips = loadOf(sent(history.OK, 0, 300)).Ops
	load.Timeout = 0

	outcome, latency := NewDropModel(load).IfSent(1000)
	assertEqual(t, "estimate", []any{outcome, latency}, []any{history.OK, int64(300)})
}

func TestEachOperationThatWasSentOrDroppedByAToolHasALatency(t *testing.T) {
	for _, tt := range []struct {
		name string
		op   history.Op
		want []int64
	}{
		{"an instant failure", sent(history.Fail, 1, 0), []int64{0}},
		{"a drop and nothing else", dropped(1), []int64{101}},
		{"dropped by brownout", history.Op{Outcome: history.Fail}, nil},
		{"the same, assumed to succeed", history.Op{Outcome: history.OK}, []int64{0}},
	} {
		_, latencies, _ := measure(loadOf(tt.op), run.Span{End: 10})
		assertEqual(t, tt.name, latencies, tt.want)
	}
}

func TestOnlyErrorsAreBlamedOnALackOfClients(t *testing.T) {
	load := loadOf(sent(history.OK, 1, 100), sent(history.OK, 2, 101), sent(history.Fail, 3, 1))
	load.FailedByClientWait = func(*history.Op) bool { return true }
	all, _, _ := measure(load, run.Span{End: 10})
	assertEqual(t, "counts", all.Counts, run.Ops{OK: 2, Late: 1, Fail: 1, Queued: 2})
}

func TestOperationBetweenAdjacentSpansCounts(t *testing.T) {
	all, _, _ := measure(loadOf(sent(history.OK, 10, 1)), run.Span{End: 10}, run.Span{Start: 10, End: 20})
	assertEqual(t, "counts", all.Counts, run.Ops{OK: 1})
}

func TestNewLatencyIsAlsoTheServiceTime(t *testing.T) {
	op := history.Op{Kind: history.Put, Due: 10, Call: 50, Return: 90}
	SetLatency(&op, 5)
	assertEqual(t, "times", []int64{op.Due, op.Call, op.Return}, []int64{10, 10, 15})
}
