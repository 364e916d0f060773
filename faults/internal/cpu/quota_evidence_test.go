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

var tooShort = evidencetest.Want{Verdict: evidencetest.Unknown, Cause: run.CauseTooShort}

// underQuota returns 100 periods of a node on two CPUs, whose kernel has the requested quota.
func underQuota(requested float64, usage time.Duration, throttled uint64, changes ...func(*quotaSample)) quotaSample {
	s := quotaSample{
		Node: "n1", CPUs: 2, RequestedPercent: requested, Period: 100 * ms, Windows: 1,
		Activity: cpuActivity{10 * time.Second, usage, 100, throttled, 30 * ms},
	}
	readBack(cpuTime(requested)/10, 100*ms)(&s)
	for _, change := range changes {
		change(&s)
	}
	return s
}

func readBack(quota, period time.Duration) func(*quotaSample) {
	return func(s *quotaSample) { s.KernelQuota = &cgroup.Quota{Quota: quota, Period: period} }
}

func peak(percent float64) func(*quotaSample) {
	return func(s *quotaSample) { s.PeakPercent = percent }
}

func ownLimit(cpus float64) func(*quotaSample) { return func(s *quotaSample) { s.OwnLimitCPUs = cpus } }

func lasting(d time.Duration) func(*quotaSample) {
	return func(s *quotaSample) { s.Activity.Elapsed = d }
}
func byFreezer(s *quotaSample)  { s.KernelQuota = nil }
func otherQuota(s *quotaSample) { s.HasOtherQuota = true }

func TestQuotaIsVerifiedByTheKernelsCounters(t *testing.T) {
	const us = time.Microsecond
	above, below, wrong := no("above the quota"), no("below the quota"), no("the kernel's quota is")
	noEffect := notReached("had no effect: the node used only")
	hasHeadroom := evidencetest.Want{Verdict: evidencetest.Yes, Why: "quota 20%), never throttled, peak 10.0%"}

	burst := func(s *quotaSample) { s.Burst = 20 * ms }
	escaped := func(s *quotaSample) { s.Activity.Periods = 2 }
	asResource := func(s *quotaSample) {
		s.IsBaselineLimit = true
		s.HasBusyLoop = true
		s.OwnLimitCPUs = s.RequestedPercent / 100
	}

	for _, tt := range []struct {
		name string
		node quotaSample
		want evidencetest.Want
	}{
		// The bounds allow for one period and two timer ticks.
		{"3 points above", underQuota(20, 2343*ms, 100), yes},
		{"over 3 points above", underQuota(20, 2344*ms, 100), above},
		{"3 points below", underQuota(20, 1663*ms, 100), yes},
		{"over 3 points below", underQuota(20, 1662*ms, 100), below},
		{"a tenth above", underQuota(80, 8908*ms, 100), yes},
		{"over a tenth above", underQuota(80, 8909*ms, 100), above},
		{"a tenth below", underQuota(80, 7108*ms, 100), yes},
		{"over a tenth below", underQuota(80, 7107*ms, 100), below},
		{"twice a tiny quota", underQuota(1, 222*ms, 100), yes},
		{"over twice a tiny quota", underQuota(1, 223*ms, 100), above},
		{"a burst", underQuota(20, 2363*ms, 100, burst), yes},
		{"over a burst", underQuota(20, 2364*ms, 100, burst), above},
		{"saturated", underQuota(20, 1000*ms, 90), below},
		{"not saturated", underQuota(20, 1000*ms, 89), yes},
		{"saturated for four periods", underQuota(20, ms, 4, lasting(400*ms)), below},
		{"too few periods for saturation", underQuota(20, ms, 3, lasting(300*ms)), yes},

		{"set 1% higher", underQuota(20, 1000*ms, 1, readBack(20199*us, 100*ms)), yes},
		{"set over 1% higher", underQuota(20, 1000*ms, 1, readBack(20201*us, 100*ms)), wrong},
		{"set over 1% lower", underQuota(20, 1000*ms, 1, readBack(19799*us, 100*ms)), wrong},
		{"set with another period", underQuota(20, 1000*ms, 1, readBack(10*ms, 50*ms)), wrong},
		{"lowered by another fault", underQuota(20, 1000*ms, 1, readBack(10*ms, 100*ms), otherQuota), yes},
		{"another fault's quota is higher", underQuota(20, 1000*ms, 1, otherQuota), yes},
		{"not set", underQuota(20, 5000*ms, 0, byFreezer), above},
		{"not set and not needed", underQuota(20, 1400*ms, 0, byFreezer, peak(19)), noEffect},
		{"the processes left the controller", underQuota(20, 1400*ms, 0, peak(19), escaped), above},

		{"a peak of half the quota", underQuota(20, 500*ms, 0, peak(10)), hasHeadroom},
		{"all CPUs", underQuota(200, 500*ms, 0, peak(150)), evidencetest.Want{Verdict: evidencetest.Yes, Values: map[string]any{run.LimitReachedKey: false}}},
		{"the same own limit", underQuota(50, 500*ms, 1, ownLimit(0.5)), notReached("own limit is 50%")},
		{"a higher own limit", underQuota(50, 500*ms, 1, ownLimit(0.51)), yes},

		{"one period", underQuota(20, 20*ms, 1, lasting(100*ms)), yes},
		{"under one period", underQuota(20, 20*ms, 1, lasting(99*ms)), yes},
		{"five periods of a freezer", underQuota(20, 20*ms, 1, byFreezer, lasting(500*ms)), yes},
		{"fewer periods of a freezer", underQuota(20, 20*ms, 1, byFreezer, lasting(499*ms)), tooShort},

		{"a resource limit", underQuota(50, 4500*ms, 0, asResource), yes},
		{"a resource limit is out of reach", underQuota(50, 4499*ms, 0, asResource), notReached("this host gave")},
		{"a resource limit is not set", underQuota(50, 5000*ms, 0, asResource, byFreezer), notReached("this host")},
		{"a resource limit is exceeded", underQuota(50, 6000*ms, 0, asResource), no("60.0% of a CPU (limit 50%)")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			reading, answer, err := judgeQuota([]quotaSample{tt.node}, nil)
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestMeasuredQuotaIsTheUsageOnlyIfTheNodeWantedMore(t *testing.T) {
	busyLoop := func(s *quotaSample) { s.HasBusyLoop = true }
	for _, tt := range []struct {
		name string
		node quotaSample
		want float64
	}{
		{"rarely throttled", underQuota(20, 1800*ms, 5), 20},
		{"saturated", underQuota(20, 1800*ms, 100), 18},
		{"a busy loop", underQuota(20, 1800*ms, 5, busyLoop), 18},
	} {
		if got := fault.Round1(tt.node.measuredQuota()); got != tt.want {
			t.Errorf("%s: %v%%, want %v%%", tt.name, got, tt.want)
		}
	}
}

func TestQuotaReadingCombinesTheNodes(t *testing.T) {
	nodes := []quotaSample{underQuota(20, 2100*ms, 100), underQuota(40, 900*ms, 2)}
	want := evidencetest.Want{
		Verdict: evidencetest.Yes,
		Why: "CPU usage 15.0% of one CPU (requested quota 30%), throttled in 102 of 200 periods; " +
			"n=100 periods of 100ms; " +
			"the quota is 50% of baseline CPU usage",
		Values: map[string]any{
			"percent": 30.5, "asked_percent": 30.0, "node_percent": 15.0, "n": 100,
			"periods": int64(200), "throttled_periods": int64(102), "throttled_ns": int64(60 * ms),
		},
	}

	reading, answer, err := judgeQuota(nodes, fault.Dose{"of_demand": 50.0})
	want.Check(t, reading, answer, err)
}

func TestQuotaIsHealedIfNeitherTheKernelNorAFreezerEnforcesIt(t *testing.T) {
	healed := underQuota(20, ms, 0, byFreezer)
	for _, tt := range []struct {
		name string
		node quotaSample
		want evidencetest.Want
	}{
		{
			"gone", underQuota(20, 3000*ms, 0, byFreezer),
			evidencetest.Want{
				Verdict: evidencetest.Yes, Values: map[string]any{"percent": 30.0, "throttled_periods": int64(0)},
			},
		},
		{"still set", underQuota(20, ms, 0), no("still has a CPU quota of 20ms")},
		{"only raised", underQuota(20, ms, 0, readBack(90*ms, 100*ms)), no("still has a CPU quota of 90ms")},
		{"another fault's quota", underQuota(20, ms, 5, otherQuota), yes},
		{"still frozen", underQuota(20, ms, 1, byFreezer), no("still frozen in 1 of 100 periods")},
		{"not read", quotaSample{}, evidencetest.Want{Verdict: evidencetest.Unknown, Cause: run.CauseProbeStarved}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			reading, answer, err := judgeQuotaHeal([]quotaSample{healed, tt.node})
			tt.want.Check(t, reading, answer, err)
		})
	}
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
		{"a tenth below the new quota", true, 45, evidencetest.Want{Verdict: evidencetest.Yes, Why: "quota is now 45"}},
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
		{OldPercent: 60, Percent: 50, Activity: cpuActivity{Periods: 5}}, // needs less now, and is not throttled
		{OldPercent: 20, Percent: 48, Activity: cpuActivity{Periods: 4, ThrottledPeriods: 2}},
	}
	want := evidencetest.Want{
		Verdict: evidencetest.Yes,
		Why:     "CPU usage is now 48%; throttled in 2 of 9 periods since",
		Values:  map[string]any{"percent": 48.0, "periods": int64(9), "throttled_periods": int64(2)},
	}

	reading, answer, err := judgeRaisedQuota(nodes, nil)
	want.Check(t, reading, answer, err)
}

func TestFreezerQuotaIsNotRaisedWhileItThrottlesAtTheOldUsage(t *testing.T) {
	node := raisedQuotaSample{OldPercent: 20, Percent: 20, Activity: cpuActivity{Periods: 5, ThrottledPeriods: 1}}
	reading, answer, err := judgeRaisedQuota([]raisedQuotaSample{node}, nil)
	no("gets 20%").Check(t, reading, answer, err)
}
