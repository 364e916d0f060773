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

	// A node counts as always busy if it is throttled in this fraction of at least minBusyPeriods periods. Its own CPU
	// usage then extends the probe's measurement. That improves accuracy, because the probe covers only a few periods,
	// each of which may overrun the quota at the expense of the next.
	minBusyThrottledFraction = 0.9
	minBusyPeriods           = 10

	// A quota that a freezer enforces counts as reverted if the node exceeds it by this multiple of the tolerance.
	freezerToleranceFactor = 2

	// A quota of at least this percentage of a node's permanent limit is that limit, rounded.
	minOwnLimitPercent = 99
)

// quotaTolerance returns how many percentage points the measured usage may differ from a quota of percent.
func quotaTolerance(percent float64) float64 {
	return max(min(quotaTolerancePoints, percent), quotaToleranceFraction*percent)
}

// quotaSamples are the observations of a CPU quota.
type quotaSamples struct {
	Period time.Duration
	// whether the quota is a permanent resource limit instead of a fault; the nodes then need not reach it
	IsBaselineLimit bool
	Nodes           []quotaSample
}

// A quotaSample is the observation of one node under a quota.
type quotaSample struct {
	Node             string
	RequestedPercent float64 // the quota, in percent of one CPU
	OwnLimitCPUs     float64 // the node's permanent limit; 0 if it has none
	Probe            spinSample
	AfterProbe       cpuActivity // the activity of the node itself
}

func (s quotaSample) wasAlwaysBusy() bool {
	periods, throttled := float64(s.AfterProbe.Periods), float64(s.AfterProbe.ThrottledPeriods)
	return periods >= minBusyPeriods && throttled >= minBusyThrottledFraction*periods
}

// measuredQuota returns the best estimate of the quota in percent of one CPU, and the time on which it is based.
func (s quotaSample) measuredQuota() (percent float64, elapsed time.Duration) {
	if !s.wasAlwaysBusy() {
		return s.Probe.Percent, s.Probe.WallTime
	}
	elapsed = s.Probe.WallTime + s.AfterProbe.Elapsed
	return percentOf(s.Probe.Usage+s.AfterProbe.Usage, elapsed), elapsed
}

// check records why the sample does not verify the quota.
func (s quotaSample) check(found *fault.Findings, isBaselineLimit bool) {
	requested := s.RequestedPercent
	if own := 100 * s.OwnLimitCPUs; !isBaselineLimit && own > 0 && own <= requested {
		found.NoEffect(run.CauseLimitNotReached, "%s: a quota of %.4g%% had no effect: the node's own limit is %.4g%%",
			s.Node, requested, own)
		return
	}

	tolerance := quotaTolerance(requested)
	if measured, _ := s.measuredQuota(); s.wasAlwaysBusy() && math.Abs(measured-requested) <= tolerance {
		return
	}

	gotTooLittle := s.Probe.Percent < requested-tolerance
	nodeWasThrottled := s.AfterProbe.ThrottledPeriods > 0
	switch {
	case s.Probe.Percent > requested+tolerance:
		found.Mismatch("%s: a busy loop got %.1f%% of a CPU, above the quota of %.4g%% (tolerance %.1f)",
			s.Node, s.Probe.Percent, requested, tolerance)
	case gotTooLittle && s.Probe.ThrottledPeriods == 0 && !nodeWasThrottled:
		found.NoEffect(run.CauseLimitNotReached,
			"%s: this host gave a busy loop only %.1f%% of a CPU, so a quota of %.4g%% had no effect",
			s.Node, s.Probe.Percent, requested)
	case gotTooLittle:
		found.Mismatch("%s: a busy loop got %.1f%% of a CPU, below the quota of %.4g%% (tolerance %.1f)",
			s.Node, s.Probe.Percent, requested, tolerance)
	case !nodeWasThrottled && !isBaselineLimit:
		found.NoEffect(run.CauseLimitNotReached, "%s: a quota of %.4g%% had no effect: the node used only %.1f%%",
			s.Node, requested, s.AfterProbe.percent())
	}
}

// judgeQuota checks that a busy loop got exactly the quota on each node, and that the node itself was throttled.
func judgeQuota(s quotaSamples, d fault.Dose) (fault.Reading, fault.Answer, error) {
	var found fault.Findings
	for _, node := range s.Nodes {
		node.check(&found, s.IsBaselineLimit)
	}

	values, summary := s.summarize()
	if d.Has("of_demand") {
		summary = fmt.Sprintf("%.4g%% of baseline CPU usage: %s", d.Float("of_demand"), summary)
	}
	return found.Answer(values, summary)
}

// summarize averages the nodes' percentages and adds up their counters.
func (s quotaSamples) summarize() (values map[string]any, summary string) {
	var want, got, used float64
	var total cpuActivity
	count := float64(len(s.Nodes))
	for _, node := range s.Nodes {
		measured, _ := node.measuredQuota()
		got += measured / count
		want += node.RequestedPercent / count
		used += node.AfterProbe.percent() / count
		total.Periods += node.AfterProbe.Periods
		total.ThrottledPeriods += node.AfterProbe.ThrottledPeriods
		total.ThrottledTime += node.AfterProbe.ThrottledTime
	}

	_, elapsed := s.Nodes[0].measuredQuota()
	n := int(elapsed / s.Period)
	values = map[string]any{"percent": fault.Round1(got), "n": n}
	if s.IsBaselineLimit {
		return values, fmt.Sprintf("a busy loop got %.1f%% of a CPU (limit %.4g%%); n=%d periods of %s",
			got, want, n, s.Period)
	}

	values["asked_percent"] = fault.Round1(want)
	values["node_percent"] = fault.Round1(used)
	values["periods"] = int64(total.Periods)
	values["throttled_periods"] = int64(total.ThrottledPeriods)
	values["throttled_ns"] = int64(total.ThrottledTime)
	return values, fmt.Sprintf("CPU usage %.1f%% (requested quota %.4g%%); n=%d periods of %s; "+
		"the node was throttled in %d of %d periods and used %.1f%%",
		got, want, n, s.Period, total.ThrottledPeriods, total.Periods, used)
}

// A quotaHealSample is the observation of one node after its quota was healed.
type quotaHealSample struct {
	Node             string
	RequestedPercent float64 // the healed quota, in percent of one CPU
	OwnLimitCPUs     float64 // the node's permanent limit; 0 if it has none
	WasKernelQuota   bool    // whether the bandwidth controller enforced the quota, and not a freezer
	Probe            spinSample
	KernelQuota      *cgroup.Quota // nil if it cannot be read
	FrozenReason     string        // "" unless the node is frozen
}

// canReadBack reports whether KernelQuota would show the fault's quota if that were still active.
func (s quotaHealSample) canReadBack() bool { return s.WasKernelQuota && s.KernelQuota != nil }

func (s quotaHealSample) hasOnlyOwnLimit() bool {
	return s.OwnLimitCPUs > 0 && s.canReadBack() && s.KernelQuota.Percent() >= minOwnLimitPercent*s.OwnLimitCPUs
}

// judgeQuotaHeal checks that a busy loop is no longer throttled. That alone is not enough, because on a busy host the
// loop may never reach the quota. So the quota must also be gone from the controller, or the loop must exceed it.
func judgeQuotaHeal(nodes []quotaHealSample) (fault.Reading, fault.Answer, error) {
	values := map[string]any{}
	for _, s := range nodes {
		values["percent"] = fault.Round1(s.Probe.Percent)
		values["throttled_periods"] = int64(s.Probe.ThrottledPeriods)
		if s.FrozenReason != "" {
			return fault.AnswerNo(values, "%s: %s", s.Node, s.FrozenReason)
		}
		if s.hasOnlyOwnLimit() {
			continue // that limit may throttle the busy loop
		}

		maxPercent := s.RequestedPercent + quotaTolerance(s.RequestedPercent)
		switch {
		case s.Probe.ThrottledPeriods > 0 && s.OwnLimitCPUs == 0:
			return fault.AnswerNo(values, "%s: a busy loop is still throttled in %d of %d periods",
				s.Node, s.Probe.ThrottledPeriods, s.Probe.Periods)
		case s.KernelQuota != nil && s.KernelQuota.Percent() <= maxPercent:
			return fault.AnswerNo(values, "%s's cgroup still has a CPU quota of %s", s.Node, s.KernelQuota)
		case !s.canReadBack() && s.Probe.Percent <= maxPercent:
			return fault.AnswerUnknown(run.CauseProbeStarved, values,
				"%s: a busy loop got %.1f%% of a CPU, which is within the quota", s.Node, s.Probe.Percent)
		}
	}
	return fault.AnswerYes(values, "a busy loop got %.1f%% of a CPU, and the fault's quota is gone", values["percent"])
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
	Percent          float64 // the kernel's quota if IsKernelQuota, and otherwise the usage of a busy loop
	Activity         cpuActivity
}

// isRaised reports whether the kernel has the new quota. If a freezer enforces the quota, a busy loop must get more
// than the old quota instead.
func (s raisedQuotaSample) isRaised() bool {
	if s.IsKernelQuota {
		return s.Percent >= s.RequestedPercent*(1-quotaToleranceFraction)
	}
	return s.Percent >= s.OldPercent+quotaTolerance(s.OldPercent)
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
	return fault.AnswerYes(values, "CPU quota is now %.4g%%; throttled in %d of %d periods since",
		lowest, throttled, periods)
}
