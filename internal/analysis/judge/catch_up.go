package judge

import (
	"maps"
	"math"
	"slices"
	"strings"

	"brownout/internal/analysis/metric"
	"brownout/internal/run"
	"brownout/internal/selector"
)

// A catchUpTracker measures how long one node takes to catch up with the leader after a fault is healed. The node has
// caught up when it has applied everything that the leader had at the previous sample. The previous sample is used
// because, under load, the node's lag may never be 0 at any instant.
type catchUpTracker struct {
	pendingHeals             []int64 // sorted times of the heals after which the node has not caught up yet
	leaderPos, prevLeaderPos float64 // the leader's log position in the latest and the previous sample
	sampledAt                int64   // time of the leader's latest sample
	// maxCatchUpTime is the longest time, in ns, that the node took to catch up, and numCatchUps is how often it caught
	// up.
	maxCatchUpTime, numCatchUps int64
}

// measureCatchUp returns the longest time that any of the nodes selected by s took to catch up with the leader after a
// fault was healed. By default, it selects the nodes of the faults. After a fault on links it selects all nodes,
// because any replica may have fallen behind.
func (rec *record) measureCatchUp(s metric.Series, faults []metric.Fault) metric.SeriesValue {
	selectsAll := false
	if s.Nodes == "" {
		var faulted []string
		for _, f := range faults {
			site := f.Site()
			faulted = append(faulted, site.Nodes...)
			selectsAll = selectsAll || len(site.Links) > 0
		}
		s.Nodes = strings.Join(faulted, ",")
	}
	required := selector.Parse(s.Nodes)
	selected := required
	if selectsAll {
		selected = selector.Parse("")
	}

	nodes := map[string]*catchUpTracker{}
	err := run.ReadSeries(rec.fsys, func(series run.Series) run.Sink {
		if series.Source != run.ReplicationSource {
			return nil
		}
		if nodes[series.Node] == nil {
			c := &catchUpTracker{leaderPos: math.NaN(), pendingHeals: healTimesOf(series.Node, faults)}
			c.pendingHeals = slices.DeleteFunc(c.pendingHeals,
				func(t int64) bool { return !rec.selectsNode(selected, series, t) })
			nodes[series.Node] = c
		}
		// Within a telemetry sample, the leader's position comes before the node's position.
		switch c := nodes[series.Node]; series.Name {
		case run.ReplicationLeaderPosition:
			return func(t int64, v float64) {
				c.prevLeaderPos = c.leaderPos
				c.leaderPos = v
				c.sampledAt = t
			}
		case run.ReplicationPosition:
			return func(t int64, v float64) {
				caught := t == c.sampledAt && (v >= c.prevLeaderPos || v >= c.leaderPos)
				for ; caught && len(c.pendingHeals) > 0 && c.pendingHeals[0] <= t; c.pendingHeals = c.pendingHeals[1:] {
					c.maxCatchUpTime = max(c.maxCatchUpTime, rec.undisturbedTime(c.pendingHeals[0], t))
					c.numCatchUps++
				}
			}
		}
		return nil
	})
	if err != nil {
		return metric.SeriesValue{Problem: oneLine(err.Error())}
	}
	for _, w := range required.Words {
		if w.Kind == selector.Node && nodes[w.Name] == nil {
			return metric.SeriesValue{Problem: "telemetry has no replication position of " + w.Name}
		}
	}
	out := metric.SeriesValue{Problem: "telemetry has no replication position of these nodes after a heal"}
	for _, node := range slices.Sorted(maps.Keys(nodes)) {
		c := nodes[node]
		high := float64(c.maxCatchUpTime)
		if len(c.pendingHeals) > 0 {
			if c.sampledAt <= c.pendingHeals[0] {
				return metric.SeriesValue{Problem: "telemetry has no position of the leader after the heal"}
			}
			c.maxCatchUpTime = max(c.maxCatchUpTime, rec.undisturbedTime(c.pendingHeals[0], c.sampledAt))
			high = math.Inf(1)
		} else if c.numCatchUps == 0 {
			continue
		}
		if v := float64(c.maxCatchUpTime); out.Of == "" || high > out.High || (high == out.High && v > out.Value) {
			out.Value = v
			out.Of = node
		}
		out.Low = max(out.Low, float64(c.maxCatchUpTime))
		out.High = max(out.High, high)
		out.Problem = ""
	}
	return out
}

// undisturbedTime returns the time between from and to, minus the time that rec.correction attributes to disturbances.
func (rec *record) undisturbedTime(from, to int64) int64 {
	return rec.correction.Elapsed(run.Span{Start: from, End: to})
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
