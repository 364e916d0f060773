package judge

import (
	"slices"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

// Two waits are merged if they are at most ClientTurnaroundNanos apart.
func TestNearlyAdjacentWaitsForAFreeClientMergeIntoOnePeriod(t *testing.T) {
	wait := func(due, call int64) history.Op { return judgetest.AckedPut(due*ms, call*ms, (call+1)*ms) }
	retry := wait(10, 20)
	retry.ID = history.RetryIDStep
	for _, tt := range []struct {
		name string
		ops  []history.Op
		want []run.Span
	}{
		{"a wait of one turnaround", []history.Op{wait(10, 12)}, nil},
		{"a longer wait", []history.Op{wait(10, 13)}, []run.Span{{Start: 10 * ms, End: 13 * ms}}},
		{"a retry", []history.Op{retry}, nil},
		{"a wait during a generator stall", []history.Op{wait(100, 200)}, nil},
		{"waits one turnaround apart", []history.Op{wait(10, 20), wait(22, 30)}, []run.Span{{Start: 10 * ms, End: 30 * ms}}},
		{
			"waits further apart",
			[]history.Op{wait(10, 20), wait(23, 30)},
			[]run.Span{{Start: 10 * ms, End: 20 * ms}, {Start: 23 * ms, End: 30 * ms}},
		},
		{"a wait spans two others", []history.Op{wait(10, 20), wait(30, 40), wait(15, 50)}, []run.Span{{Start: 10 * ms, End: 50 * ms}}},
	} {
		rec := judgetest.NewBareRecord(t, tt.ops...)
		rec.Plan.Load.Clients = 1
		rec.Testbed.Load = &run.LoadData{MinStallNS: ms, Stalls: []run.Span{{Start: 100 * ms, End: 200 * ms}}}
		judgetest.AssertEqual(t, tt.name, rec.FindQueuedSpans(), tt.want)
	}
}

// The load must also have a pool of clients, and must have recorded when the load generator stalled.
func TestWaitsForAFreeClientAreTrackedOnlyUnderOpenLoopLoad(t *testing.T) {
	for name, edit := range map[string]func(*record.Record){
		"a closed loop":  func(rec *record.Record) { rec.Plan.Load.Closed = true },
		"no clients":     func(rec *record.Record) { rec.Plan.Load.Clients = 0 },
		"no stall times": func(rec *record.Record) { rec.Testbed.Load.MinStallNS = 0 },
	} {
		rec := judgetest.NewBareRecord(t, judgetest.AckedPut(0, s, 2*s))
		rec.Plan.Load.Clients = 1
		rec.Testbed.Load = &run.LoadData{MinStallNS: ms}
		edit(rec)
		judgetest.AssertEqual(t, name, rec.FindQueuedSpans(), nil)
	}
}

// A period counts if requests were queued for more than half of it.
func TestPeriodHasTooFewClientsIfRequestsWaitedForOverHalfOfIt(t *testing.T) {
	periods, share := mostlyQueuedPeriods([]run.Span{{Start: 0, End: 7}, {Start: 10, End: 14}, {Start: 20, End: 25}},
		[]run.Span{{Start: 0, End: 8}, {Start: 10, End: 18}, {Start: 20, End: 28}})
	judgetest.AssertEqual(t, "periods", periods, []run.Span{{Start: 0, End: 8}, {Start: 20, End: 28}})
	judgetest.AssertEqual(t, "largest share", share, 0.875)
}

// A phase counts if requests were queued for most of it, or if too many operations were never sent.
func TestPhasesWithTooFewClientsAreDetected(t *testing.T) {
	phase := run.Phase{Name: "fault", Start: s, End: 2 * s}
	unsent := history.Op{Kind: history.Put, Outcome: history.Fail, Error: "not sent", Due: s, Call: s, Return: s}
	punctual := func(n int) []history.Op { return slices.Repeat([]history.Op{judgetest.AckedPut(s, s, s+ms)}, n) }
	queued := []history.Op{judgetest.AckedPut(s, 1750*ms, 1751*ms)}
	for _, tt := range []struct {
		name string
		ops  []history.Op
		edit func(*record.Record, *run.Phase)
		want []run.Waited
	}{
		{"mostly queued", queued, nil, []run.Waited{{Phase: "fault", Share: 0.75, DuePerS: 1, SentPerS: 1}}},
		{"queued for half of the time", []history.Op{judgetest.AckedPut(s, 1500*ms, 1501*ms)}, nil, nil},
		{
			"a closed loop",
			[]history.Op{unsent},
			func(rec *record.Record, _ *run.Phase) { rec.Plan.Load.Closed = true },
			nil,
		},
		{
			"no stall times",
			[]history.Op{unsent},
			func(rec *record.Record, _ *run.Phase) { rec.Testbed.Load = nil },
			nil,
		},
		{"an empty phase", queued, func(_ *record.Record, p *run.Phase) { p.End = p.Start }, nil},
		{"the warm-up", queued, func(_ *record.Record, p *run.Phase) { p.Name = "warmup" }, nil},
		{
			"operations at the edges of the phase",
			[]history.Op{
				judgetest.AckedPut(s-1, s-1, s+ms), // neither due nor sent in the phase
				judgetest.AckedPut(s-1, s, s+ms),   // sent in the phase, but due earlier
				judgetest.AckedPut(s-1, s, s+ms),   // sent in the phase, but due earlier
				judgetest.AckedPut(s, 2*s, 3*s),    // due in the phase, but sent later
				judgetest.AckedPut(2*s, 2*s, 3*s),  // due and sent after the phase
			},
			nil,
			[]run.Waited{{Phase: "fault", Share: 1, DuePerS: 1, SentPerS: 2}},
		},
		{
			"one of 999 operations is unsent", append(punctual(998), unsent), nil,
			[]run.Waited{{Phase: "fault", DuePerS: 999, SentPerS: 998, NeverSent: 1}},
		},
		{
			"one of 1000 is unsent, and one is queued for half of the time",
			append(punctual(998), unsent, judgetest.AckedPut(s, 1500*ms, 1501*ms)), nil, nil,
		},
		{
			"an operation is dropped", punctual(1),
			func(rec *record.Record, _ *run.Phase) {
				rec.Dropped.Add(&history.Op{Outcome: history.Fail, Due: s, Call: s, Return: s})
			},
			[]run.Waited{{Phase: "fault", DuePerS: 2, SentPerS: 1, NeverSent: 1}},
		},
	} {
		rec := judgetest.NewBareRecord(t, tt.ops...)
		rec.Plan.Load.Clients = 1
		rec.Testbed.Load = &run.LoadData{MinStallNS: ms}
		p := phase
		if tt.edit != nil {
			tt.edit(rec, &p)
		}
		judgetest.AssertEqual(t, tt.name, clientLimitedPhases(rec, []run.Phase{p}), tt.want)
	}
}

func TestQueueingMessageSaysWhetherRequestsWaitedForAFreeClient(t *testing.T) {
	const (
		rates    = "in fault, 50/s were scheduled and 20/s were sent: requests waited for "
		fullPool = ". Latency counts from the scheduled time and stays valid; throughput and service times are those " +
			"of a closed loop. Use more clients (workload.load.clients) or a lower rate"
	)
	for _, tt := range []struct {
		name               string
		fullFor, neverSent int64
		want               string
	}{
		{"a full pool", s, 0, rates + "one of the 4 clients for 75 % of the phase" + fullPool},
		{
			"unsent operations", s, 3,
			rates + "one of the 4 clients for 75 % of the phase (3 operations were never sent)" + fullPool,
		},
		{
			"a pool with spare clients", 0, 0,
			rates + internalWaitsText + ", for 75 % of the phase. Latency includes that wait, and service times do not",
		},
	} {
		rec := &record.Record{}
		rec.Plan.Load.Clients = 4
		rec.Testbed.Load = &run.LoadData{Pool: &run.PoolData{IntervalNS: s, AllBusyNSPerInterval: []int64{tt.fullFor}}}
		waited := []run.Waited{{Phase: "fault", DuePerS: 50, SentPerS: 20, Share: 0.75, NeverSent: tt.neverSent}}
		judgetest.AssertEqual(t, tt.name, explainClientLimit(rec, waited, []run.Phase{{Name: "fault", End: s}}),
			tt.want)
	}
}

// With several shards the result is false, because one shard may have used up its part of the pool.
func TestClientPoolIsNotAssumedToHaveFreeClientsUnlessMeasured(t *testing.T) {
	measured := &run.LoadData{Pool: &run.PoolData{IntervalNS: s, AllBusyNSPerInterval: []int64{0, 1}}}
	for _, tt := range []struct {
		name, shards string
		load         *run.LoadData
		until        int64
		want         bool
	}{
		{"never full", "1", measured, s, true},
		{"full for a moment", "1", measured, 2 * s, false},
		{"two shards", "2", measured, s, false},
		{"the pool was not measured", "1", &run.LoadData{}, s, false},
		{"the generator did not report", "1", nil, s, false},
	} {
		rec := &record.Record{Testbed: record.TestbedEvents{Load: tt.load}}
		rec.Plan.Target.Config = map[string]string{"shards": tt.shards}
		judgetest.AssertEqual(t, tt.name, poolWasNeverFull(rec, []run.Span{{Start: 0, End: tt.until}}), tt.want)
	}
}

// While requests were queued, the model multiplies the replies by the ratio of due to sent operations.
func TestEstimatedThroughputWithMoreClientsScalesByRatioOfScheduledToSentRequests(t *testing.T) {
	rec := judgetest.NewBareRecord(t,
		judgetest.AckedPut(s, 3*s, 3*s+ms), // due and sent while requests were queued
		judgetest.AckedPut(3*s, 8*s, 9*s),  // due while requests were queued, but sent later
		judgetest.AckedPut(3*s, 8*s, 9*s),  // due while requests were queued, but sent later
		judgetest.AckedPut(3*s, 3*s, 3*s),  // due while requests were queued, and never sent
		judgetest.AckedPut(0, 0, 2*s),      // before the period
		judgetest.AckedPut(5*s, 5*s, 6*s),  // after the queue has drained
	)
	// The second wait begins as the period ends.
	got := newMoreClientsModel(rec, []run.Span{{Start: 0, End: 4 * s}, {Start: 6 * s, End: 8 * s}},
		[]run.Span{{Start: s, End: 6 * s}})
	judgetest.AssertEqual(t, "model", got,
		&record.MoreClientsModel{Spans: []run.Span{{Start: s, End: 4*s + 1}}, ReplyFactor: 4})
}

// While requests were queued, the model counts an operation's service time from its due time.
func TestEstimatedServiceTimeWithMoreClientsIncludesTimeSpentQueued(t *testing.T) {
	model := &record.MoreClientsModel{Spans: []run.Span{{Start: 10, End: 20}}}
	for _, tt := range []struct {
		name            string
		model           *record.MoreClientsModel
		due, call, want int64
	}{
		{"due within", model, 10, 25, 10},
		{"sent within", model, 5, 19, 5},
		{"neither", model, 20, 25, 25},
		{"no model", nil, 10, 15, 15},
	} {
		o := judgetest.AckedPut(tt.due, tt.call, 30)
		judgetest.AssertEqual(t, tt.name, tt.model.ServiceStart(&o, o.Call), tt.want)
	}
}

// sendAtHalfRateFrom10s delays the puts that are due from 10 s on, as if the clients could send only one in 200 ms.
func sendAtHalfRateFrom10s(o *history.Op) {
	delay := max(o.Due-10*s, 0)
	o.Call += delay
	o.Return += delay
}

// The same holds for service times. Response times stay valid, because they include the wait for a client.
func TestTooFewClientsMakeThroughputInconclusive(t *testing.T) {
	const (
		busy   = "all 4 clients were busy for 99 % of the time from 10s to 20s: "
		advice = "; use more clients (workload.load.clients) or a lower rate"
	)
	for text, want := range map[string]string{
		"throughput in recovery > 8/s": busy + "the number of clients limited throughput" + advice,
		"service max in recovery < 50ms": busy + "service times were measured at a lower concurrency than requested" +
			advice,
		"throughput in recovery > 80/s": "",
		"throughput in baseline > 8/s":  "",
		"max in recovery < 50ms":        "",
		"throughput in recovery >":      "",
	} {
		j, p := newTwoPhaseJudgement(t, text, sendAtHalfRateFrom10s)
		e := j.evaluate(p)
		judgetest.AssertEqual(t, text, j.findTooFewClients(p, e.Verdict).Why, want)
	}
}

// A missed latency limit is excused only if the store did not cause the queueing.
func TestQueueingInTheTestbedIsNotBlamedOnTheStore(t *testing.T) {
	const (
		limit      = "max in recovery < 50ms"
		shardLimit = "max of shard 0 in recovery < 50ms"
		sparePool  = "the service times meet the limit, and requests waited for " + internalWaitsText +
			"; expect the service time"
		sharedPool = "the shard's service times meet the limit, and its requests waited for the 4 clients that all " +
			"shards share; use more clients (workload.load.clients) or a lower rate"
	)
	unchanged := func(*record.Record) {}
	for _, tt := range []struct {
		name, text string
		edit       func(*record.Record)
		want       string
	}{
		{"a pool with spare clients", limit, unchanged, sparePool},
		{"a full pool", limit, func(rec *record.Record) { rec.Testbed.Load.Pool.AllBusyNSPerInterval[0] = s }, ""},
		{"a load with retries", limit, func(rec *record.Record) { rec.Plan.Load.Retries = 1 }, ""},
		{"the generator stalled instead", limit, func(rec *record.Record) {
			rec.Testbed.Load.Stalls = []run.Span{{Start: 10 * s, End: 30 * s}}
		}, ""},
		{"requests queued only in another phase", limit, func(rec *record.Record) {
			rec.Index().QueuedSpans = func() []run.Span { return []run.Span{{Start: 0, End: 10 * s}} }
		}, ""},
		{"the limit is met", "max in recovery < 50s", unchanged, ""},
		{"the service times miss the limit too", "max in recovery < 500us", unchanged, ""},
		{"a shard in a fixed pool", shardLimit, unchanged, sharedPool},
		{"a shard in a growing pool", shardLimit, func(rec *record.Record) { rec.Plan.Load.MaxClients = 8 }, sparePool},
	} {
		j, p := newTwoPhaseJudgement(t, tt.text, sendAtHalfRateFrom10s)
		j.rec.Testbed.Load.Pool = &run.PoolData{IntervalNS: 20 * s, AllBusyNSPerInterval: []int64{0}}
		tt.edit(j.rec)
		e := j.evaluate(p)
		judgetest.AssertEqual(t, tt.name, j.findClientQueue(p, e.Verdict).Why, tt.want)
	}
}
