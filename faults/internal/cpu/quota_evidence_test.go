package cpu

import (
	"math"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/fault/evidencetest"
	"brownout/internal/run"
	"brownout/internal/sys/cgroup"
)

const ms = time.Millisecond

var yes = evidencetest.Want{Verdict: evidencetest.Yes}

func no(why string) evidencetest.Want { return evidencetest.Want{Verdict: evidencetest.No, Why: why} }

func notReached(why string) evidencetest.Want {
	return evidencetest.Want{Verdict: evidencetest.No, Cause: run.CauseLimitNotReached, Why: why}
}

// cpuTime returns the CPU time of one second at a percentage of one CPU.
func cpuTime(percent float64) time.Duration { return time.Duration(math.Round(percent * 1e7)) }

func quotaOfPercent(percent float64) *cgroup.Quota {
	return &cgroup.Quota{Quota: cpuTime(percent), Period: time.Second}
}

var noQuota = &cgroup.Quota{Quota: -1, Period: time.Second}

// throttledNode returns a node whose probe got a percentage of a CPU, and that was then throttled now and then.
func throttledNode(requested, got float64) quotaSample {
	return quotaSample{
		Node: "n1", RequestedPercent: requested,
		Probe: spinSample{Percent: got, Usage: cpuTime(got), WallTime: time.Second, ThrottledPeriods: 10},
		AfterProbe: cpuActivity{
			Elapsed: time.Second, Usage: cpuTime(requested / 2),
			Periods: 10, ThrottledPeriods: 2, ThrottledTime: 30 * ms,
		},
	}
}

func underQuota(nodes ...quotaSample) quotaSamples {
	return quotaSamples{Period: 100 * ms, Nodes: nodes}
}

func TestQuotaIsVerifiedWithinItsTolerance(t *testing.T) {
	for _, tt := range []struct {
		name           string
		requested, got float64
		want           evidencetest.Want
	}{
		{"no effect", 20, 100, no("n1: a busy loop got 100.0% of a CPU, above the quota of 20% (tolerance 3.0)")},
		{"a stalled probe", 20, 0, no("n1: a busy loop got 0.0% of a CPU, below the quota of 20% (tolerance 3.0)")},
		{"3 points above", 20, 23, yes},
		{"over 3 points above", 20, 23.01, no("above")},
		{"3 points below", 20, 17, yes},
		{"over 3 points below", 20, 16.99, no("below")},
		{"a tenth above", 80, 88, yes},
		{"over a tenth above", 80, 88.01, no("above")},
		{"a tenth below", 80, 72, yes},
		{"over a tenth below", 80, 71.99, no("below")},
		{"twice a tiny quota", 1, 2, yes},
		{"over twice a tiny quota", 1, 2.01, no("above")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			reading, answer, err := judgeQuota(underQuota(throttledNode(tt.requested, tt.got)), nil)
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestUsageOfAnAlwaysBusyNodeExtendsTheQuotaProbe(t *testing.T) {
	for _, tt := range []struct {
		name                      string
		probePercent, nodePercent float64
		throttled, periods        uint64
		want                      evidencetest.Want
	}{
		{"the mean is 3 points above", 26, 20, 9, 10, yes},
		{"the mean is over 3 points above", 26, 20.1, 9, 10, no("above")},
		{"the mean is 3 points below", 14, 20, 9, 10, yes},
		{"the mean is over 3 points below", 14, 19.9, 9, 10, no("below")},
		{"too few periods", 26, 20, 9, 9, no("above")},
		{"throttled too rarely", 26, 20, 899, 1000, no("above")},
		{"the probe alone suffices", 20, 10, 10, 10, yes},
	} {
		t.Run(tt.name, func(t *testing.T) {
			node := throttledNode(20, tt.probePercent)
			node.AfterProbe.Usage = cpuTime(tt.nodePercent)
			node.AfterProbe.ThrottledPeriods = tt.throttled
			node.AfterProbe.Periods = tt.periods

			reading, answer, err := judgeQuota(underQuota(node), nil)
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestOnlyAFaultsQuotaMustThrottleTheNode(t *testing.T) {
	for _, tt := range []struct {
		name                          string
		isBaselineLimit               bool
		got, ownCPUs                  float64
		probeThrottled, nodeThrottled uint64
		want                          evidencetest.Want
	}{
		{"an idle node", false, 50, 0, 5, 0, notReached("a quota of 50% had no effect: the node used only 25.0%")},
		{"nothing was throttled", false, 50, 0, 0, 0, notReached("the node used only")},
		{"a busy host", false, 30, 0, 0, 0, notReached("this host gave a busy loop only 30.0%")},
		{"a lower quota throttled the probe", false, 30, 0, 1, 0, no("below")},
		{"a lower quota throttled the node", false, 30, 0, 0, 1, no("below")},
		{"the node's own limit is the same", false, 50, 0.5, 5, 1, notReached("own limit is 50%")},
		{"the node's own limit is higher", false, 50, 0.51, 5, 1, yes},
		{"a permanent limit on an idle node", true, 50, 0.5, 5, 0, yes},
		{"a permanent limit is exceeded", true, 55.1, 0.5, 5, 0, no("got 55.1% of a CPU (limit 50%); n=10")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			node := throttledNode(50, tt.got)
			node.OwnLimitCPUs = tt.ownCPUs
			node.Probe.ThrottledPeriods = tt.probeThrottled
			node.AfterProbe.ThrottledPeriods = tt.nodeThrottled
			samples := underQuota(node)
			samples.IsBaselineLimit = tt.isBaselineLimit

			reading, answer, err := judgeQuota(samples, nil)
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestQuotaReadingCombinesTheNodes(t *testing.T) {
	busy := throttledNode(20, 32)
	busy.AfterProbe.ThrottledPeriods = 10
	want := evidencetest.Want{
		Verdict: evidencetest.Yes,
		Why: "50% of baseline CPU usage: CPU usage 31.5% (requested quota 30%); n=20 periods of 100ms; " +
			"the node was throttled in 12 of 20 periods and used 15.0%",
		Values: map[string]any{
			"percent": 31.5, "asked_percent": 30.0, "node_percent": 15.0, "n": 20,
			"periods": int64(20), "throttled_periods": int64(12), "throttled_ns": int64(60 * ms),
		},
	}

	reading, answer, err := judgeQuota(underQuota(busy, throttledNode(40, 42)), fault.Dose{"of_demand": 50.0})
	want.Check(t, reading, answer, err)
}

func TestQuotaIsHealedIfTheKernelOrABusyLoopShowsIt(t *testing.T) {
	const kernel, freezer = true, false
	starved := evidencetest.Want{Verdict: evidencetest.Unknown, Cause: run.CauseProbeStarved}

	for _, tt := range []struct {
		name           string
		wasKernelQuota bool
		now            *cgroup.Quota
		ownCPUs, got   float64
		throttled      uint64
		want           evidencetest.Want
	}{
		{"gone", kernel, noQuota, 0, 100, 0, yes},
		{"gone on a busy host", kernel, noQuota, 0, 10, 0, yes},
		{"still throttled", kernel, noQuota, 0, 100, 1, no("still throttled in 1 of 2 periods")},
		{"still set", kernel, quotaOfPercent(23), 0, 10, 0, no("still has a CPU quota of 230ms in each 1s")},
		{"a higher quota is set", kernel, quotaOfPercent(23.01), 0, 10, 0, yes},
		{"unreadable", kernel, nil, 0.5, 23, 0, starved},
		{"unreadable but exceeded", kernel, nil, 0, 23.01, 0, yes},
		{"a freezer's quota is not exceeded", freezer, noQuota, 0, 23, 0, starved},
		{"a freezer's quota is exceeded", freezer, noQuota, 0, 23.01, 0, yes},
		{"the node's own limit throttles", freezer, quotaOfPercent(50), 0.5, 50, 2, yes},
		{"99% of the node's own limit", kernel, quotaOfPercent(12.375), 0.125, 12, 2, yes},
		{"under 99% of the node's own limit", kernel, quotaOfPercent(12.37), 0.125, 12, 2, no("still has")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			node := quotaHealSample{
				RequestedPercent: 20, OwnLimitCPUs: tt.ownCPUs, WasKernelQuota: tt.wasKernelQuota, KernelQuota: tt.now,
				Probe: spinSample{Percent: tt.got, Periods: 2, ThrottledPeriods: tt.throttled},
			}
			tt.want.Values = map[string]any{"percent": fault.Round1(tt.got), "throttled_periods": int64(tt.throttled)}

			reading, answer, err := judgeQuotaHeal([]quotaHealSample{node})
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestQuotaIsNotHealedWhileAnyNodeIsFrozen(t *testing.T) {
	nodes := []quotaHealSample{
		{Node: "n1", RequestedPercent: 20, Probe: spinSample{Percent: 100}},
		{Node: "n2", RequestedPercent: 20, Probe: spinSample{Percent: 90}, FrozenReason: "still frozen"},
	}
	want := evidencetest.Want{
		Verdict: evidencetest.No,
		Why:     "n2: still frozen",
		Values:  map[string]any{"percent": 90.0},
	}

	reading, answer, err := judgeQuotaHeal(nodes)
	want.Check(t, reading, answer, err)
}

func TestKernelQuotaIsRevertedIfItIsHigherThanRequested(t *testing.T) {
	for _, tt := range []struct {
		name string
		now  *cgroup.Quota
		want string
	}{
		{"lower", quotaOfPercent(5), ""},
		{"a tenth higher", quotaOfPercent(22), ""},
		{
			"over a tenth higher",
			quotaOfPercent(22.01),
			"n1's CPU quota is now: 220.1ms in each 1s (22.01% of one CPU) (requested 20%)",
		},
		{"removed", noQuota, "n1's CPU quota is now: no limit (requested 20%)"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := kernelQuotaRevertedReason("n1", *tt.now, 20); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestFreezerQuotaIsRevertedIfTheNodeUsesFarMore(t *testing.T) {
	used := func(percent float64) cpuActivity { return cpuActivity{Elapsed: time.Second, Usage: cpuTime(percent)} }

	for _, tt := range []struct {
		name      string
		requested float64
		used      cpuActivity
		want      string
	}{
		{"idle", 20, used(0), ""},
		{"6 points above", 20, used(26), ""},
		{"over 6 points above", 20, used(26.1), "n1 used 26.1% of a CPU over 1s (quota 20%)"},
		{"a fifth above", 50, used(60), ""},
		{"over a fifth above", 50, used(60.1), "n1 used 60.1% of a CPU over 1s (quota 50%)"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := freezerQuotaRevertedReason("n1", tt.used, tt.requested); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestRaisedQuotaIsVerifiedWithinItsTolerance(t *testing.T) {
	for _, tt := range []struct {
		name          string
		isKernelQuota bool
		got           float64
		want          evidencetest.Want
	}{
		{"no effect", true, 20, no("gets 20% of a CPU (requested 50%)")},
		{"a tenth below the new quota", true, 45, yes},
		{"over a tenth below the new quota", true, 44.99, no("gets 44.99%")},
		{"3 points above a freezer's old quota", false, 23, yes},
		{"under 3 points above a freezer's old quota", false, 22.99, no("gets 22.99%")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			node := raisedQuotaSample{
				OldPercent: 20, RequestedPercent: 50, IsKernelQuota: tt.isKernelQuota, Percent: tt.got,
			}
			reading, answer, err := judgeRaisedQuota([]raisedQuotaSample{node}, nil)
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestRaisedQuotaReadingHasTheLowestQuota(t *testing.T) {
	nodes := []raisedQuotaSample{
		{OldPercent: 20, Percent: 50, Activity: cpuActivity{Periods: 5, ThrottledPeriods: 1}},
		{OldPercent: 20, Percent: 48, Activity: cpuActivity{Periods: 4, ThrottledPeriods: 2}},
	}
	want := evidencetest.Want{
		Verdict: evidencetest.Yes,
		Why:     "CPU quota is now 48%; throttled in 3 of 9 periods since",
		Values:  map[string]any{"percent": 48.0, "periods": int64(9), "throttled_periods": int64(3)},
	}

	reading, answer, err := judgeRaisedQuota(nodes, nil)
	want.Check(t, reading, answer, err)
}
