package process

import (
	"errors"
	"fmt"
	"slices"

	"brownout/faults/internal/fault"
)

// fileLimitSamples hold a node's limits of open files.
type fileLimitSamples struct {
	Node       string
	Requested  int64
	HardLimits []int64 // one for each process
}

func (s fileLimitSamples) exceedsLimit() bool {
	return len(s.HardLimits) > 0 && slices.Max(s.HardLimits) > s.Requested
}

func judgeFileLimit(s fileLimitSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	if len(s.HardLimits) == 0 {
		return fault.Reading{}, fault.Answer{}, errors.New("the node has no process")
	}

	answer := fault.AnswerYes
	if s.exceedsLimit() {
		answer = fault.AnswerNo
	}
	highest := slices.Max(s.HardLimits)
	return answer(map[string]any{"files": highest, "processes": len(s.HardLimits)},
		"the kernel allows each of the node's processes at most %d open files (limit %d)", highest, s.Requested)
}

// describeExcess returns a reason if a process may open more files than requested, and "" otherwise.
func (s fileLimitSamples) describeExcess() string {
	if !s.exceedsLimit() {
		return ""
	}
	return fmt.Sprintf("a process of %s may open %d files, not %d", s.Node, slices.Max(s.HardLimits), s.Requested)
}
