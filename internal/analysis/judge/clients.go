package judge

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// mostlyQueuedPeriods returns the periods in which requests were queued for most of the time, and the largest such
// fraction of time.
func mostlyQueuedPeriods(waiting []run.Span, periods []run.Span) (out []run.Span, share float64) {
	for _, p := range periods {
		if s := float64(record.OverlapWith(waiting, p.Start, p.End)) / float64(max(p.End-p.Start,
			1)); s > record.MaxQueuedShare {
			out = append(out, p)
			share = max(share, s)
		}
	}
	return out, share
}

// clientLimitedPhases returns the phases in which the load was not really an open loop: requests were queued for most
// of the time, or too many operations were never sent.
func clientLimitedPhases(rec *record.Record, phases []run.Phase) (out []run.Waited) {
	if rec.Plan.Load.Closed || !rec.Testbed.HasStallTimes() {
		return nil
	}
	waiting := rec.Index().QueuedSpans()
	for _, p := range phases {
		if !interference.IsJudged(p.Name) || p.End <= p.Start {
			continue
		}
		w := run.Waited{
			Phase: p.Name,
			Share: float64(record.OverlapWith(waiting, p.Start, p.End)) / float64(p.End-p.Start),
		}
		if w.Share <= record.MaxQueuedShare && !rec.History.AnyUnsent && rec.Dropped.Len() == 0 {
			continue
		}
		due := 0
		sent := 0
		for o := range loadmetrics.OpsWithDropped(rec, p.Start, p.End) {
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
		if w.Share > record.MaxQueuedShare || float64(w.NeverSent) > maxDroppedShare*float64(due) {
			out = append(out, w)
		}
	}
	return out
}

// explainClientLimit returns a message about the phases in which requests waited for a free client: how that affects
// the metrics, and what to change.
func explainClientLimit(rec *record.Record, all []run.Waited, phases []run.Phase) string {
	var where []string
	var spans []run.Span
	for _, w := range all {
		p, _ := record.FindPhase(phases, w.Phase)
		spans = append(spans, run.Span{Start: p.Start, End: p.End})
		awaited := fmt.Sprintf("one of the %d clients", poolSize(rec))
		if poolWasNeverFull(rec, spans[len(spans)-1:]) {
			awaited = internalWaitsText + ","
		}
		text := fmt.Sprintf("in %s, %.0f/s were scheduled and %.0f/s were sent: "+
			"requests waited for %s for %.0f %% of the phase", w.Phase, w.DuePerS, w.SentPerS, awaited, w.Share*100)
		if w.NeverSent > 0 {
			text += fmt.Sprintf(" (%d operations were never sent)", w.NeverSent)
		}
		where = append(where, text)
	}
	if poolWasNeverFull(rec, spans) {
		return strings.Join(where, "; ") + ". Latency includes that wait, and service times do not"
	}
	advice := clientWaitAdvice(rec, spans)
	return strings.Join(where, "; ") + ". Latency counts from the scheduled time and stays valid; " +
		"throughput and service times are those of a closed loop. " + strings.ToUpper(advice[:1]) + advice[1:]
}

// newMoreClientsModel builds the model for the parts of periods in which requests were queued.
func newMoreClientsModel(rec *record.Record, waiting, periods []run.Span) *record.MoreClientsModel {
	c := &record.MoreClientsModel{Spans: periods}
	due := 0
	sent := 0
	for o := range rec.OpsDuring(periods[0].Start, periods[len(periods)-1].End) {
		if c.Covers(o.Due) && record.OverlapWith(waiting, o.Due, o.Due+1) > 0 {
			due++
		}
		if o.Return > o.Call && c.Covers(o.Call) &&
			record.OverlapWith(waiting, o.Call-record.ClientTurnaroundNanos, o.Call+record.ClientTurnaroundNanos) > 0 {
			sent++
		}
	}
	c.ReplyFactor = max(1, float64(due)/float64(max(sent, 1)))
	c.Spans = nil
	for _, w := range waiting {
		for _, p := range periods {
			// Adding 1 ns includes the reply that ends the wait.
			if from, to := max(w.Start, p.Start), min(w.End+1, p.End); from < to {
				c.Spans = append(c.Spans, run.Span{Start: from, End: to})
			}
		}
	}
	return c
}

// findTooFewClients returns a finding if the expectation might have had a different verdict with more clients.
func (j *judgement) findTooFewClients(p record.Expectation, v run.Verdict) findings.Finding {
	if p.Err != nil || (!p.Metric.Service && p.Metric.Name != "throughput") {
		return findings.Finding{}
	}
	waiting := j.rec.Index().QueuedSpans()
	own, base := expect.MeasuredPeriods(p.Expression, j.metricSource())
	for _, side := range [][]run.Span{own, base, slices.Concat(own, base)} {
		periods, share := mostlyQueuedPeriods(waiting, record.MergeSpans(side))
		if share == 0 {
			continue
		}
		withMoreClients := func(rec *record.Record) { rec.MoreClients = newMoreClientsModel(j.rec, waiting, periods) }
		if j.evaluateWith(p, withMoreClients).Verdict != v {
			what := "the number of clients limited throughput"
			if p.Metric.Service {
				what = "service times were measured at a lower concurrency than requested"
			}
			busy := fmt.Sprintf("all %d clients were busy", poolSize(j.rec))
			if poolWasNeverFull(j.rec, periods) {
				busy = "requests waited for " + internalWaitsText + ","
			}
			why := fmt.Sprintf("%s for %.0f %% of the time from %s to %s: %s; %s",
				busy, share*100, quantity.TimeOffset(periods[0].Start),
				quantity.TimeOffset(periods[len(periods)-1].End), what, clientWaitAdvice(j.rec, periods))
			return findings.Finding{Reason: run.LoadNotSent, Why: why}
		}
	}
	return findings.Finding{}
}

// findClientQueue returns a finding if a latency limit was missed only because requests waited in brownout's own
// queue, through no fault of the store. That is so if the clients were busy with other shards, or if the client pool
// was not full.
func (j *judgement) findClientQueue(p record.Expectation, v run.Verdict) findings.Finding {
	periods, missedWhileQueued := j.periodsOfQueuedMiss(p, v)
	if !missedWhileQueued {
		return findings.Finding{}
	}

	var why string
	switch load := j.rec.Plan.Load; {
	case p.Metric.Shard != "" && load.MaxClients == 0:
		// A client pool that grows on demand gives each shard its own clients, so this applies only to a fixed pool.
		why = fmt.Sprintf("the shard's service times meet the limit, and its requests waited for the %d clients that "+
			"all shards share; %s", load.Clients, clientWaitAdvice(j.rec, periods))
	case load.Retries == 0 && poolWasNeverFull(j.rec, periods):
		// With retries, service times omit the earlier attempts, so they are no substitute for the response times.
		why = "the service times meet the limit, and requests waited for " + internalWaitsText +
			"; expect the service time"
	default:
		return findings.Finding{}
	}

	if _, meetsLimit := j.measureServiceTime(p); !meetsLimit {
		return findings.Finding{}
	}
	return findings.Finding{Reason: run.LoadNotSent, Why: why}
}

// explainFixedPool adds the cause to a latency limit that was missed only in the queue of a fixed pool. The verdict
// stays, because the pool is a part of the scenario.
func (j *judgement) explainFixedPool(p record.Expectation, e *run.Expectation) {
	periods, missedWhileQueued := j.periodsOfQueuedMiss(p, e.Verdict)
	if !missedWhileQueued || !hasFixedPool(j.rec) || poolWasNeverFull(j.rec, periods) || !isHarderIfSlow(p.Expression) {
		return
	}

	onlySent := j.with(func(rec *record.Record) { rec.UnsentMode = record.UnsentLeftOut })
	serviceNanos, meetsLimit := onlySent.measureServiceTime(p)
	if !meetsLimit {
		return
	}

	// The service times may meet the limit only because few requests were in flight during a stall.
	if j.evaluateWith(p, func(rec *record.Record) { rec.NoQueue = j.rec.NewNoQueueModel() }).Verdict != run.Pass {
		return
	}

	clients := j.rec.Plan.Load.Clients
	e.FixedPool = &run.FixedPoolMiss{Clients: clients, ServiceNanos: int64(serviceNanos)}
	e.AddCaveat(fmt.Sprintf("the store's own time, %s, meets the limit, and the rest was spent in the queue for %s: "+
		"remove or raise workload.load.clients", metric.FormatValue(serviceNanos, "ns"),
		quantity.Plural(clients, "client")))
}

// periodsOfQueuedMiss returns the periods of a limit on the response time, if that limit was missed and requests waited
// in brownout's queue in them.
func (j *judgement) periodsOfQueuedMiss(p record.Expectation, v run.Verdict) (periods []run.Span, ok bool) {
	if p.Err != nil || v != run.Fail || !p.Metric.IsLatency() || p.Metric.Service {
		return nil, false
	}

	own, _ := expect.MeasuredPeriods(p.Expression, j.metricSource())
	periods = record.MergeSpans(own)
	waiting := j.rec.Index().QueuedSpans()
	hadQueue := func(s run.Span) bool { return record.OverlapWith(waiting, s.Start, s.End) > 0 }
	return periods, slices.ContainsFunc(periods, hadQueue)
}

// measureServiceTime evaluates a latency limit on the store's own time, from each request's call to its return.
func (j *judgement) measureServiceTime(p record.Expectation) (nanos float64, meetsLimit bool) {
	p.Metric.Service = true
	if e := j.evaluate(p); e.Verdict != run.Pass {
		return 0, false
	}
	return p.Measure(j.metricSource(), metric.SamplePolicy{}).Value, true
}

// hasFixedPool reports whether the scenario sets the number of clients of an open loop.
func hasFixedPool(rec *record.Record) bool {
	return !rec.Plan.Load.Closed && rec.Plan.Load.MaxClients == 0
}

// internalWaitsText completes the phrase "requests waited for" in messages. It names what a request can wait for even
// if the client pool is not full.
const internalWaitsText = "brownout's audit read of their key, or for a new client"

// poolWasNeverFull reports whether the client pool had spare capacity throughout periods. It returns false if there are
// several shards, because a shard may have used up its own part of the pool.
func poolWasNeverFull(rec *record.Record, periods []run.Span) bool {
	if rec.Testbed.Load == nil || rec.Testbed.Load.Pool == nil || rec.Plan.Target.Shards() > 1 {
		return false
	}
	return !slices.ContainsFunc(periods,
		func(s run.Span) bool { return rec.Testbed.Load.Pool.AllBusyFraction(s.Start, s.End) > 0 })
}

// poolBound returns what kept the client pool from growing while requests waited, or "".
func poolBound(rec *record.Record) run.ClientLimit {
	if rec.Testbed.Load == nil || rec.Testbed.Load.Pool == nil {
		return ""
	}
	return rec.Testbed.Load.Pool.Bound
}

// poolSize returns the number of clients of the full pool.
func poolSize(rec *record.Record) int {
	load := rec.Testbed.Load
	if poolBound(rec) != "" {
		return load.Pool.Clients
	}
	if grows := rec.Plan.Load.MaxClients > 0; grows && load != nil && load.MaxInFlight > 0 {
		return max(int(load.MaxInFlight), rec.Plan.Load.Clients)
	}
	return rec.Plan.Load.PoolSize()
}

// poolCouldNotGrow reports whether the store or the host limited the pool, so that more clients are no remedy.
func poolCouldNotGrow(rec *record.Record) bool {
	return poolBound(rec) == run.LimitConnections || poolBound(rec) == run.LimitHost
}

// clientWaitAdvice returns the remedy for operations that waited for a client in spans. More clients help only if there
// is CPU time for them.
func clientWaitAdvice(rec *record.Record, spans []run.Span) string {
	if why := whyNoMoreClients(rec, spans); why != "" {
		return "use a lower rate, as " + why
	}
	if hasFixedPool(rec) {
		return "use more clients (workload.load.clients) or a lower rate"
	}
	return "use more clients or a lower rate"
}

// moreClientsWouldHelp reports whether operations waited for a full pool while the host had CPU time to spare.
func moreClientsWouldHelp(rec *record.Record) bool {
	waiting := rec.Index().QueuedSpans()
	poolWasFull := len(waiting) > 0 && !poolWasNeverFull(rec, waiting)
	anyUnsent := rec.History.AnyUnsent || rec.Dropped.Len() > 0
	return (poolWasFull || anyUnsent) && whyNoMoreClients(rec, waiting) == ""
}

func whyNoMoreClients(rec *record.Record, spans []run.Span) string {
	if poolCouldNotGrow(rec) {
		return "the pool was limited by " + poolBound(rec).Describe()
	}
	return rec.HostMeasurements().Intervals().Mean(spans...).WhyNoHeadroom()
}
