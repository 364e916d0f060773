package process

import (
	"fmt"
	"strings"

	"brownout/faults/internal/fault"
	"brownout/internal/quantity"
)

// namedKillSamples are the observations of a fault that kills only the processes with a given name.
type namedKillSamples struct {
	Process   string
	Others    int // the number of processes that the name did not select
	Survivors int // how many of those kept running
	Nodes     []namedKillNode
}

type namedKillNode struct {
	Name      string
	Victims   int   // the number of selected processes
	AlivePIDs []int // the selected processes that have not exited
}

// judgeNamedKill checks that each node had a process of the name, and that all such processes exited.
func judgeNamedKill(s namedKillSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var problems []string
	victims := 0
	for _, n := range s.Nodes {
		if n.Victims == 0 {
			problems = append(problems, fmt.Sprintf("%s had no process %q", n.Name, s.Process))
		}
		for _, pid := range n.AlivePIDs {
			problems = append(problems, fmt.Sprintf("%s: process %d is still alive", n.Name, pid))
		}
		victims += n.Victims
	}

	values := map[string]any{"n": len(s.Nodes), "processes": victims, "survivors_n": s.Survivors}
	if problems != nil {
		return fault.AnswerNo(values, "%s", strings.Join(problems, "; "))
	}
	return fault.AnswerYes(values, "%s named %q exited; %d of %d others ran on",
		quantity.Plural(victims, "process"), s.Process, s.Survivors, s.Others)
}

type namedKillHealSamples struct {
	Process   string
	Survivors int
	Nodes     []respawnedNode
}

type respawnedNode struct {
	Name       string
	Restarted  bool // whether the node's command was started again
	HasProcess bool // whether a process has the name of the killed ones
	Ready      bool
}

// judgeNamedKillHeal checks that each node is ready, and has either replaced the process or been restarted.
func judgeNamedKillHeal(s namedKillHealSamples) (fault.Reading, fault.Answer, error) {
	values := map[string]any{"survivors_n": s.Survivors}
	how := "the node replaced the process itself"
	for _, n := range s.Nodes {
		if n.Restarted {
			how = "the node's command was started again"
		} else if !n.HasProcess {
			return fault.AnswerNo(values, "%s has no process %q", n.Name, s.Process)
		}
		if !n.Ready {
			return fault.AnswerNo(values, "%s is not ready", n.Name)
		}
	}
	return fault.AnswerYes(values, "%s; %s ran throughout", how, quantity.Plural(s.Survivors, "other process"))
}
