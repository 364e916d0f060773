package judge

import (
	"testing"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/run"
)

func TestUnplannedStallExplainsAGapOnlyIfTheRestIsWithinTheLimit(t *testing.T) {
	gap := run.Span{Start: s, End: 6 * s}
	for stalled, wantCause := range map[int64]bool{2 * s: false, 2*s + ms: true} {
		for _, ignoresHostLoad := range []bool{false, true} {
			rec := judgetest.NewSmallRecord(t)
			stall := run.StallData{Span: run.Span{Start: 2 * s, End: 2*s + stalled}, Kind: run.NodeStopped}
			rec.Testbed.NodeStalls = []interference.NodeStall{judgetest.StallOf("n1", stall)}

			cause := (&Recording{rec: rec}).OtherCauseOfGap(gap, 3*s, ignoresHostLoad)
			if (cause != "") != wantCause {
				t.Errorf("a stall of %d ns: got the cause %q, want one: %v", stalled, cause, wantCause)
			}
		}
	}
}
