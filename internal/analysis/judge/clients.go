package judge

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// When all clients of an open loop are waiting for replies, the loop acts as a closed loop: a due operation is sent
// only when a client becomes free. Response times count from the due time, so they include that wait and stay valid.
// Throughput is limited by the number of clients, and service times are measured at a lower concurrency than requested.

const (
	// maxQueuedShare is the fraction of a period in which requests may wait for a free client. Above it, the load
	// counts as a closed loop.
	maxQueuedShare = 0.5
	// clientTurnaroundNanos is the time, in ns, that a client may take between receiving a reply and sending its next
	// operation.
	clientTurnaroundNanos = int64(2e6)
)

// findQueuedSpans returns the sorted, disjoint spans in which a request of an open loop waited in brownout's queue. A
// stall of the load generator itself does not count.
func (rec *record) findQueuedSpans() (out []run.Span) {
	if rec.plan.Load.Closed || rec.plan.Load.Clients < 1 || !rec.testbed.hasStallTimes() {
		return nil
	}
	var stalls []run.Span
	for _, s := range rec.testbed.load.Stalls {
		stalls = append(stalls, run.Span{Start: s.Start, End: s.End})
	}
	stalled := mergeSpans(stalls)
	for o := range rec.opsByCallTime() {
		if o.ID >= history.RetryIDStep || o.Call-o.Due-overlapWith(stalled, o.Due, o.Call) <= clientTurnaroundNanos {
			continue
		}
		wait := run.Span{Start: o.Due, End: o.Call}
		for n := len(out); n > 0 && wait.Start <= out[n-1].End+clientTurnaroundNanos; n-- {
			wait.Start = min(wait.Start, out[n-1].Start)
			out = out[:n-1]
		}
		out = append(out, wait)
	}
	return out
}

// mostlyQueuedPeriods returns the periods in which requests were queued for most of the time, and the largest such
// fraction of time.
func mostlyQueuedPeriods(waiting []run.Span, periods []run.Span) (out []run.Span, share float64) {
	for _, p := range periods {
		if s := float64(overlapWith(waiting, p.Start, p.End)) / float64(max(p.End-p.Start, 1)); s > maxQueuedShare {
			out = append(out, p)
			share = max(share, s)
		}
	}
	return out, share
}

// clientLimitedPhases returns the phases in which the load was not really an open loop: requests were queued for most
// of the time, or too many operations were never sent.
func (rec *record) clientLimitedPhases(phases []run.Phase) (out []run.Waited) {
	if rec.plan.Load.Closed || !rec.testbed.hasStallTimes() {
		return nil
	}
	waiting := rec.index().queuedSpans()
	for _, p := range phases {
		if !interference.IsJudged(p.Name) || p.End <= p.Start {
			continue
		}
		w := run.Waited{Phase: p.Name, Share: float64(overlapWith(waiting, p.Start, p.End)) / float64(p.End-p.Start)}
		if w.Share <= maxQueuedShare && !rec.history.anyUnsent && rec.dropped.Len() == 0 {
			continue
		}
		due := 0
		sent := 0
		for o := range rec.opsWithDropped(p.Start, p.End) {
			if o.Due >= p.Start && o.Due < p.End {
				due++
				if opstats.IsUnsent(o) {
					w.NeverSent++
				}
			}
			if !opstats.IsUnsent(o) && o.Call >= p.Start && o.Call < p.End {
				sent++
			}
		}
		length := float64(p.End-p.Start) / 1e9
		w.DuePerS = float64(due) / length
		w.SentPerS = float64(sent) / length
		if w.Share > maxQueuedShare || float64(w.NeverSent) > maxDroppedShare*float64(due) {
			out = append(out, w)
		}
	}
	return out
}

// explainClientLimit returns a message about the phases in which requests waited for a free client: how that affects
// the metrics, and what to change.
func (rec *record) explainClientLimit(all []run.Waited, phases []run.Phase) string {
	var where []string
	var spans []run.Span
	for _, w := range all {
		p, _ := findPhase(phases, w.Phase)
		spans = append(spans, run.Span{Start: p.Start, End: p.End})
		awaited := fmt.Sprintf("one of the %d clients", rec.poolSize())
		if rec.poolWasNeverFull(spans[len(spans)-1:]) {
			awaited = internalWaitsText + ","
		}
		text := fmt.Sprintf("in %s, %.0f/s were scheduled and %.0f/s were sent: "+
			"requests waited for %s for %.0f %% of the phase", w.Phase, w.DuePerS, w.SentPerS, awaited, w.Share*100)
		if w.NeverSent > 0 {
			text += fmt.Sprintf(" (%d operations were never sent)", w.NeverSent)
		}
		where = append(where, text)
	}
	if rec.poolWasNeverFull(spans) {
		return strings.Join(where, "; ") + ". Latency includes that wait, and service times do not"
	}
	advice := rec.clientWaitAdvice(spans)
	return strings.Join(where, "; ") + ". Latency counts from the scheduled time and stays valid; " +
		"throughput and service times are those of a closed loop. " + strings.ToUpper(advice[:1]) + advice[1:]
}

// A moreClientsModel estimates the metrics that a run would have had with enough clients. In the spans in which
// requests were queued, it replaces each service time with the response time, which is an upper bound, and it
// multiplies the number of replies by replyFactor.
type moreClientsModel struct {
	spans       []run.Span
	replyFactor float64 // ratio of due to sent operations; at least 1
}

func (c *moreClientsModel) covers(t int64) bool { return c != nil && overlapWith(c.spans, t, t+1) > 0 }

// newMoreClientsModel builds the model for the parts of periods in which requests were queued.
func (rec *record) newMoreClientsModel(waiting, periods []run.Span) *moreClientsModel {
	c := &moreClientsModel{spans: periods}
	due := 0
	sent := 0
	for o := range rec.opsDuring(periods[0].Start, periods[len(periods)-1].End) {
		if c.covers(o.Due) && overlapWith(waiting, o.Due, o.Due+1) > 0 {
			due++
		}
		if o.Return > o.Call && c.covers(o.Call) &&
			overlapWith(waiting, o.Call-clientTurnaroundNanos, o.Call+clientTurnaroundNanos) > 0 {
			sent++
		}
	}
	c.replyFactor = max(1, float64(due)/float64(max(sent, 1)))
	c.spans = nil
	for _, w := range waiting {
		for _, p := range periods {
			// Adding 1 ns includes the reply that ends the wait.
			if from, to := max(w.Start, p.Start), min(w.End+1, p.End); from < to {
				c.spans = append(c.spans, run.Span{Start: from, End: to})
			}
		}
	}
	return c
}

// serviceStart returns the time from which an operation's service time counts.
func (c *moreClientsModel) serviceStart(o *history.Op, call int64) int64 {
	if c.covers(o.Due) || c.covers(o.Call) {
		return o.Due
	}
	return call
}

// findTooFewClients returns a finding if the expectation might have had a different verdict with more clients.
func (j *judgement) findTooFewClients(p expectation, v run.Verdict) finding {
	if p.err != nil || (!p.Metric.Service && p.Metric.Name != "throughput") {
		return finding{}
	}
	waiting := j.rec.index().queuedSpans()
	own, base := expect.MeasuredPeriods(p.Expression, j.metricSource())
	for _, side := range [][]run.Span{own, base, slices.Concat(own, base)} {
		periods, share := mostlyQueuedPeriods(waiting, mergeSpans(side))
		if share == 0 {
			continue
		}
		withMoreClients := func(rec *record) { rec.moreClients = j.rec.newMoreClientsModel(waiting, periods) }
		if j.evaluateWith(p, withMoreClients).Verdict != v {
			what := "the number of clients limited throughput"
			if p.Metric.Service {
				what = "service times were measured at a lower concurrency than requested"
			}
			busy := fmt.Sprintf("all %d clients were busy", j.rec.poolSize())
			if j.rec.poolWasNeverFull(periods) {
				busy = "requests waited for " + internalWaitsText + ","
			}
			why := fmt.Sprintf("%s for %.0f %% of the time from %s to %s: %s; %s",
				busy, share*100, quantity.TimeOffset(periods[0].Start),
				quantity.TimeOffset(periods[len(periods)-1].End), what, j.rec.clientWaitAdvice(periods))
			return finding{run.LoadNotSent, why}
		}
	}
	return finding{}
}

// findClientQueue returns a finding if a latency limit was missed only because requests waited in brownout's own
// queue, through no fault of the store. That is so if the clients were busy with other shards, or if the client pool
// was not full.
func (j *judgement) findClientQueue(p expectation, v run.Verdict) finding {
	if p.err != nil || v != run.Fail || !p.Metric.IsLatency() || p.Metric.Service {
		return finding{}
	}
	own, _ := expect.MeasuredPeriods(p.Expression, j.metricSource())
	periods := mergeSpans(own)
	waiting := j.rec.index().queuedSpans()
	if !slices.ContainsFunc(periods, func(s run.Span) bool { return overlapWith(waiting, s.Start, s.End) > 0 }) {
		return finding{}
	}
	var why string
	switch load := j.rec.plan.Load; {
	case p.Metric.Shard != "" && load.MaxClients == 0:
		// A client pool that grows on demand gives each shard its own clients, so this applies only to a fixed pool.
		why = fmt.Sprintf("the shard's service times meet the limit, and its requests waited for the %d clients that "+
			"all shards share; %s", load.Clients, j.rec.clientWaitAdvice(periods))
	case load.Retries == 0 && j.rec.poolWasNeverFull(periods):
		// With retries, service times omit the earlier attempts, so they are no substitute for the response times.
		why = "the service times meet the limit, and requests waited for " + internalWaitsText +
			"; expect the service time"
	default:
		return finding{}
	}
	p.Metric.Service = true
	if j.evaluateWith(p, func(*record) {}).Verdict != run.Pass {
		return finding{}
	}
	return finding{run.LoadNotSent, why}
}

// internalWaitsText completes the phrase "requests waited for" in messages. It names what a request can wait for even
// if the client pool is not full.
const internalWaitsText = "brownout's audit read of their key, or for a new client"

// poolWasNeverFull reports whether the client pool had spare capacity throughout periods. It returns false if there are
// several shards, because a shard may have used up its own part of the pool.
func (rec *record) poolWasNeverFull(periods []run.Span) bool {
	if rec.testbed.load == nil || rec.testbed.load.Pool == nil || rec.plan.Target.Shards() > 1 {
		return false
	}
	return !slices.ContainsFunc(periods,
		func(s run.Span) bool { return rec.testbed.load.Pool.AllBusyFraction(s.Start, s.End) > 0 })
}

// poolBound returns what kept the client pool from growing while requests waited, or "".
func (rec *record) poolBound() run.ClientLimit {
	if rec.testbed.load == nil || rec.testbed.load.Pool == nil {
		return ""
	}
	return rec.testbed.load.Pool.Bound
}

// poolSize returns the number of clients of the full pool.
func (rec *record) poolSize() int {
	load := rec.testbed.load
	if rec.poolBound() != "" {
		return load.Pool.Clients
	}
	if grows := rec.plan.Load.MaxClients > 0; grows && load != nil && load.MaxInFlight > 0 {
		return max(int(load.MaxInFlight), rec.plan.Load.Clients)
	}
	return rec.plan.Load.PoolSize()
}

// poolCouldNotGrow reports whether the store or the host limited the pool, so that more clients are no remedy.
func (rec *record) poolCouldNotGrow() bool {
	return rec.poolBound() == run.LimitConnections || rec.poolBound() == run.LimitHost
}

// clientWaitAdvice returns the remedy for operations that waited for a client in spans. More clients help only if there
// is CPU time for them.
func (rec *record) clientWaitAdvice(spans []run.Span) string {
	if why := rec.whyNoMoreClients(spans); why != "" {
		return "use a lower rate, as " + why
	}
	return "use more clients or a lower rate"
}

// moreClientsWouldHelp reports whether operations waited for a full pool while the host had CPU time to spare.
func (rec *record) moreClientsWouldHelp() bool {
	waiting := rec.index().queuedSpans()
	poolWasFull := len(waiting) > 0 && !rec.poolWasNeverFull(waiting)
	anyUnsent := rec.history.anyUnsent || rec.dropped.Len() > 0
	return (poolWasFull || anyUnsent) && rec.whyNoMoreClients(waiting) == ""
}

func (rec *record) whyNoMoreClients(spans []run.Span) string {
	if rec.poolCouldNotGrow() {
		return "the pool was limited by " + rec.poolBound().Describe()
	}
	return rec.hostMeasurements().Intervals().Mean(spans...).WhyNoHeadroom()
}
