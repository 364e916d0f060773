package loadmetrics

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// Nodes differ greatly if one's p90 exceeds another's by both the ratio and the gap, or its share by the ratio.
const (
	unevenLatencyRatio = 3
	unevenLatencyGap   = int64(20 * time.Millisecond)
	unevenShareRatio   = 2
	minRequestsPerNode = 10
)

// nodeLatencies holds latencies by [opstats.Class.Noun] and then by node.
type nodeLatencies map[string]map[string]*opstats.Distribution

// AddNodeLoads sets ByNode in the baseline and in each period, if the load is spread over nodes that differ greatly.
func AddNodeLoads(rec *record.Record, res *run.Result, periods []run.Period, spans map[string][]run.Span) {
	if routing := rec.Plan.Load.Endpoints; routing != plan.RouteAny && routing != plan.RouteRoundRobin {
		return
	}

	var baseline nodeLatencies
	for i, p := range res.Phases {
		if p.Name == "baseline" {
			baseline = latenciesByNode(rec, []run.Span{{Start: p.Start, End: p.End}})
			res.Phases[i].ByNode = baseline.findUneven(nil)
		}
	}
	for i, p := range periods {
		periods[i].ByNode = latenciesByNode(rec, spans[p.ID]).findUneven(baseline)
	}
}

func latenciesByNode(rec *record.Record, period []run.Span) nodeLatencies {
	all := nodeLatencies{}
	rule := LatencyRule(rec)
	ops := metric.Ops{Kind: AllKinds}
	measure(rec, countedLoad(rec, ops), ops, period, func(o *history.Op) {
		if o.Node != "" {
			all.of(metric.ClassNoun(&rec.Plan.Load, o.Kind), o.Node).Add(rule.Latency(o))
		}
	})
	return all
}

func (all nodeLatencies) of(noun, node string) *opstats.Distribution {
	if all[noun] == nil {
		all[noun] = map[string]*opstats.Distribution{}
	}
	if all[noun][node] == nil {
		all[noun][node] = &opstats.Distribution{}
	}
	return all[noun][node]
}

// findUneven returns the nodes' parts of the writes or of the reads if they differ greatly, and otherwise nil. It also
// lists the nodes that served such requests only in the baseline.
func (all nodeLatencies) findUneven(baseline nodeLatencies) *run.NodeLoads {
	for _, noun := range []string{"write", "read"} {
		for node := range baseline[noun] {
			all.of(noun, node)
		}
		if nodes := nodeLoadsOf(all[noun]); len(nodes) > 1 && differGreatly(nodes) {
			return &run.NodeLoads{Of: noun + "s", Nodes: nodes}
		}
	}
	return nil
}

// nodeLoadsOf returns each node's share and latency, or nil if there are too few requests.
func nodeLoadsOf(byNode map[string]*opstats.Distribution) (nodes []run.NodeLoad) {
	var total int64
	for _, d := range byNode {
		total += d.N() + d.Count(opstats.Refused)
	}
	if total < minRequestsPerNode*int64(len(byNode)) {
		return nil
	}

	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		q := byNode[node].Quantiles()
		nodes = append(nodes, run.NodeLoad{Node: node, Share: float64(q.N+q.Refused) / float64(total), Latency: q})
	}
	return nodes
}

func differGreatly(nodes []run.NodeLoad) bool {
	byShare := func(a, b run.NodeLoad) int { return cmp.Compare(a.Share, b.Share) }
	if slices.MaxFunc(nodes, byShare).Share > unevenShareRatio*slices.MinFunc(nodes, byShare).Share {
		return true
	}

	byLatency := func(a, b run.NodeLoad) int { return cmp.Compare(a.Latency.P90, b.Latency.P90) }
	fast, slow := slices.MinFunc(nodes, byLatency).Latency.P90, slices.MaxFunc(nodes, byLatency).Latency.P90
	return slow > max(unevenLatencyRatio*fast, fast+unevenLatencyGap)
}
