package cpu

import (
	"testing"

	"brownout/faults/internal/fault/evidencetest"
)

func TestPinIsVerifiedIfThreadsStayOnItsCPUs(t *testing.T) {
	inside := map[int]int{2: 50, 3: 50}
	outside := map[int]int{0: 1, 2: 99}

	for _, tt := range []struct {
		name string
		node pinSample
		want evidencetest.Want
	}{
		{"pinned", pinSample{ThreadsByCPU: inside, Percent: 200}, yes},
		{"the node ran elsewhere", pinSample{ThreadsByCPU: outside}, no("1 thread ran on CPU 0")},
		{"5 points above capacity", pinSample{ThreadsByCPU: inside, Percent: 205}, yes},
		{"over 5 points above capacity", pinSample{ThreadsByCPU: inside, Percent: 205.1}, no("more than 2 CPUs")},
		{"idle", pinSample{}, evidencetest.Want{Verdict: evidencetest.Yes, Why: "CPUs 2-3, but the node was idle"}},
		{"idle and unpinned", pinSample{UnpinnedReason: "may run on 0-3"}, no("may run on 0-3")},
		{"there by chance", pinSample{ThreadsByCPU: inside, UnpinnedReason: "may run on 0-3"}, no("may run on 0-3")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			reading, answer, err := judgePin(pinSamples{[]int{2, 3}, []pinSample{tt.node}}, nil)
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestPinReadingCountsTheThreadsOfAllNodes(t *testing.T) {
	nodes := []pinSample{
		{ThreadsByCPU: map[int]int{1: 2, 3: 10}},
		{ThreadsByCPU: map[int]int{2: 5, 3: 4}, Percent: 150.04},
	}
	want := evidencetest.Want{
		Verdict: evidencetest.Yes,
		Why:     "threads ran on CPUs 1-3 (requested 1-4); n=21, CPU usage 150%",
		Values:  map[string]any{"cpus": "1-3", "n": 21, "percent": 150.0},
	}

	reading, answer, err := judgePin(pinSamples{[]int{1, 2, 3, 4}, nodes}, nil)
	want.Check(t, reading, answer, err)
}

func TestPinIsHealedIfTheNodeMayRunOnAllCPUs(t *testing.T) {
	for _, tt := range []struct {
		name string
		node pinHealSample
		want evidencetest.Want
	}{
		{"healed", pinHealSample{Affinity: "0-3"}, yes},
		{"still pinned", pinHealSample{Affinity: "2"}, no("still pinned to CPUs 2")},
		{"unknown affinity", pinHealSample{AffinityError: "no process"}, no("(no process)")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.node.UsualCPUs = "0-3"
			tt.want.Values = map[string]any{"cpus": tt.node.Affinity}

			reading, answer, err := judgePinHeal([]pinHealSample{tt.node})
			tt.want.Check(t, reading, answer, err)
		})
	}
}
