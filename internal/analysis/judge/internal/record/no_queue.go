package record

import (
	"sort"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// Service times alone flatter a store that stalls. Only the few requests in flight record the stall, and the queued
// ones are answered quickly once it is over.

// A NoQueueModel estimates how long the store would have held the requests that waited for a client.
type NoQueueModel struct {
	rec *Record
	// held has the requests in flight, and failing has those of them that the store did not serve, by shard.
	held    map[shardReadsOrWrites]inFlight
	failing map[int]inFlight
}

// An inFlight has the spans from call to return of some requests. It omits each span that lies within an earlier one,
// so both the starts and the ends are sorted.
type inFlight []run.Span

// NewNoQueueModel builds the model from the requests that were sent.
func (rec *Record) NewNoQueueModel() *NoQueueModel {
	m := &NoQueueModel{rec: rec, held: map[shardReadsOrWrites]inFlight{}, failing: map[int]inFlight{}}
	for o := range rec.OpsByCallTime() {
		if opstats.IsUnsent(o) {
			continue
		}

		class := m.classOf(o)
		m.held[class] = m.held[class].with(o)
		if !o.Served() {
			m.failing[class.shard] = m.failing[class.shard].with(o)
		}
	}
	return m
}

// AssumeSentWhenDue removes the wait for a client from an operation. Its reply then comes no earlier than the replies
// to the reads, or the writes, that the store was holding when it was due. The operation keeps its wait if the store
// was down or frozen at that time. So does a retry, whose latency includes the earlier attempts.
func (m *NoQueueModel) AssumeSentWhenDue(o *history.Op) {
	isUnsent := opstats.IsUnsent(o)
	waited := isUnsent || o.Call-o.Due > ClientTurnaroundNanos
	if !waited || o.ID >= history.RetryIDStep {
		return
	}

	class := m.classOf(o)
	isFailing := m.failing[class.shard].remainingAt(o.Due) > 0
	isStopped := m.rec.IsFaultActive("", run.Span{Start: o.Due, End: o.Due}, plan.EndsProcess|plan.StallsProcess)
	if isFailing || isStopped {
		return
	}

	if isUnsent {
		o.Outcome = history.OK
	}
	opstats.SetLatency(o, max(o.Return-o.Call, m.held[class].remainingAt(o.Due)))
}

func (m *NoQueueModel) classOf(o *history.Op) shardReadsOrWrites {
	return shardReadsOrWrites{ShardOf(&m.rec.Plan.Target, o.Key), o.Kind.IsRead()}
}

// with adds a request that was sent no earlier than the others.
func (f inFlight) with(o *history.Op) inFlight {
	if len(f) > 0 && o.Return <= f[len(f)-1].End {
		return f
	}
	return append(f, run.Span{Start: o.Call, End: o.Return})
}

// remainingAt returns the time from t until every request that was sent by then has returned.
func (f inFlight) remainingAt(t int64) int64 {
	sent := sort.Search(len(f), func(i int) bool { return f[i].Start > t })
	if sent == 0 {
		return 0
	}
	return max(f[sent-1].End-t, 0)
}
