package livecluster

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/target/jsonfield"
	"brownout/internal/target/program"
	"brownout/internal/testbed"
	"brownout/internal/testbed/replication"
)

// positionTimeout is how long "brownout try" waits for the replicas to apply its writes.
const positionTimeout = 8 * time.Second

// showPositions shows each replica's position after the writes, or the line that would declare it.
func (t *trySession) showPositions(ctx context.Context, c *cluster.Cluster) {
	if len(c.Nodes()) < 2 {
		return
	}
	if !t.Plan.Target.ReportsPositions() {
		t.addStep(Step{Kind: StepPosition, Interpretation: "replicas are not checked; " + t.suggestPosition()}, nil)
		return
	}

	statuses, results := awaitPositions(ctx, c)
	for i, status := range statuses {
		t.addStep(Step{Kind: StepPosition, Node: status.Node, Interpretation: describePosition(status, results[i])}, nil)
	}
}

// showChecks shows what a run of the scenario would have to check in order to pass.
func (t *trySession) showChecks(ctx context.Context, c *cluster.Cluster) error {
	ofReplicas, err := testbed.ListReplicaChecks(ctx, t.Plan, c, new(replication.Tracker), t.readableReplicas)
	if err != nil {
		return err
	}

	list := testbed.PlannedChecks(t.Plan, program.AllowsStaleReads(cmp.Or(t.Plan.Target.Program, &plan.Program{})))
	list.Checks = append(list.Checks, ofReplicas...)
	t.addStep(Step{Kind: StepChecks, Interpretation: cmp.Or(list.String(), "none on the store's data")}, nil)
	return nil
}

func hasPositionProblem(s cluster.Status) bool { return s.Replication.Problem != "" }

// awaitPositions polls the replicas until they have caught up, for at most positionTimeout.
func awaitPositions(ctx context.Context, c *cluster.Cluster) ([]cluster.Status, []replication.Result) {
	began := time.Now()
	catchUp := new(replication.Tracker).StartCatchUp(began, positionTimeout)
	isPending := func(r replication.Result) bool { return r.Pending && r.Details.Delay == 0 }
	for tick := time.Tick(probeReplyPollInterval); ; <-tick {
		statuses := c.Statuses(ctx)
		results := catchUp.Update(statuses, time.Now())
		mayChange := slices.ContainsFunc(results, isPending) || slices.ContainsFunc(statuses, hasPositionProblem)
		if !mayChange || time.Since(began) > positionTimeout || ctx.Err() != nil {
			return statuses, results
		}
	}
}

// describePosition returns a node's position in each of its shards, or why it has none.
func describePosition(status cluster.Status, result replication.Result) string {
	var positions []string
	for shard := range max(len(status.Shards), 1) {
		if position, isKnown := status.Shard(shard).Position(); isKnown {
			positions = append(positions, fmt.Sprint(position))
		}
	}

	text := strings.TrimSpace(strings.Join(positions, ", ") + " " + status.Replication.Unit)
	switch {
	case positions == nil:
		return cmp.Or(result.Why, "none")
	case status.Replication.Delay > 0:
		return text + ", delayed by " + quantity.Duration(status.Replication.Delay)
	case result.Outcome == run.ReplicaCatchingUp, result.Outcome == run.ReplicaStuck:
		return result.Why
	}
	return text
}

// positionField matches a numeric JSON field whose name suggests a position.
var positionField = regexp.MustCompile(`(?i)"(\w*(?:applied|position|offset|lsn)\w*)"\s*:\s*"?\d`)

// suggestPosition returns the line that would declare the replicas' position. It uses a field of the leader probe's
// response if one looks like a position.
func (t *trySession) suggestPosition() string {
	t.mu.Lock()
	defer t.mu.Unlock()

	endpoint := cmp.Or(t.Plan.Target.Program, &plan.Program{}).Leader.HTTP
	for _, step := range t.steps {
		match := positionField.FindStringSubmatch(step.RawOutput)
		if step.Kind != StepLeader || endpoint == "" || match == nil {
			continue
		}
		document, _ := jsonfield.Parse([]byte(step.RawOutput))
		if _, isTopLevel := document.Lookup(match[1]); isTopLevel {
			return fmt.Sprintf("add to target: position: {http: %q, field: %s}", endpoint, match[1])
		}
	}
	return run.DeclarePositionHint
}
