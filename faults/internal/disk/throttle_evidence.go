package disk

import (
	"fmt"
	"math"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/stats"
)

const (
	minGapBetweenBatches = 10 * time.Millisecond // a longer gap between two completions starts a new batch
	minBatchStarts       = 3                     // with fewer such gaps in a busy phase, the I/O flows evenly
	minOpsForRate        = 3                     // the fewest operations from which a rate is computed

	// throttleSlice is the shortest period for which the kernel grants a budget. The meter polls a node's I/O as often.
	throttleSlice = 20 * time.Millisecond
	// A node that exhausts a slice's budget uses at least this part of it in one of the two polls that overlap it.
	minSliceUse = 0.5
)

// A throttleSamples value holds the probes of a cgroup I/O limit, which alternate between busy and idle phases.
type throttleSamples struct {
	rateLimit
	OpSize     float64       // the size of one operation: its bytes, or 1 if the unit is "ops"
	Busy, Idle time.Duration // the lengths of the phases
	Measured   time.Duration // the total length of the measurements
	InRealRun  bool          // whether the nodes have a load
	Nodes      []throttleNode
}

// A throttleNode holds the I/O of one node and of its probe.
type throttleNode struct {
	Node        string
	Completions []time.Duration // when each operation of the probe ended, counted from the first
	InFlight    time.Duration   // how long the current operation has been running
	Own         nodeIO
}

// judgeThrottle compares each node's rate with the limit.
func judgeThrottle(s throttleSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var found fault.Findings
	var details []string
	totalOps := 0
	slowest := math.Inf(1)
	for _, n := range s.Nodes {
		ops := len(n.Completions)
		totalOps += ops
		rates := s.phaseRates(n)
		if len(rates) == 0 && !s.saturates(n.Own) {
			found.TooFewSamples(2*max(s.Busy+s.Idle, s.Measured),
				"%s: only %d probe operations completed (one has been running for %s)", n.Node, ops,
				fault.FormatDuration(n.InFlight))
			continue
		}

		// Use the lower median, because some rates are too high: when a limit changes, the kernel immediately grants
		// the budget that the idle probe left unused under the old limit.
		rate := stats.Quantile(rates, 0.5)
		probeText := fmt.Sprintf("%s over %d probe operations", s.formatRate(rate), ops)
		details = append(details, s.describeNode(n.Node, n.Own, probeText))
		slowest = min(slowest, s.judgeRate(&found, n.Node, n.Own, rate))

		mayHaveWaited := n.Own.BusiestSlice >= minSliceUse*s.Limit*throttleSlice.Seconds()
		if s.InRealRun {
			found.RecordUsage(s.usageOf(n.Node, n.Own, mayHaveWaited))
		}
	}

	values := map[string]any{"n": totalOps}
	if !math.IsInf(slowest, 1) {
		values[s.Unit+"_per_s"] = slowest
	}
	return found.Answer(values, s.summary(slowest, details))
}

// peakRate returns the highest rate that every node's probe has reached in some busy phase, or 0 if one has no rate.
func (s throttleSamples) peakRate() float64 {
	var peaks []float64
	for _, n := range s.Nodes {
		peaks = append(peaks, stats.Quantile(s.phaseRates(n), 1))
	}
	return stats.Quantile(peaks, 0)
}

// phaseRates returns the rate of a node's probe in each busy phase that has enough operations.
func (s throttleSamples) phaseRates(n throttleNode) (rates []float64) {
	start := 0
	for _, end := range append(indexesAfterGaps(n.Completions, s.Idle/2), len(n.Completions)) {
		phase := n.Completions[start:end]
		start = end

		// The kernel releases throttled I/O in batches, so measure from the start of one batch to that of another.
		if batches := indexesAfterGaps(phase, minGapBetweenBatches); len(batches) >= minBatchStarts {
			phase = phase[batches[0] : batches[len(batches)-1]+1]
		}
		if len(phase) < minOpsForRate {
			continue
		}
		if length := phase[len(phase)-1] - phase[0]; length > 0 {
			rates = append(rates, s.OpSize*float64(len(phase)-1)/length.Seconds())
		}
	}
	return rates
}

// indexesAfterGaps returns the indexes of the times that are more than gap after the previous one.
func indexesAfterGaps(times []time.Duration, gap time.Duration) (indexes []int) {
	for i := 1; i < len(times); i++ {
		if times[i]-times[i-1] > gap {
			indexes = append(indexes, i)
		}
	}
	return indexes
}
