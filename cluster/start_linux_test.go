package cluster

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// An electingTarget is ready at once, but leads only after a number of status queries.
type electingTarget struct {
	shellTarget
	queriesLeft *atomic.Int64
}

func (e electingTarget) Status(context.Context, *Node) (Status, error) {
	if e.queriesLeft.Add(-1) > 0 {
		return Status{Ready: true, RoleOnly: true, Role: RoleFollower}, nil
	}
	return Status{Ready: true, RoleOnly: true, Role: RoleLeader}, nil
}

func TestLiveGroupWaitsForALeaderOnlyAtItsFirstStart(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	var queriesLeft atomic.Int64
	queriesLeft.Store(50)
	sleeper := shellTarget{mainScript: "exec sleep 1000"}

	cfg, _ := testConfig(t, 0, nil)
	cfg.Groups = []Group{
		{Name: "first", Count: 1, Serves: true, Target: electingTarget{sleeper, &queriesLeft}},
		{Name: "rest", Count: 1, Serves: true, Target: sleeper, After: []After{{Group: "first", Until: plan.UntilLeader}}},
	}
	hadLeader := make(chan bool, 2) // for each start of n2
	cfg.Emit = func(e run.Event) {
		if e.Type == run.NodeStarted && e.Node == "n2" {
			hadLeader <- queriesLeft.Load() <= 0
		}
	}
	n2 := startCluster(t, cfg).Nodes()[1]

	queriesLeft.Store(1e9)
	must(t, n2.Kill(t.Context(), syscall.SIGKILL))
	must(t, n2.Start(t.Context()))
	if got := []bool{<-hadLeader, <-hadLeader}; !slices.Equal(got, []bool{true, false}) {
		t.Errorf("n1 led at the starts of n2: %v, want only at the first", got)
	}

	_, _, err := SaveDisks(t.Context(), cfg, cfg.Groups)
	if err == nil || !strings.Contains(err.Error(), "n2 waits for a leader") {
		t.Errorf("SaveDisks: %v, want a refusal", err)
	}
}
