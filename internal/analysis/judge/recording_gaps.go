package judge

import (
	"slices"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/run"
)

// OtherCauseOfGap describes what, apart from the planned faults, may have kept requests from succeeding for longer than
// limit, in nanoseconds. It returns "" if the run shows nothing of the kind. With ignoresHostLoad, only the stalls of the
// nodes and of the testbed count.
func (r *Recording) OtherCauseOfGap(gap run.Span, limit int64, ignoresHostLoad bool) string {
	nodeStalls := r.rec.Interference().Only(interference.Nodes).Losses
	stalled := r.rec.NewModel(slices.Concat(nodeStalls, progress.LossesThatBlockWrites(r.rec, gap)))
	switch {
	case stalled.LostTime(gap) > gap.Length()-limit:
		return stalled.Describe(gap)
	case ignoresHostLoad:
		return ""
	}
	return progress.ExplainGap(r.rec, gap, limit).Why
}
