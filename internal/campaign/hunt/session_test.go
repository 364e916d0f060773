package hunt

import (
	"testing"
	"time"

	"brownout/internal/campaign/search"
)

func TestRecoveryTimeoutDeterminesGapBetweenFaultPlans(t *testing.T) {
	c := search.Case{Load: builtinLoad, Expect: keyValueExpect, Recover: 15 * time.Second}
	if limits := c.Limits(); limits.Recover != c.Recover || limits.MaxStall <= c.Recover+maxFaultLength {
		t.Errorf("limits = %+v, want a recovery timeout of %v, and a stall that outlasts a plan", limits, c.Recover)
	}
	plan := Plan{Faults: []search.Fault{{For: time.Second}}}
	s := NewSession(c, []Plan{plan, plan})
	if got := s.Trials(s.planStarts).Recover; got != c.Recover || s.planStarts[1] <= warmupTime+time.Second+got ||
		s.lastPlans(1).Recover != got {
		t.Errorf("the recovery timeout is %v, and the next plan starts at %v: %+v", got, s.planStarts[1],
			s.lastPlans(1))
	}
}
