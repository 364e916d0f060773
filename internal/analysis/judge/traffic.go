package judge

import (
	"slices"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/traffic"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/selector"
)

// trafficGraph returns the traffic while the load ran. ok is false if the run did not record it.
func trafficGraph(rec *record.Record) (_ traffic.Graph, ok bool) {
	if rec.Testbed.Traffic == nil {
		return traffic.Graph{}, false
	}
	return traffic.Graph{Target: rec.Plan.Target, Nodes: rec.Nodes, TrafficData: *rec.Testbed.Traffic}, true
}

// assessLinkTraffic marks the network faults between replicas that formed no cluster as having no effect, whatever
// their meters found, and likewise those on unused links.
// It names the idle links of the others. The meters of faults on requests and on DNS require
// the target's traffic themselves.
func assessLinkTraffic(rec *record.Record, faults []run.Fault) {
	g, ok := trafficGraph(rec)
	var splits []traffic.Split
	if ok {
		splits = g.Splits()
	}

	for i := range faults {
		f := &faults[i]
		if plan.SubsystemOf(f.Kind) != plan.SubsystemNetwork {
			continue
		}

		links := f.Site().Links
		if split, found := findSplitAcross(links, g, splits); found {
			f.Bit = run.EffectAbsent
			f.Measured = run.CauseNoCluster.Mark(f.Measured)
			f.Why = describeSplit(split)
			continue
		}
		if metNoTraffic(rec, *f, splits) {
			f.Bit = run.EffectAbsent
			f.Measured = run.CauseNoAffectedCall.Mark(f.Measured)
			f.Why = "it was in place, but nothing used " + describeLinks(links) + " meanwhile"
			continue
		}
		if !ok {
			continue
		}
		f.IdleLinks = idleReplicaLinks(links, g)
		f.Why = findings.JoinReasons(f.Why, f.DescribeIdleLinks())
	}
}

// metNoTraffic reports whether a verified fault was only on unused links. Replicas of a working cluster may have
// nothing to say to each other. The counters cannot tell brownout's load from its probes, so the history must.
func metNoTraffic(rec *record.Record, f run.Fault, splits []traffic.Split) bool {
	g := traffic.Graph{Target: rec.Plan.Target, Nodes: rec.Nodes}
	mayBeIdle := func(l run.Link) bool {
		isSplit := slices.ContainsFunc(splits, func(s traffic.Split) bool { return s.Separates(l) })
		return (g.IsBetweenReplicas(l) && !isSplit) || (l.Touches(selector.Client) && carriesOwnLoad(rec, l))
	}
	wasUnused := f.Bit == run.EffectVerified && f.Measured[run.LinksUsedKey] == false
	return wasUnused && !slices.ContainsFunc(f.Site().Links, mayBeIdle)
}

// carriesOwnLoad reports whether brownout's own clients sent any of the workload's requests over a link.
func carriesOwnLoad(rec *record.Record, l run.Link) bool {
	if rec.Plan.Load.Tool != nil {
		return false
	}

	for o := range rec.BackgroundOps.All() {
		if rec.IsBackgroundKind(string(o.Kind)) && l.Touches(o.Node) {
			return true
		}
	}
	return rec.FindOp(record.AllTime, func(o *history.Op) bool { return l.Touches(o.Node) }) != nil
}

func describeLinks(links []run.Link) string {
	if len(links) == 1 {
		return "the link " + links[0].From + " → " + links[0].To
	}
	return "its links"
}

// findSplitAcross returns the split that makes a fault on the links meaningless.
func findSplitAcross(links []run.Link, g traffic.Graph, splits []traffic.Split) (_ traffic.Split, found bool) {
	// Replicas without a leader may be independent by design. A fault on their clients' traffic still tests them.
	hitsOtherTraffic := slices.ContainsFunc(links, func(l run.Link) bool {
		return !g.IsBetweenReplicas(l) && !g.IsIdle(l)
	})
	for _, s := range splits {
		if slices.ContainsFunc(links, s.Separates) && (s.HasLeader || !hitsOtherTraffic) {
			return s, true
		}
	}
	return traffic.Split{}, false
}

// idleReplicaLinks returns the value of [run.Fault.IdleLinks] for a fault on the links.
func idleReplicaLinks(links []run.Link, g traffic.Graph) (idle []string) {
	for _, l := range links {
		if g.IsBetweenReplicas(l) && g.IsIdle(l) {
			idle = append(idle, min(l.From, l.To)+" ↔ "+max(l.From, l.To))
		}
	}
	slices.Sort(idle)
	return slices.Compact(idle)
}

// splitWarnings returns a warning for each replica set that formed no cluster, unless a fault reports that already.
func (j *judgement) splitWarnings() (warnings []string) {
	g, ok := trafficGraph(j.rec)
	if !ok || j.res.Interrupted || slices.ContainsFunc(j.res.Faults, run.Fault.MetNoCluster) {
		return nil
	}

	for _, s := range g.Splits() {
		mayBeStateless := !s.HasLeader && !j.rec.Plan.Load.Source().Keyed
		if !mayBeStateless {
			warnings = append(warnings, describeSplit(s))
		}
	}
	return warnings
}

func describeSplit(s traffic.Split) string {
	return s.String() + " while the load ran, so they may never have formed a cluster"
}
