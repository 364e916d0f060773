package interference

import (
	"testing"

	"brownout/internal/run"
)

func TestTestbedIsStarvedIfItsOwnWorkSaturatesTheCPUs(t *testing.T) {
	for _, tt := range []struct {
		name string
		use  Usage
		want bool
	}{
		{"just beyond both limits", Usage{CPUUse: run.CPUUse{Idle: 0.19, Testbed: 0.31}, OtherPrograms: 0.05}, true},
		{"idle time at its limit", Usage{CPUUse: run.CPUUse{Idle: 0.2, Testbed: 0.31}}, false},
		{"the testbed at its limit", Usage{CPUUse: run.CPUUse{Testbed: 0.3}}, false},
		{"as much steal", Usage{CPUUse: run.CPUUse{Testbed: 0.2, Stolen: 0.2}}, true},
		{"more steal", Usage{CPUUse: run.CPUUse{Testbed: 0.2, Stolen: 0.21}}, false},
		{"others fill the idle time", Usage{CPUUse: run.CPUUse{Testbed: 0.4}, OtherPrograms: 0.26}, false},
		{"others use other CPUs", Usage{CPUUse: run.CPUUse{Testbed: 1}, OtherPrograms: 0.5, Confined: true}, true},
	} {
		assertEqual(t, tt.name, tt.use.isStarved(), tt.want)
	}
}

func TestWholePhaseIsStarvedIfItsMeanIs(t *testing.T) {
	for idle, want := range map[float64]string{
		0.25: "the CPUs were saturated, 50 % by brownout itself, for 1s at 0s",
		0.5:  "the CPUs were saturated, 100 % by brownout itself, for 500ms at 0s",
	} {
		r := recordedIntervals(
			run.HostCPUInterval{Use: &run.CPUUse{Testbed: 1}}, run.HostCPUInterval{Use: &run.CPUUse{Idle: idle}})
		assertEqual(t, "losses", describeAll(r.Losses()), want)
	}
}

func TestUsageIsWeightedByTime(t *testing.T) {
	busy := run.HostCPUInterval{
		ForeignCPU: 0.4, StolenCPU: 0.8, Throttled: 0.2, Quota: "quota",
		Use: &run.CPUUse{Testbed: 0.2, Stolen: 0.4, Idle: 0.1}, ConfinedCPUUse: &run.CPUUse{Stolen: 0.2, Idle: 0.6},
	}
	host := recordedIntervals(busy, run.HostCPUInterval{}, run.HostCPUInterval{ForeignCPU: 0.08}).Phases[0].HostData
	all, err := ReadIntervals([]run.Event{{Type: run.Note}, {Type: run.HostNoise, Data: run.Pack(host)}})
	if err != nil {
		t.Fatal(err)
	}

	mean := all.Mean(spanOf(400, 800))
	assertEqual(t, "a busy quarter", mean, Usage{
		CPUUse: run.CPUUse{Stolen: 0.05, Idle: 0.15}, Host: run.CPUUse{Testbed: 0.05, Stolen: 0.1, Idle: 0.025},
		Known: true, Confined: true, OtherPrograms: 0.1, StolenOfDemand: 0.2, Throttled: 0.05, Quota: "quota",
	})
	assertEqual(t, "the run's share", mean.Own(), 0.7)
	assertEqual(t, "an unknown share", all.Mean(spanOf(500, 800)).Own(), 0)
	assertEqual(t, "near the median", all.HasBurst(spanOf(400, 800)), false)
	assertEqual(t, "a burst", all.HasBurst(spanOf(400, 600)), true)
}
