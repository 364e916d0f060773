package nemesis

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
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
		n := New(t.Context(), env, clock.NewWithZero(clock.MonotonicNow()), 1, new(eventRecorder).emit)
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
