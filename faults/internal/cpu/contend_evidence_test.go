package cpu

import (
	"testing"
	"time"

	"brownout/faults/internal/fault/evidencetest"
)

// contendedNode returns one second of a node on two CPUs. The arguments are percentages of each CPU.
func contendedNode(requested, byWeight, nodeGot, burnersGot float64, changes ...func(*contendSample)) contendSample {
	s := contendSample{
		Node: "n1", CPUs: 2, RequestedPercent: requested, WeightPercent: byWeight, Windows: 1,
		Activity:    cpuActivity{Elapsed: time.Second, Usage: 2 * cpuTime(nodeGot)},
		BurnerUsage: 2 * cpuTime(burnersGot),
	}
	for _, change := range changes {
		change(&s)
	}
	return s
}

func busyLoop(s *contendSample) { s.HasBusyLoop = true }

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
		{"no effect", 20, 0, 0, no("n1: the burners took 0.0% of a CPU (requested 20%, tolerance 3.0)")},
		{"no effect of a small request", 3, 0, 0, no("took 0.0% of a CPU, less than half")},
		{"half of a small request", 2, 1, 0, yes},
		{"under half of a small request", 2, 0.99, 0, no("less than half")},
		{"a small request and noise", 2, 5, 0, yes},
		{"a stalled node", 20, 100, 0, no("took 100.0%")},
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
		{"steal of 1% is mentioned", 20, 0, 1, no("burners 0.0%; hypervisor steal was another 1%: n1")},
		{"less steal is not mentioned", 20, 0, 0.99, no("burners 0.0%: n1")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			// Other processes take half of the CPU time, which must not matter.
			node := contendedNode(tt.requested, tt.requested, (100-tt.lost)/2, tt.lost/2, busyLoop)
			node.HostSteal = 2 * cpuTime(tt.steal)

			reading, answer, err := judgeContend([]contendSample{node}, nil)
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestContentionIsVerifiedWithoutABusyLoop(t *testing.T) {
	throttled := func(s *contendSample) { s.Activity.ThrottledPeriods = 1 }
	limited := func(s *contendSample) { s.HasQuota = true }
	separate := func(s *contendSample) { s.SeparateReason = "elsewhere" }

	for _, tt := range []struct {
		name string
		node contendSample
		want evidencetest.Want
	}{
		{"the node needs little", contendedNode(50, 50, 10, 90), yes},
		{"half of the weight", contendedNode(50, 33, 10, 90), no("took 33.0%")},
		{"twice the weight", contendedNode(50, 67, 10, 90), no("took 67.0%")},
		{"the weight is not enforced", contendedNode(50, 50, 56, 44), no("took 44.0%")},
		{"the burners are stopped", contendedNode(50, 50, 0, 0), no("took 0.0%")},
		{"on other CPUs", contendedNode(50, 50, 10, 90, separate), no("n1: elsewhere")},
		{"an unknown quota", contendedNode(50, 50, 10, 90, throttled), no("1 periods were throttled")},
		{"a known quota", contendedNode(50, 50, 10, 90, throttled, limited, busyLoop), yes},
		{"no reading", contendSample{CPUs: 1, RequestedPercent: 50}, tooShort},
	} {
		t.Run(tt.name, func(t *testing.T) {
			reading, answer, err := judgeContend([]contendSample{tt.node}, nil)
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestStealIsVerifiedWithinItsTolerance(t *testing.T) {
	for _, tt := range []struct {
		name                            string
		requested, byWeight, burnersGot float64
		want                            evidencetest.Want
	}{
		{"no effect", 20, 99, 0, no("took 0.0% of a CPU (requested 20%, tolerance 3.0)")},
		{"half of a small request", 2, 99, 1, yes},
		{"under half of a small request", 2, 99, 0.99, no("less than half")},
		{"3 points and a burst above", 20, 99, 24, yes},
		{"further above", 20, 99, 24.1, no("took 24.1%")},
		{"3 points below", 20, 99, 17, yes},
		{"over 3 points below", 20, 99, 16.9, no("took 16.9%")},
		{"a tenth below", 80, 99, 72, yes},
		{"over a tenth below", 80, 99, 71.9, no("took 71.9%")},
		{"enough weight", 20, 95, 20, yes},
		{"too little weight", 20, 94.9, 20, no("too low to preempt")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			node := contendedNode(tt.requested, tt.byWeight, 10, tt.burnersGot)
			node.Burst = 10 * ms

			reading, answer, err := judgeSteal([]contendSample{node}, nil)
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestStealReadingAveragesTheNodes(t *testing.T) {
	nodes := []contendSample{contendedNode(20, 99, 15, 21), contendedNode(40, 99, 5, 42)}
	nodes[0].Wait = 300 * ms
	want := evidencetest.Want{
		Verdict: evidencetest.Yes,
		Why: "31.5% of each CPU taken (requested 30%), run-queue wait 15.0%; " +
			"the node used 20.0% of a CPU, and the burners 63.0%",
		Values: map[string]any{
			"percent": 31.5, "asked_percent": 30.0, "node_percent": 20.0, "node_wait_percent": 15.0,
			"missing_percent": 25.0, "throttled_periods": int64(0), "n": 2,
		},
	}

	reading, answer, err := judgeSteal(nodes, nil)
	want.Check(t, reading, answer, err)
}

func TestContentionIsHealedIfTheBurnersAndThePinAreGone(t *testing.T) {
	for _, tt := range []struct {
		name string
		node contendHealSample
		want evidencetest.Want
	}{
		{"gone", contendHealSample{}, yes},
		{"the burners still run", contendHealSample{HasBurners: true}, no("still running")},
		{"still pinned", contendHealSample{PinnedTo: "1"}, no("still pinned to CPUs 1")},
		{"pinned by another fault", contendHealSample{PinnedTo: "1", HasOtherPins: true}, yes},
	} {
		t.Run(tt.name, func(t *testing.T) {
			reading, answer, err := judgeContendHeal([]contendHealSample{tt.node})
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
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := idleBurnersReason("n1", tt.used, 40); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
