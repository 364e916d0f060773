package cpu

import (
	"cmp"
	"fmt"
	"math"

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

const (
	minReportedStealPercent = 1    // less hypervisor steal is left out of the summary
	minHealedFraction       = 0.9  // of the CPU time that a busy loop can expect without the fault
	minActiveBurnerFraction = 0.25 // of the requested CPU time; below it, the fault counts as reverted
)

// weightedLossPercent returns the percentage of each of a node's CPUs that the burners of cpu.contend should take.
func weightedLossPercent(burners, cpus, burnerShares, nodeShares int) float64 {
	// With fewer burners than CPUs, some CPUs stay free, and the node uses those.
	contendedFraction := min(float64(burners)/float64(cpus), 1)
	return contendedFraction * 100 * float64(burnerShares) / float64(burnerShares+nodeShares)
}

// contendSamples are the observations of cpu.contend or cpu.steal, whose busy loops (burners) compete with the nodes.
type contendSamples struct {
	BaselinePercent float64 // the percentage of a CPU that a busy loop got at baseline, plus hypervisor steal
	Nodes           []contendSample
}

// A contendSample is the observation of one node that competes with burners.
type contendSample struct {
	Node             string
	CPUs             int     // the number of CPUs that the node runs on
	OwnLimitCPUs     float64 // the node's permanent limit; 0 if it has none
	RequestedPercent float64 // how much of each CPU the burners should take
	Probe            spinSample
	ThrottledPeriods uint64  // since the start of the probe
	WaitPercent      float64 // the node's run-queue wait since the end of the probe

	// the run's usage outside its nodes at baseline, in percent of one CPU
	BaselineNonNodePercent float64
}

// burnerPercent returns the burners' usage of each CPU, given the run's usage outside its nodes now and at baseline.
// The usage at baseline does not come from the burners.
func burnerPercent(nonNodePercent, baselineNonNodePercent float64, cpus int) float64 {
	return (nonNodePercent - baselineNonNodePercent) / float64(cpus)
}

// tolerance returns how many percentage points a measurement may differ from the requested percentage.
func (s contendSample) tolerance(requested float64) float64 {
	return max(contendTolerancePoints, contendToleranceFraction*requested) + stealErrorFraction*s.Probe.StealPercent
}

func (s contendSample) describeLoss(lost, requested float64) string {
	return fmt.Sprintf("%s: a busy loop lost %.1f%% of a CPU (requested %.4g%%, tolerance %.1f)",
		s.Node, lost, requested, s.tolerance(requested))
}

func (s contendSample) describeNoEffect(taken float64) string {
	return fmt.Sprintf("%s: the burners took %.1f%% of a CPU, less than half of the request", s.Node, taken)
}

// judgeContend checks that each node and the burners divided their CPU time as their weights imply.
func judgeContend(s contendSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var got, want float64
	var deviations []string
	count := float64(len(s.Nodes))
	for _, node := range s.Nodes {
		requested := node.RequestedPercent
		if node.OwnLimitCPUs > 0 { // the burners also get the CPU time that the node's own limit leaves unused
			requested = max(requested, 100-100*node.OwnLimitCPUs/float64(node.CPUs))
		}
		lost := percentOf(node.Probe.CompetitorUsage, node.Probe.CompetitorUsage+node.Probe.Usage)
		got += lost / count
		want += requested / count

		if math.Abs(lost-requested) > node.tolerance(requested) {
			deviations = append(deviations, node.describeLoss(lost, requested))
		} else if !fault.ShowsEffect(lost, requested) {
			deviations = append(deviations, node.describeNoEffect(lost))
		}
	}

	values, summary := s.summarize(got, want)
	return s.answer(values, summary, deviations)
}

// judgeSteal checks that the burners used the requested CPU time, and that each node lost it. It reports the burners'
// usage, because the node's loss includes host noise.
func judgeSteal(s contendSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var got, want, missing float64
	var deviations []string
	count := float64(len(s.Nodes))
	for _, node := range s.Nodes {
		requested, probe := node.RequestedPercent, node.Probe
		lost := 100 - probe.StealPercent - probe.Percent/float64(node.CPUs)
		used := burnerPercent(percentOf(probe.CompetitorUsage, probe.WallTime), node.BaselineNonNodePercent, node.CPUs)
		got += used / count
		want += requested / count
		missing += lost / count

		// A larger loss is accepted, because other nodes and clients use that CPU too.
		if tolerance := node.tolerance(requested); requested-lost > tolerance {
			deviations = append(deviations, node.describeLoss(lost, requested))
		} else if math.Abs(used-requested) > tolerance {
			deviations = append(deviations, fmt.Sprintf(
				"%s: other processes on the host took the CPU time: the burners used %.1f%% of a CPU", node.Node, used))
		} else if taken := min(lost, used); !fault.ShowsEffect(taken, requested) {
			deviations = append(deviations, node.describeNoEffect(taken))
		}
	}

	values, summary := s.summarize(got, want)
	values["missing_percent"] = fault.Round1(missing)
	summary += fmt.Sprintf("; the busy loop lost %.1f%%", missing)
	return s.answer(values, summary, deviations)
}

// summarize reports the mean percentages of a CPU that the burners took and should have taken, and the nodes' wait.
func (s contendSamples) summarize(got, want float64) (values map[string]any, summary string) {
	var waited float64
	for _, node := range s.Nodes {
		waited += node.WaitPercent / float64(len(s.Nodes))
	}
	waited = max(waited, 0)

	values = map[string]any{
		"percent":           fault.Round1(got),
		"asked_percent":     fault.Round1(want),
		"node_wait_percent": fault.Round1(waited),
		"n":                 len(s.Nodes),
	}
	return values, fmt.Sprintf("%.1f%% of a CPU taken (requested %.4g%%); a busy loop got %.1f%% at baseline; "+
		"the node's run-queue wait was %.1f%%", got, want, s.BaselinePercent, waited)
}

// answer completes a verdict with the other causes of lost CPU time: it rejects throttling, and mentions the
// hypervisor's steal.
func (s contendSamples) answer(
	values map[string]any, summary string, deviations []string,
) (fault.Reading, fault.Answer, error) {
	var throttled uint64
	var stolen float64
	for _, node := range s.Nodes {
		stolen = max(stolen, node.Probe.StealPercent)
		if node.OwnLimitCPUs == 0 {
			throttled += node.ThrottledPeriods
		}
	}

	values["throttled_periods"] = int64(throttled)
	if throttled > 0 {
		deviations = append(deviations, fmt.Sprintf("%d periods were throttled, which indicates a quota", throttled))
	}
	if stolen >= minReportedStealPercent {
		summary += fmt.Sprintf("; hypervisor steal was another %.0f%%", stolen)
	}
	return fault.AnswerFromDeviations(values, summary, deviations)
}

// contendHealSamples are the observations after the burners were stopped.
type contendHealSamples struct {
	BaselinePercent float64 // as in [contendSamples]
	Nodes           []contendHealSample
}

// A contendHealSample is the observation of one node after the burners were stopped.
type contendHealSample struct {
	Node         string
	OwnLimitCPUs float64 // the node's permanent limit; 0 if it has none
	Probe        spinSample
	PinnedTo     string // the node's CPUs, if they differ from its usual ones
	HasOtherPins bool   // whether another fault pins the node
}

// judgeContendHeal checks that a busy loop gets about as much CPU time as at baseline, or nearly a whole CPU, and that
// the nodes are no longer pinned.
func judgeContendHeal(s contendHealSamples) (fault.Reading, fault.Answer, error) {
	values := map[string]any{}
	for _, node := range s.Nodes {
		got := node.Probe.Percent + node.Probe.StealPercent
		values["percent"] = fault.Round1(got)

		expected := min(s.BaselinePercent, 100, cmp.Or(100*node.OwnLimitCPUs, 100))
		if got < minHealedFraction*expected {
			return fault.AnswerNo(values, "%s: a busy loop got only %.1f%% of a CPU (baseline %.1f%%)",
				node.Node, got, s.BaselinePercent)
		}
		if node.PinnedTo != "" && !node.HasOtherPins {
			return fault.AnswerNo(values, "%s is still pinned to CPUs %s", node.Node, node.PinnedTo)
		}
	}
	return fault.AnswerYes(values, "a busy loop got %v%% of a CPU (baseline %.1f%%)",
		values["percent"], s.BaselinePercent)
}

// idleBurnersReason returns a reason if the burners of a node use far less of each CPU than requested.
func idleBurnersReason(node string, usedPercent, requestedPercent float64) string {
	if usedPercent < minActiveBurnerFraction*requestedPercent {
		return fmt.Sprintf("%s: the burners used %.1f%% of a CPU (requested %.4g%%)",
			node, max(usedPercent, 0), requestedPercent)
	}
	return ""
}
