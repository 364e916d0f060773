package tui

import (
	"slices"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// In a steered run, the faults and phases are known only once they begin.

// firstSteeredAxis is the initial length of the time axis, which doubles whenever the run reaches its end.
const firstSteeredAxis = 15 * time.Second

// addSteeredStep adds the fault or phase that an event begins to the model's copy of the plan.
func (m *Model) addSteeredStep(e run.Event) {
	at := time.Duration(e.T)
	p := *m.plan
	m.plan = &p

	switch {
	case e.Type == run.FaultFired:
		f := plan.Fault{ID: e.Fault, Kind: e.Kind, Start: at, End: at}
		m.faults = append(m.faults, &fault{Fault: f})
		p.Faults = append(slices.Clip(p.Faults), f)
	case e.Type == run.PhaseStarted && e.Phase == "fault":
		p.Phases = []plan.Phase{{Name: "baseline", End: at}, {Name: "fault", Start: at, End: p.Load.Tool.TimeLimit}}
	}
}

// axisLength returns the time that the timeline and the charts cover at the time now.
func (m *Model) axisLength(now time.Duration) time.Duration {
	if !m.plan.Load.IsSteered() {
		return m.totalDuration
	}

	length := firstSteeredAxis
	for length < now {
		length *= 2
	}
	return min(length, m.totalDuration)
}
