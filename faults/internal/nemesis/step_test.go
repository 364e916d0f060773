package nemesis

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
)

// A startTimeMeter records when it first measured.
type startTimeMeter struct {
	fakeMeter
	firstMeasuredAt *time.Time
}

func (m *startTimeMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if m.firstMeasuredAt.IsZero() {
		*m.firstMeasuredAt = time.Now()
	}
	return m.fakeMeter.Measure(ctx, d)
}

func TestAFaultThatOutlastsALatencyTrialIsProbedOnlyAfterIt(t *testing.T) {
	const start, length = second, 4 * second
	for _, tt := range []struct{ minLength, wantDelay time.Duration }{{0, 0}, {length, 0}, {3 * second, 3 * second}} {
		synctest.Test(t, func(t *testing.T) {
			env, recorder := newFakeEnv(), &eventRecorder{}
			var firstMeasuredAt time.Time
			env.newMeter = func(string) fault.Meter {
				return &startTimeMeter{fakeMeter{env, fault.Site{Nodes: []string{"n1"}}}, &firstMeasuredAt}
			}
			injectedAt := time.Now().Add(start)
			n := New(t.Context(), env, clock.NewWithZero(clock.MonotonicNow()), 1, recorder.emit)
			quota := plan.Fault{ID: "f1", Kind: "cpu.quota", On: "n1", Start: start, End: start + length}
			if _, err := n.Prepare(t.Context(), []plan.Fault{quota}); err != nil {
				t.Fatal(err)
			}
			step := n.StartStep(t.Context(), &plan.Trials{MinLength: tt.minLength},
				plan.TrialStep{Start: start, Faults: []plan.Fault{quota}}, nil)
			if err := step.Err(); err != nil {
				t.Fatal(err)
			}
			if delay := firstMeasuredAt.Sub(injectedAt).Truncate(second); delay != tt.wantDelay {
				t.Errorf("in a trial of %v, the probe began after %v, want %v", tt.minLength, delay, tt.wantDelay)
			}
		})
	}
}

// A stuckInjection is a fault whose heal waits for a node that never becomes ready.
type stuckInjection struct{ fault.Injection }

func (stuckInjection) Heal(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestOnlyACancelledStepInFastModeStopsWaitingForItsHeal(t *testing.T) {
	const healTimeout = time.Minute
	for _, tt := range []struct {
		name        string
		hurry       bool
		cancelAfter time.Duration
		wantEnd     time.Duration
		wantErr     bool
	}{
		{"cancelled in fast mode", true, 10 * second, 10*second + cancelledHealTimeout, false},
		{"not cancelled", true, time.Hour, second + healTimeout, true},
		{"cancelled in an ordinary run", false, 10 * second, second + fault.DefaultHealTimeout, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			env, recorder := newFakeEnv(), &eventRecorder{}
			env.wrapInjection = func(i fault.Injection) fault.Injection { return stuckInjection{i} }
			began := time.Now()
			n := New(t.Context(), env, clock.NewWithZero(clock.MonotonicNow()), 1, recorder.emit)
			faults := []plan.Fault{{ID: "f1", Kind: "cpu.quota", On: "n1", End: second}}
			if _, err := n.Prepare(t.Context(), faults); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), tt.cancelAfter)
			defer cancel()
			trials := &plan.Trials{Hurry: tt.hurry, Heal: healTimeout}
			err := n.StartStep(ctx, trials, plan.TrialStep{Faults: faults}, nil).Err()
			if took := time.Since(began).Round(second); took != tt.wantEnd || (err != nil) != tt.wantErr {
				t.Errorf("%s: ended after %v with the error %v, want %v", tt.name, took, err, tt.wantEnd)
			}
		})
	}
}
