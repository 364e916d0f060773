package loadmetrics

import (
	"testing"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestMetricsFilterOperationsByKindAndShard(t *testing.T) {
	rec := &record.Record{Plan: plan.Plan{Target: plan.Target{Config: map[string]string{"shards": "2"}}}}
	put := history.Op{Kind: history.Put, Key: judgetest.KeyOfSecondShard}
	for _, tt := range []struct {
		name string
		ops  metric.Ops
		op   history.Op
		want bool
	}{
		{"its kind", metric.Ops{Kind: "put"}, put, true},
		{"another kind", metric.Ops{Kind: "get"}, put, false},
		{"all kinds", metric.Ops{Kind: AllKinds}, put, true},
		{
			"a tool's summaries",
			metric.Ops{Kind: string(history.ToolRequest)},
			history.Op{Kind: history.IntervalMean},
			true,
		},
		{"its shard", metric.Ops{Kind: "put", Shard: "1"}, put, true},
		{"another shard", metric.Ops{Kind: "put", Shard: "0"}, put, false},
		{"a dropped operation", metric.Ops{Kind: "get", Shard: "1"}, history.Op{}, false},
		{"a dropped operation among all", metric.Ops{Kind: AllKinds}, history.Op{}, true},
	} {
		judgetest.AssertEqual(t, tt.name, OpFilter(rec, tt.ops)(&tt.op), tt.want)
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
	rec := judgetest.RecordEndingAt(s, resent)
	judgetest.AssertEqual(t, "latency", judgetest.TimesOf(Latencies(rec, puts, false, all)), []int64{90})
	judgetest.AssertEqual(t, "service time", judgetest.TimesOf(Latencies(rec, puts, true, all)), []int64{70})
	judgetest.AssertEqual(t, "first reply", judgetest.TimesOf(Latencies(rec, firstReply, true, all)), []int64{5})

	rec.MoreClients = &record.MoreClientsModel{Spans: []run.Span{{Start: 0, End: s}}}
	judgetest.AssertEqual(t, "service time with more clients", judgetest.TimesOf(Latencies(rec, puts, true, all)),
		[]int64{90})
	judgetest.AssertEqual(t, "first reply with more clients",
		judgetest.TimesOf(Latencies(rec, firstReply, true, all)), []int64{5})

	rec = judgetest.RecordEndingAt(s, resent, judgetest.UnsentPutOp(20, 50))
	judgetest.AssertEqual(t, "unsent as recorded", judgetest.TimesOf(Latencies(rec, puts, false, all)), []int64{90, 30})
	rec.UnsentMode = record.UnsentAsSlowest
	judgetest.AssertEqual(t, "unsent as slowest", judgetest.TimesOf(Latencies(rec, puts, false, all)),
		[]int64{90, infiniteLatency})
	for first := range Latencies(rec, puts, false, all) {
		ns := first.NS
		judgetest.AssertEqual(t, "stopping after the first", ns, 90)
		break
	}
}

func TestOperationsAreCountedAsSucceededFailedUnknownAbortedOrLate(t *testing.T) {
	// The timeout is 1 s.
	queued := judgetest.AckedPutOp(0, 2*s)
	queued.Call = 2*s - ms
	stalledFor := func(ns int64) *interference.Correction { return judgetest.WithoutStall(0, ns) }
	for _, tt := range []struct {
		name       string
		op         history.Op
		mode       record.UnsentMode
		correction *interference.Correction
		want       metric.Counts
	}{
		{name: "succeeded", op: judgetest.AckedPutOp(0, s), want: metric.Counts{OK: 1}},
		{name: "failed", op: judgetest.FailedOpAt(history.Put, 0, "refused"), want: metric.Counts{Fail: 1}},
		{
			name: "timed out after a long time", op: judgetest.OnTimeOp(history.Put, history.Unknown, 0, 2*s),
			want: metric.Counts{Unknown: 1},
		},
		{name: "aborted", op: judgetest.AbortedTxnOp(history.OK, 0, ms), want: metric.Counts{Aborts: 1}},
		{name: "late", op: judgetest.AckedPutOp(0, 2*s), want: metric.Counts{OK: 1, Late: 1}},
		{
			name: "late only because of a stall", op: judgetest.AckedPutOp(0, 2*s), correction: stalledFor(s),
			want: metric.Counts{OK: 1},
		},
		{name: "queued", op: queued, want: metric.Counts{OK: 1, Late: 1, Queued: 1}},
		{
			name: "queued, as if sent on time", op: queued, mode: record.UnsentAsSentOnTime,
			want: metric.Counts{OK: 1},
		},
		{name: "unsent", op: judgetest.UnsentPutOp(0, s), want: metric.Counts{Fail: 1, Queued: 1}},
		{
			name: "unsent, as if sent on time", op: judgetest.UnsentPutOp(0, s), mode: record.UnsentAsSentOnTime,
			want: metric.Counts{OK: 1},
		},
		{
			name: "slow in the store although sent on time", op: judgetest.AckedPutOp(0, 2*s),
			mode: record.UnsentAsSentOnTime,
			want: metric.Counts{OK: 1, Late: 1},
		},
	} {
		rec := judgetest.RecordEndingAt(10*s, tt.op, judgetest.OnTimeOp(history.Get, history.OK, 0, ms))
		rec.Plan.Load.Timeout = time.Second
		rec.UnsentMode = tt.mode
		rec.Correction = tt.correction
		got := countOutcomes(rec, metric.Ops{Kind: string(tt.op.Kind)}, []run.Span{{End: s}})
		judgetest.AssertEqual(t, tt.name, got, tt.want)
	}
}

// A dropped operation has no kind, so it does not count as an error of puts.
func TestDroppedOperationsCountAsErrorsOverallButNotPerOperationKind(t *testing.T) {
	rec := judgetest.RecordEndingAt(10*s, judgetest.AckedPutOp(0, ms))
	rec.Dropped.Add(&history.Op{Outcome: history.Fail})
	period := []run.Span{{End: s}}
	judgetest.AssertEqual(t, "all", countOutcomes(rec, metric.Ops{Kind: AllKinds}, period),
		metric.Counts{OK: 1, Fail: 1, Queued: 1})
	judgetest.AssertEqual(t, "put", countOutcomes(rec, metric.Ops{Kind: "put"}, period), metric.Counts{OK: 1})
}

func TestBackgroundOperationsNeverCountAsLateOrWaitingForAClient(t *testing.T) {
	rec := judgetest.RecordEndingAt(10 * s)
	rec.Plan.Load.Timeout = time.Second
	rec.BackgroundOps.Add(&history.Op{Kind: history.Watch, Outcome: history.OK, Call: 2 * s, Return: 2*s + ms})
	watches := metric.Ops{Kind: string(history.Watch)}
	period := []run.Span{{End: 3 * s}}
	judgetest.AssertEqual(t, "outcomes", countOutcomes(rec, watches, period), metric.Counts{OK: 1})
	judgetest.AssertEqual(t, "completed", countCompleted(rec, watches, period), 1)
}

func TestThroughputCountsSuccessesThatReturnedInPeriod(t *testing.T) {
	rec := judgetest.RecordEndingAt(10*s,
		judgetest.OnTimeOp(history.Transact, history.OK, 0, s),
		judgetest.OnTimeOp(history.Transact, history.OK, s, 2*s),
		judgetest.OnTimeOp(history.Transact, history.OK, s, 3*s),
		judgetest.OnTimeOp(history.Query, history.OK, s, 2*s),
		judgetest.FailedOpAt(history.Transact, s, "refused"),
		judgetest.AbortedTxnOp(history.OK, s, 2*s),
	)
	ops := metric.Ops{Kind: string(history.Transact)}
	period := []run.Span{{Start: s, End: 3 * s}}
	judgetest.AssertEqual(t, "as measured", countCompleted(rec, ops, period), 2)
	rec.MoreClients = &record.MoreClientsModel{Spans: []run.Span{{Start: 2 * s, End: 3 * s}}, ReplyFactor: 3}
	judgetest.AssertEqual(t, "with three times the replies in the last second", countCompleted(rec, ops, period), 4)
}

// A new leader or a new term counts, once the load has started. The first election does not.
func TestNewLeaderOrTermCountsAsLeaderChangeButFirstElectionDoesNot(t *testing.T) {
	type events = []run.LeaderEvent
	first := run.LeaderEvent{At: -s, Node: "n1", Term: 1}
	several := func(at int64, nodes ...string) run.LeaderEvent {
		return run.LeaderEvent{At: at, Node: nodes[0], AllLeaders: nodes}
	}
	for _, tt := range []struct {
		name    string
		leaders events
		want    []leaderChange
	}{
		{"the first election", events{{At: s, Node: "n1", Term: 1}}, nil},
		{"another node", events{first, {At: 0, Node: "n2", Term: 1}}, []leaderChange{{0, "0"}}},
		{"another term", events{first, {At: s, Node: "n1", Term: 2}}, []leaderChange{{s, "0"}}},
		{"before the load", events{first, {At: -1, Node: "n2", Term: 2}}, nil},
		{"the same leader after a gap", events{first, {At: s}, {At: 2 * s, Node: "n1", Term: 1}}, nil},
		{"the first leader of another shard", events{first, {At: s, Node: "n2", Shard: 1}}, nil},
		{
			"one of several leaders is new",
			events{several(-s, "n1", "n2"), several(0, "n3", "n2"), several(s, "n1", "n2", "n3")},
			[]leaderChange{{0, "0"}},
		},
	} {
		rec := &record.Record{Testbed: record.TestbedEvents{Leaders: tt.leaders}}
		judgetest.AssertEqual(t, tt.name, LeaderChanges(rec), tt.want)
	}
}

func TestLeaderChangesAreCountedByPeriodAndShard(t *testing.T) {
	rec := &record.Record{Testbed: record.TestbedEvents{Leaders: []run.LeaderEvent{
		{At: -s, Node: "n1"},
		{At: -s, Node: "n1", Shard: 1},
		{At: s, Node: "n2"},
		{At: 2 * s, Node: "n2", Shard: 1},
		{At: 3 * s, Node: "n3"},
	}}}
	period := []run.Span{{Start: s, End: 3 * s}}
	judgetest.AssertEqual(t, "all shards", countLeaderChanges(rec, "", period), 2)
	judgetest.AssertEqual(t, "one shard", countLeaderChanges(rec, "1", period), 1)
	judgetest.AssertEqual(t, "a shard without changes", countLeaderChanges(rec, "2", period), 0)
	rec.Correction = judgetest.WithoutStall(s, 1500*ms)
	judgetest.AssertEqual(t, "without a change that a stall explains", countLeaderChanges(rec, "", period), 1)
}

func TestRateOfAFaultThatOutlastsTheLoadCoversOnlyTheLoad(t *testing.T) {
	rec := judgetest.RecordEndingAt(2*s, judgetest.OkPutsEvery10ms(0, 2*s, ms)...)
	fault := []run.Span{{Start: s, End: 4 * s}}
	judgetest.AssertEqual(t, "rate in the table", Tabulate(rec, fault).Ops[AllKinds].Rate, 100)
	judgetest.AssertEqual(t, "time of a limit's rate", coveredTime(rec, fault), s)
}
