package judge

import (
	"testing"

	"brownout/internal/analysis/interference"
	"brownout/internal/run"
)

// hostCPUInPhase returns the measurements of a phase in which other programs and CPU steal took the given shares.
func hostCPUInPhase(phase string, otherPrograms, stolen float64) hostPhaseData {
	return hostPhaseData{phase, run.HostData{ForeignCPU: &otherPrograms, StolenCPU: &stolen}}
}

// Only the phases that affect the verdict need measurements.
func TestHostNoiseIsUnknownIfNotMeasured(t *testing.T) {
	fault := phaseBetween("fault", 4*s, 8*s)
	quiet := run.Noise{Noise: interference.Quiet}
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
