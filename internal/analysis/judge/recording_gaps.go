package judge

import (
	"slices"

	"brownout/internal/analysis/interference"
	"brownout/internal/run"
)

// OtherCauseOfGap describes what, apart from the planned faults, may have kept requests from succeeding for longer than
// limit, in nanoseconds. It returns "" if the run shows nothing of the kind. With ignoresHostLoad, only the stalls of the
// nodes and of the testbed count.
func (r *Recording) OtherCauseOfGap(gap run.Span, limit int64, ignoresHostLoad bool) string {
	nodeStalls := r.rec.interference().Only(interference.Nodes).Losses
	stalled := r.rec.newModel(slices.Concat(nodeStalls, r.rec.lossesThatBlockWrites(gap)))
	switch {
	case stalled.LostTime(gap) > gap.Length()-limit:
		return stalled.Describe(gap)
	case ignoresHostLoad:
		return ""
	}
	return r.rec.explainGap(gap, limit).why
}
