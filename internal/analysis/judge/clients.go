package judge

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// When all clients of an open loop are waiting for replies, the loop acts as a closed loop: a due operation is sent
// only when a client becomes free. Response times count from the due time, so they include that wait and stay valid.
// Throughput is limited by the number of clients, and service times are measured at a lower concurrency than requested.

const (
	mostBusy = 0.5        // fraction of a period with queued requests above which the loop counts as closed
	between  = int64(2e6) // ns that a client may take from a reply to its next operation
)

// findQueuedSpans returns the sorted, disjoint spans in which a request of an open loop waited in brownout's queue. A
// stall of the load generator itself does not count.
func (rec *record) waiting() (out []span) {
	if rec.plan.Load.Closed || rec.plan.Load.Clients < 1 || !rec.bed.byPeriod() {
		return nil
	}
	var stalls []metric.Span
	for _, s := range rec.bed.load.Still {
		stalls = append(stalls, metric.Span{Start: s.Start, End: s.End})
	}
	stalled := united(stalls)
	for o := range rec.byCall() {
		if o.ID >= history.Again || o.Call-o.Due-within(stalled, o.Due, o.Call) <= between {
			continue
		}
		wait := span{o.Due, o.Call}
		for n := len(out); n > 0 && wait.start <= out[n-1].end+between; n-- {
			wait.start = min(wait.start, out[n-1].start)
			out = out[:n-1]
		}
		out = append(out, wait)
	}
	return out
}

// mostlyQueuedPeriods returns the periods in which requests were queued for most of the time, and the largest such
// fraction of time.
func mostlyWaiting(waiting []span, periods []span) (out []span, share float64) {
	for _, p := range periods {
		if s := float64(within(waiting, p.start, p.end)) / float64(max(p.end-p.start, 1)); s > mostBusy {
			out = append(out, p)
			share = max(share, s)
		}
	}
	return out, share
}

// clientLimitedPhases returns the phases in which the load was not really an open loop: requests were queued for most
// of the time, or too many operations were never sent.
func (rec *record) waited(phases []run.Phase) (out []run.Waited) {
	if rec.plan.Load.Closed || !rec.bed.byPeriod() {
		return nil
	}
	waiting := rec.index().waiting()
	for _, p := range phases {
		if !counts(p.Name) || p.End <= p.Start {
			continue
		}
		w := run.Waited{Phase: p.Name, Share: float64(within(waiting, p.Start, p.End)) / float64(p.End-p.Start)}
		if w.Share <= mostBusy && !rec.history.unsent && rec.dropped.Len() == 0 {
			continue
		}
		due := 0
		sent := 0
		for o := range rec.with(asSlowest).due(span{p.Start, p.End}) {
			if o.Due >= p.Start && o.Due < p.End {
				due++
				if unsent(o) {
					w.NeverSent++
				}
			}
			if !unsent(o) && o.Call >= p.Start && o.Call < p.End {
				sent++
			}
		}
		length := float64(p.End-p.Start) / 1e9
		w.DuePerS = float64(due) / length
		w.SentPerS = float64(sent) / length
		if w.Share > mostBusy || float64(w.NeverSent) > maxDropped*float64(due) {
			out = append(out, w)
		}
	}
	return out
}

// explainClientLimit describes the effect of the client-limited phases on the metrics, and the remedy.
func (rec *record) waitedWhy(all []run.Waited, phases []run.Phase) string {
	var where []string
	var spans []span
	for _, w := range all {
		p, _ := phase(phases, w.Phase)
		spans = append(spans, span{p.Start, p.End})
		awaited := fmt.Sprintf("one of the %d clients", rec.plan.Load.PoolSize())
		if rec.poolHadRoom(spans[len(spans)-1:]) {
			awaited = ownWaits + ","
		}
		text := fmt.Sprintf("in %s, %.0f/s were scheduled and %.0f/s were sent: "+
			"requests waited for %s for %.0f %% of the phase", w.Phase, w.DuePerS, w.SentPerS, awaited, w.Share*100)
		if w.NeverSent > 0 {
			text += fmt.Sprintf(" (%d operations were never sent)", w.NeverSent)
		}
		where = append(where, text)
	}
	if rec.poolHadRoom(spans) {
		return strings.Join(where, "; ") + ". Latency includes that wait, and service times do not"
	}
	advice := rec.moreLoadAdvice(spans)
	return strings.Join(where, "; ") + ". Latency counts from the scheduled time and stays valid; " +
		"throughput and service times are those of a closed loop. " + strings.ToUpper(advice[:1]) + advice[1:]
}

// A moreClientsModel estimates the metrics of a run as if it had had enough clients. Within its spans, it uses response
// times as the upper bound of service times, and scales the number of replies by the ratio of due to sent operations.
type crowd struct {
	spans []span
	more  float64 // ratio of due to sent operations; at least 1
}

func (c *crowd) in(t int64) bool { return c != nil && within(c.spans, t, t+1) > 0 }

// newMoreClientsModel builds the model for the parts of periods in which requests were queued.
func (rec *record) newCrowd(waiting, periods []span) *crowd {
	c := &crowd{spans: periods}
	due := 0
	sent := 0
	for o := range rec.during(periods[0].start, periods[len(periods)-1].end) {
		if c.in(o.Due) && within(waiting, o.Due, o.Due+1) > 0 {
			due++
		}
		if o.Return > o.Call && c.in(o.Call) && within(waiting, o.Call-between, o.Call+between) > 0 {
			sent++
		}
	}
	c.more = max(1, float64(due)/float64(max(sent, 1)))
	c.spans = nil
	for _, w := range waiting {
		for _, p := range periods {
			// +1 includes the reply that ends the wait
			if from, to := max(w.start, p.start), min(w.end+1, p.end); from < to {
				c.spans = append(c.spans, span{from, to})
			}
		}
	}
	return c
}

// serviceStart returns the time from which an operation's service time counts.
func (c *crowd) sentFrom(o *history.Op, call int64) int64 {
	if c.in(o.Due) || c.in(o.Call) {
		return o.Due
	}
	return call
}

// tooFewClientsExcuse returns a reason if an expectation might have had a different verdict with more clients, or "".
func (j *judgement) fewClients(p expectation, v run.Verdict) string {
	if p.err != nil || !p.Metric.Service && p.Metric.Name != "throughput" {
		return ""
	}
	waiting := j.rec.index().waiting()
	own, base := expect.Periods(p.Sentence, j.numbersOf())
	for _, side := range [][]metric.Span{own, base, slices.Concat(own, base)} {
		periods, share := mostlyWaiting(waiting, united(side))
		if share == 0 {
			continue
		}
		if j.as(p, func(rec *record) { rec.crowd = j.rec.newCrowd(waiting, periods) }) != v {
			what := "the number of clients limited throughput"
			if p.Metric.Service {
				what = "service times were measured at a lower concurrency than requested"
			}
			return fmt.Sprintf("all %d clients were busy for %.0f %% of the time from %s to %s: %s; %s",
				j.rec.plan.Load.PoolSize(), share*100, quantity.At(periods[0].start),
				quantity.At(periods[len(periods)-1].end), what, j.rec.moreLoadAdvice(periods))
		}
	}
	return ""
}

// clientQueueExcuse returns a reason if a latency limit was missed only because of time in brownout's queue that the
// store did not cause: the clients were busy with other shards, or the client pool was not full.
func (j *judgement) missedByOwnQueue(p expectation, v run.Verdict) string {
	if p.err != nil || v != run.Fail || !p.Metric.IsLatency() || p.Metric.Service {
		return ""
	}
	own, _ := expect.Periods(p.Sentence, j.numbersOf())
	periods := united(own)
	waiting := j.rec.index().waiting()
	if !slices.ContainsFunc(periods, func(s span) bool { return within(waiting, s.start, s.end) > 0 }) {
		return ""
	}
	var why string
	switch load := j.rec.plan.Load; {
	case p.Metric.Shard != "" && load.MaxClients == 0: // in a growing pool, each shard has its own share
		why = fmt.Sprintf("the shard's service times meet the limit, and its requests waited for the %d clients that "+
			"all shards share; %s", load.Clients, j.rec.moreLoadAdvice(periods))
	case load.Retries == 0 && j.rec.poolHadRoom(periods): // with retries, service times omit the earlier attempts
		why = "the service times meet the limit, and requests waited for " + ownWaits + "; expect the service time"
	default:
		return ""
	}
	p.Metric.Service = true
	if j.as(p, func(*record) {}) != run.Pass {
		return ""
	}
	return why
}

// internalWaitsText lists what a request can wait for while the client pool is not full.
const ownWaits = "brownout's audit read of their key, or for a new client"

// poolNeverFull reports whether the client pool had spare capacity throughout periods. It returns false if there are
// several shards, since each may have used up its share.
func (rec *record) poolHadRoom(periods []span) bool {
	if rec.bed.load == nil || rec.bed.load.Pool == nil || rec.plan.Target.Shards() > 1 {
		return false
	}
	return !slices.ContainsFunc(periods, func(s span) bool { return rec.bed.load.Pool.FullShare(s.start, s.end) > 0 })
}
