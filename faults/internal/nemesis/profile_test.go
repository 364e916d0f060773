package nemesis

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func diskDelayWithProfile(p plan.Profile) plan.Fault {
	return plan.Fault{
		ID: "f1", Kind: "disk.delay", On: "n1", Start: 2 * second, End: 10 * second,
		Profile: &p, Params: plan.Params{"add_ns": int64(20e6), "op": "fsync"},
	}
}

// The severity must follow the profile, and the fault must be measured at its peak severity.
func TestFaultSeverityFollowsItsSchedule(t *testing.T) {
	for _, tt := range []struct {
		name    string
		profile plan.Profile
		actions []string
		events  []string
	}{
		{
			"steps",
			plan.Profile{Step: 4, Every: second},
			[]string{"baseline n1", "inject n1", "set n1 10ms", "set n1 15ms", "set n1 20ms", "heal n1"},
			[]string{"2s fired n1", "3s changed", "4s changed", "5s changed", "6.03s measured early yes", "9.99s measured yes", "10s healed", "10s verified yes"},
		},
		{
			"flapping",
			plan.Profile{Flap: 4 * second, Duty: 0.5},
			[]string{"baseline n1", "inject n1", "heal n1", "inject n1", "heal n1"},
			[]string{"2s fired n1", "3.06s measured early yes", "4s changed", "6s changed", "8s changed", "9.99s measured yes", "10s healed", "10s verified yes"},
		},
		{
			"a trace that begins healthy",
			plan.Profile{Trace: []plan.Point{{At: second, Severity: 0.5}, {At: 3 * second, Severity: 0}}},
			[]string{"baseline n1", "inject n1", "heal n1"},
			[]string{"2s fired n1", "3s changed", "4.03s measured early yes", "5s changed", "9.99s measured yes", "10s healed", "10s verified yes"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFakeEnv()
				recorder, err := runFaults(t, s, t.Context(), diskDelayWithProfile(tt.profile))
				if err != nil {
					t.Error(err)
				}
				assertEqual(t, "actions", s.log, tt.actions)
				assertEqual(t, "events", recorder.summaries(""), tt.events)
			})
		})
	}
}

// A neverHealedMeter reports that its fault stays active, even in off periods.
type neverHealedMeter struct{ *fakeMeter }

func (m neverHealedMeter) Healed(context.Context) (fault.Reading, fault.Answer, error) {
	return fault.Reading{}, fault.Answer{Why: "slow as ever"}, nil
}

// A flapping fault must not be verified if it stays active while it should be off.
func TestFlappingFaultIsNotVerifiedIfItNeverSwitchesOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnv()
		s.newMeter = func(string) fault.Meter { return neverHealedMeter{&fakeMeter{s, fault.Site{Nodes: []string{"n1"}}}} }
		recorder, _ := runFaults(t, s, t.Context(), diskDelayWithProfile(plan.Profile{Flap: 2 * second, Duty: 0.5}))
		words := recorder.summaries("")
		if !slices.Contains(words, "9.99s measured no") ||
			!strings.Contains(recorder.lastText(run.FaultMeasured), "still active in 4 of 4 off periods") {
			t.Errorf("events = %q, %q", words, recorder.lastText(run.FaultMeasured))
		}
	})
}

// A lateSamplingMeter takes its sample after its context has ended, as the meters of clock faults do.
type lateSamplingMeter struct{ *fakeMeter }

func (m lateSamplingMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	<-ctx.Done()
	clock.Sleep(context.WithoutCancel(ctx), meterGracePeriod)
	return fault.Reading{}, fault.Answer{Yes: m.faultIsActive(), Why: "looked last"}, nil
}

// A meter that samples at the very end of a measurement must still see the flapping fault switched on.
func TestFlappingFaultIsMeasuredWhileSwitchedOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnv()
		s.newMeter = func(string) fault.Meter { return lateSamplingMeter{&fakeMeter{s, fault.Site{Nodes: []string{"n1"}}}} }
		recorder, _ := runFaults(t, s, t.Context(), diskDelayWithProfile(plan.Profile{Flap: second, Duty: 0.5}))
		if words := recorder.summaries(""); !slices.Contains(words, "9.99s measured yes") {
			t.Errorf("events = %q, %q", words, recorder.lastText(run.FaultMeasured))
		}
	})
}

func TestInterruptHealsAFaultWithVaryingSeverity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnv()
		ctx, cancel := context.WithTimeout(t.Context(), 3*second+second/2)
		defer cancel()
		_, _ = runFaults(t, s, ctx, diskDelayWithProfile(plan.Profile{Step: 4, Every: second}))
		assertEqual(t, "actions", s.log, []string{"baseline n1", "inject n1", "set n1 10ms", "heal n1"})
	})
}

func TestFailedSeverityChangeIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnv()
		synctest.Wait()
		f := diskDelayWithProfile(plan.Profile{Flap: 2 * second, Duty: 0.5})
		go func() {
			clock.Sleep(t.Context(), 3*second+second/2) // an off period of the profile
			s.mu.Lock()
			defer s.mu.Unlock()
			s.injectErr = context.DeadlineExceeded
		}()
		recorder, _ := runFaults(t, s, t.Context(), f)
		if text := recorder.lastText(run.FaultFailed); !strings.Contains(text, "its profile stopped: severity 100%") {
			t.Errorf("failed event = %q", text)
		}
	})
}
