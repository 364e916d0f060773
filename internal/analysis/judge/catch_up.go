package judge

import (
	"maps"
	"math"
	"slices"

	"brownout/internal/analysis/metric"
	"brownout/internal/run"
	"brownout/internal/selector"
)

// A catchUpTracker follows one node's replication. The node has caught up when it has applied what the leader had at
// the previous sample, because under load its lag may never be 0 at any instant.
type catchUp struct {
	heals            []int64 // sorted times of the heals after which the node has not caught up yet
	leader, previous float64 // the leader's position in the latest and the previous sample
	at               int64   // time of the leader's latest sample
	slowest, n       int64
}

// measureCatchUp returns the longest time that a selected node took to catch up after a heal. For each node it uses the
// heals of the faults on that node, or of all faults if the node had none.
func (rec *record) catchUp(s metric.Series, faults []metric.Fault) metric.Reading {
	if s.Nodes == "" {
		for _, f := range faults {
			for _, node := range f.Nodes {
				s.Nodes += "," + node
			}
		}
		s.Nodes = s.Nodes[min(len(s.Nodes), 1):]
	}
	selected := selector.Parse(s.Nodes)
	nodes := map[string]*catchUp{}
	err := run.ReadSeries(rec.fsys, func(of run.Series) run.Sink {
		if of.Source != run.ReplicationSource {
			return nil
		}
		if nodes[of.Node] == nil {
			c := &catchUp{leader: math.NaN(), heals: healsOf(of.Node, faults)}
			c.heals = slices.DeleteFunc(c.heals, func(t int64) bool { return !rec.selects(selected, of, t) })
			nodes[of.Node] = c
		}
		switch c := nodes[of.Node]; of.Name { // in a sample, the leader's position precedes the node's
		case run.ReplicationLeader:
			return func(t int64, v float64) {
				c.previous = c.leader
				c.leader = v
				c.at = t
			}
		case run.ReplicationPosition:
			return func(t int64, v float64) {
				caught := t == c.at && (v >= c.previous || v >= c.leader)
				for ; caught && len(c.heals) > 0 && c.heals[0] <= t; c.heals = c.heals[1:] {
					c.slowest = max(c.slowest, rec.undisturbed(c.heals[0], t))
					c.n++
				}
			}
		}
		return nil
	})
	if err != nil {
		return metric.Reading{Problem: oneLine(err.Error())}
	}
	for _, w := range selected.Words {
		if w.Kind == selector.Node && nodes[w.Name] == nil {
			return metric.Reading{Problem: "telemetry has no replication position of " + w.Name}
		}
	}
	out := metric.Reading{Problem: "telemetry has no replication position of these nodes after a heal"}
	for _, node := range slices.Sorted(maps.Keys(nodes)) {
		c := nodes[node]
		high := float64(c.slowest)
		if len(c.heals) > 0 {
			if c.at <= c.heals[0] {
				return metric.Reading{Problem: "telemetry has no position of the leader after the heal"}
			}
			c.slowest = max(c.slowest, rec.undisturbed(c.heals[0], c.at))
			high = math.Inf(1)
		} else if c.n == 0 {
			continue
		}
		if v := float64(c.slowest); out.Of == "" || high > out.High || high == out.High && v > out.Value {
			out.Value = v
			out.Of = node
		}
		out.Low = max(out.Low, float64(c.slowest))
		out.High = max(out.High, high)
		out.Problem = ""
	}
	return out
}

// undisturbedTime returns the time between from and to, minus the time that rec.correction attributes to disturbances.
func (rec *record) undisturbed(from, to int64) int64 {
	if rec.lens == nil {
		return to - from
	}
	return to - from - rec.lens.lost(from, to)
}

func healsOf(node string, faults []metric.Fault) (heals []int64) {
	var all, own []metric.Span
	for _, f := range faults {
		all = append(all, metric.Span{Start: f.Start, End: f.End})
		if slices.Contains(f.Nodes, node) {
			own = append(own, all[len(all)-1])
		}
	}
	if own == nil {
		own = all
	}
	for _, s := range metric.Union(own) {
		heals = append(heals, s.End)
	}
	return heals
}
