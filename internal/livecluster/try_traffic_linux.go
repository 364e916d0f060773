package livecluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/internal/testbed"
)

// joinDelay is the pause before traffic counts. A node may ask to join, and be refused, just after it is ready.
const joinDelay = 300 * time.Millisecond

// watchTraffic calls sendLoad, and then shows whether the replicas have exchanged data. If they have not, that is an
// error after a write to a leader, and a warning otherwise.
func (t *trySession) watchTraffic(ctx context.Context, c *cluster.Cluster, sendLoad func() error) error {
	nodes := t.Plan.Target.Layout()
	if len(nodes.Replicas()) == len(nodes.Sets()) { // no replica has a peer
		return sendLoad()
	}

	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(joinDelay):
	}
	formation := testbed.WatchFormation(t.Plan, c)
	if err := sendLoad(); err != nil {
		return err
	}

	for _, set := range nodes.Sets() {
		if !t.hasWrittenTo(nodes.InSet(set).Names()) {
			continue
		}
		if err := formation.ConfirmContact(ctx, set); err != nil {
			t.addStep(Step{Kind: StepTraffic}, err)
			return err
		}
	}

	splits, isMeasured := formation.AwaitContact(ctx, t.Plan.Target, testbed.HeartbeatTimeout, testbed.AnySplit)
	if isMeasured && splits == nil {
		t.addStep(Step{Kind: StepTraffic, Interpretation: "the replicas exchange data"}, nil)
	}
	for _, s := range splits {
		seen := fmt.Sprintf("%s within %v", s, testbed.HeartbeatTimeout)
		t.addStep(Step{Kind: StepTraffic, Interpretation: seen}, nil)
		t.warnings = append(t.warnings, seen+"; if that holds for a whole run, a fault between them is inconclusive")
	}
	return context.Cause(ctx)
}

// hasWrittenTo reports whether one of the replicas has acknowledged a write.
func (t *trySession) hasWrittenTo(replicas []string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	return slices.ContainsFunc(t.steps, func(s Step) bool {
		return s.Kind == StepWrite && s.Error == "" && slices.Contains(replicas, s.Node)
	})
}
