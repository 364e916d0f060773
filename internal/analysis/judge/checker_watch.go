package judge

import (
	"math"
	"slices"
	"strings"

	"brownout/checker"
	"brownout/checker/stream"
	"brownout/checker/watch"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/selector"
)

func newWatchChecker(r CheckerInput) checker.Checker { return watch.New(watchOptions(r)) }

func newStreamChecker(CheckerInput) checker.Checker {
	return stream.New(stream.Options{FinalReads: true})
}

// watchOptions returns the options of the watch checker for a run. They state what the checker may assume about the
// history, given the run's plan and target.
func watchOptions(r CheckerInput) watch.Options {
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
func findSilentDisconnects(r CheckerInput) (all []watch.Cut) {
	started := map[string]run.Event{} // the event that started each fault or action, by its id
	active := map[string][]int{}      // for each active fault or action id, the indexes of its elements in all
	for _, e := range r.Events {
		switch id := e.Fault + e.Fix; e.Type {
		case run.FaultFired, run.ActionStarted, run.FaultChanged:
			if e.Type != run.FaultChanged {
				started[id] = e
			}
			for _, site := range e.Nodes {
				node, ok := silentlyDisconnectedNode(started[id], site)
				if !ok {
					continue
				}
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

// minDisconnectingLossPercent is the lowest packet loss, in percent, at which TCP's retransmission backoff can last
// longer than the timeout after which a watch counts as stalled.
const minDisconnectingLossPercent = 20

// silentlyDisconnectedNode returns the node whose client connections a fault can break without the clients receiving an
// error. start is the event that started the fault, and site is the node or link that the fault acts on. ok is false
// for a process kill or a connection reset, for example, because the client receives an error.
func silentlyDisconnectedNode(start run.Event, site string) (node string, ok bool) {
	// These faults do not break TCP connections.
	if start.Requested["protocol"] == "udp" || start.Requested["icmp"] == true {
		return "", false
	}
	switch start.Kind {
	case "power.loss", "disk.torn", plan.MemberRemove:
		return site, true
	case "net.loss", "net.corrupt":
		p := plan.Params(start.Requested)
		if p.Has("percent") && p.Float("percent") < minDisconnectingLossPercent && !p.Has("burst") &&
			!p.Has("profile") {
			return "", false
		}
	case "net.partition", "net.halfopen", "net.mtu":
	default:
		return "", false
	}
	if node, ok := strings.CutPrefix(site, selector.Client+">"); ok {
		return node, true
	}
	return strings.CutSuffix(site, ">"+selector.Client)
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
