package memory

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/liveness"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// minProbeStall returns the shortest wait of the probe that counts as an injected stall of this length.
func minProbeStall(length time.Duration) time.Duration { return length / 2 }

// minNodeStall returns the shortest gap in a node's activity that shows that a stall of this length affected the node.
func minNodeStall(length time.Duration) time.Duration { return length / 4 }

// stallSamples are the observations of memory.stall.
type stallSamples struct {
	Length  time.Duration // the requested length of a stall
	GapNoun string        // what the summary calls a gap in a node's activity
	Nodes   []stallSample
}

// A stallSample is the observation of one node, and of the probe that allocates memory in its cgroup.
type stallSample struct {
	Node        string
	ProbeExited bool
	ProbeStalls []time.Duration // the probe's waits for memory, of any length
	LongestGap  time.Duration   // the longest gap in the node's own activity, beyond the typical one
	Hits        uint64          // how often the cgroup reached its limit since the baseline
}

// judgeStall checks that the probes stalled for the requested time, and that the nodes stalled too. The cause is
// [run.CauseNoAffectedCall] if the only deviation is that some nodes allocated no memory.
func judgeStall(s stallSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	early, late := liveness.PauseTolerances(s.Length)

	var found fault.Findings
	var summaries []string
	var idleNodes, stalledNodes int
	for _, node := range s.Nodes {
		summaries = append(summaries, s.describe(node))
		stalls := s.injectedStalls(node)
		median := stats.Quantile(stalls, 0.5)
		switch {
		case node.ProbeExited:
			found.Unknown(run.CauseProbeStarved, "%s: the probe process exited", node.Node)
		case len(stalls) == 0 || median < s.Length-early || median > s.Length+late:
			found.Mismatch("%s: tolerance -%s +%s", node.Node, fault.FormatDuration(early), fault.FormatDuration(late))
		case node.LongestGap < minNodeStall(s.Length):
			idleNodes++
			found.Mismatch("%s: the node never stalled, because it allocated no memory", node.Node)
		default:
			stalledNodes++
		}
	}

	values := s.values()
	if idleNodes > 0 && idleNodes+stalledNodes == len(s.Nodes) {
		values = run.CauseNoAffectedCall.Mark(values)
	}
	return found.Answer(values, strings.Join(summaries, "; "))
}

// injectedStalls returns the waits of a node's probe that are too long to be host noise.
func (s stallSamples) injectedStalls(node stallSample) []time.Duration {
	isNoise := func(wait time.Duration) bool { return wait < minProbeStall(s.Length) }
	return slices.DeleteFunc(slices.Clone(node.ProbeStalls), isNoise)
}

func (s stallSamples) describe(node stallSample) string {
	requested := fault.FormatDuration(s.Length)
	if node.ProbeExited {
		return fmt.Sprintf("%s: stalls not measured (requested %s)", node.Node, requested)
	}

	stalls := s.injectedStalls(node)
	median := fault.FormatDuration(stats.Quantile(stalls, 0.5))
	return fmt.Sprintf("%s: allocations stalled for %s (requested %s); p50, n=%d; the node's longest %s was %s",
		node.Node, median, requested, len(stalls), s.GapNoun, fault.FormatDuration(node.LongestGap))
}

// values reports the stalls of all probes, and the gap and the hits of the last node.
func (s stallSamples) values() map[string]any {
	var all []time.Duration
	for _, node := range s.Nodes {
		all = append(all, s.injectedStalls(node)...)
	}

	last := s.Nodes[len(s.Nodes)-1]
	return map[string]any{
		"p50_ns":          int64(stats.Quantile(all, 0.5)),
		"max_ns":          int64(stats.Quantile(all, 1)),
		"n":               len(all),
		"ping_gap_max_ns": int64(last.LongestGap),
		"hits":            int64(last.Hits),
	}
}

// stallHealSamples are the observations after memory.stall was healed.
type stallHealSamples struct {
	Alive innerVerdict // whether the nodes are active again
	Nodes []stallHealSample
}

// A stallHealSample is the observation of one node's cgroup after the heal.
type stallHealSample struct {
	Node        string
	ProbeStalls []time.Duration // the probe's waits for memory, of any length
	UnderOOM    bool            // whether a process is waiting for memory
	ReadError   string          // "" if UnderOOM could be read
}

// judgeStallHeal checks that the nodes are active, and that no process in their cgroups waits for memory.
func judgeStallHeal(s stallHealSamples) (fault.Reading, fault.Answer, error) {
	values := s.Alive.Values
	for _, node := range s.Nodes {
		for _, wait := range node.ProbeStalls {
			if wait >= liveness.MaxHealthyGap {
				return fault.AnswerNo(values, "%s: a process waited %s for memory",
					node.Node, fault.FormatDuration(wait))
			}
		}

		const stillWaits = "a process in its cgroup still waits for memory"
		if node.ReadError != "" {
			return fault.AnswerNo(values, "%s: %s (%s)", node.Node, stillWaits, node.ReadError)
		}
		if node.UnderOOM {
			return fault.AnswerNo(values, "%s: %s", node.Node, stillWaits)
		}
	}
	return fault.Reading{Values: values}, s.Alive.Answer, nil
}

// overdueStallReason returns a reason if a recurring stall of this length and interval is overdue.
func overdueStallReason(node string, sinceLastStall, length time.Duration, interval quantity.Spread) string {
	if sinceLastStall > interval.Max()+length+fault.MaxPauseLateness {
		return fmt.Sprintf("no allocation stall in %s's cgroup for %s (requested every %s)",
			node, fault.FormatDuration(sinceLastStall), fault.FormatInterval(interval))
	}
	return ""
}
