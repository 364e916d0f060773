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
			n := New(t.Context(), env, clock.StartNow(), 1, recorder.emit)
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
