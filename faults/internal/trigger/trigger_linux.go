// Package trigger watches nodes for the events that faults and actions wait for: file operations, log lines and
// function calls.
package trigger

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// Triggers arms triggers on the nodes of one cluster. It is safe for concurrent use.
type Triggers struct {
	cluster  *cluster.Cluster
	programs *fault.NodePrograms
}

// New returns a Triggers for the nodes of a bench.
func New(b *fault.Bench) *Triggers { return &Triggers{cluster: b.Cluster, programs: &b.Programs} }

// PrepareTrigger returns an error if a trigger cannot work on this host or cluster. For a function trigger, it also
// reads the symbols of the nodes' programs.
func (ts *Triggers) PrepareTrigger(t *plan.Trigger) error {
	if t.Function != "" {
		return ts.prepareFunctions()
	}
	if t.OnFile() && !ts.cluster.Boxes()[0].WatchesFiles() {
		return &fault.Unsupported{
			What: "a trigger on a file", Why: "the nodes' data are not on slowfs",
			Cure: "remove the providers ext4, io.max and blkio.throttle, and target.disk",
		}
	}
	return nil
}

// Arm watches a node for the event of a fault's trigger, and calls fire at most once, with a description of the event.
func (ts *Triggers) Arm(ctx context.Context, f plan.Fault, node string, fire func(string)) (fault.ArmedTrigger, error) {
	n, ok := ts.cluster.Node(node)
	switch {
	case !ok:
		return nil, fmt.Errorf("%s is not a node", node)
	case f.When.Log != "":
		return armLogTrigger(n, f.When, fire)
	case f.When.Function != "":
		return ts.armFunctionTrigger(n, f, fire)
	}
	return armFileTrigger(ctx, n, f.When, fire)
}

// sortByScore sorts events by their score, highest first.
func sortByScore[T any](events []T, score func(T) float64) {
	slices.SortStableFunc(events, func(a, b T) int { return cmp.Compare(score(b), score(a)) })
}

// describeTooFew describes an event that occurred fewer times than a trigger requires. It returns nil if the event
// never occurred.
func describeTooFew(seen, nth int) []string {
	if seen == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the event itself, %s (nth: %d)", quantity.Plural(seen, "time"), nth)}
}
