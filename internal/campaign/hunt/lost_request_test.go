package hunt

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

func TestLostRequestIsBlamedOnThePlanNearItsAcknowledgement(t *testing.T) {
	var plans []Plan
	for _, kind := range []string{"net.delay", "process.kill", "process.pause"} {
		plans = append(plans, Plan{Faults: []search.Fault{{Kind: kind, For: time.Second}}})
	}
	s := NewSession(search.Case{}, plans)
	kill := s.planStarts[1]
	for at, want := range map[time.Duration]string{
		0: "process.pause", kill - 2*time.Second: "net.delay", kill - time.Millisecond: "process.kill",
		kill + time.Millisecond: "process.kill", s.planStarts[2]: "process.pause",
	} {
		res := run.Result{Load: run.Load{ReadsBack: true}}
		res.Durability.Losses = []run.Loss{{Last: int64(at)}}
		cases := s.suspectsOfLoss(nil, s.OutcomeOf(res, nil).LostUntil)
		if got := cases[1].Faults[0].Kind; got != want { // the first case is the load alone
			t.Errorf("lost at %v: the first suspect is %s, want %s", at, got, want)
		}
		if diff := cmp.Diff(s.Faults, cases[len(cases)-1].Faults); diff != "" {
			t.Errorf("lost at %v: the last suspect is not the whole session:\n%s", at, diff)
		}
	}
}
