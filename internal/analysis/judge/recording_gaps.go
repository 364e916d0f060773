package judge

import (
	"brownout/internal/analysis/interference"
	"brownout/internal/run"
)

// OtherCauseOfGap describes what, apart from the planned faults, may have kept requests from succeeding for longer than
// limit, in nanoseconds. It returns "" if the run shows nothing of the kind.
func (r *Recording) OtherCauseOfGap(gap run.Span, limit int64) string {
	stalled := r.rec.interference().Only(interference.Nodes)
	if stalled.LostTime(gap) > gap.Length()-limit {
		return stalled.Describe(gap)
	}
	return r.rec.explainGap(gap, limit).why
}
