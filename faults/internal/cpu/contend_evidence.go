package cpu

import (
	"fmt"
	"time"

	"brownout/faults/internal/fault"
)

// These are the tolerances of the CPU time that a fault's busy loops take from a node. The larger of the first two
// applies: percentage points of one CPU, or a fraction of the requested percentage.
const (
	contendTolerancePoints   = 3.0
	contendToleranceFraction = 0.1

	// The kernel accounts hypervisor steal late and in whole ticks, so the reported steal may be off by this fraction.
	stealErrorFraction = 0.2
)

// minStealWeightPercent is the share of a CPU to which their weight must entitle the burners of cpu.steal. With less,
// they would use idle time instead of preempting the node.
const minStealWeightPercent = 95

const (
	minReportedStealPercent = 1    // less hypervisor steal is left out of the summary
	minActiveBurnerFraction = 0.25 // of the requested CPU time; below it, the fault counts as reverted
)

// weightedLossPercent returns the percentage of each of a node's CPUs that the burners of cpu.contend should take.
func weightedLossPercent(burners, cpus, burnerShares, nodeShares int) float64 {
	// With fewer burners than CPUs, some CPUs stay free, and the node uses those.
	contendedFraction := min(float64(burners)/float64(cpus), 1)
	return contendedFraction * 100 * float64(burnerShares) / float64(burnerShares+nodeShares)
}

// A contendSample is the observation of one node that competes with the busy loops (burners) of cpu.contend or
// cpu.steal. Percentages are of each of the node's CPUs.
type contendSample struct {
	Node             string
	CPUs             int           // the number of CPUs that the node shares with the burners
	BaselineCPUs     int           // the number that it has without the fault
	RequestedPercent float64       // how much the burners should take from a node that is always busy
	Burst            time.Duration // the CPU time that cpu.steal takes in one piece
	Interval         time.Duration // the time between two readings of the counters
	HasBusyLoop      bool          // whether a busy loop ran in the node's cgroup
	HasQuota         bool          // whether a permanent limit or another fault may throttle the node

	WeightPercent  float64 // the burners' share according to the weights that were read back
	SeparateReason string  // "" if the burners run, and the node cannot avoid their CPUs

	Activity    cpuActivity   // of the node
	BurnerUsage time.Duration // in the same time
	HostSteal   time.Duration // what the hypervisor took from the CPUs in that time
	Wait        time.Duration // the run-queue wait of the node's threads in that time
	Windows     int           // the number of separate intervals that these times add up
}

func (s contendSample) percentOfCPUs(used time.Duration) float64 {
	return percentOf(used, s.Activity.Elapsed) / float64(s.CPUs)
}

// tolerance returns how many percentage points a measurement may differ from the requested percentage.
func (s contendSample) tolerance() float64 {
	return max(contendTolerancePoints, contendToleranceFraction*s.RequestedPercent) +
		stealErrorFraction*s.percentOfCPUs(s.HostSteal)
}

// check records why the sample does not verify the fault, given the percentage that the burners took. That may exceed
// the tolerance by maxExcess points.
func (s contendSample) check(found *fault.Findings, taken, maxExcess float64) {
	deviation := taken - s.RequestedPercent
	switch {
	case s.SeparateReason != "":
		found.Mismatch("%s: %s", s.Node, s.SeparateReason)
	case s.Windows == 0:
		found.TooFewSamples(2*(time.Second+s.Interval), "%s: the counters were not read twice", s.Node)
	case deviation < -s.tolerance() || deviation > s.tolerance()+maxExcess:
		found.Mismatch("%s: the burners took %.1f%% of a CPU (requested %.4g%%, tolerance %.1f)",
			s.Node, taken, s.RequestedPercent, s.tolerance())
	case !fault.ShowsEffect(taken, s.RequestedPercent):
		found.Mismatch("%s: the burners took %.1f%% of a CPU, less than half of the request", s.Node, taken)
	case s.Activity.ThrottledPeriods > 0 && !s.HasQuota:
		found.Mismatch("%s: %d periods were throttled, which indicates a quota", s.Node, s.Activity.ThrottledPeriods)
	}
}

// judgeContend checks that each node and the burners divided their CPU time as the requested weights imply.
func judgeContend(nodes []contendSample, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var found fault.Findings
	var got float64
	for _, s := range nodes {
		taken := percentOf(s.BurnerUsage, s.BurnerUsage+s.Activity.Usage)
		if !s.HasBusyLoop || s.HasQuota {
			// The burners also get the CPU time that the node leaves unused, which is not taken from the node.
			taken = min(taken, s.WeightPercent)
		}
		s.check(&found, taken, 0)
		got += taken / float64(len(nodes))
	}
	return found.Answer(summarizeContention(nodes, got))
}

// judgeSteal checks that the burners used the requested time of each node's CPUs, with priority over the node.
func judgeSteal(nodes []contendSample, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var found fault.Findings
	var got, missing float64
	for _, s := range nodes {
		taken := s.percentOfCPUs(s.BurnerUsage)
		// The first period after an injection is short, but has a whole burst.
		s.check(&found, taken, percentOf(time.Duration(s.Windows)*s.Burst, s.Activity.Elapsed))
		if s.Windows > 0 && s.WeightPercent < minStealWeightPercent {
			found.Mismatch("%s: the burners' weight is too low to preempt the node", s.Node)
		}

		got += taken / float64(len(nodes))
		missing += percentOf(s.Wait, s.Wait+s.Activity.Usage) / float64(len(nodes))
	}

	values, summary := summarizeContention(nodes, got)
	values["missing_percent"] = fault.Round1(missing) // of the time in which the node's threads were runnable
	return found.Answer(values, summary)
}

// summarizeContention reports the percentage that the burners took, and the means of the nodes' counters.
func summarizeContention(nodes []contendSample, got float64) (values map[string]any, summary string) {
	var want, stolen float64
	var total cpuActivity
	var wait, burnerUsage time.Duration
	scope, lost := "a CPU", ""
	for _, s := range nodes {
		if s.CPUs > 1 {
			scope = "each CPU"
		}
		if s.CPUs < s.BaselineCPUs {
			lost = fmt.Sprintf(", with %s pinned to %d of its %d CPUs", s.Node, s.CPUs, s.BaselineCPUs)
		}
		want += s.RequestedPercent / float64(len(nodes))
		stolen = max(stolen, s.percentOfCPUs(s.HostSteal))
		total.add(s.Activity)
		wait += s.Wait
		burnerUsage += s.BurnerUsage
	}

	waited := percentOf(wait, total.Elapsed)
	values = map[string]any{
		"percent":           fault.Round1(got),
		"asked_percent":     fault.Round1(want),
		"node_percent":      fault.Round1(total.percent()),
		"node_wait_percent": fault.Round1(waited),
		"throttled_periods": int64(total.ThrottledPeriods),
		"n":                 len(nodes),
	}
	summary = fmt.Sprintf("%.1f%% of %s taken (requested %.4g%%)%s, run-queue wait %.1f%%; "+
		"the node used %.1f%% of a CPU, and the burners %.1f%%",
		got, scope, want, lost, waited, total.percent(), percentOf(burnerUsage, total.Elapsed))
	if stolen >= minReportedStealPercent {
		summary += fmt.Sprintf("; hypervisor steal was another %.0f%%", stolen)
	}
	return values, summary
}

// A contendHealSample is the observation of one node after the burners were stopped.
type contendHealSample struct {
	Node         string
	Activity     cpuActivity
	HasBurners   bool   // whether the burners' cgroup still has a process
	PinnedTo     string // the node's CPUs, if they differ from its usual ones
	HasOtherPins bool   // whether another fault pins the node
}

// judgeContendHeal checks that the burners have exited, and that the nodes are no longer pinned.
func judgeContendHeal(nodes []contendHealSample) (fault.Reading, fault.Answer, error) {
	values := map[string]any{}
	for _, s := range nodes {
		values["percent"] = fault.Round1(s.Activity.percent())
		if s.HasBurners {
			return fault.AnswerNo(values, "%s: the burners are still running", s.Node)
		}
		if s.PinnedTo != "" && !s.HasOtherPins {
			return fault.AnswerNo(values, "%s is still pinned to CPUs %s", s.Node, s.PinnedTo)
		}
	}
	return fault.AnswerYes(values, "the burners have exited; CPU usage %.1f%%", values["percent"])
}

// idleBurnersReason returns a reason if the burners of a node use far less of each CPU than requested.
func idleBurnersReason(node string, usedPercent, requestedPercent float64) string {
	if usedPercent < minActiveBurnerFraction*requestedPercent {
		return fmt.Sprintf("%s: the burners used %.1f%% of a CPU (requested %.4g%%)",
			node, usedPercent, requestedPercent)
	}
	return ""
}
