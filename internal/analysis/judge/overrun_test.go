package judge

import (
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
)

func TestRecoveryPhaseStartsLaterIfFaultOutlastsItsPlannedEnd(t *testing.T) {
	for _, tt := range []struct {
		name         string
		healed, want int64
		overran      bool
	}{
		{"healed on time", 8*s + 3*ms, 8 * s, false},
		{"healed late in a run that did not record the overrun", 9 * s, 8 * s, false},
		{"late", 9 * s, 9 * s, true},
		{"healed late but before the fault phase ends", 7 * s, 8 * s, true},
		{"healed after the load ended", 12*s + 500*ms, 12 * s, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st := newHealthyRun()
			e := st.event(run.FaultHealed)
			e.T, e.Data = tt.healed, run.Pack(run.HealData{Overran: tt.overran})
			phases := mustJudge(t, st.files(t)).Phases
			faults, _ := record.FindPhase(phases, "fault")
			recovery, _ := record.FindPhase(phases, "recovery")
			if faults.End != tt.want || recovery.Start != tt.want || recovery.End != 12*s {
				t.Errorf("fault ends at %d, recovery is %d to %d; want %d as the boundary",
					faults.End, recovery.Start, recovery.End, tt.want)
			}
			if got, want := recovery.Ops[loadmetrics.AllKinds].OK, (12*s-tt.want)/(20*ms); got != want {
				t.Errorf("recovery has %d operations, want %d", got, want)
			}
		})
	}
}

func TestSlightlyLateHealLeavesARecoveryOfOneSecondClassified(t *testing.T) {
	const due, late = 11 * s, 3 * ms
	st := newHealthyRun()
	st.plan.Phases[len(st.plan.Phases)-1].Start = time.Duration(due)
	for i, e := range st.events {
		if e.Phase == "recovery" {
			st.events[i].T = due
		}
	}
	healed := st.event(run.FaultHealed)
	healed.T, healed.Data = due+late, run.Pack(run.HealData{LateNS: late})

	got := mustJudge(t, st.files(t)).Recovery
	if got.Class != run.Recovered || got.Start != due+late || got.Time != 0 {
		t.Errorf("recovery = %+v, want recovered at once from %d", got, due+late)
	}
}
