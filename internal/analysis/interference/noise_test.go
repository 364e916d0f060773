package interference

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestSummaryHasTheWorstPhaseOfEachMeasurement(t *testing.T) {
	cpu := func(name string, others, stolen float64) Phase {
		return Phase{name, spanOf(0, 500), run.HostData{ForeignCPU: &others, StolenCPU: &stolen}}
	}
	disk := func(name string, p50, slowest int64, stalled, pressure float64) Phase {
		return Phase{Name: name, HostData: run.HostData{
			FsyncP50: &p50, FsyncMax: &slowest, DiskStalled: &stalled, CPUPressure: &pressure,
		}}
	}
	cause := func(metric, period string, share, limit float64) *run.NoiseCause {
		return &run.NoiseCause{Metric: metric, Period: period, End: 500 * ms, Share: share, Limit: limit}
	}
	throttled := recordedIntervals(run.HostCPUInterval{Throttled: 0.25, Quota: "a quota", Use: &run.CPUUse{Testbed: 0.4}})

	for _, tt := range []struct {
		name    string
		phases  []Phase
		planned run.StallKind
		want    run.Noise
	}{
		{"the warm-up", []Phase{cpu("warmup", 1, 1)}, "", run.Noise{Noise: Quiet}},
		{"at the limits", []Phase{cpu("fault", 0.3, 0.5)}, "", run.Noise{Noise: Quiet, ForeignCPU: 0.3, StolenCPU: 0.5}},
		{"other programs before steal", []Phase{cpu("fault", 0.4, 0.6), cpu("recovery", 0.4, 0)}, "", run.Noise{
			Noise: Noisy, ForeignCPU: 0.4, StolenCPU: 0.6, Cause: cause("foreign_cpu", "fault", 0.4, 0.3),
			Why: "other programs used 40 % of the host's CPU time in fault",
		}},
		{"steal before a fault", []Phase{cpu("baseline", 0, 0.6), cpu("fault", 0, 0.9)}, run.SupervisorStalled, run.Noise{
			Noise: Noisy, StolenCPU: 0.6, Cause: cause("stolen_cpu", "baseline", 0.6, 0.5),
			Why: "CPU steal was 60 % of the demanded CPU time in baseline",
		}},
		{
			"the disk before a fault",
			[]Phase{disk("before", 1, 99, 0.9, 0.1), disk("baseline", 2, 9, 0.25, 0.5), disk("fault", 99, 99, 1, 0.2)},
			SlowDisk,
			run.Noise{Noise: Quiet, FsyncP50: 1, FsyncMax: 9, DiskStalled: 0.25, CPUPressure: 0.5},
		},
		{"a quota", throttled.Phases, "", run.Noise{
			Noise: Noisy, Throttled: 0.25, TestbedCPU: 0.4, Cause: cause("outer_quota", "from 0s to 0.5s", 0.25, 0.01),
			Why: "a quota throttled brownout (25 % of the time) in the run",
		}},
	} {
		assertEqual(t, tt.name, Recorded{Phases: tt.phases, Planned: planOnly(tt.planned)}.Summary(spanOf(0, 500)), tt.want)
	}
}

func TestFirstDecisiveLossOfTheHostMarksItNoisy(t *testing.T) {
	var host run.Noise
	for _, source := range []Source{LoadGenerator, Disk, Steal} {
		stallOf(source, 0, 1000).MarkNoisy(&host, "errors = 0")
	}
	assertEqual(t, "why", host.Why, `it stalled for 1s at 0s, which may have changed the result of "errors = 0"`)
	assertEqual(t, "metric", host.Cause.Metric, "disk_stalled")
}

func TestNoiseBoundsACapacityAndDistortsProbes(t *testing.T) {
	for _, tt := range []struct {
		noise  run.Noise
		bound  run.ClientLimit
		probes bool
	}{
		{run.Noise{StolenCPU: 0.15, ForeignCPU: 0.22}, "", false},
		{run.Noise{StolenCPU: 0.3}, run.LimitSteal, false},
		{run.Noise{StolenCPU: 0.31}, run.LimitSteal, true},
		{run.Noise{ForeignCPU: 0.23, Noise: Noisy}, run.LimitBusyHost, true},
	} {
		assertEqual(t, fmt.Sprint("capacity at ", tt.noise), CapacityBound(tt.noise), tt.bound)
		assertEqual(t, fmt.Sprint("probes at ", tt.noise), MayDistortProbes(tt.noise), tt.probes)
	}
}

func TestFailedRecoveryIsExplainedOnlyIfMostOfTheWaitWasLost(t *testing.T) {
	for _, tt := range []struct {
		failure run.FailureData
		want    run.Reason
	}{
		{run.FailureData{ForeignCPU: 0.75, NodeStalled: 0.5, Throttled: 0.5, StolenCPU: 0.5, DiskStalled: 0.5}, ""},
		{run.FailureData{ForeignCPU: 0.76}, run.HostBusy},
		{run.FailureData{ForeignCPU: 0.9, CPUWait: new(0.5)}, ""},
		{run.FailureData{ForeignCPU: 0.3, CPUWait: new(0.51)}, run.TestbedLate},
		{run.FailureData{ForeignCPU: 0.31, CPUWait: new(0.51)}, run.HostBusy},
		{run.FailureData{NodeStalled: 0.51, StolenCPU: 1}, run.NodesWereStalled},
	} {
		reason, why := ExplainFailure(&tt.failure, false)
		if reason != tt.want || strings.HasSuffix(why, "for 51 % of that time (limit 50 %)") != (tt.want != "") {
			t.Errorf("%+v: %q (%s), want %q", tt.failure, reason, why, tt.want)
		}
	}
}

func TestPromptRefusalsRuleOutALackOfCPUTime(t *testing.T) {
	starved := run.FailureData{CPUWait: new(0.9), Throttled: 0.9, StolenCPU: 0.9, SupervisorStalled: 0.9}
	reason, _ := ExplainFailure(&starved, true)
	assertEqual(t, "starved", reason, "")

	starved.DiskStalled = 0.9
	reason, _ = ExplainFailure(&starved, true)
	assertEqual(t, "with a stalled disk", reason, run.HostBusy)
}
