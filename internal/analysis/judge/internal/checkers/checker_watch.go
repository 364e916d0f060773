package checkers

import (
	"math"
	"slices"
	"strings"

	"brownout/checker"
	"brownout/checker/stream"
	"brownout/checker/watch"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/selector"
)

func newWatchChecker(r Input) checker.Checker { return watch.New(watchOptions(r)) }

func newStreamChecker(Input) checker.Checker {
	return stream.New(stream.Options{FinalReads: true})
}

// watchOptions returns the options of the watch checker for a run. They state what the checker may assume about the
// history, given the run's plan and target.
func watchOptions(r Input) watch.Options {
	p := r.Plan
	g := r.Manifest.Target.Guarantees
	opt := watch.Options{Consecutive: g != nil && g.Consecutive && loadIsSoleWriter(p), Unwatched: true}
	for name, count := range p.Load.Settings {
		if strings.HasSuffix(name, "watchers") && count != "0" {
			opt.Unwatched = false
		}
	}
	opt.SoleCompactor = opt.Consecutive && p.Target.Program == nil &&
		!hasAction(p, plan.StoreCompact, plan.NodeRestart) &&
		!strings.Contains(p.Target.Config["flags"], "auto-compaction")
	opt.AllCuts = true
	opt.Cuts = findSilentDisconnects(r)
	return opt
}

// findSilentDisconnects returns the periods in which a client's connection to a node may have been lost without the
// client receiving an error.
func findSilentDisconnects(r Input) (all []watch.Cut) {
	started := map[string]run.Event{} // the event that started each fault or action, by its id
	active := map[string][]int{}      // for each active fault or action id, the indexes of its elements in all
	for _, e := range r.Events {
		switch id := e.Fault + e.Fix; e.Type {
		case run.FaultFired, run.ActionStarted, run.FaultChanged:
			if e.Type != run.FaultChanged {
				started[id] = e
			}
			if !record.EffectsOfEvent(started[id]).Any(plan.DropsConnections) {
				continue
			}
			for _, node := range clientFacingNodes(e.Site()) {
				if r.Plan.Load.Endpoints == "client" {
					node = "" // the client program may use any node
				}
				active[id] = append(active[id], len(all))
				open := checker.Span{Start: e.T, End: math.MaxInt64}
				all = append(all, watch.Cut{Span: open, Node: node, Fault: e.Kind})
			}
		case run.FaultHealed, run.ActionEnded:
			for _, i := range active[id] {
				all[i].End = e.T
			}
			delete(active, id)
		default:
		}
	}
	return all
}

// clientFacingNodes returns the nodes whose client connections pass through a site.
func clientFacingNodes(site run.Site) []string {
	nodes := slices.Clone(site.Nodes)
	for _, l := range site.Links {
		switch selector.Client {
		case l.From:
			nodes = append(nodes, l.To)
		case l.To:
			nodes = append(nodes, l.From)
		}
	}
	return nodes
}

// loadIsSoleWriter reports whether the load is the only writer, so that the history contains all writes to the store.
// The history does not contain the writes made during load calibration, by exec actions or by other services.
func loadIsSoleWriter(p *plan.Plan) bool {
	return !p.Load.NeedsMax() && !hasAction(p, plan.Exec) &&
		!slices.ContainsFunc(p.Target.Groups, func(g plan.Group) bool { return !g.Serves })
}

func hasAction(p *plan.Plan, kinds ...string) bool {
	return slices.ContainsFunc(p.Actions, func(a plan.Action) bool { return slices.Contains(kinds, a.Kind) })
}
