package program

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
)

// The health check must follow Docker's schedule until it first passes, and again after a restart.
func TestFirstHealthCheckFollowsDockerSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		health := &plan.HealthSchedule{Interval: 5 * time.Second, Awaited: true}
		target := &Target{spec: plan.Program{Ready: plan.Question{Command: []string{}, Health: health}}}
		n := new(cluster.Node) // This node cannot run a command, so the test supplies the results.
		result := func(err error) {
			target.prober.stateOf(n, readyProbe).last = probeResult{finishedAt: time.Now(), err: err}
		}

		result(nil) // Simulate a check that passed against a temporary server.
		if err := target.Ready(t.Context(), n); !strings.Contains(fmt.Sprint(err), "first health check runs 5s after") {
			t.Fatalf("before the first interval: %v", err)
		}

		time.Sleep(5 * time.Second)
		failure := errors.New("no socket")
		result(failure)
		time.Sleep(4 * time.Second)
		if err := target.checkInitialHealth(t.Context(), n); err != failure {
			t.Fatalf("between two checks: %v, want the last result", err)
		}

		time.Sleep(time.Second)
		result(nil)
		if err := target.checkInitialHealth(t.Context(), n); err != nil {
			t.Fatalf("after a check has passed: %v", err)
		}

		clear(target.prober.states) // Simulate a restart.
		if err := target.checkInitialHealth(t.Context(), n); err != nil {
			t.Errorf("after a restart, the schedule applies again: %v", err)
		}
	})
}
