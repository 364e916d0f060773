package nemesis

import (
	"maps"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// An unaffectedFileWatcher is an environment that can detect which of the nodes' files a fault does not affect.
type reachWatcher interface {
	WatchReach(f plan.Fault, site fault.Site) (missed func() string)
}

// watchUnaffectedFiles returns a function to call at the end of a fault. If the nodes wrote files that the fault could
// not affect, that function overrules the meter and marks the fault as not verified.
func (n *Nemesis) watchReach(l *faultRun, site fault.Site) func(*observation) {
	watcher, ok := n.env.(reachWatcher)
	if !ok {
		return func(*observation) {}
	}
	missed := watcher.WatchReach(l.Fault, site)
	return func(seen *observation) {
		files := missed()
		if files == "" {
			return
		}
		seen.verified = run.BitNo
		seen.why = "it cannot reach " + files + ", which the node writes outside its disk"
		seen.values = run.OutsideDisk.Mark(maps.Clone(seen.values))
		delete(seen.values, run.OnlyLate)
		n.updateState(l, seen)
	}
}
