package disk

import (
	"fmt"

	"brownout/faults/internal/fault"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// A spaceSamples value holds the free space that statfs reports for the nodes' disks, in bytes.
type spaceSamples struct {
	Requested int64
	Baseline  int64   // the lowest free space of any node before the fault
	Free      []int64 // one value for each node
}

func (s spaceSamples) minFree() int64 { return stats.Quantile(s.Free, 0) }
func (s spaceSamples) maxFree() int64 { return stats.Quantile(s.Free, 1) }

// judgeSpace checks that no node has more than the requested free space. It accepts less, since the store goes on
// writing.
func judgeSpace(s spaceSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var found fault.Findings
	switch {
	case s.Baseline <= s.Requested:
		found.NoEffect(run.CauseLimitNotReached, "only %s were free before the fault", formatSpace(s.Baseline))
	case s.maxFree() > s.Requested:
		found.Mismatch("more space is free than requested")
	}

	summary := fmt.Sprintf("statfs reports %s free (requested %s); baseline %s", formatSpace(s.maxFree()),
		formatSpace(s.Requested), formatSpace(s.Baseline))
	return found.Answer(map[string]any{"free_bytes": s.maxFree(), "n": len(s.Free)}, summary)
}

// judgeSpaceHeal checks that each node has more than the requested free space again, if it had that before the fault.
func judgeSpaceHeal(s spaceSamples) (fault.Reading, fault.Answer, error) {
	values := map[string]any{"free_bytes": s.minFree()}
	if s.minFree() <= s.Requested && s.Baseline > s.Requested {
		return fault.AnswerNo(values, "only %s are free", formatSpace(s.minFree()))
	}
	return fault.AnswerYes(values, "%s are free", formatSpace(s.minFree()))
}

func formatSpace(bytes int64) string { return quantity.Bytes(float64(bytes)) }
