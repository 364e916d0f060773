package judge

import (
	"fmt"
	"slices"

	"brownout/checker"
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
// their meters found, and likewise those on unused links or on links that the load avoids. It names the idle links of
// the others. The meters of faults on requests and on DNS require the target's traffic themselves.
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
		if missedOwnLoad(rec, *f) {
			f.Bit = run.EffectAbsent
			f.Measured = run.CauseNoAffectedCall.Mark(f.Measured)
			f.Why = "it was in place, but no request of the load used " + describeLinks(links) + " meanwhile"
			f.Remedy = "select a node that gets the load, or send the load to the fault's nodes with workload.endpoints"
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

// missedOwnLoad reports whether a verified fault was only on links between brownout's clients and nodes that got none
// of the load. The meter cannot notice that, because untimed requests and leader lookups cross those links too.
func missedOwnLoad(rec *record.Record, f run.Fault) bool {
	site := f.Site()
	if f.Bit != run.EffectVerified || len(site.Links) == 0 || slices.ContainsFunc(site.Links, isBetweenNodes) {
		return false
	}
	if rec.Plan.Load.Tool != nil || mayRouteTo(rec, site) {
		return false
	}

	// The history names only the last node that an operation tried, if any.
	mayHaveCrossed := func(o *history.Op) bool { return o.Node == "" || o.Resent != nil || site.Touches(o.Node) }
	for o := range rec.BackgroundOps.All() { // a watcher uses its connection between its operations too
		if rec.IsBackgroundKind(string(o.Kind)) && mayHaveCrossed(o) {
			return false
		}
	}

	affected := run.Span{Start: f.Start, End: f.End}
	if record.EffectsOf(f).Any(plan.ResetsConnections) {
		affected.End = record.AllTime.End // only the next request notices that its connection is gone
	}
	hasOps := rec.FindOp(affected, func(*history.Op) bool { return true }) != nil // if not, another rule applies
	return hasOps && rec.FindOp(affected, mayHaveCrossed) == nil
}

// mayRouteTo reports whether the load may send requests to a node of the site without the history showing it. A
// follower redirects them, and the history then names the leader.
func mayRouteTo(rec *record.Record, site run.Site) bool {
	endpoints := rec.Plan.Load.Endpoints
	if endpoints == selector.Leader {
		return false
	}

	named := rec.Nodes.Where(func(n plan.Node) bool { return n.Name == endpoints || n.Group == endpoints })
	return endpoints == "" || len(named) == 0 || slices.ContainsFunc(named.Names(), site.Touches)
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

func isBetweenNodes(l run.Link) bool { return !l.Touches(selector.Client) }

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

// findNoCluster returns a finding if a violation before any fault shows only that the replicas formed no cluster.
// Replicas without contact hold different data.
func (j *judgement) findNoCluster() findings.Finding {
	g, isMeasured := trafficGraph(j.rec)
	// With the endpoints "client", the client program may write to each replica itself.
	storeReplicates := j.rec.Plan.Target.ReplicaProgram() != nil && j.rec.Plan.Load.Endpoints != selector.Client
	if j.firstViolation().Why == "" || !isMeasured || !storeReplicates || g.Splits() == nil {
		return findings.Finding{}
	}

	hasStarted := func(f run.Fault) bool { return f.Start != 0 || f.End != 0 }
	if slices.ContainsFunc(faultsBeforeViolation(j.res), hasStarted) {
		return findings.Finding{}
	}
	why := fmt.Sprintf("the replicas formed no cluster: %s while the load ran", g.Splits()[0])
	return findings.Finding{Reason: run.NoCluster, Why: why}
}

// withholdViolations makes each check and expectation that failed inconclusive.
func (j *judgement) withholdViolations(reason run.Reason, why string) {
	hasFailed := func(v run.Verdict) bool { return v == run.Violation || v == run.Fail }

	for _, checks := range [][]run.Check{j.checks, j.res.Checks} {
		for i, c := range checks {
			if hasFailed(c.Verdict) {
				checks[i] = run.Check{Name: c.Name, Verdict: run.Inconclusive, Reason: reason, Why: why}
			}
		}
	}
	for i := range j.res.Expectations {
		if e := &j.res.Expectations[i]; hasFailed(e.Verdict) {
			e.Verdict = run.Inconclusive
			e.Reason = reason
			e.Why = why
		}
	}

	if c := &j.res.Consistency; c.Verdict == string(checker.Illegal) {
		*c = run.Consistency{Model: c.Model, Engine: c.Engine, Ops: c.Ops, Keys: c.Keys, Violations: []run.Conflict{}}
		c.Verdict = findings.Unknown
		c.Why = why
	}
	if len(j.res.Durability.Lost) > 0 {
		j.res.Durability = run.Durability{Verdict: findings.Unknown, Why: why, Lost: []run.LostWrite{}}
	}
}

// splitWarnings returns a warning for each replica set that formed no cluster, unless the verdict or a fault says so.
func (j *judgement) splitWarnings(chosen candidate) (warnings []string) {
	g, ok := trafficGraph(j.rec)
	if !ok || chosen.Reason == run.NoCluster || j.res.Interrupted || slices.ContainsFunc(j.res.Faults, run.Fault.MetNoCluster) {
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
