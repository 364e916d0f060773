package judge

import (
	"iter"
	"slices"
	"strconv"

	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
)

// metricSource returns the source from which expectations are evaluated. Its metrics are always computed from the
// individual operations.
func (j *judgement) metricSource() metric.Source {
	source := j.rec.newSource()
	source.Phases = j.res.Phases
	source.Fixes = j.res.Fixes
	source.Consistency = j.res.Consistency
	source.Durability = j.res.Durability
	source.Diagnosis = j.res.Diagnosis
	source.Recovery = j.res.Recovery
	source.Load.PerRequest = j.res.Load.PerRequest()

	for _, p := range j.rec.expectations {
		if p.err == nil && p.countsErrors() {
			source.ErrorLimits = append(source.ErrorLimits, p.Condition)
		}
	}

	faults := slices.Clone(j.res.Faults)
	// Mark the faults again, because they may have been recomputed, for example to correct for disturbances.
	j.rec.markNotRecovered(faults)
	for _, f := range faults {
		source.Faults = append(source.Faults, metric.Fault{Fault: f, Fired: j.rec.faultFired(f.ID)})
	}
	j.addTelemetryAndEntries(&source)
	return source
}

// newSource returns a source that measures the clients' operations. The caller adds the phases and the verdicts.
func (rec *record) newSource() metric.Source {
	source := metric.Source{
		Load:           rec.plan.Load.Source(),
		ToolDropped:    rec.history.anyDroppedByTool,
		Latencies:      rec.latencies,
		Count:          rec.countOutcomes,
		Completed:      rec.countCompleted,
		MeasurableTime: rec.coveredTime,
		LeaderChanges:  rec.countLeaderChanges,
		Outages:        rec.findOutages,
	}
	if summaries := rec.index().summaries(); summaries != nil {
		source.Means = rec.meanLatencies
		source.LacksSummary = summaries.NoneWithin
	}
	return source
}

func (rec *record) faultFired(id string) bool { return rec.hasEvent(id, run.FaultFired) }

// countedLoad returns the load that holds the operations that ops selects.
func (rec *record) countedLoad(ops metric.Ops) opstats.Load {
	if rec.isBackgroundKind(ops.Kind) {
		return opstats.Load{Ops: rec.corrected(rec.backgroundOps.During)}
	}
	return opstats.Load{
		Ops:                rec.corrected(rec.scheduledOps),
		Timeout:            int64(rec.plan.Load.Timeout),
		Summaries:          rec.index().summaries(),
		CountEdgeErrors:    rec.countEdgeErrors,
		FailedByClientWait: rec.failedByClientWait,
	}
}

// timedLoad is like countedLoad, but takes the latencies from the clients' link if a load tool printed only summaries.
func (rec *record) timedLoad(ops metric.Ops) opstats.Load {
	load := rec.countedLoad(ops)
	if t := rec.testbed.tool; t != nil && t.LinkLatency {
		load.RoundTrips = rec.corrected(rec.backgroundOps.During)
	}
	return load
}

// corrected applies rec.correction to the operations of a scan.
func (rec *record) corrected(scan opstats.Scan) opstats.Scan {
	c := rec.correction
	if c == nil {
		return scan
	}
	return func(from, to int64) iter.Seq[*history.Op] {
		return func(yield func(*history.Op) bool) {
			var buffer history.Op
			scan(from, to)(func(o *history.Op) bool { return yield(c.Apply(o, &buffer)) })
		}
	}
}

// opFilter returns a function that reports whether ops selects an operation.
func (rec *record) opFilter(ops metric.Ops) func(o *history.Op) bool {
	anyKind := ops.Kind == allKinds || ops.Kind == string(history.ToolRequest)
	shard, err := strconv.Atoi(ops.Shard)
	anyShard := err != nil

	// An operation that the load generator dropped has no kind or key. A bound assumes that it is a selected one.
	return func(o *history.Op) bool {
		if o.Kind == "" {
			isBound := rec.unsentMode == unsentAsSlowest || (rec.correction != nil && o.Outcome == history.OK)
			return isBound || (anyKind && anyShard)
		}
		kindMatches := anyKind || ops.Kind == string(o.Kind)
		return kindMatches && (anyShard || shardOf(&rec.plan.Target, o.Key) == shard)
	}
}

// measure returns the tally of the selected operations in a period. observe may be nil; see [opstats.Tally].
func (rec *record) measure(
	load opstats.Load, ops metric.Ops, period []run.Span, observe func(*history.Op),
) *opstats.Tally {
	selected := rec.opFilter(ops)
	group := []*opstats.Tally{{Observe: observe}}
	load.Measure(rec.measuredSpans(period), func(o *history.Op) []*opstats.Tally {
		if !selected(o) {
			return nil
		}
		return group
	})
	return group[0]
}

// measuredSpans returns the parts of a period that a query measures, sorted and disjoint.
func (rec *record) measuredSpans(period []run.Span) []run.Span {
	if rec.forCampaign {
		period = rec.ownTimeSlices(period)
	}
	return mergeSpans(period)
}

// coveredTime returns the time by which a count in a period is divided to give a rate.
func (rec *record) coveredTime(period []run.Span) int64 {
	return rec.measurableTime(rec.index().summaries().Trim(rec.measuredSpans(period)))
}

// count returns the tally of the selected operations in a period, without their latencies.
func (rec *record) count(ops metric.Ops, period []run.Span) *opstats.Tally {
	return rec.measure(rec.countedLoad(ops), ops, period, nil)
}

func (rec *record) countOutcomes(ops metric.Ops, period []run.Span) metric.Counts {
	return rec.count(ops, period).Counts
}

func (rec *record) countCompleted(ops metric.Ops, period []run.Span) int64 {
	completed := rec.count(ops, period).Completed
	if c := rec.correction; c != nil && rec.dropped.Len() == 0 { // the correction does not know the dropped operations
		measured := *rec
		measured.correction = nil
		completed = min(completed, c.MaxCompleted(measured.count(ops, period).Completed))
	}
	if more := rec.moreClients; more != nil {
		limited := rec.count(ops, metric.Intersect(period, more.spans)).Completed
		completed += int64(more.replyFactor*float64(limited)) - limited
	}
	return completed
}

// latencies yields the latency, or the service time, of the selected operations of a period.
func (rec *record) latencies(ops metric.Ops, service bool, period []run.Span) iter.Seq[opstats.Latency] {
	return rec.latenciesIn(rec.timedLoad(ops), ops, service, period)
}

// meanLatencies is like latencies, but prefers the means in a load tool's summaries to the round trips on the link.
func (rec *record) meanLatencies(ops metric.Ops, service bool, period []run.Span) iter.Seq[opstats.Latency] {
	if t := rec.testbed.tool; t != nil && t.LinkMean {
		return rec.latencies(ops, service, period)
	}
	return rec.latenciesIn(rec.countedLoad(ops), ops, service, period)
}

func (rec *record) latenciesIn(
	load opstats.Load, ops metric.Ops, service bool, period []run.Span,
) iter.Seq[opstats.Latency] {
	rule := rec.latencyRule()
	rule.TimesRefusals = ops.FirstReply
	return func(yield func(opstats.Latency) bool) {
		wanted := true
		rec.measure(load, ops, period, func(o *history.Op) {
			if service && o.DroppedByTool() {
				return
			}
			wanted = wanted && yield(rule.LatencyOver(o, rec.timedSpan(o, service, ops.FirstReply)))
		})
	}
}

func (rec *record) latencyRule() opstats.LatencyRule {
	return opstats.LatencyRule{
		Timeout: int64(rec.plan.Load.Timeout), FailuresTimeOut: rec.forCampaign, WasRetried: rec.wasRetried,
	}
}

func (rec *record) wasRetried(o *history.Op) bool {
	_, found := slices.BinarySearch(rec.index().retryIDs(), o.ID+history.RetryIDStep)
	return found
}

// findRetryIDs returns the sorted IDs of all attempts but the first of each request.
func (rec *record) findRetryIDs() (ids []int64) {
	for o := range rec.measuredOps.All() {
		if o.ID >= history.RetryIDStep {
			ids = append(ids, o.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// timedSpan returns the span whose length is an operation's latency, its service time or its time to the first reply.
func (rec *record) timedSpan(o *history.Op, service, firstReply bool) run.Span {
	span := run.Span{Start: o.Due, End: o.Return}
	switch {
	case firstReply: // more clients would not change this time
		span = run.Span{Start: o.Call, End: min(o.Return, o.FirstAnswer())}
	case service:
		span.Start = rec.moreClients.serviceStart(o, o.Call)
	}
	return span
}

// leaderChanges returns each shard's elections since the start of the load, apart from its first.
func (rec *record) leaderChanges() (out []leaderChange) {
	last := map[int]leaderEvent{} // the latest leader, by shard
	hasLed := map[string]bool{}
	for _, event := range rec.testbed.leaders {
		// If there are several leaders at once, only the first time that a node leads counts as a change.
		for _, node := range event.allLeaders {
			if !hasLed[node] && event.at >= 0 {
				out = append(out, leaderChange{event.at, strconv.Itoa(event.shard)})
			}
			hasLed[node] = true
		}
		if event.node == "" || event.allLeaders != nil {
			continue
		}

		previous, hasPrevious := last[event.shard]
		wasElected := event.node != previous.node || event.term != previous.term || event.isReelection
		if hasPrevious && wasElected && event.at >= 0 {
			out = append(out, leaderChange{event.at, strconv.Itoa(event.shard)})
		}
		last[event.shard] = event
	}
	return out
}

// A leaderChange is the time at which a shard's leader changed.
type leaderChange struct {
	at    int64
	shard string
}

func (rec *record) countLeaderChanges(shard string, spans []run.Span) int {
	n := 0
	periods := mergeSpans(spans)
	for _, c := range rec.leaderChanges() {
		isSelected := overlapWith(periods, c.at, c.at+1) > 0 && (shard == "" || shard == c.shard)
		if isSelected && !rec.correction.ExplainsElection(c.at) {
			n++
		}
	}
	return n
}
