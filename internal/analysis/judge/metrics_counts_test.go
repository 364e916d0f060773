package judge

import (
	"iter"
	"testing"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestMetricsFilterOperationsByKindAndShard(t *testing.T) {
	rec := &record{plan: plan.Plan{Target: plan.Target{Config: map[string]string{"shards": "2"}}}}
	put := history.Op{Kind: history.Put, Key: keyOfSecondShard}
	for _, tt := range []struct {
		name string
		ops  metric.Ops
		op   history.Op
		want bool
	}{
		{"its kind", metric.Ops{Kind: "put"}, put, true},
		{"another kind", metric.Ops{Kind: "get"}, put, false},
		{"all kinds", metric.Ops{Kind: allKinds}, put, true},
		{
			"a tool's summaries",
			metric.Ops{Kind: string(history.ToolRequest)},
			history.Op{Kind: history.IntervalMean},
			true,
		},
		{"its shard", metric.Ops{Kind: "put", Shard: "1"}, put, true},
		{"another shard", metric.Ops{Kind: "put", Shard: "0"}, put, false},
		{"a dropped operation", metric.Ops{Kind: "get", Shard: "1"}, history.Op{}, false},
		{"a dropped operation among all", metric.Ops{Kind: allKinds}, history.Op{}, true},
	} {
		assertEqual(t, tt.name, rec.opFilter(tt.ops)(&tt.op), tt.want)
	}
}

// Latency counts from the due time, and service time from the call.
func TestLatencyStartsWhenScheduledAndServiceTimeStartsWhenSent(t *testing.T) {
	resent := history.Op{
		Kind: history.Put, Outcome: history.OK, Due: 10, Call: 30, Return: 100,
		Resent: &history.Resent{Sends: 2, FirstAnswer: 35},
	}
	all := []run.Span{{End: s}}
	puts := metric.Ops{Kind: "put"}
	firstReply := metric.Ops{Kind: "put", FirstReply: true}
	rec := recordEndingAt(s, resent)
	assertEqual(t, "latency", timesOf(rec.latencies(puts, false, all)), []int64{90})
	assertEqual(t, "service time", timesOf(rec.latencies(puts, true, all)), []int64{70})
	assertEqual(t, "first reply", timesOf(rec.latencies(firstReply, true, all)), []int64{5})

	rec.moreClients = &moreClientsModel{spans: []run.Span{{Start: 0, End: s}}}
	assertEqual(t, "service time with more clients", timesOf(rec.latencies(puts, true, all)), []int64{90})
	assertEqual(t, "first reply with more clients",
		timesOf(rec.latencies(firstReply, true, all)), []int64{5})

	rec = recordEndingAt(s, resent, unsentPutOp(20, 50))
	assertEqual(t, "unsent as recorded", timesOf(rec.latencies(puts, false, all)), []int64{90, 30})
	rec.unsentMode = unsentAsSlowest
	assertEqual(t, "unsent as slowest", timesOf(rec.latencies(puts, false, all)), []int64{90, infiniteLatency})
	for first := range rec.latencies(puts, false, all) {
		ns := first.NS
		assertEqual(t, "stopping after the first", ns, 90)
		break
	}
}

func TestOperationsAreCountedAsSucceededFailedUnknownAbortedOrLate(t *testing.T) {
	// The timeout is 1 s.
	queued := ackedPutOp(0, 2*s)
	queued.Call = 2*s - ms
	stalledFor := func(ns int64) *interference.Correction { return withoutStall(0, ns) }
	for _, tt := range []struct {
		name       string
		op         history.Op
		mode       unsentMode
		correction *interference.Correction
		want       metric.Counts
	}{
		{name: "succeeded", op: ackedPutOp(0, s), want: metric.Counts{OK: 1}},
		{name: "failed", op: failedOpAt(history.Put, 0, "refused"), want: metric.Counts{Fail: 1}},
		{
			name: "timed out after a long time", op: onTimeOp(history.Put, history.Unknown, 0, 2*s),
			want: metric.Counts{Unknown: 1},
		},
		{name: "aborted", op: abortedTxnOp(history.OK, 0, ms), want: metric.Counts{Aborts: 1}},
		{name: "late", op: ackedPutOp(0, 2*s), want: metric.Counts{OK: 1, Late: 1}},
		{
			name: "late only because of a stall", op: ackedPutOp(0, 2*s), correction: stalledFor(s),
			want: metric.Counts{OK: 1},
		},
		{name: "queued", op: queued, want: metric.Counts{OK: 1, Late: 1, Queued: 1}},
		{
			name: "queued, as if sent on time", op: queued, mode: unsentAsSentOnTime,
			want: metric.Counts{OK: 1},
		},
		{name: "unsent", op: unsentPutOp(0, s), want: metric.Counts{Fail: 1, Queued: 1}},
		{
			name: "unsent, as if sent on time", op: unsentPutOp(0, s), mode: unsentAsSentOnTime,
			want: metric.Counts{OK: 1},
		},
		{
			name: "slow in the store although sent on time", op: ackedPutOp(0, 2*s), mode: unsentAsSentOnTime,
			want: metric.Counts{OK: 1, Late: 1},
		},
	} {
		rec := recordEndingAt(10*s, tt.op, onTimeOp(history.Get, history.OK, 0, ms))
		rec.plan.Load.Timeout = time.Second
		rec.unsentMode = tt.mode
		rec.correction = tt.correction
		got := rec.countOutcomes(metric.Ops{Kind: string(tt.op.Kind)}, []run.Span{{End: s}})
		assertEqual(t, tt.name, got, tt.want)
	}
}

// A dropped operation has no kind, so it does not count as an error of puts.
func TestDroppedOperationsCountAsErrorsOverallButNotPerOperationKind(t *testing.T) {
	rec := recordEndingAt(10*s, ackedPutOp(0, ms))
	rec.dropped.Add(&history.Op{Outcome: history.Fail})
	period := []run.Span{{End: s}}
	assertEqual(t, "all", rec.countOutcomes(metric.Ops{Kind: allKinds}, period),
		metric.Counts{OK: 1, Fail: 1, Queued: 1})
	assertEqual(t, "put", rec.countOutcomes(metric.Ops{Kind: "put"}, period), metric.Counts{OK: 1})
}

func TestBackgroundOperationsNeverCountAsLateOrWaitingForAClient(t *testing.T) {
	rec := recordEndingAt(10 * s)
	rec.plan.Load.Timeout = time.Second
	rec.backgroundOps.Add(&history.Op{Kind: history.Watch, Outcome: history.OK, Call: 2 * s, Return: 2*s + ms})
	watches := metric.Ops{Kind: string(history.Watch)}
	period := []run.Span{{End: 3 * s}}
	assertEqual(t, "outcomes", rec.countOutcomes(watches, period), metric.Counts{OK: 1})
	assertEqual(t, "completed", rec.countCompleted(watches, period), 1)
}

func TestThroughputCountsSuccessesThatReturnedInPeriod(t *testing.T) {
	rec := recordEndingAt(10*s,
		onTimeOp(history.Transact, history.OK, 0, s),
		onTimeOp(history.Transact, history.OK, s, 2*s),
		onTimeOp(history.Transact, history.OK, s, 3*s),
		onTimeOp(history.Query, history.OK, s, 2*s),
		failedOpAt(history.Transact, s, "refused"),
		abortedTxnOp(history.OK, s, 2*s),
	)
	ops := metric.Ops{Kind: string(history.Transact)}
	period := []run.Span{{Start: s, End: 3 * s}}
	assertEqual(t, "as measured", rec.countCompleted(ops, period), 2)
	rec.moreClients = &moreClientsModel{spans: []run.Span{{Start: 2 * s, End: 3 * s}}, replyFactor: 3}
	assertEqual(t, "with three times the replies in the last second", rec.countCompleted(ops, period), 4)
}

// A new leader or a new term counts, once the load has started. The first election does not.
func TestNewLeaderOrTermCountsAsLeaderChangeButFirstElectionDoesNot(t *testing.T) {
	type events = []leaderEvent
	first := leaderEvent{at: -s, node: "n1", term: 1}
	several := func(at int64, nodes ...string) leaderEvent {
		return leaderEvent{at: at, node: nodes[0], allLeaders: nodes}
	}
	for _, tt := range []struct {
		name    string
		leaders events
		want    []leaderChange
	}{
		{"the first election", events{{at: s, node: "n1", term: 1}}, nil},
		{"another node", events{first, {at: 0, node: "n2", term: 1}}, []leaderChange{{0, "0"}}},
		{"another term", events{first, {at: s, node: "n1", term: 2}}, []leaderChange{{s, "0"}}},
		{"before the load", events{first, {at: -1, node: "n2", term: 2}}, nil},
		{"the same leader after a gap", events{first, {at: s}, {at: 2 * s, node: "n1", term: 1}}, nil},
		{"the first leader of another shard", events{first, {at: s, node: "n2", shard: 1}}, nil},
		{
			"one of several leaders is new",
			events{several(-s, "n1", "n2"), several(0, "n3", "n2"), several(s, "n1", "n2", "n3")},
			[]leaderChange{{0, "0"}},
		},
	} {
		rec := &record{testbed: testbedEvents{leaders: tt.leaders}}
		assertEqual(t, tt.name, rec.leaderChanges(), tt.want)
	}
}

func TestLeaderChangesAreCountedByPeriodAndShard(t *testing.T) {
	rec := &record{testbed: testbedEvents{leaders: []leaderEvent{
		{at: -s, node: "n1"},
		{at: -s, node: "n1", shard: 1},
		{at: s, node: "n2"},
		{at: 2 * s, node: "n2", shard: 1},
		{at: 3 * s, node: "n3"},
	}}}
	period := []run.Span{{Start: s, End: 3 * s}}
	assertEqual(t, "all shards", rec.countLeaderChanges("", period), 2)
	assertEqual(t, "one shard", rec.countLeaderChanges("1", period), 1)
	assertEqual(t, "a shard without changes", rec.countLeaderChanges("2", period), 0)
	rec.correction = withoutStall(s, 1500*ms)
	assertEqual(t, "without a change that a stall explains", rec.countLeaderChanges("", period), 1)
}

func TestFailedRecoveryIsPassedOnToMetricEvaluation(t *testing.T) {
	rec := recordEndingAt(10 * s)
	rec.events = append(rec.events, run.Event{T: s, Type: run.FaultFired, Fault: "f1"})
	rec.testbed.storeFailure = &run.FailureData{}
	res := &run.Result{Faults: []run.Fault{{ID: "f1", Start: s, End: 2 * s}}, Recovery: &run.Recovery{Class: run.Stuck}}
	src := (&judgement{rec: rec, res: res}).metricSource()
	assertEqual(t, "faults", src.Faults,
		[]metric.Fault{{Fault: run.Fault{ID: "f1", Start: s, End: 2 * s, NotBack: true, Recovery: -1}, Fired: true}})
	assertEqual(t, "recovery", src.Recovery, res.Recovery)
	assertEqual(t, "load", src.Load, plan.Source{Scheduled: true, Keyed: true, Adjustable: true, PerRequest: true})
}

func timesOf(latencies iter.Seq[opstats.Latency]) (ns []int64) {
	for l := range latencies {
		ns = append(ns, l.NS)
	}
	return ns
}
