package nemesis

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestNodeContinuesDuringTheDelayOfAFaultsTrigger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		times := make(chan string, 2)
		record := func(what string) { times <- time.Since(began).String() + " " + what }
		env := &triggeringEnv{fakeEnv: newFakeEnv(), record: record}
		env.wrapInjection = func(i fault.Injection) fault.Injection {
			record("injected")
			return i
		}
		n := New(t.Context(), env, clock.StartNow(), 1, new(eventRecorder).emit)
		faults := []plan.Fault{{
			ID: "f1", Kind: "cpu.quota", On: "n1", End: second,
			When: &plan.Trigger{On: "n1", Op: "fsync", Delay: 200 * time.Millisecond, Within: time.Hour},
		}}
		if _, err := n.Prepare(t.Context(), faults); err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(second, func() { env.causeEvent("n1") })
		if err := n.Play(t.Context(), faults); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff([]string{"1s released n1", "1.2s injected"}, []string{<-times, <-times}); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})
}

func TestSlowInjectionDoesNotShortenATriggeredFaultInFastMode(t *testing.T) {
	for hurry, want := range map[bool]run.Bit{true: run.EffectVerified, false: run.EffectAbsent} {
		synctest.Test(t, func(t *testing.T) {
			env := &triggeringEnv{fakeEnv: newFakeEnv(), record: func(string) {}}
			env.wrapInjection = func(i fault.Injection) fault.Injection {
				// Inject holds the lock, and a mutex does not let the fake clock advance.
				env.mu.Unlock()
				defer env.mu.Lock()
				clock.Sleep(t.Context(), 900*time.Millisecond)
				return i
			}
			events := make(chan run.Event, 100)
			n := New(t.Context(), env, clock.StartNow(), 1, func(e run.Event) { events <- e })
			faults := []plan.Fault{{
				ID: "f1", Kind: "cpu.quota", On: "n1", End: second,
				When: &plan.Trigger{On: "n1", Op: "fsync", Within: time.Hour},
			}}
			if _, err := n.Prepare(t.Context(), faults); err != nil {
				t.Fatal(err)
			}
			time.AfterFunc(second, func() { env.causeEvent("n1") })
			step := n.StartStep(t.Context(), &plan.Trials{Hurry: hurry}, plan.TrialStep{Faults: faults}, nil)
			if err := step.Err(); err != nil {
				t.Fatal(err)
			}
			close(events)
			var last run.Event
			for e := range events {
				if e.Type == run.FaultMeasured {
					last = e
				}
			}
			if last.Bit != want {
				t.Errorf("fast mode %v: the effect is %q, want %q: %s", hurry, last.Bit, want, last.Text)
			}
		})
	}
}
