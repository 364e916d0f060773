package record

import (
	"slices"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// ReleaseTime returns when a fault stopped holding a node back. A restart ends only when the node is ready, and many
// stores are ready only once they have caught up or elected a leader. So the start of the new process counts.
func (rec *Record) ReleaseTime(node string, f run.Fault) int64 {
	if !slices.Contains(f.Site().Nodes, node) || !EffectsOf(f).Any(plan.EndsProcess) {
		return f.End
	}

	for _, e := range slices.Backward(rec.Events) {
		if e.Type == run.NodeStarted && e.Node == node && f.Start <= e.T && e.T <= f.End {
			return e.T
		}
	}
	return f.End
}
