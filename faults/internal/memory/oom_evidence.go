package memory

import (
	"maps"

	"brownout/faults/internal/fault"
)

// An innerVerdict is the result of a more general meter, on which a memory meter builds.
type innerVerdict struct {
	Answer  fault.Answer
	Values  map[string]any
	Samples any
}

// oomSamples are the observations of memory.oom.
type oomSamples struct {
	Exit  innerVerdict // whether the nodes' processes exited
	Nodes []oomSample
}

// An oomSample is the kernel's count of a node's OOM kills since the baseline.
type oomSample struct {
	Node  string
	Kills int64
}

// judgeOOM checks that the nodes exited, and that the OOM killer was the reason.
func judgeOOM(s oomSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var kills int64
	for _, node := range s.Nodes {
		kills += node.Kills
	}
	values := map[string]any{"oom_kills": kills}
	maps.Copy(values, s.Exit.Values)

	if !s.Exit.Answer.Yes {
		return fault.Reading{Values: values}, s.Exit.Answer, nil
	}
	for _, node := range s.Nodes {
		if node.Kills == 0 {
			return fault.AnswerNo(values, "%s exited, but was not OOM-killed", node.Node)
		}
	}
	return fault.AnswerYes(values, "%s; the kernel counts %d OOM kills", s.Exit.Answer.Why, kills)
}
