package cpu

import (
	"fmt"
	"math"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
	"brownout/internal/sys/cgroup"
)

// The tolerances of a CPU quota. The kernel lets a cgroup overrun its quota by up to a timer tick in each period.
const (
	// the absolute tolerance in percentage points; quotaTolerance combines it with the relative tolerance
	quotaTolerancePoints   = 3.0
	quotaToleranceFraction = 0.1

	// maxOverrunPerCPU is the longest timer tick. The kernel subtracts an overrun from the following periods.
	maxOverrunPerCPU = 10 * time.Millisecond

	// The kernel stores a quota in microseconds, so the value that is read back may be off by this fraction.
	readBackToleranceFraction = 0.01

	// A node is saturated if it is throttled in this fraction of the periods, and in at least minSaturatedPeriods. Its
	// CPU usage then equals the quota.
	minSaturatedFraction = 0.9
	minSaturatedPeriods  = 4

	// A freezer's quota cannot be read back, so its verdict needs this many periods.
	minFreezerPeriods = 5

	// A quota that a freezer enforces counts as reverted if the node exceeds it by this multiple of the tolerance.
	freezerToleranceFactor = 2
)

// quotaTolerance returns how many percentage points the measured usage may differ from a quota of percent.
func quotaTolerance(percent float64) float64 {
	return max(min(quotaTolerancePoints, percent), quotaToleranceFraction*percent)
}

// A quotaSample is the observation of one node under a quota. Percentages are of one CPU.
type quotaSample struct {
	Node             string
	CPUs             int // the number of CPUs that the node may run on
	RequestedPercent float64
	Period, Burst    time.Duration
	OwnLimitCPUs     float64 // the node's permanent limit; 0 if it has none
	IsBaselineLimit  bool    // whether the quota is that permanent limit instead of a fault
	HasOtherQuota    bool    // whether another fault also limits the node
	HasBusyLoop      bool    // whether a busy loop ran in the node's cgroup

	// KernelQuota is the quota that was read back. If it is nil, only a freezer can enforce the quota, and Activity
	// counts a period as throttled if the node was seen frozen in it.
	KernelQuota *cgroup.Quota
	Activity    cpuActivity
	PeakPercent float64 // the highest usage between two readings of the counters
	Windows     int     // the number of separate intervals that Activity adds up
}

// judgeQuota checks that each node has the requested quota, and that its CPU usage and throttling agree with it.
func judgeQuota(nodes []quotaSample, d fault.Dose) (fault.Reading, fault.Answer, error) {
	var found fault.Findings
	for _, node := range nodes {
		node.check(&found)
	}

	values, summary := summarizeQuota(nodes)
	if d.Has("of_demand") {
		summary += fmt.Sprintf("; the quota is %.4g%% of baseline CPU usage", d.Float("of_demand"))
	}
	return found.Answer(values, summary)
}

// check records why the sample does not verify the quota.
func (s quotaSample) check(found *fault.Findings) {
	requested, used := s.RequestedPercent, s.Activity.percent()
	own := 100 * s.OwnLimitCPUs
	isAboveOwnLimit := !s.IsBaselineLimit && own > 0 && own <= requested
	minUsage, maxUsage := s.usageBounds()
	if !s.HasBusyLoop {
		found.RecordUsage(fault.Usage{
			Place: s.Node, Used: used, Limit: requested, IsReached: s.Activity.ThrottledPeriods > 0,
			Format: func(percent float64) string { return fmt.Sprint(fault.Round1(percent), "%") },
		})
	}

	switch {
	case isAboveOwnLimit:
		found.NoEffect(run.CauseLimitNotReached, "%s: a quota of %.4g%% had no effect: the node's own limit is %.4g%%",
			s.Node, requested, own)
	case s.HasOtherQuota && s.KernelQuota != nil && s.KernelQuota.Percent() <= requested*(1+readBackToleranceFraction):
		return // the kernel enforces the lowest of the quotas
	case s.hasWrongSetting():
		found.Mismatch("%s: the kernel's quota is %s", s.Node, s.KernelQuota)
	case s.Activity.Elapsed < s.minElapsed():
		found.TooFewSamples(time.Second+2*s.minElapsed(), "%s: measured for only %s",
			s.Node, fault.FormatDuration(s.Activity.Elapsed))
	case s.Activity.Usage > maxUsage:
		found.Mismatch("%s: used %s of CPU time in %d periods, above the quota of %.4g%%",
			s.Node, fault.FormatDuration(s.Activity.Usage), s.Activity.Periods, requested)
	case s.isSaturated() && s.Activity.Usage < minUsage:
		found.Mismatch("%s: throttled at %.1f%% of a CPU, below the quota of %.4g%%", s.Node, used, requested)
	case s.Activity.ThrottledPeriods == 0:
		s.checkUnthrottled(found)
	}
}

// checkUnthrottled records that a quota had no effect, unless the kernel is known to enforce it.
func (s quotaSample) checkUnthrottled(found *fault.Findings) {
	requested, used := s.RequestedPercent, s.Activity.percent()
	if s.HasBusyLoop {
		if s.KernelQuota == nil || used < requested-quotaTolerance(requested) {
			found.NoEffect(run.CauseLimitNotReached,
				"%s: this host gave a busy loop only %.1f%% of a CPU, so a quota of %.4g%% had no effect",
				s.Node, used, requested)
		}
		return
	}

	if s.KernelQuota == nil {
		found.BelowLimit("%s: a quota of %.4g%% had no effect: the node used only %.1f%%",
			s.Node, requested, used)
	}
}

func (s quotaSample) hasWrongSetting() bool {
	if s.KernelQuota == nil {
		return false
	}
	deviation := math.Abs(s.KernelQuota.Percent() - s.RequestedPercent)
	return deviation > readBackToleranceFraction*s.RequestedPercent ||
		s.KernelQuota.Period != s.Period.Round(time.Microsecond)
}

func (s quotaSample) minElapsed() time.Duration {
	if s.KernelQuota == nil {
		return minFreezerPeriods * s.Period
	}
	if s.HasBusyLoop {
		return s.Period
	}
	return 0
}

// usageBounds returns the least CPU time that explains the throttled periods, and the most that all periods allow. The
// kernel counts only periods in which it charged the quota, so work that escapes the controller exceeds the bound.
func (s quotaSample) usageBounds() (low, high time.Duration) {
	cpuTimeOf := func(periods int, percent float64) time.Duration {
		return time.Duration(float64(periods) * float64(s.Period) * percent / 100)
	}
	tolerance := quotaTolerance(s.RequestedPercent)
	overrun := time.Duration(s.CPUs) * maxOverrunPerCPU

	// Each window begins and ends inside a period.
	low = cpuTimeOf(int(s.Activity.ThrottledPeriods)-s.Windows, s.RequestedPercent-tolerance)
	high = cpuTimeOf(int(s.Activity.Periods)+s.Windows, s.RequestedPercent+tolerance)
	return low - overrun, high + overrun + time.Duration(s.Windows)*s.Burst
}

func (s quotaSample) isSaturated() bool {
	periods := float64(s.Activity.Elapsed) / float64(s.Period)
	throttled := float64(s.Activity.ThrottledPeriods)
	return throttled >= minSaturatedPeriods && throttled >= minSaturatedFraction*periods
}

// measuredQuota returns the CPU usage of a node that needed its whole quota, and otherwise the kernel's quota.
func (s quotaSample) measuredQuota() float64 {
	if s.KernelQuota == nil || s.HasBusyLoop || s.isSaturated() {
		return s.Activity.percent()
	}
	return max(s.KernelQuota.Percent(), s.Activity.percent())
}

// summarizeQuota averages the nodes' percentages and adds up their counters.
func summarizeQuota(nodes []quotaSample) (values map[string]any, summary string) {
	var want, got, peak float64
	var total cpuActivity
	for _, node := range nodes {
		got += node.measuredQuota() / float64(len(nodes))
		want += node.RequestedPercent / float64(len(nodes))
		peak = max(peak, node.PeakPercent)
		total.add(node.Activity)
	}

	period := nodes[0].Period
	n := int(nodes[0].Activity.Elapsed.Round(period) / period)
	values = map[string]any{"percent": fault.Round1(got), "n": n}
	if nodes[0].IsBaselineLimit {
		return values, fmt.Sprintf("a busy loop got %.1f%% of a CPU (limit %.4g%%); n=%d periods of %s",
			got, want, n, period)
	}

	values["asked_percent"] = fault.Round1(want)
	values["node_percent"] = fault.Round1(total.percent())
	values["periods"] = int64(total.Periods)
	values["throttled_periods"] = int64(total.ThrottledPeriods)
	values["throttled_ns"] = int64(total.ThrottledTime)

	effect := fmt.Sprintf("throttled in %d of %d periods", total.ThrottledPeriods, total.Periods)
	if total.ThrottledPeriods == 0 {
		effect = fmt.Sprintf("never throttled, peak %.1f%%", peak)
	}
	return values, fmt.Sprintf("CPU usage %.1f%% of one CPU (requested quota %.4g%%), %s; n=%d periods of %s",
		total.percent(), want, effect, n, period)
}

// judgeQuotaHeal checks that the kernel no longer has the fault's quota, and that no freezer stops the nodes.
func judgeQuotaHeal(nodes []quotaSample) (fault.Reading, fault.Answer, error) {
	values := map[string]any{}
	for _, s := range nodes {
		values["percent"] = fault.Round1(s.Activity.percent())
		values["throttled_periods"] = int64(s.Activity.ThrottledPeriods)

		switch {
		case s.Windows == 0:
			return fault.AnswerUnknown(run.CauseProbeStarved, values, "%s: its counters were not read in time", s.Node)
		case s.KernelQuota != nil && !s.HasOtherQuota:
			return fault.AnswerNo(values, "%s's cgroup still has a CPU quota of %s", s.Node, s.KernelQuota)
		case s.KernelQuota == nil && s.Activity.ThrottledPeriods > 0:
			return fault.AnswerNo(values, "%s is still frozen in %d of %d periods",
				s.Node, s.Activity.ThrottledPeriods, s.Activity.Periods)
		}
	}
	return fault.AnswerYes(values, "the fault's quota is gone; CPU usage %.1f%%", values["percent"])
}

// kernelQuotaRevertedReason returns a reason if the kernel's quota for a node is higher than the requested one.
func kernelQuotaRevertedReason(node string, now cgroup.Quota, requestedPercent float64) string {
	if now.Percent() > requestedPercent*(1+quotaToleranceFraction) {
		return fmt.Sprintf("%s's CPU quota is now: %s (requested %.4g%%)", node, now, requestedPercent)
	}
	return ""
}

// freezerQuotaRevertedReason returns a reason if a node used more CPU time than a freezer should allow.
func freezerQuotaRevertedReason(node string, used cpuActivity, requestedPercent float64) string {
	if used.percent() > requestedPercent+freezerToleranceFactor*quotaTolerance(requestedPercent) {
		return fmt.Sprintf("%s used %.1f%% of a CPU over %s (quota %.4g%%)",
			node, used.percent(), fault.FormatDuration(used.Elapsed), requestedPercent)
	}
	return ""
}

// A raisedQuotaSample is the observation of one node after its quota was raised. Percentages are of one CPU.
type raisedQuotaSample struct {
	Node             string
	OldPercent       float64
	RequestedPercent float64
	IsKernelQuota    bool
	Percent          float64 // the kernel's quota if IsKernelQuota, and otherwise the node's usage
	Activity         cpuActivity
}

// isRaised reports whether the kernel has the new quota. If a freezer enforces the quota, the node must use more
// than the old quota instead, or no longer be throttled.
func (s raisedQuotaSample) isRaised() bool {
	if s.IsKernelQuota {
		return s.Percent >= s.RequestedPercent*(1-quotaToleranceFraction)
	}
	isUnthrottled := s.Activity.Periods > 0 && s.Activity.ThrottledPeriods == 0
	return isUnthrottled || s.Percent >= s.OldPercent+quotaTolerance(s.OldPercent)
}

// judgeRaisedQuota checks that each node's quota was raised, and reports how often it still throttles the nodes.
func judgeRaisedQuota(nodes []raisedQuotaSample, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	lowest := nodes[0].Percent
	var periods, throttled int64
	for _, s := range nodes {
		if !s.isRaised() {
			return fault.AnswerNo(map[string]any{"percent": fault.Round1(s.Percent)},
				"%s gets %.4g%% of a CPU (requested %.4g%%)", s.Node, s.Percent, s.RequestedPercent)
		}
		lowest = min(lowest, s.Percent)
		periods += int64(s.Activity.Periods)
		throttled += int64(s.Activity.ThrottledPeriods)
	}

	values := map[string]any{"percent": fault.Round1(lowest), "throttled_periods": throttled, "periods": periods}
	measured := "usage"
	if nodes[0].IsKernelQuota {
		measured = "quota"
	}
	return fault.AnswerYes(values, "CPU %s is now %.4g%%; throttled in %d of %d periods since",
		measured, lowest, throttled, periods)
}
