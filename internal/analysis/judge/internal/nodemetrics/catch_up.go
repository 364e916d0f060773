package nodemetrics

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/run"
	"brownout/internal/selector"
)

// A catchUp is one replica's way back to its leader after one heal.
type catchUp struct {
	healedAt, nextFaultAt int64
	readyAt               int64 // a replica that restarts has not caught up before this

	// last is the sample since which the replica has been level, or else its latest sample.
	last       lagSample
	hasSample  bool // last is set
	isFinished bool
}

// newCatchUp returns the catch-up of a node after the faults that ended at a time.
func newCatchUp(rec *record.Record, node string, end int64, faults []metric.Fault) catchUp {
	c := catchUp{readyAt: end, nextFaultAt: nextFaultAfter(rec, end)}
	for _, f := range faults {
		if f.End <= end && (f.End == end || f.Site().Touches(node)) {
			c.healedAt = max(c.healedAt, rec.ReleaseTime(node, f.Fault))
		}
	}
	return c
}

// A catchUpTracker measures how long one replica takes to catch up after each heal.
type catchUpTracker struct {
	catchUps []catchUp
	previous lagSample
}

// add records a sample. While the leader is idle, even a disconnected replica is level. A catch-up therefore finishes
// only when the replica is level and advances, or when the next fault begins.
func (t *catchUpTracker) add(sample lagSample) {
	hasAdvanced := sample.position > t.previous.position
	t.previous = sample

	for i := range t.catchUps {
		c := &t.catchUps[i]
		c.isFinished = c.isFinished || (c.last.isLevel && sample.at >= c.nextFaultAt)
		if c.isFinished || sample.at < c.readyAt {
			continue
		}
		if !c.last.isLevel || !sample.isLevel {
			c.last = sample
		}
		c.hasSample = sample.isLevel || sample.at > c.readyAt
		c.isFinished = sample.isLevel && hasAdvanced
	}
}

// MeasureCatchUp returns the longest time that any of the nodes selected by s took to catch up with the leader after a
// fault was healed. By default it selects all replicas, because a fault on one node can leave any other behind.
func MeasureCatchUp(rec *record.Record, s metric.Series, faults []metric.Fault) metric.SeriesValue {
	selected := selector.Parse(s.Nodes)
	trackers := map[string]*catchUpTracker{}
	err := readLag(rec, func(series run.Series) func(lagSample) {
		tracker := &catchUpTracker{}
		for _, end := range healTimesOf(series.Node, faults) {
			if selectsNode(rec, selected, series, end) {
				tracker.catchUps = append(tracker.catchUps, newCatchUp(rec, series.Node, end, faults))
			}
		}
		trackers[series.Node] = tracker
		return tracker.add
	})
	if err != nil {
		return metric.SeriesValue{Problem: findings.OneLine(err.Error())}
	}

	required := nodesThatMustCatchUp(rec, s, faults)
	for _, node := range required {
		if trackers[node] == nil {
			return metric.SeriesValue{Problem: "telemetry has no replication position of " + node}
		}
	}

	slowest := metric.SeriesValue{Problem: "telemetry has no replication position of these nodes after a heal"}
	for _, node := range slices.Sorted(maps.Keys(trackers)) {
		isBystander := s.Nodes == "" && !slices.Contains(required, node)
		for _, c := range trackers[node].catchUps {
			if isBystander && (!c.hasSample || hadOtherTrouble(rec, node, faults, c)) {
				continue
			}
			if !c.hasSample {
				return metric.SeriesValue{Problem: "telemetry has no position of " + node + " and its leader after the heal"}
			}
			slowest = slowerCatchUp(slowest, timeOfCatchUp(rec, node, c))
		}
	}
	return slowest
}

// nodesThatMustCatchUp returns the nodes without whose positions a catch-up time is unknown: those that s names, or by
// default the replicas that the faults touched.
func nodesThatMustCatchUp(rec *record.Record, s metric.Series, faults []metric.Fault) (nodes []string) {
	if s.Nodes != "" {
		for _, word := range selector.Parse(s.Nodes).Words {
			if word.Kind == selector.Node {
				nodes = append(nodes, word.Name)
			}
		}
		return nodes
	}

	for _, node := range rec.Nodes.Replicas().Names() {
		isTouched := slices.ContainsFunc(faults, func(f metric.Fault) bool { return f.Site().Touches(node) })
		if isTouched && CatchUpOf(rec, node).Outcome != run.ReplicaExempt {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// hadOtherTrouble reports whether a fault or an action other than those in faults touched a node before the end of its
// catch-up. The node's lag may then have that cause.
func hadOtherTrouble(rec *record.Record, node string, faults []metric.Fault, c catchUp) bool {
	return slices.ContainsFunc(rec.Events, func(e run.Event) bool {
		isTrouble := e.Type == run.FaultFired || e.Type == run.ActionStarted || e.Type == run.MemberChanged
		if !isTrouble || e.T > c.last.at {
			return false
		}
		isMeasured := slices.ContainsFunc(faults, func(f metric.Fault) bool { return f.ID == e.Fault })
		return !isMeasured && (e.Node == node || e.Site().Touches(node))
	})
}

// timeOfCatchUp returns the length of a catch-up. It is only as exact as the interval between two readings.
func timeOfCatchUp(rec *record.Record, node string, c catchUp) metric.SeriesValue {
	took := float64(undisturbedTime(rec, c.healedAt, c.last.at))
	if !c.last.isLevel {
		return metric.SeriesValue{Of: node, Value: took, Low: took, High: math.Inf(1)}
	}

	untilReady := float64(undisturbedTime(rec, c.healedAt, c.readyAt))
	return metric.SeriesValue{Of: node, Value: took, Low: max(took-float64(c.last.unobserved), untilReady), High: took}
}

// slowerCatchUp returns the longer of two times, with the bounds of their maximum. a may have no value.
func slowerCatchUp(a, b metric.SeriesValue) metric.SeriesValue {
	slower := a
	if a.Of == "" || cmp.Or(cmp.Compare(b.High, a.High), cmp.Compare(b.Value, a.Value)) > 0 {
		slower = b
	}
	slower.Low = max(a.Low, b.Low)
	return slower
}

// undisturbedTime returns the time between from and to, minus the time that rec.correction attributes to disturbances.
func undisturbedTime(rec *record.Record, from, to int64) int64 {
	return rec.Correction.Elapsed(run.Span{Start: from, End: to})
}

// healTimesOf returns the sorted times at which the faults on a node and on its links were healed, or those of all
// faults if none was on the node itself. Overlapping faults count as one.
func healTimesOf(node string, faults []metric.Fault) (heals []int64) {
	var all, own []run.Span
	wasFaulted := false
	for _, f := range faults {
		site, span := f.Site(), run.Span{Start: f.Start, End: f.End}
		all = append(all, span)
		if site.Touches(node) {
			own = append(own, span)
		}
		wasFaulted = wasFaulted || slices.Contains(site.Nodes, node)
	}

	if !wasFaulted {
		own = all
	}
	for _, s := range metric.Union(own) {
		heals = append(heals, s.End)
	}
	return heals
}
