package progress

import (
	"math"
	"slices"
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A request counts as timed out if its outcome is unknown and it took at least half of the timeout.
func TestRequestUnansweredForHalfTheTimeoutCountsAsTimedOut(t *testing.T) {
	for _, tt := range []struct {
		name string
		op   history.Op
		want int
	}{
		{"half the timeout", judgetest.OpSentWhenDue(history.Put, history.Unknown, s, 1500*ms), 1},
		{"less than half", judgetest.OpSentWhenDue(history.Put, history.Unknown, s, 1499*ms), 0},
		{"a refusal", judgetest.OpSentWhenDue(history.Put, history.Fail, s, 2*s), 0},
		{"sent before the period", judgetest.OpSentWhenDue(history.Put, history.Unknown, s-1, 2*s), 0},
	} {
		rec := judgetest.NewBareRecord(t, tt.op)
		rec.Plan.Load.Timeout = time.Second
		judgetest.AssertEqual(t, tt.name, CountTimedOutRequests(rec, run.Span{Start: s, End: 2 * s}), tt.want)
	}
}

// A period without acknowledged writes is attributed to a backlog if serving the timed-out requests takes at least half
// of it.
//
// No write is acknowledged from 3 s to 7 s. In the base case 20 requests time out, and then a reply arrives every 100
// ms. At that rate the 20 requests take 2 s, which is exactly half of the gap.
func TestWriteOutageIsBlamedOnBacklogIfTimedOutRequestsExplainHalfOfIt(t *testing.T) {
	type gap struct {
		faultAt, loadEnd, baselineService int64
		lastAck                           history.Op
		timedOutAt                        []int64
		replies                           []history.Op
	}
	reply := func(at, queued int64) history.Op { return judgetest.AckedPut(at-queued, at-queued, at) }
	for _, tt := range []struct {
		name string
		edit func(*gap)
		want bool
	}{
		{"the base case", func(*gap) {}, true},
		{"one request fewer", func(g *gap) { g.timedOutAt = g.timedOutAt[1:] }, false},
		{"replies out of order", func(g *gap) { slices.Reverse(g.replies) }, true},
		{"only two replies", func(g *gap) { g.replies = g.replies[:2] }, false},
		{"a reply that was hardly queued", func(g *gap) { g.replies[2] = reply(7200*ms, 99*ms) }, false},
		{"a reply that is a refusal", func(g *gap) { g.replies[2].Outcome = history.Fail }, false},
		{"a reply long after the gap", func(g *gap) { g.replies[2] = reply(9500*ms, s) }, false},
		{"the store was as slow before the fault", func(g *gap) { g.baselineService = 100 * ms }, false},
		{"the fault starts with the gap", func(g *gap) { g.faultAt = 3 * s }, true},
		{"the fault starts after the gap began", func(g *gap) { g.faultAt = 3*s + 1 }, false},
		{"the gap lasts until the load ends", func(g *gap) { g.loadEnd = 7 * s }, false},
		{"a request expired before the last write", func(g *gap) { g.timedOutAt[0] = 1500 * ms }, false},
		{"a request expired before a read", func(g *gap) {
			g.timedOutAt[0] = 1500 * ms
			g.lastAck.Kind = history.Get
		}, true},
		{"a request expired before a write that returned in the gap", func(g *gap) {
			g.timedOutAt[0] = 1500 * ms
			g.lastAck.Return++
		}, true},
	} {
		g := gap{
			faultAt: 2 * s, loadEnd: 12 * s, baselineService: ms, lastAck: reply(3*s, ms),
			timedOutAt: slices.Repeat([]int64{4 * s}, 20),
			replies:    []history.Op{reply(7*s, 100*ms), reply(7100*ms, 100*ms), reply(7200*ms, 100*ms)},
		}
		tt.edit(&g)
		ops := append(slices.Repeat([]history.Op{reply(s, g.baselineService)}, 3), g.lastAck)
		for _, at := range g.timedOutAt {
			ops = append(ops, judgetest.OpSentWhenDue(history.Put, history.Unknown, at, at+s))
		}
		rec := judgetest.NewBareRecord(t, append(ops, g.replies...)...)
		rec.Plan.Load.Timeout = time.Second
		rec.Events = []run.Event{{T: g.faultAt, Type: run.FaultFired}, {T: g.loadEnd, Type: run.LoadEnded}}
		judgetest.AssertEqual(t, tt.name, wasDrainingBacklog(rec, run.Progress{Start: 3 * s, End: 7 * s}), tt.want)
	}
}

func TestRunIsUndisturbedUntilTheFirstFaultActionOrLoadChange(t *testing.T) {
	for _, tt := range []struct {
		name    string
		events  []run.Event
		entries []plan.LoadEntry
		want    int64
	}{
		{"none", []run.Event{{T: 1, Type: run.LeaderChanged}}, nil, math.MaxInt64},
		{"a fault", []run.Event{{T: 2, Type: run.FaultFired}, {T: 3, Type: run.ActionStarted}}, nil, 2},
		{"an action", []run.Event{{T: 3, Type: run.ActionStarted}}, []plan.LoadEntry{{Start: 4}}, 3},
		{"a load entry", []run.Event{{T: 5, Type: run.FaultFired}}, []plan.LoadEntry{{Start: 4}}, 4},
	} {
		rec := &record.Record{Events: tt.events}
		rec.Plan.Load.Entries = tt.entries
		judgetest.AssertEqual(t, tt.name, firstDisruptionTime(rec), tt.want)
	}
}

func TestTimeToFirstFinalReadCountsFromEndOfLoad(t *testing.T) {
	read := record.HistorySummary{FirstFinalReadAt: 5 * s}
	ended := []run.Event{{T: 3 * s, Type: run.LoadEnded}}
	judgetest.AssertEqual(t, "a final read", TimeToFirstFinalRead(&record.Record{History: read, Events: ended}), 2*s)
	judgetest.AssertEqual(t, "no final read", TimeToFirstFinalRead(&record.Record{Events: ended}), 0)
	judgetest.AssertEqual(t, "the load has no end", TimeToFirstFinalRead(&record.Record{History: read}), 0)
}
