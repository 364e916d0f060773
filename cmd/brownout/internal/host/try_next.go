package host

import (
	"fmt"
	"io"
	"slices"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/livecluster"
	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// printNextSteps names the commands that test a replicated key-value store, once its file has passed "brownout try".
// overrides are those that the user gave.
func printNextSteps(w io.Writer, file string, overrides []string, p *plan.Plan, tried livecluster.TryResult) {
	if !tried.CanSelectLeader || !p.HasOwnKeyValueCluster() {
		return
	}

	var minute, leader, rate []string
	if !p.NeedsFailover {
		minute = []string{"timeline=raft-minute"}
	}
	if !p.Target.Layout().HasLeader() { // Without a timeline that selects it, nothing says that there is a leader.
		leader = []string{"target.leaders=one"}
	}
	if tried.SuggestedRate > 0 {
		rate = []string{"workload.load.rate=" + quantity.PerSecond(tried.SuggestedRate)}
	}

	fmt.Fprintln(w, "\nNext")
	for _, step := range []struct {
		purpose, command string
		overrides        []string
	}{
		{"five faults on the leader, in 40 s", "demo", slices.Concat(overrides, rate)},
		{"one minute of failovers, for every commit", "run", slices.Concat(minute, overrides, rate)},
		{"search for bugs", "hunt", slices.Concat(leader, overrides, rate)},
		{"find how much of each fault the store tolerates", "profile", slices.Concat(leader, overrides)},
	} {
		args := []string{step.command, file}
		for _, override := range step.overrides {
			args = append(args, "--set", override)
		}
		fmt.Fprintf(w, "  %s:\n    %s\n", step.purpose, console.SudoCommandLine(args...))
	}
}
