package loadmetrics

import (
	"cmp"
	"iter"
	"slices"
	"strconv"
	"time"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
)

// NewSource returns a source that measures the clients' operations. The caller adds the phases and the verdicts.
func NewSource(rec *record.Record) metric.Source {
	source := metric.Source{
		Load:        rec.Plan.Load.Source(),
		ToolDropped: rec.History.AnyDroppedByTool,
		Latencies: func(ops metric.Ops, service bool, period []run.Span) iter.Seq[opstats.Latency] {
			return Latencies(rec, ops, service, period)
		},
		Count: func(ops metric.Ops, period []run.Span) metric.Counts {
			return countOutcomes(rec, ops, period)
		},
		Completed:      func(ops metric.Ops, period []run.Span) int64 { return countCompleted(rec, ops, period) },
		MeasurableTime: func(period []run.Span) int64 { return coveredTime(rec, period) },
		LeaderChanges:  func(shard string, spans []run.Span) int { return countLeaderChanges(rec, shard, spans) },
		ArrivalFactor: func(ops metric.Ops, period []run.Span) float64 {
			return arrivalFactor(rec, ops, measuredSpans(rec, period), count(rec, ops, period))
		},
		Tool:            rec.Testbed.Tool,
		ChangedTimeouts: run.ChangedTimeouts(rec.Manifest.Target.Stores),
	}
	source.UntriedRecoveryTime = func(f metric.Fault) int64 { return untriedRecoveryTime(rec, f) }
	if hasOutages(rec) {
		source.Outages = func(ops metric.Ops, found func(string, opstats.Outage)) { findOutages(rec, ops, found) }
	}
	if summaries := rec.Index().Summaries(); summaries != nil {
		source.Means = func(ops metric.Ops, service bool, period []run.Span) iter.Seq[opstats.Latency] {
			return meanLatencies(rec, ops, service, period)
		}
		source.LacksSummary = summaries.NoneWithin
	}
	return source
}

// countedLoad returns the load that holds the operations that ops selects.
func countedLoad(rec *record.Record, ops metric.Ops) opstats.Load {
	if rec.IsBackgroundKind(ops.Kind) {
		return opstats.Load{Ops: corrected(rec, rec.BackgroundOps.During)}
	}
	return opstats.Load{
		Ops: corrected(rec, func(from, to int64) iter.Seq[*history.Op] {
			return scheduledOps(rec, from, to)
		}),
		Timeout:            int64(rec.Plan.Load.Timeout),
		Summaries:          rec.Index().Summaries(),
		CountEdgeErrors:    rec.CountEdgeErrors,
		FailedByClientWait: func(o *history.Op) bool { return failedByClientWait(rec, o) },
	}
}

// timedLoad is like countedLoad, but takes the latencies from the clients' link if a load tool printed only summaries.
func timedLoad(rec *record.Record, ops metric.Ops) opstats.Load {
	load := countedLoad(rec, ops)
	if t := rec.Testbed.Tool; t != nil && t.LinkLatency {
		load.RoundTrips = corrected(rec, rec.BackgroundOps.During)
	}
	return load
}

// corrected applies rec.correction to the operations of a scan.
func corrected(rec *record.Record, scan opstats.Scan) opstats.Scan {
	c := rec.Correction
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

// OpFilter returns a function that reports whether ops selects an operation.
func OpFilter(rec *record.Record, ops metric.Ops) func(o *history.Op) bool {
	anyKind := ops.Kind == AllKinds || ops.Kind == string(history.ToolRequest)
	shard, err := strconv.Atoi(ops.Shard)
	anyShard := err != nil

	// An operation that the load generator dropped has no kind or key. A bound assumes that it is a selected one.
	return func(o *history.Op) bool {
		if o.Kind == "" {
			isBound := rec.UnsentMode == record.UnsentAsSlowest || (rec.Correction != nil && o.Outcome == history.OK)
			return isBound || (anyKind && anyShard)
		}
		kindMatches := anyKind || ops.Kind == string(o.Kind)
		return kindMatches && (anyShard || record.ShardOf(&rec.Plan.Target, o.Key) == shard)
	}
}

// measure returns the tally of the selected operations in a period. observe may be nil; see [opstats.Tally].
func measure(
	rec *record.Record, load opstats.Load, ops metric.Ops, period []run.Span, observe func(*history.Op),
) *opstats.Tally {
	selected := OpFilter(rec, ops)
	group := []*opstats.Tally{{Observe: observe}}
	load.Measure(measuredSpans(rec, period), func(o *history.Op) []*opstats.Tally {
		if !selected(o) {
			return nil
		}
		return group
	})
	return group[0]
}

// measuredSpans returns the parts of a period that a query measures, sorted and disjoint.
func measuredSpans(rec *record.Record, period []run.Span) []run.Span {
	if rec.ForCampaign {
		period = ownTimeSlices(rec, period)
	}
	return untilLoadEnd(rec, period)
}

// untilLoadEnd returns the merged parts of a period that precede the end of the load. A fault can outlast the load, as
// when its node restarts, and that time would lower every rate.
func untilLoadEnd(rec *record.Record, period []run.Span) (parts []run.Span) {
	for _, s := range record.MergeSpans(period) {
		if s.Start < rec.LoadEnd() {
			s.End = min(s.End, rec.LoadEnd())
		}
		parts = append(parts, s)
	}
	return parts
}

// coveredTime returns the time by which a count in a period is divided to give a rate.
func coveredTime(rec *record.Record, period []run.Span) int64 {
	return MeasurableTime(rec, rec.Index().Summaries().Trim(measuredSpans(rec, period)))
}

// count returns the tally of the selected operations in a period, without their latencies.
func count(rec *record.Record, ops metric.Ops, period []run.Span) *opstats.Tally {
	return measure(rec, countedLoad(rec, ops), ops, period, nil)
}

// arrivalFactor returns the [opstats.ArrivalFactor] of the selected operations. measured is their tally in the period.
func arrivalFactor(rec *record.Record, ops metric.Ops, period []run.Span, measured *opstats.Tally) float64 {
	start := rec.Testbed.LoadStart
	if start == nil || !rec.Plan.Load.Source().Scheduled {
		return 1
	}
	if ops.Shard != "" { // the plan does not say how much of the load a shard gets
		ops.Shard = ""
		measured = count(rec, ops, period)
	}

	load := rec.Plan.Load.Calibrated(start.MaxPerS)
	load.Rate = cmp.Or(load.Rate, start.RatePerS)
	if ops.Kind == AllKinds {
		ops.Kind = ""
	}

	planned := 0.0
	for _, s := range period {
		planned += load.RequestedOf(ops.Kind, time.Duration(s.Start), time.Duration(s.End))
	}
	return measured.ArrivalFactor(planned)
}

func countOutcomes(rec *record.Record, ops metric.Ops, period []run.Span) metric.Counts {
	return count(rec, ops, period).Counts
}

func countCompleted(rec *record.Record, ops metric.Ops, period []run.Span) int64 {
	completed := count(rec, ops, period).Completed
	if c := rec.Correction; c != nil && rec.Dropped.Len() == 0 { // the correction does not know the dropped operations
		measured := *rec
		measured.Correction = nil
		completed = min(completed, c.MaxCompleted(count(&measured, ops, period).Completed))
	}
	if more := rec.MoreClients; more != nil {
		limited := count(rec, ops, metric.Intersect(period, more.Spans)).Completed
		completed += int64(more.ReplyFactor*float64(limited)) - limited
	}
	return completed
}

// Latencies yields the latency, or the service time, of the selected operations of a period.
func Latencies(rec *record.Record, ops metric.Ops, service bool, period []run.Span) iter.Seq[opstats.Latency] {
	return latenciesIn(rec, timedLoad(rec, ops), ops, service, period)
}

// meanLatencies is like latencies, but prefers the means in a load tool's summaries to the round trips on the link.
func meanLatencies(rec *record.Record, ops metric.Ops, service bool, period []run.Span) iter.Seq[opstats.Latency] {
	if t := rec.Testbed.Tool; t != nil && t.LinkMean {
		return Latencies(rec, ops, service, period)
	}
	return latenciesIn(rec, countedLoad(rec, ops), ops, service, period)
}

func latenciesIn(
	rec *record.Record, load opstats.Load, ops metric.Ops, service bool, period []run.Span,
) iter.Seq[opstats.Latency] {
	rule := LatencyRule(rec)
	rule.TimesRefusals = ops.FirstReply
	return func(yield func(opstats.Latency) bool) {
		wanted := true
		measure(rec, load, ops, period, func(o *history.Op) {
			if service && o.DroppedByTool() {
				return
			}
			wanted = wanted && yield(rule.LatencyOver(o, TimedSpan(rec, o, service, ops.FirstReply)))
		})
	}
}

func LatencyRule(rec *record.Record) opstats.LatencyRule {
	return opstats.LatencyRule{
		Timeout: int64(rec.Plan.Load.Timeout), FailuresTimeOut: rec.ForCampaign, WasRetried: func(o *history.Op) bool {
			return wasRetried(rec, o)
		},
	}
}

func wasRetried(rec *record.Record, o *history.Op) bool {
	_, found := slices.BinarySearch(rec.Index().RetryIDs(), o.ID+history.RetryIDStep)
	return found
}

// TimedSpan returns the span whose length is an operation's latency, its service time or its time to the first reply.
func TimedSpan(rec *record.Record, o *history.Op, service, firstReply bool) run.Span {
	span := run.Span{Start: o.Due, End: o.Return}
	switch {
	case firstReply: // more clients would not change this time
		span = run.Span{Start: o.Call, End: min(o.Return, o.FirstAnswer())}
	case service:
		span.Start = rec.MoreClients.ServiceStart(o, o.Call)
	}
	return span
}

// LeaderChanges returns each shard's elections since the start of the load, apart from its first.
func LeaderChanges(rec *record.Record) (out []leaderChange) {
	for _, election := range rec.Testbed.Leaders.Elections() {
		if election.At >= 0 {
			out = append(out, leaderChange{election.At, strconv.Itoa(election.Shard)})
		}
	}
	return out
}

// A leaderChange is the time at which a shard's leader changed.
type leaderChange struct {
	at    int64
	shard string
}

func countLeaderChanges(rec *record.Record, shard string, spans []run.Span) int {
	n := 0
	periods := record.MergeSpans(spans)
	for _, c := range LeaderChanges(rec) {
		isSelected := record.OverlapWith(periods, c.at, c.at+1) > 0 && (shard == "" || shard == c.shard)
		if isSelected && !rec.Correction.ExplainsElection(c.at) {
			n++
		}
	}
	return n
}
