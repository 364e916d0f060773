package judge

import (
	"iter"
	"math"
	"slices"
	"strconv"

	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// metricSource returns the source from which expectations are evaluated. Its metrics are always computed from the
// individual operations.
func (j *judgement) metricSource() metric.Source {
	source := metric.Source{
		Latencies: j.rec.latencies, Count: j.rec.countOutcomes, Completed: j.rec.countCompleted,
		MeasurableTime: j.rec.measurableTime, LeaderChanges: j.rec.countLeaderChanges,
		Phases: j.res.Phases, Fixes: j.res.Fixes, Consistency: j.res.Consistency, Durability: j.res.Durability,
		Diagnosis: j.res.Diagnosis,
	}
	source.Recovery = j.res.Recovery
	source.Load = j.rec.plan.Load.Source()
	source.Load.PerRequest = j.res.Load.PerRequest()
	if t := j.res.Load.Tool; t != nil && t.Source == run.FromIntervals {
		source.SummaryInterval = t.Interval
		j.rec.useOnlyWholeSummaries(&source)
		j.rec.useCapturedLatencies(&source)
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

func (rec *record) faultFired(id string) bool { return rec.hasEvent(id, run.FaultFired) }

// opFilter returns a function that reports whether ops selects an operation.
func (rec *record) opFilter(ops metric.Ops) func(o *history.Op) bool {
	if ops.Kind == capturedRequestsKind {
		ops.Kind = allKinds
	}
	shard, err := strconv.Atoi(ops.Shard)
	return func(o *history.Op) bool {
		if o.Kind == "" { // a dropped operation has no kind, so it matches every filter
			return true
		}
		kind := ops.Kind == allKinds || ops.Kind == string(history.ToolRequest) || ops.Kind == string(o.Kind)
		return kind && (err != nil || shardOf(&rec.plan.Target, o.Key) == shard)
	}
}

// latencies yields the latency, or the service time, of the selected operations that were due in spans. math.MaxInt64
// stands for an operation that was never sent.
func (rec *record) latencies(ops metric.Ops, service bool, spans []run.Span) iter.Seq[int64] {
	return func(yield func(int64) bool) {
		selected := rec.opFilter(ops)
		for o := range rec.dueOpsOfKind(ops, spans) {
			if !selected(o) {
				continue
			}
			from := o.Due
			if service {
				from = rec.moreClients.serviceStart(o, rec.correction.callTime(o))
			}
			until := rec.correction.returnTime(o)
			if ops.FirstReply {
				from = rec.correction.callTime(o) // more clients would not change the time to the first reply
				until = min(until, o.FirstAnswer())
			}
			ns := max(until-from, 0)
			if rec.unsentMode == unsentAsSlowest && isUnsent(o) {
				ns = math.MaxInt64
			}
			if !yield(ns) {
				return
			}
		}
	}
}

func (rec *record) countOutcomes(ops metric.Ops, spans []run.Span) metric.Counts {
	var c metric.Counts
	deadline := rec.index().deadline
	scheduled := !rec.isBackgroundKind(ops.Kind)
	due := rec
	if ops == (metric.Ops{Kind: allKinds}) { // the kind and key of a dropped operation are not known
		due = rec.withUnsentMode(unsentAsSlowest)
	}
	selected := rec.opFilter(ops)
	for o := range due.dueOpsOfKind(ops, spans) {
		if !selected(o) {
			continue
		}
		if scheduled && deadline.FailedOnlyByClientWait(o) {
			c.Queued++
		}
		outcome := rec.correction.outcome(o)
		switch {
		case !scheduled:
		case rec.unsentMode == unsentAsSentOnTime && deadline.wasSentLateOrNever(o):
			outcome = deadline.outcomeIfSentOnTime(o)
		case deadline.Late(o) && rec.correction.returnTime(o)-o.Due > deadline.timeout:
			c.Late++
		}
		switch {
		case o.Aborted():
			c.Aborts++
		case outcome == history.OK:
			c.OK++
		case outcome == history.Fail:
			c.Fail++
		default:
			c.Unknown++
		}
	}
	return c
}

func (rec *record) countCompleted(ops metric.Ops, spans []run.Span) int64 {
	n := int64(0)
	clientLimited := int64(0)
	selected := rec.opFilter(ops)
	during := rec.opsDuring
	if rec.isBackgroundKind(ops.Kind) {
		during = rec.backgroundOps.During
	}
	for s, has := range groupNearbySpans(spans) {
		for o := range during(s.Start, s.End) {
			switch at := rec.correction.returnTime(o); {
			case rec.correction.outcome(o) != history.OK || o.Aborted() || !selected(o) || !has(at):
			case rec.moreClients.covers(at):
				clientLimited++
			default:
				n++
			}
		}
	}
	if clientLimited > 0 {
		n += int64(rec.moreClients.replyFactor * float64(clientLimited))
	}
	return n
}

// leaderChanges returns the changes of each shard's leader node or term since the start of the load. The first election
// does not count.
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
		if previous, hasPrevious := last[event.shard]; hasPrevious &&
			(event.node != previous.node || event.term != previous.term) && event.at >= 0 {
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
		byFault := func() bool {
			return rec.isFaultActive("", run.Span{Start: c.at - int64(hangThreshold), End: c.at},
				plan.EndsProcess|plan.StallsProcess|plan.AltersPackets)
		}
		if overlapWith(periods, c.at, c.at+1) > 0 && !rec.correction.explainsLeaderChange(c.at, byFault) &&
			(shard == "" || shard == c.shard) {
			n++
		}
	}
	return n
}
