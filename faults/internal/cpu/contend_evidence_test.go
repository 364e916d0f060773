package cpu

import (
	"testing"
	"time"

	"brownout/faults/internal/fault/evidencetest"
)

// contendedNode returns a node on two CPUs. The arguments are percentages of each CPU.
func contendedNode(requested, probeGot, burnersGot float64) contendSample {
	return contendSample{
		Node: "n1", CPUs: 2, RequestedPercent: requested,
		Probe: spinSample{
			WallTime:        time.Second,
			Percent:         2 * probeGot,
			Usage:           2 * cpuTime(probeGot),
			CompetitorUsage: 2 * cpuTime(burnersGot),
		},
	}
}

func withBurners(nodes ...contendSample) contendSamples {
	return contendSamples{BaselinePercent: 98, Nodes: nodes}
}

func TestExpectedLossFollowsTheWeights(t *testing.T) {
	for _, tt := range []struct {
		name                  string
		burners, cpus, shares int
		want                  float64
	}{
		{"equal weights", 1, 1, 1024, 50},
		{"three times the weight", 1, 1, 3072, 75},
		{"more burners than CPUs", 4, 1, 1024, 50},
		{"fewer burners than CPUs", 1, 2, 1024, 25},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := weightedLossPercent(tt.burners, tt.cpus, tt.shares, 1024); got != tt.want {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}

func TestContentionIsVerifiedWithinItsTolerance(t *testing.T) {
	for _, tt := range []struct {
		name                   string
		requested, lost, steal float64
		want                   evidencetest.Want
	}{
		{"no effect", 20, 0, 0, no("n1: a busy loop lost 0.0% of a CPU (requested 20%, tolerance 3.0)")},
		{"no effect of a small request", 3, 0, 0, no("took 0.0% of a CPU, less than half")},
		{"half of a small request", 2, 1, 0, yes},
		{"under half of a small request", 2, 0.99, 0, no("less than half")},
		{"a small request and noise", 2, 5, 0, yes},
		{"a stalled probe", 20, 100, 0, no("lost 100.0%")},
		{"3 points above", 20, 23, 0, yes},
		{"over 3 points above", 20, 23.01, 0, no("tolerance 3.0")},
		{"3 points below", 20, 17, 0, yes},
		{"over 3 points below", 20, 16.99, 0, no("tolerance 3.0")},
		{"a tenth above", 80, 88, 0, yes},
		{"over a tenth above", 80, 88.01, 0, no("tolerance 8.0")},
		{"a tenth below", 80, 72, 0, yes},
		{"over a tenth below", 80, 71.99, 0, no("tolerance 8.0")},
		{"above, within a fifth of the steal", 20, 24.99, 10, yes},
		{"above, beyond a fifth of the steal", 20, 25.01, 10, no("tolerance 5.0")},
		{"below, within a fifth of the steal", 20, 15.01, 10, yes},
		{"below, beyond a fifth of the steal", 20, 14.99, 10, no("tolerance 5.0")},
		{"steal of 1% is mentioned", 20, 0, 1, no("wait was 0.0%; hypervisor steal was another 1%: n1")},
		{"less steal is not mentioned", 20, 0, 0.99, no("wait was 0.0%: n1")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			// Other processes take half of the CPU time, which must not matter.
			node := contendedNode(tt.requested, (100-tt.lost)/2, tt.lost/2)
			node.Probe.StealPercent = tt.steal

			reading, answer, err := judgeContend(withBurners(node), nil)
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestContentionAllowsOnlyForTheNodesOwnQuota(t *testing.T) {
	for _, tt := range []struct {
		name          string
		ownCPUs, lost float64
		throttled     uint64
		want          evidencetest.Want
	}{
		{"throttled without a limit", 0, 50, 1, no("1 periods were throttled, which indicates a quota")},
		{"throttled by its own limit", 1.5, 50, 1, yes},
		{"the burners get what a low limit leaves", 0.5, 75, 1, yes},
		{"the burners get less than that", 0.5, 50, 1, no("requested 75%")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			node := contendedNode(50, 100-tt.lost, tt.lost)
			node.OwnLimitCPUs = tt.ownCPUs
			node.ThrottledPeriods = tt.throttled

			reading, answer, err := judgeContend(withBurners(node), nil)
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestStealIsVerifiedWithinItsTolerance(t *testing.T) {
	for _, tt := range []struct {
		name                                   string
		requested, probeGot, burnersGot, steal float64
		want                                   evidencetest.Want
	}{
		{"no effect", 20, 100, 0, 0, no("lost 0.0% of a CPU (requested 20%, tolerance 3.0)")},
		{"no effect of a small request", 3, 100, 0, 0, no("less than half")},
		{"half of a small request", 2, 99, 1, 0, yes},
		{"lost under half of a small request", 2, 99.01, 2, 0, no("less than half")},
		{"a small request on a busy host", 2, 50, 2, 0, yes},
		{"burners under half of a small request", 2, 50, 0.99, 0, no("less than half")},
		{"lost 3 points less", 20, 83, 20, 0, yes},
		{"lost over 3 points less", 20, 83.01, 20, 0, no("tolerance 3.0")},
		{"lost a tenth less", 80, 28, 80, 0, yes},
		{"lost over a tenth less", 80, 28.01, 80, 0, no("tolerance 8.0")},
		{"lost far more on a busy host", 20, 10, 20, 0, yes},
		{"lost only to a busy host", 20, 80, 0, 0, no("other processes on the host took the CPU time")},
		{"lost only to the hypervisor", 20, 80, 20, 20, no("lost 0.0% of a CPU (requested 20%, tolerance 7.0)")},
		{"burners 3 points above", 20, 70, 23, 0, yes},
		{"burners over 3 points above", 20, 70, 23.1, 0, no("the burners used 23.1%")},
		{"burners 3 points below", 20, 70, 17, 0, yes},
		{"burners over 3 points below", 20, 70, 16.9, 0, no("the burners used 16.9%")},
		{"burners a tenth above", 80, 10, 88, 0, yes},
		{"burners over a tenth above", 80, 10, 88.1, 0, no("the burners used 88.1%")},
		{"burners a tenth below", 80, 10, 72, 0, yes},
		{"burners over a tenth below", 80, 10, 71.9, 0, no("the burners used 71.9%")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			node := contendedNode(tt.requested, tt.probeGot, tt.burnersGot)
			node.Probe.StealPercent = tt.steal

			reading, answer, err := judgeSteal(withBurners(node), nil)
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestContentionReadingAveragesTheNodes(t *testing.T) {
	samples := withBurners(contendedNode(20, 79, 21), contendedNode(40, 58, 42))
	samples.Nodes[0].WaitPercent = -30 // a thread has exited
	want := evidencetest.Want{
		Verdict: evidencetest.Yes,
		Why:     "31.5% of a CPU taken (requested 30%); a busy loop got 98.0% at baseline",
		Values: map[string]any{
			"percent": 31.5, "asked_percent": 30.0, "node_wait_percent": 0.0, "n": 2,
			"throttled_periods": int64(0), "missing_percent": nil,
		},
	}

	reading, answer, err := judgeContend(samples, nil)
	want.Check(t, reading, answer, err)
}

func TestStealReadingHasTheBurnersUsageWithoutTheBaseline(t *testing.T) {
	samples := withBurners(contendedNode(20, 60, 31), contendedNode(40, 50, 42))
	samples.Nodes[0].BaselineNonNodePercent = 20
	samples.Nodes[0].WaitPercent = 30
	want := evidencetest.Want{
		Verdict: evidencetest.Yes,
		Why:     "the node's run-queue wait was 15.0%; the busy loop lost 45.0%",
		Values: map[string]any{
			"percent": 31.5, "asked_percent": 30.0, "node_wait_percent": 15.0, "missing_percent": 45.0,
		},
	}

	reading, answer, err := judgeSteal(samples, nil)
	want.Check(t, reading, answer, err)
}

func TestContentionIsHealedIfABusyLoopGetsItsCPUBack(t *testing.T) {
	for _, tt := range []struct {
		name          string
		baseline, got float64
		node          contendHealSample
		want          evidencetest.Want
	}{
		{"the burners still run", 100, 50, contendHealSample{}, no("got only 50.0% of a CPU (baseline 100.0%)")},
		{"90% of the baseline", 80, 72, contendHealSample{}, yes},
		{"under 90% of the baseline", 80, 71.9, contendHealSample{}, no("got only")},
		{"90% of one CPU", 150, 90, contendHealSample{OwnLimitCPUs: 2}, yes},
		{"under 90% of one CPU", 150, 89.9, contendHealSample{OwnLimitCPUs: 2}, no("got only")},
		{"90% of the node's own limit", 80, 45, contendHealSample{OwnLimitCPUs: 0.5}, yes},
		{"under 90% of the node's own limit", 80, 44.9, contendHealSample{OwnLimitCPUs: 0.5}, no("got only")},
		{"the hypervisor took the rest", 100, 50, contendHealSample{Probe: spinSample{StealPercent: 40}}, yes},
		{"still pinned", 100, 100, contendHealSample{PinnedTo: "1"}, no("still pinned to CPUs 1")},
		{"pinned by another fault", 100, 100, contendHealSample{PinnedTo: "1", HasOtherPins: true}, yes},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.node.Probe.Percent = tt.got
			tt.want.Values = map[string]any{"percent": tt.got + tt.node.Probe.StealPercent}

			reading, answer, err := judgeContendHeal(contendHealSamples{tt.baseline, []contendHealSample{tt.node}})
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestBurnersAreIdleBelowAQuarterOfTheRequest(t *testing.T) {
	for _, tt := range []struct {
		name string
		used float64
		want string
	}{
		{"a quarter", 10, ""},
		{"under a quarter", 9.9, "n1: the burners used 9.9% of a CPU (requested 40%)"},
		{"less than at baseline", -2, "n1: the burners used 0.0% of a CPU (requested 40%)"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := idleBurnersReason("n1", tt.used, 40); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
