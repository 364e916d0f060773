package judge

import (
	"slices"
	"strings"

	"brownout/checker"
	"brownout/checker/stream"
	"brownout/checker/watch"
	"brownout/internal/plan"
)

func watchChecker(r Run) checker.Checker { return watch.New(watchOptions(r)) }

func streamChecker(Run) checker.Checker { return stream.New(stream.Options{}) }

// watchOptions returns what a run's plan and target guarantee about its history.
func watchOptions(r Run) watch.Options {
	p := r.Plan
	g := r.Manifest.Target.Guarantees
	opt := watch.Options{Consecutive: g != nil && g.Consecutive && soleWriter(p), Unwatched: true}
	for name, count := range p.Load.Settings {
		if strings.HasSuffix(name, "watchers") && count != "0" {
			opt.Unwatched = false
		}
	}
	opt.SoleCompactor = opt.Consecutive && p.Target.Program == nil &&
		!hasAction(p, plan.StoreCompact, plan.NodeRestart) &&
		!strings.Contains(p.Target.Config["flags"], "auto-compaction")
	opt.ReliableConnections = !slices.ContainsFunc(p.Faults, func(f plan.Fault) bool {
		return strings.HasPrefix(f.Kind, "net.") || f.Kind == "power.loss"
	})
	return opt
}

// soleWriter reports whether the history has all writes to the store. It lacks those of a calibration, of commands
// and of other services.
func soleWriter(p *plan.Plan) bool {
	return !p.Load.NeedsMax() && !hasAction(p, plan.Exec) &&
		!slices.ContainsFunc(p.Target.Groups, func(g plan.Group) bool { return !g.Serves })
}

func hasAction(p *plan.Plan, kinds ...string) bool {
	return slices.ContainsFunc(p.Actions, func(a plan.Action) bool { return slices.Contains(kinds, a.Kind) })
}
