package cpu

import (
	"fmt"
	"maps"
	"slices"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// pinUsageTolerancePoints is by how many percentage points of one CPU a cgroup's usage may exceed its CPUs' capacity.
const pinUsageTolerancePoints = 5

// pinSamples are the observations of cpu.pin.
type pinSamples struct {
	RequestedCPUs []int
	Nodes         []pinSample
}

// A pinSample records on which CPUs a node's threads ran.
type pinSample struct {
	Node           string
	ThreadsByCPU   map[int]int // counts the threads that ran during the sample, by the CPU on which they ran last
	Percent        float64     // the CPU usage of the whole cgroup, in percent of one CPU
	UnpinnedReason string      // "" unless the kernel lets the node run outside the requested CPUs
}

// check records why the sample does not show a node that is pinned to the requested CPUs.
func (s pinSample) check(found *fault.Findings, requested []int) {
	for _, cpu := range slices.Sorted(maps.Keys(s.ThreadsByCPU)) {
		if !slices.Contains(requested, cpu) {
			found.Mismatch("%s: %s ran on CPU %d", s.Node, quantity.Plural(s.ThreadsByCPU[cpu], "thread"), cpu)
		}
	}

	if s.Percent > 100*float64(len(requested))+pinUsageTolerancePoints {
		found.Mismatch("%s: its cgroup used %.1f%% of a CPU, more than %d CPUs provide",
			s.Node, s.Percent, len(requested))
	}
	// On a busy host, the scheduler may keep all threads on the requested CPUs without any pin.
	if s.UnpinnedReason != "" {
		found.Mismatch("%s", s.UnpinnedReason)
	}
}

// judgePin checks that all threads ran on the requested CPUs, and could not run elsewhere.
func judgePin(s pinSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var found fault.Findings
	var percent float64 // of the last node
	seen := map[int]bool{}
	n := 0
	for _, node := range s.Nodes {
		node.check(&found, s.RequestedCPUs)
		percent = fault.Round1(node.Percent)
		for cpu, count := range node.ThreadsByCPU {
			seen[cpu] = true
			n += count
		}
	}

	cpus := plan.FormatCPUs(slices.Sorted(maps.Keys(seen)))
	summary := fmt.Sprintf("threads ran on CPUs %s (requested %s); n=%d, CPU usage %v%%",
		cpus, plan.FormatCPUs(s.RequestedCPUs), n, percent)
	if n == 0 && found.IsEmpty() {
		cpus = plan.FormatCPUs(s.RequestedCPUs)
		summary = fmt.Sprintf("threads may run only on CPUs %s, but the node was idle", cpus)
	}
	return found.Answer(map[string]any{"cpus": cpus, "n": n, "percent": percent}, summary)
}

// A pinHealSample is the observation of one node after it was unpinned. CPUs are lists such as "0-3".
type pinHealSample struct {
	Node          string
	UsualCPUs     string // the node's CPUs without any fault
	Affinity      string
	AffinityError string // "" if Affinity could be read
}

// judgePinHeal checks that each node may run on all of its CPUs again.
func judgePinHeal(nodes []pinHealSample) (fault.Reading, fault.Answer, error) {
	values := map[string]any{}
	for _, s := range nodes {
		values["cpus"] = s.Affinity
		switch {
		case s.AffinityError != "":
			return fault.AnswerNo(values, "%s is still pinned to CPUs %s (%s)", s.Node, s.Affinity, s.AffinityError)
		case s.Affinity != s.UsualCPUs:
			return fault.AnswerNo(values, "%s is still pinned to CPUs %s", s.Node, s.Affinity)
		}
	}
	return fault.AnswerYes(values, "the node may run on CPUs %s", values["cpus"])
}
