package judge

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

// A modelStore returns when and how a request ends.
type modelStore func(kind history.Kind, call int64) (ret int64, outcome history.Outcome)

// slowWritesUntil is a store whose writes take 400 ms from 10 s until end. All other requests take 1 ms.
func slowWritesUntil(end int64) modelStore {
	return func(kind history.Kind, call int64) (int64, history.Outcome) {
		if kind == history.Put && call >= 10*s && call < end {
			return call + 400*ms, history.OK
		}
		return call + ms, history.OK
	}
}

func frozenFor2s(_ history.Kind, call int64) (int64, history.Outcome) {
	if call >= 11*s && call < 13*s {
		return 13 * s, history.OK
	}
	return call + ms, history.OK
}

// silentFor6s lets the requests time out after 1 s.
func silentFor6s(_ history.Kind, call int64) (int64, history.Outcome) {
	if call >= 11*s && call < 17*s {
		return call + s, history.Unknown
	}
	return call + ms, history.OK
}

// sendThroughTwoClients returns an edit for [newTwoPhaseJudgement]. It makes every third operation a read, and queues
// the operations for two clients. Those that still wait at 20 s are never sent.
func sendThroughTwoClients(store modelStore) func(*history.Op) {
	var freeAt [2]int64
	return func(o *history.Op) {
		if o.ID%3 == 0 {
			o.Kind = history.Get
		}

		client := 0
		if freeAt[1] < freeAt[0] {
			client = 1
		}
		o.Call = max(o.Due, freeAt[client])
		if o.Call >= 20*s {
			o.Call, o.Return, o.Outcome, o.Error = 20*s, 20*s, history.Fail, "not sent"
			return
		}

		o.Return, o.Outcome = store(o.Kind, o.Call)
		freeAt[client] = o.Return
	}
}

func TestLimitMissedOnlyInTheQueueOfAFixedPoolFailsWithTheStoresOwnTime(t *testing.T) {
	const limit = "p90(put) in recovery < 500ms"
	slow := slowWritesUntil(16 * s)
	for _, tt := range []struct {
		name, text string
		store      modelStore
		maxClients int
		want       time.Duration // the store's own time; 0 if the queue is not the only cause
	}{
		{"slow writes", limit, slow, 0, 400 * time.Millisecond},
		{"reads behind slow writes", "p50(get) in recovery < 50ms", slow, 0, time.Millisecond},
		{"a relative limit", "p50(get) in recovery < 3x baseline", slow, 0, time.Millisecond},
		{"a queue that outlasts the load", limit, slowWritesUntil(20 * s), 0, 400 * time.Millisecond},
		{"the store misses the limit too", "p90(put) in recovery < 300ms", slow, 0, 0},
		{"the store misses a relative limit too", "p90(put) in recovery < 3x baseline", slow, 0, 0},
		{"a pool that grows", limit, slow, 2, 0},
		{"a frozen store", "p90 in recovery < 500ms", frozenFor2s, 0, 0},
		{"a store that is down", "p75 in recovery < 1500ms", silentFor6s, 0, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			j, _ := newTwoPhaseJudgement(t, tt.text, sendThroughTwoClients(tt.store))
			j.rec.Plan.Load.Clients = 2
			j.rec.Plan.Load.MaxClients = tt.maxClients
			p := j.rec.Expectations[0]

			e := j.evaluate(p)
			j.explainFixedPool(p, &e)

			judgetest.AssertEqual(t, "verdict", e.Verdict, run.Fail)
			judgetest.AssertEqual(t, "names the field", strings.Contains(e.Why, "workload.load.clients"), tt.want != 0)
			got := time.Duration(record.ValueOrZero(e.FixedPool).ServiceNanos)
			if (got - tt.want).Abs() > tt.want/100 {
				t.Errorf("the store's own time is %s, want %s: %s", got, tt.want, e.Why)
			}
		})
	}
}

func TestReasonOfARunNamesTheFixedPoolAndKeepsItsCode(t *testing.T) {
	j, _ := newTwoPhaseJudgement(t, "p90(put) in recovery < 500ms", sendThroughTwoClients(slowWritesUntil(16*s)))
	j.rec.Plan.Load.Clients = 2

	j.evaluateExpectations()

	got := j.firstExpectationWithVerdict(run.Fail)
	judgetest.AssertEqual(t, "reason", got.Reason, run.ExpectationMissed)
	_, caveat, _ := strings.Cut(got.Why, "; but ")
	judgetest.AssertEqual(t, "caveat", caveat, "the store's own time, 400ms, meets the limit, and the rest was spent "+
		"in the queue for 2 clients: remove or raise workload.load.clients")
}

func TestFixedPoolIsNamedOnlyIfItsQueueCanBeTheCause(t *testing.T) {
	const limit = "p90(put) in recovery < 500ms"
	neverFull := &run.LoadData{Pool: &run.PoolData{IntervalNS: s}}

	for _, tt := range []struct {
		name, text string
		change     func(*record.Record)
	}{
		{"a closed loop", limit, func(rec *record.Record) { rec.Plan.Load.Closed = true }},
		{"a pool that was never full", limit, func(rec *record.Record) { rec.Testbed.Load = neverFull }},
		{"a limit on the service time", "service p90(put) in recovery < 300ms", func(*record.Record) {}},
	} {
		j, _ := newTwoPhaseJudgement(t, tt.text, sendThroughTwoClients(slowWritesUntil(16*s)))
		j.rec.Plan.Load.Clients = 2
		tt.change(j.rec)
		e := run.Expectation{Verdict: run.Fail}

		j.explainFixedPool(j.rec.Expectations[0], &e)

		judgetest.AssertEqual(t, tt.name, e.FixedPool, nil)
	}
}
