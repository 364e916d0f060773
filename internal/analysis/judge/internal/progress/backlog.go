package progress

import (
	"slices"

	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// CountTimedOutRequests returns the number of requests that were sent in s and timed out. The store may still have them
// queued.
func CountTimedOutRequests(rec *record.Record, s run.Span) (n int) {
	for o := range rec.OpsDuring(s.Start, s.End) {
		if s.Contains(o.Call) && o.Outcome == history.Unknown && 2*(o.Return-o.Call) >= int64(rec.Plan.Load.Timeout) {
			n++
		}
	}
	return n
}

// wasDrainingBacklog reports whether the store spent p, a period without acknowledged writes, working through requests
// that had already timed out. The first replies after p have waited in the store's queue, so they arrive at the store's
// full rate. At that rate, serving the timed-out requests must take at least half of p. In contrast, a store that was
// stuck replies to all waiting requests at once, or only to new requests.
func wasDrainingBacklog(rec *record.Record, p run.Progress) bool {
	timeout := int64(rec.Plan.Load.Timeout)
	lastAck := int64(0) // time of the last acknowledgement before p
	for o := range rec.OpsDuring(0, p.Start) {
		if record.IsAcknowledgedWrite(o) && o.Return <= p.Start {
			lastAck = max(lastAck, o.Return)
		}
	}
	disruptedAt := firstDisruptionTime(rec)
	if timeout == 0 || disruptedAt > p.Start {
		return false
	}
	var service stats.Hist
	for l := range loadmetrics.Latencies(rec, metric.Ops{Kind: loadmetrics.AllKinds}, true,
		[]run.Span{{End: disruptedAt}}) {
		service.Record(l.NS)
	}
	medianService := service.Quantile(0.5)
	minQueueTime := min(max(timeout/10, 3*medianService), timeout/2)
	var replies []int64
	around := run.Span{Start: p.End - timeout, End: p.End + 2*timeout}
	for o := range rec.OpsDuring(around.Start, around.End) {
		if o.Outcome == history.OK && around.Contains(o.Return) && o.Return-o.Call >= minQueueTime {
			replies = append(replies, o.Return)
		}
	}
	if len(replies) < 3 || p.End >= rec.LoadEnd() {
		return false
	}
	slices.Sort(replies)
	middle := replies[len(replies)/4 : len(replies)-len(replies)/4]
	timePerReply := (middle[len(middle)-1] - middle[0]) / int64(len(middle)-1)
	return 2*timePerReply*int64(CountTimedOutRequests(rec, run.Span{
		Start: lastAck - timeout,
		End:   p.End,
	})) >= p.End-p.Start
}

// firstDisruptionTime returns the start of the first fault, action or load entry, or math.MaxInt64 if there is none.
func firstDisruptionTime(rec *record.Record) int64 {
	first := record.AllTime.End
	for _, e := range rec.Events {
		if e.Type == run.FaultFired || e.Type == run.ActionStarted {
			first = min(first, e.T)
		}
	}
	for _, e := range rec.Plan.Load.Entries {
		first = min(first, int64(e.Start))
	}
	return first
}

// TimeToFirstFinalRead returns the time from the end of the load to the first successful final read, or 0 if that is
// unknown.
func TimeToFirstFinalRead(rec *record.Record) int64 {
	if e, ok := rec.LastEvent(run.LoadEnded); ok {
		return max(rec.History.FirstFinalReadAt-e.T, 0)
	}
	return 0
}
