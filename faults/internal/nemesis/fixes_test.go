package nemesis

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A fixableEnv is a fakeEnv that also applies fixes.
type fixableEnv struct {
	*fakeEnv
	appliedFixes []string
}

func (e *fixableEnv) MissingFix(plan.Fix) error { return nil }

func (e *fixableEnv) ApplyFix(_ context.Context, f plan.Fix, nodes []string) (fault.VerifyFunc, error) {
	e.appliedFixes = append(e.appliedFixes, f.Kind+" "+strings.Join(nodes, " "))
	e.setLeader("n2", 9)
	return func(ctx context.Context) (fault.Reading, fault.Answer, error) {
		return fault.Reading{}, fault.Answer{Yes: e.Statuses(ctx)[1].Role == "leader"}, nil
	}, nil
}

// A raisableMeter is a fakeMeter that also verifies a raised limit, and records the new value.
type raisableMeter struct {
	*fakeMeter
	raisedLimit fault.Dose
}

func (m *raisableMeter) Raised(_ context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.raisedLimit = d
	return fault.AnswerYes(d, "more gets through")
}

// The fixes raise a limit, move the leader and heal a fault early.
func TestMitigationsAreAppliedWhileAFaultIsActive(t *testing.T) {
	synctest.Test(t, checkFixesOfAnActiveFault)
}

func checkFixesOfAnActiveFault(t *testing.T) {
	o := &fixableEnv{fakeEnv: newFakeEnv()}
	leader := ""
	for _, st := range o.statuses {
		if st.Role == "leader" {
			leader = st.Node
		}
	}
	g := &raisableMeter{fakeMeter: &fakeMeter{o.fakeEnv, fault.Site{Nodes: []string{leader}}}}
	o.newMeter = func(string) fault.Meter { return g }
	recorder := &eventRecorder{}
	n := New(t.Context(), o, clock.StartNow(), 1, recorder.emit)
	const ms = time.Millisecond
	faults := []plan.Fault{{ID: "f1", Kind: "cpu.quota", On: leader, Start: 850 * ms, End: 1600 * ms, Params: plan.Params{"of_demand": 50.0, "period_ns": int64(1e8)}}}
	done := make(chan struct{})
	go func() {
		defer close(done)
		n.PlayFixes(t.Context(), []plan.Fix{
			{ID: "fix2", Kind: "leader.move", At: 1200 * ms, On: "leader"},
			{ID: "fix1", Kind: "limit.raise", At: 1050 * ms, Fault: "f1", Params: plan.Params{"percent": 200.0}},
			{ID: "fix3", Kind: "fault.heal", At: 1300 * ms, Fault: "f1"},
			{ID: "fix4", Kind: "fault.heal", At: 1310 * ms, Fault: "f1"},
		})
	}()
	if err := n.Play(t.Context(), faults); err != nil {
		t.Error(err)
	}
	<-done
	if g.raisedLimit.Float("percent") != 200 || g.raisedLimit.Has("of_demand") || !g.raisedLimit.Has("period_ns") {
		t.Errorf("the limit became %v, want 200 %% in place of the share of the demand", g.raisedLimit)
	}
	if want := []string{"leader.move " + leader}; !slices.Equal(o.appliedFixes, want) {
		t.Errorf("fixed %q, want %q", o.appliedFixes, want)
	}
	verdicts := map[string]run.Bit{}
	var healed, bit string
	for _, e := range recorder.events {
		switch e.Type {
		case run.FixMeasured:
			verdicts[e.Fix] = e.Bit
		case run.FaultHealed:
			if healed = "late"; e.T < int64(1500*ms) {
				healed = "early"
			}
		case run.FaultMeasured:
			bit = string(e.Bit)
		}
	}
	for fix, want := range map[string]run.Bit{"fix1": run.EffectVerified, "fix2": run.EffectVerified, "fix3": run.EffectVerified, "fix4": run.EffectAbsent} {
		if verdicts[fix] != want {
			t.Errorf("%s took hold: %q, want %q", fix, verdicts[fix], want)
		}
	}
	if healed != "early" || bit != "yes" {
		t.Errorf("the fault was healed %q and bit %q, want early and yes: by what was seen before the fixes",
			healed, bit)
	}
	for name, forced := range o.activeCount {
		if forced != 0 {
			t.Errorf("%s: %d faults in force afterwards", name, forced)
		}
	}
}

// A stalledMeter takes its last reading late, and finds no fault if a fix has been applied by then.
type stalledMeter struct {
	*fakeMeter
	env *fixableEnv
}

func (m stalledMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	<-ctx.Done()
	time.Sleep(200 * time.Millisecond)
	return fault.Reading{Values: map[string]any{"n": 1}}, fault.Answer{Yes: m.env.appliedFixes == nil}, nil
}

func TestFixWaitsForTheLastReadingOfAStalledNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := &fixableEnv{fakeEnv: newFakeEnv()}
		env.newMeter = func(string) fault.Meter {
			return stalledMeter{&fakeMeter{env.fakeEnv, fault.Site{Nodes: []string{"n1"}}}, env}
		}
		recorder := &eventRecorder{}
		n := New(t.Context(), env, clock.StartNow(), 1, recorder.emit)

		go n.PlayFixes(t.Context(), []plan.Fix{{ID: "fix1", Kind: "collector.set", At: 3 * time.Second, On: "n1"}})
		quota := plan.Fault{ID: "f1", Kind: "cpu.quota", On: "n1", Start: time.Second, End: 5 * time.Second}
		quota.Params = plan.Params{"percent": 50.0, "period_ns": int64(1e8)}
		if err := n.Play(t.Context(), []plan.Fault{quota}); err != nil {
			t.Fatal(err)
		}

		var last run.Bit
		for _, e := range recorder.events {
			if e.Type == run.FaultMeasured {
				last = e.Bit
			}
		}
		if last != run.EffectVerified || env.appliedFixes == nil {
			t.Errorf("the fault's effect is %q after the fixes %q", last, env.appliedFixes)
		}
	})
}
