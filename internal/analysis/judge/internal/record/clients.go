package record

import (
	"brownout/internal/history"
	"brownout/internal/run"
)

// When all clients of an open loop are waiting for replies, the loop acts as a closed loop: a due operation is sent
// only when a client becomes free. Response times count from the due time, so they include that wait and stay valid.
// Throughput is limited by the number of clients, and service times are measured at a lower concurrency than requested.

const (
	// MaxQueuedShare is the fraction of a period in which requests may wait for a free client. Above it, the load
	// counts as a closed loop.
	MaxQueuedShare = 0.5
	// ClientTurnaroundNanos is the time, in ns, that a client may take between receiving a reply and sending its next
	// operation.
	ClientTurnaroundNanos = int64(2e6)
)

// FindQueuedSpans returns the sorted, disjoint spans in which a request of an open loop waited in brownout's queue. A
// stall of the load generator itself does not count.
func (rec *Record) FindQueuedSpans() (out []run.Span) {
	if rec.Plan.Load.Closed || rec.Plan.Load.Clients < 1 || !rec.Testbed.HasStallTimes() {
		return nil
	}
	var stalls []run.Span
	for _, s := range rec.Testbed.Load.Stalls {
		stalls = append(stalls, run.Span{Start: s.Start, End: s.End})
	}
	stalled := MergeSpans(stalls)
	for o := range rec.OpsByCallTime() {
		if o.ID >= history.RetryIDStep || o.Call-o.Due-OverlapWith(stalled, o.Due, o.Call) <= ClientTurnaroundNanos {
			continue
		}
		wait := run.Span{Start: o.Due, End: o.Call}
		for n := len(out); n > 0 && wait.Start <= out[n-1].End+ClientTurnaroundNanos; n-- {
			wait.Start = min(wait.Start, out[n-1].Start)
			out = out[:n-1]
		}
		out = append(out, wait)
	}
	return out
}

// A MoreClientsModel estimates the metrics that a run would have had with enough clients. In the spans in which
// requests were queued, it replaces each service time with the response time, which is an upper bound, and it
// multiplies the number of replies by ReplyFactor.
type MoreClientsModel struct {
	Spans       []run.Span
	ReplyFactor float64 // ratio of due to sent operations; at least 1
}

func (c *MoreClientsModel) Covers(t int64) bool { return c != nil && OverlapWith(c.Spans, t, t+1) > 0 }

// ServiceStart returns the time from which an operation's service time counts.
func (c *MoreClientsModel) ServiceStart(o *history.Op, call int64) int64 {
	if c.Covers(o.Due) || c.Covers(o.Call) {
		return o.Due
	}
	return call
}
