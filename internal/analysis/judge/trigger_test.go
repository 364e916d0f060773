package judge

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
)

func TestFaultPhaseStartsWhenFaultTriggerFires(t *testing.T) {
	st := newHealthyRun()
	fired := st.event(run.FaultFired)
	fired.T += s
	at := fired.T - ms
	st.events = append(st.events, run.Event{
		T: at, Type: run.TriggerFired, Fault: fired.Fault, Data: run.Pack(run.Trigger{At: at, Node: "n1"}),
	})
	res := mustJudge(t, st.files(t))
	baseline, _ := record.FindPhase(res.Phases, "baseline")
	fault, _ := record.FindPhase(res.Phases, "fault")
	if baseline.End != at || fault.Start != at || res.Faults[0].Trigger.At != at {
		t.Errorf("the baseline ends at %d and the fault phase starts at %d, want %d", baseline.End, fault.Start, at)
	}
}

func TestRunIsInconclusiveIfFaultTriggerNeverFires(t *testing.T) {
	st := newHealthyRun()
	id := st.event(run.FaultFired).Fault
	st.events = append(slices.DeleteFunc(st.events, func(e run.Event) bool { return e.Fault == id }), run.Event{
		T: 8 * s, Type: run.TriggerExpired, Fault: id, Text: "its trigger never fired",
		Data: run.Pack(run.Trigger{Similar: []string{"n1: fsync of db"}}),
	})
	res := mustJudge(t, st.files(t))
	if res.Verdict != run.Inconclusive || res.Reason != run.FaultNotFired || !strings.Contains(res.Why, "trigger") ||
		len(res.Faults[0].Trigger.Similar) != 1 {
		t.Errorf("%s (%s): %s; %+v", res.Verdict, res.Reason, res.Why, res.Faults[0].Trigger)
	}
}
