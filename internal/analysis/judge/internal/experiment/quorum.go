package experiment

import (
	"slices"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/plan/linkgraph"
	"brownout/internal/run"
)

// An outage is the time for which a fault took its nodes or links out of service.
type outage struct {
	run.Span
	site run.Site
}

// spansWithQuorum returns when the faults left a majority of each replica set connected, up to the end of the last one.
func spansWithQuorum(rec *record.Record, faults []run.Fault) (spans []run.Span) {
	var outages []outage
	var changes []int64
	for _, f := range faults {
		changes = append(changes, f.Start, f.End)
		if isOutage(rec, f) {
			o := outageOf(rec, f)
			outages = append(outages, o)
			changes = append(changes, o.End)
		}
	}
	slices.Sort(changes)
	changes = slices.Compact(changes)

	for i := 1; i < len(changes); i++ {
		if span := (run.Span{Start: changes[i-1], End: changes[i]}); hasQuorumDuring(rec, outages, span) {
			spans = append(spans, span)
		}
	}
	return record.MergeSpans(spans)
}

// outageOf returns an outage that lasts until the fault has released all of its nodes.
func outageOf(rec *record.Record, f run.Fault) outage {
	o := outage{Span: run.Span{Start: f.Start, End: f.End}, site: f.Site()}

	var releases []int64
	for _, node := range o.site.Nodes {
		releases = append(releases, rec.ReleaseTime(node, f))
	}
	if releases != nil {
		o.End = slices.Max(releases)
	}
	return o
}

func hasQuorumDuring(rec *record.Record, outages []outage, period run.Span) bool {
	var sites []run.Site
	for _, o := range outages {
		if period.Overlap(o.Span) > 0 {
			sites = append(sites, o.site)
		}
	}

	return !slices.ContainsFunc(rec.Nodes.Replicas().Names(), func(node string) bool {
		return connectedMajority(ReplicaSetOf(rec, node), sites...) == nil
	})
}

// StopsOrCuts reports whether a fault or an action took its nodes or links out of service during a period, and did not
// merely slow them down. One that drops only some packets did so if the leader changed, or most writes failed.
func StopsOrCuts(rec *record.Record, id string, effects plan.Effects, period run.Span) bool {
	stops := effects.Any(plan.EndsProcess | plan.StallsProcess)
	if effects.Any(plan.StarvesProcess) || (!stops && !effects.Any(plan.DropsConnections)) {
		return false
	}

	cutsAll := func(planned plan.Fault) bool { return planned.ID == id && planned.CutsFixedLinks() }
	isDuring := func(election run.LeaderEvent) bool { return period.Contains(election.At) }
	return stops || slices.ContainsFunc(rec.Plan.Faults, cutsAll) ||
		slices.ContainsFunc(rec.Testbed.Leaders.Elections(), isDuring) || mostWritesFailed(rec, period)
}

func isOutage(rec *record.Record, f run.Fault) bool {
	return StopsOrCuts(rec, f.ID, record.EffectsOf(f), run.Span{Start: f.Start, End: f.End})
}

// mostWritesFailed counts a write that waited for the end of the period as failed.
func mostWritesFailed(rec *record.Record, period run.Span) bool {
	var sent, served int
	for o := range rec.OpsDuring(period.Start, period.End) {
		if o.Kind.IsRead() || !period.Contains(o.Call) {
			continue
		}

		sent++
		if o.Outcome == history.OK && period.Contains(o.Return) {
			served++
		}
	}
	return 2*served < sent
}

// ReplicaSetOf returns the replicas that hold the same data as a node, or nil if it is no replica.
func ReplicaSetOf(rec *record.Record, node string) []string {
	replicas := rec.Nodes.Replicas()
	i := slices.IndexFunc(replicas, func(n plan.Node) bool { return n.Name == node })
	if i < 0 {
		return nil
	}
	return replicas.Where(func(n plan.Node) bool { return n.Set == replicas[i].Set }).Names()
}

// connectedMajority returns the replicas that can still form a quorum without the nodes and the links of the sites.
func connectedMajority(replicas []string, sites ...run.Site) []string {
	graph := linkgraph.Graph{Nodes: replicas}
	for _, site := range sites {
		for _, link := range site.Links {
			graph.Cut = append(graph.Cut, linkgraph.Link(link))
		}
		for _, node := range site.Nodes {
			for _, peer := range replicas {
				graph.Cut = append(graph.Cut, linkgraph.Link{From: node, To: peer})
			}
		}
	}
	return graph.ConnectedMajority()
}
