package cpu

import (
	"testing"

	"brownout/faults/internal/fault/evidencetest"
	"brownout/internal/run"
)

var neverRan = evidencetest.Want{Verdict: evidencetest.Unknown, Cause: run.CauseProbeStarved, Why: "never ran"}

func TestPinIsVerifiedIfThreadsStayOnItsCPUs(t *testing.T) {
	inside := map[int]int{2: 50, 3: 50}
	outside := map[int]int{0: 1, 2: 99}

	for _, tt := range []struct {
		name string
		node pinSample
		want evidencetest.Want
	}{
		{"pinned", pinSample{ProbeCPUs: inside, NodeCPUs: inside, Percent: 200}, yes},
		{"the probe ran elsewhere", pinSample{ProbeCPUs: outside}, no("threads ran on CPU 0 in 1 samples")},
		{"the node ran elsewhere", pinSample{ProbeCPUs: inside, NodeCPUs: outside}, no("on CPU 0 in 1 samples")},
		{"5 points above capacity", pinSample{ProbeCPUs: inside, Percent: 205}, yes},
		{"over 5 points above capacity", pinSample{ProbeCPUs: inside, Percent: 205.1}, no("more than 2 CPUs")},
		{"there by chance", pinSample{ProbeCPUs: inside, UnpinnedReason: "may run on 0-3"}, no("may run on 0-3")},
		{"a stalled probe", pinSample{NodeCPUs: inside}, neverRan},
		{"a stalled probe excuses nothing", pinSample{NodeCPUs: outside}, no("on CPU 0")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			reading, answer, err := judgePin(pinSamples{[]int{2, 3}, []pinSample{tt.node}}, nil)
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestPinReadingCountsTheThreadsOfAllNodes(t *testing.T) {
	nodes := []pinSample{
		{ProbeCPUs: map[int]int{3: 10}, NodeCPUs: map[int]int{1: 2}},
		{ProbeCPUs: map[int]int{2: 5, 3: 4}, Percent: 150.04},
	}
	want := evidencetest.Want{
		Verdict: evidencetest.Yes,
		Why:     "threads ran on CPUs 1-3 (requested 1-4); n=21, CPU usage 150%",
		Values:  map[string]any{"cpus": "1-3", "n": 21, "percent": 150.0},
	}

	reading, answer, err := judgePin(pinSamples{[]int{1, 2, 3, 4}, nodes}, nil)
	want.Check(t, reading, answer, err)
}

func TestPinIsHealedIfThreadsRunOnAllCPUs(t *testing.T) {
	for _, tt := range []struct {
		name string
		node pinHealSample
		want evidencetest.Want
	}{
		{"healed", pinHealSample{ProbeCPUs: "0-3", Affinity: "0-3"}, yes},
		{"the probe missed a CPU", pinHealSample{ProbeCPUs: "0-2", Affinity: "0-3"}, no("ran only on CPUs 0-2")},
		{"still pinned", pinHealSample{ProbeCPUs: "0-3", Affinity: "2"}, no("still pinned to CPUs 2")},
		{"a stalled probe", pinHealSample{Affinity: "0-3"}, neverRan},
		{"a stalled probe excuses nothing", pinHealSample{Affinity: "2"}, no("still pinned to CPUs 2")},
		{"unknown affinity", pinHealSample{ProbeCPUs: "0-3", AffinityError: "no process"}, no("(no process)")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.node.UsualCPUs = "0-3"
			tt.want.Values = map[string]any{"cpus": tt.node.ProbeCPUs}

			reading, answer, err := judgePinHeal([]pinHealSample{tt.node})
			tt.want.Check(t, reading, answer, err)
		})
	}
}
