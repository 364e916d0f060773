package judge

import (
	"testing"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// hostCPUInPhase returns the measurements of a phase in which other programs and CPU steal took the given shares.
func hostCPUInPhase(phase string, otherPrograms, stolen float64) hostPhaseData {
	return hostPhaseData{phase, run.HostData{ForeignCPU: &otherPrograms, StolenCPU: &stolen}}
}

func TestReportedHostNoiseIsThatOfTheNoisiestPhase(t *testing.T) {
	type host = []hostPhaseData
	phases := []run.Phase{phaseBetween("baseline", 0, 4*s), phaseBetween("fault", 4*s, 8*s)}
	inFault := func(metric string, share, limit float64) *run.NoiseCause {
		return &run.NoiseCause{Metric: metric, Period: "fault", Start: 4 * s, End: 8 * s, Share: share, Limit: limit}
	}
	testbedUses := func(share float64) host {
		use := run.CPUUse{Testbed: share, Idle: 0.5}
		return hostPhaseWithIntervals("fault", run.HostCPUInterval{Span: run.Span{End: s}, Use: &use})
	}
	disk := func(phase string, p50, slowest int64, stalled, pressure float64) hostPhaseData {
		return hostPhaseData{phase, run.HostData{
			FsyncP50: &p50, FsyncMax: &slowest, DiskStalled: &stalled, CPUPressure: &pressure,
		}}
	}
	for _, tt := range []struct {
		name  string
		host  host
		fault string
		want  run.Noise
	}{
		{
			name: "noise in the warm-up is ignored", host: host{hostCPUInPhase("warmup", 0.9, 0.9)},
			want: run.Noise{Noise: hostQuiet},
		},
		{
			name: "too little noise to mention", host: host{hostCPUInPhase("fault", 0.15, 0.15)},
			want: run.Noise{Noise: hostQuiet, ForeignCPU: 0.15, StolenCPU: 0.15},
		},
		{
			name: "noise at the limits, first reached in the baseline",
			host: host{hostCPUInPhase("baseline", 0.3, 0.5), hostCPUInPhase("fault", 0.3, 0.5)},
			want: run.Noise{
				Noise: hostQuiet, ForeignCPU: 0.3, StolenCPU: 0.5,
				Why: "other programs used 30.0 % of the host's CPU time in baseline " +
					"(limit 30 % for a phase, 15 % for the period of a missed expectation); " +
					"CPU steal was 50.0 % of the demanded CPU time in baseline " +
					"(limit 50 % for a phase, 15 % for the period of a missed expectation)",
			},
		},
		{
			name: "other programs are named before CPU steal",
			host: host{hostCPUInPhase("baseline", 0.35, 0), hostCPUInPhase("fault", 0.4, 0.6)},
			want: run.Noise{
				Noise: hostNoisy, ForeignCPU: 0.4, StolenCPU: 0.6, Cause: inFault(otherProgramsCPUMetric, 0.4, 0.3),
				Why: "other programs used 40 % of the host's CPU time in fault (limit 30 %)",
			},
		},
		{
			name: "CPU steal", host: host{hostCPUInPhase("fault", 0, 0.6)},
			want: run.Noise{
				Noise: hostNoisy, StolenCPU: 0.6, Cause: inFault(stolenCPUMetric, 0.6, 0.5),
				Why: "CPU steal was 60 % of the demanded CPU time in fault (limit 50 %)",
			},
		},
		{
			name: "a fault may have caused the steal", host: host{hostCPUInPhase("fault", 0, 0.6)}, fault: "cpu.steal",
			want: run.Noise{Noise: hostQuiet},
		},
		{
			name: "brownout's use at the limit", host: testbedUses(0.3),
			want: run.Noise{Noise: hostQuiet, TestbedCPU: 0.3},
		},
		{
			name: "brownout's use above the limit", host: testbedUses(0.4),
			want: run.Noise{
				Noise: hostQuiet, TestbedCPU: 0.4,
				Why: "brownout itself used 40 % of the CPU time in fault " +
					"(limit 30 %, only where saturated CPUs may explain a missed expectation)",
			},
		},
		{
			name: "the first median of fsync, and the worst stall that no fault explains", fault: "disk.delay",
			host: host{
				disk("before", ms, s, 0.9, 0.1), disk("baseline", 2*ms, 9*ms, 0.25, 0.5), disk("fault", s, s, 1, 0.2),
			},
			want: run.Noise{Noise: hostQuiet, FsyncP50: ms, FsyncMax: 9 * ms, DiskStalled: 0.25, CPUPressure: 0.5},
		},
		{
			name: "a CPU quota", host: hostPhaseWithIntervals("fault", throttledCPUInterval(0, 8*s, 0.25)),
			want: run.Noise{
				Noise: hostNoisy, Throttled: 0.25,
				Cause: &run.NoiseCause{
					Metric: run.BrownoutCPUQuota, Period: "from 0s to 8s", End: 8 * s, Share: 0.25, Limit: 0.01,
				},
				Why: "a quota of 1 CPU throttled brownout for 2s from 0s to 8s (25 % of the time)",
			},
		},
	} {
		rec := recordEndingAt(8 * s)
		rec.testbed.hostPhases = tt.host
		rec.plan.Faults = []plan.Fault{{Kind: tt.fault}}
		assertEqual(t, tt.name, rec.assessHost(phases), tt.want)
	}
}

// Only the phases that affect the verdict need measurements.
func TestHostNoiseIsUnknownIfNotMeasured(t *testing.T) {
	fault := phaseBetween("fault", 4*s, 8*s)
	quiet := run.Noise{Noise: hostQuiet}
	unknown := run.Noise{
		Noise: verdictUnknown, Why: "the CPU use of other programs on the host was not measured in fault",
	}
	for _, tt := range []struct {
		name  string
		phase run.Phase
		host  hostPhaseData
		want  run.Noise
	}{
		{"measured", fault, hostCPUInPhase("fault", 0, 0), quiet},
		{"only another phase was measured", fault, hostCPUInPhase("baseline", 0, 0), unknown},
		{"CPU steal is missing", fault, hostPhaseData{"fault", run.HostData{ForeignCPU: new(0.0)}}, unknown},
		{"other programs are missing", fault, hostPhaseData{"fault", run.HostData{StolenCPU: new(0.0)}}, unknown},
		{"the warm-up", phaseBetween("warmup", 0, s), hostPhaseData{}, quiet},
		{"an empty phase", phaseBetween("fault", s, s), hostPhaseData{}, quiet},
	} {
		rec := recordEndingAt(8 * s)
		rec.testbed.load = &run.LoadData{MinStallNS: ms}
		rec.testbed.hostPhases = []hostPhaseData{tt.host}
		assertEqual(t, tt.name, rec.assessHost([]run.Phase{tt.phase}), tt.want)
	}
}

func TestHostNoiseMessageNamesTheExpectationItMayHaveAffected(t *testing.T) {
	n := noiseMeasurement{run.NoiseCause{Expectation: "errors = 0"}, "busy"}
	var got run.Noise
	n.markNoisy(&got)
	assertEqual(t, "host", got, run.Noise{
		Noise: hostNoisy, Why: `busy, which may have changed the result of "errors = 0"`, Cause: &n.NoiseCause,
	})
}

func TestMissedExpectationIsBlamedOnHostOnlyAboveACPUContentionThreshold(t *testing.T) {
	for _, tt := range []struct {
		name  string
		host  hostPhaseData
		fault string
		why   string
	}{
		{"at the limits", hostCPUInPhase("fault", 0.15, 0.15), "", ""},
		{"in the warm-up", hostCPUInPhase("warmup", 0.9, 0.9), "", ""},
		{
			"other programs", hostCPUInPhase("fault", 0.2, 0.9), "",
			"other programs used 20 % of the host's CPU time in fault (more than 15 %)",
		},
		{
			"CPU steal in an unnamed phase", hostCPUInPhase("", 0, 0.2), "",
			"CPU steal was 20 % of the demanded CPU time during the run (more than 15 %)",
		},
		{"CPU steal that a fault may have caused", hostCPUInPhase("fault", 0, 0.2), "cpu.steal", ""},
	} {
		rec := &record{plan: plan.Plan{Faults: []plan.Fault{{Kind: tt.fault}}}}
		rec.testbed.hostPhases = []hostPhaseData{hostCPUInPhase("baseline", 0, 0), tt.host}
		var want finding
		if tt.why != "" {
			want = finding{run.HostBusy, tt.why}
		}
		assertEqual(t, tt.name, rec.busyHostExcuse(), want)
	}
}

func TestHostCPUContentionIsAveragedOverTheMeasuredPeriod(t *testing.T) {
	type parts = []run.HostCPUInterval
	// The period is from 0 to 4 s. A CPU fault is active from 3 s on.
	for _, tt := range []struct {
		name      string
		parts     parts
		why       string
		contended bool
	}{
		{"not measured in the period", parts{contendedCPUInterval(4*s, 5*s, 1, 1)}, "", false},
		{
			"other programs in a quarter of the period",
			parts{contendedCPUInterval(0, s, 1, 1), contendedCPUInterval(s, 9*s, 0, 0)},
			"other programs used 25 % of the host's CPU time from 0s to 4s (more than 15 %)", true,
		},
		{
			"other programs at the limit, and CPU steal",
			parts{contendedCPUInterval(0, s, 0.15, 0.5)},
			"CPU steal was 50 % of the demanded CPU time from 0s to 4s (more than 15 %)", true,
		},
		{"CPU steal at the limit", parts{contendedCPUInterval(0, s, 0, 0.15)}, "", false},
		{"CPU steal during the fault", parts{contendedCPUInterval(3*s, 4*s, 0, 0.5)}, "", false},
		{
			"a CPU quota",
			parts{throttledCPUInterval(0, 4*s, 0.25)},
			"a quota of 1 CPU throttled brownout for 1s from 0s to 4s (25 % of the time)", true,
		},
	} {
		rec := &record{events: []run.Event{{T: 3 * s, Type: run.FaultFired, Fault: "f1"}}}
		rec.plan.Faults = []plan.Fault{{ID: "f1", Kind: "cpu.steal"}}
		rec.testbed.hostPhases = hostPhaseWithIntervals("fault", tt.parts...)
		n, contended := rec.measureCPUContention([]run.Span{{Start: 0, End: 4 * s}})
		if contended != tt.contended || (contended && n.why != tt.why) {
			t.Errorf("%s: contended = %v: %s; want %v: %s", tt.name, contended, n.why, tt.contended, tt.why)
		}
	}
}

func TestNoCPUContentionIsMeasuredInEmptyPeriod(t *testing.T) {
	rec := &record{testbed: testbedEvents{hostPhases: hostPhaseWithIntervals("fault", contendedCPUInterval(0, s, 1, 1))}}
	if n, contended := rec.measureCPUContention(nil); contended || n != (noiseMeasurement{}) {
		t.Errorf("contended = %v: %+v", contended, n)
	}
}
