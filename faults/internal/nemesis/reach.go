package nemesis

import (
	"maps"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// An unaffectedFileWatcher is an environment that can detect which of the nodes' files a fault does not affect.
type unaffectedFileWatcher interface {
	WatchReach(f plan.Fault, site fault.Site) (missed func() string)
}

// watchUnaffectedFiles returns a function to call at the end of a fault. If the nodes wrote files that the fault could
// not affect, that function overrules the meter and marks the fault as not verified.
func (n *Nemesis) watchUnaffectedFiles(l *faultRun, site fault.Site) func(*observation) {
	watcher, ok := n.env.(unaffectedFileWatcher)
	if !ok {
		return func(*observation) {}
	}
	missed := watcher.WatchReach(l.Fault, site)
	return func(obs *observation) {
		files := missed()
		if files == "" {
			return
		}
		obs.effect = run.EffectAbsent
		obs.why = "it cannot reach " + files + ", which the node writes outside its disk"
		obs.values = run.CauseFilesOutsideDisk.Mark(maps.Clone(obs.values))
		delete(obs.values, run.OnlyRestartLateKey)
		n.updateState(l, obs)
	}
}
