package judge

import (
	"testing"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
)

// hostCPUInPhase returns the measurements of a phase in which other programs and CPU steal took the given shares.
func hostCPUInPhase(phase string, otherPrograms, stolen float64) record.HostPhaseData {
	return record.HostPhaseData{Phase: phase, HostData: run.HostData{ForeignCPU: &otherPrograms, StolenCPU: &stolen}}
}

// Only the phases that affect the verdict need measurements.
func TestHostNoiseIsUnknownIfNotMeasured(t *testing.T) {
	fault := phaseBetween("fault", 4*s, 8*s)
	quiet := run.Noise{Noise: interference.Quiet}
	unknown := run.Noise{
		Noise: findings.Unknown, Why: "the CPU use of other programs on the host was not measured in fault",
	}
	for _, tt := range []struct {
		name  string
		phase run.Phase
		host  record.HostPhaseData
		want  run.Noise
	}{
		{"measured", fault, hostCPUInPhase("fault", 0, 0), quiet},
		{"only another phase was measured", fault, hostCPUInPhase("baseline", 0, 0), unknown},
		{
			"CPU steal is missing", fault,
			record.HostPhaseData{Phase: "fault", HostData: run.HostData{ForeignCPU: new(0.0)}},
			unknown,
		},
		{
			"other programs are missing", fault,
			record.HostPhaseData{Phase: "fault", HostData: run.HostData{StolenCPU: new(0.0)}},
			unknown,
		},
		{"the warm-up", phaseBetween("warmup", 0, s), record.HostPhaseData{}, quiet},
		{"an empty phase", phaseBetween("fault", s, s), record.HostPhaseData{}, quiet},
	} {
		rec := judgetest.RecordEndingAt(8 * s)
		rec.Testbed.Load = &run.LoadData{MinStallNS: ms}
		rec.Testbed.HostPhases = []record.HostPhaseData{tt.host}
		judgetest.AssertEqual(t, tt.name, assessHost(rec, []run.Phase{tt.phase}), tt.want)
	}
}
