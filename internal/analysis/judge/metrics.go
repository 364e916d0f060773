package judge

import (
	"iter"
	"math"
	"slices"
	"strconv"

	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/run"
)

// metricSource returns the source from which expectations are evaluated. Its metrics are always computed from the
// individual operations.
func (j *judgement) numbersOf() metric.Source {
	n := metric.Source{
		Latencies: j.rec.latencies, Count: j.rec.count, Completed: j.rec.completed,
		Length: j.rec.length, LeaderChanges: j.rec.changesIn,
		Phases: j.res.Phases, Fixes: j.res.Fixes, Consistency: j.res.Consistency, Durability: j.res.Durability, Diagnosis: j.res.Diagnosis,
	}
	n.Recovery = j.res.Recovery
	n.Load = j.rec.plan.Load.Source()
	n.Load.PerRequest = j.res.Load.PerRequest()
	if t := j.res.Load.Tool; t != nil && t.Source == run.FromIntervals {
		n.Interval = t.Interval
		j.rec.byWholeIntervals(&n)
		j.rec.useRoundTrips(&n)
	}
	faults := slices.Clone(j.res.Faults)
	j.rec.markNotBack(faults) // the faults may have been recomputed, such as with a correction
	for _, f := range faults {
		n.Faults = append(n.Faults, metric.Fault{Fault: f, Fired: j.rec.fired(f.ID)})
	}
	j.addTimeline(&n)
	return n
}

func (rec *record) fired(id string) bool { return rec.hasEvent(id, run.FaultFired) }

// opFilter returns a function that reports whether ops selects an operation.
func (rec *record) of(ops metric.Ops) func(o *history.Op) bool {
	if ops.Kind == roundTrips {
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
func (rec *record) latencies(ops metric.Ops, service bool, spans []metric.Span) iter.Seq[int64] {
	return func(yield func(int64) bool) {
		of := rec.of(ops)
		for o := range rec.dueOf(ops, spans) {
			if !of(o) {
				continue
			}
			from := o.Due
			if service {
				from = rec.crowd.sentFrom(o, rec.lens.called(o))
			}
			until := rec.lens.returned(o)
			if ops.Answer {
				from = rec.lens.called(o) // more clients would not change the time to the first reply
				until = min(until, o.FirstAnswer())
			}
			ns := max(until-from, 0)
			if rec.never == asSlowest && unsent(o) {
				ns = math.MaxInt64
			}
			if !yield(ns) {
				return
			}
		}
	}
}

func (rec *record) count(ops metric.Ops, spans []metric.Span) metric.Counts {
	var c metric.Counts
	deadline := rec.index().deadline
	scheduled := !rec.background(ops.Kind)
	due := rec
	if ops == (metric.Ops{Kind: allKinds}) { // the kind and key of a dropped operation are not known
		due = rec.with(asSlowest)
	}
	of := rec.of(ops)
	for o := range due.dueOf(ops, spans) {
		if !of(o) {
			continue
		}
		if scheduled && deadline.Queued(o) {
			c.Queued++
		}
		outcome := rec.lens.outcome(o)
		switch {
		case !scheduled:
		case rec.never == asSent && deadline.heldBack(o):
			outcome = deadline.ifSent(o)
		case deadline.Late(o) && rec.lens.returned(o)-o.Due > deadline.timeout:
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

func (rec *record) completed(ops metric.Ops, spans []metric.Span) int64 {
	n := int64(0)
	crowded := int64(0)
	of := rec.of(ops)
	during := rec.during
	if rec.background(ops.Kind) {
		during = rec.beside.During
	}
	for s, has := range nearby(spans) {
		for o := range during(s.start, s.end) {
			switch at := rec.lens.returned(o); {
			case rec.lens.outcome(o) != history.OK || o.Aborted() || !of(o) || !has(at):
			case rec.crowd.in(at):
				crowded++
			default:
				n++
			}
		}
	}
	if crowded > 0 {
		n += int64(rec.crowd.more * float64(crowded))
	}
	return n
}

// leaderChanges returns the changes of each shard's leader node or term since the start of the load. The first election
// does not count.
func (rec *record) leaderChanges() (out []change) {
	last := map[int]leader{} // the latest leader, by shard
	hasLed := map[string]bool{}
	for _, now := range rec.bed.leaders {
		for _, node := range now.many { // with several leaders, only a node's first leadership is a change
			if !hasLed[node] && now.at >= 0 {
				out = append(out, change{now.at, strconv.Itoa(now.shard)})
			}
			hasLed[node] = true
		}
		if now.node == "" || now.many != nil {
			continue
		}
		if was, led := last[now.shard]; led && (now.node != was.node || now.term != was.term) && now.at >= 0 {
			out = append(out, change{now.at, strconv.Itoa(now.shard)})
		}
		last[now.shard] = now
	}
	return out
}

// A leaderChange is the time at which a shard's leader changed.
type change struct {
	at    int64
	shard string
}

func (rec *record) changesIn(shard string, spans []metric.Span) int {
	n := 0
	periods := united(spans)
	for _, c := range rec.leaderChanges() {
		byFault := func() bool {
			return rec.faulty("", run.Still{Start: c.at - int64(hangAfter), End: c.at},
				slices.Concat(stopFaults, partitionFaults))
		}
		if within(periods, c.at, c.at+1) > 0 && !rec.lens.moved(c.at, byFault) && (shard == "" || shard == c.shard) {
			n++
		}
	}
	return n
}
