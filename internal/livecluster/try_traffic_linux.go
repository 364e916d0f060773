package livecluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/internal/analysis/traffic"
	"brownout/internal/testbed"
)

const (
	// joinDelay is the pause before traffic counts. A node may ask to join, and be refused, just after it is ready.
	joinDelay = 300 * time.Millisecond
	// replicationTimeout is how long a leader may take to send anything to its replicas after a write.
	replicationTimeout = 10 * time.Second
	// heartbeatTimeout is how long to wait for traffic between replicas that may have nothing to exchange.
	heartbeatTimeout    = 2 * time.Second
	trafficPollInterval = 20 * time.Millisecond
)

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
	meter := testbed.StartTrafficMeter(c)
	if err := sendLoad(); err != nil {
		return err
	}

	began := time.Now()
	for tick := time.Tick(trafficPollInterval); ctx.Err() == nil; <-tick {
		data, ok := meter.Read()
		if !ok {
			return nil
		}
		splits := traffic.Graph{Target: t.Plan.Target, Nodes: nodes, TrafficData: data}.Splits()
		if len(splits) == 0 {
			t.addStep(Step{Kind: StepTraffic, Interpretation: "the replicas exchange data"}, nil)
			return nil
		}

		broken := slices.IndexFunc(splits, t.missesWrite)
		if broken >= 0 && time.Since(began) > replicationTimeout {
			err := fmt.Errorf("%s within %v of a write, so they formed no cluster", splits[broken], replicationTimeout)
			t.addStep(Step{Kind: StepTraffic}, err)
			return err
		}
		if broken < 0 && time.Since(began) > heartbeatTimeout {
			t.warnOfSplits(splits)
			return nil
		}
	}
	return context.Cause(ctx)
}

// missesWrite reports whether the split replica set has a leader and has acknowledged a write, which all of its
// replicas should have received.
func (t *trySession) missesWrite(split traffic.Split) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	replicas := slices.Concat(split.Parts...)
	return split.HasLeader && slices.ContainsFunc(t.steps, func(s Step) bool {
		return s.Kind == StepWrite && s.Error == "" && slices.Contains(replicas, s.Node)
	})
}

func (t *trySession) warnOfSplits(splits []traffic.Split) {
	for _, s := range splits {
		seen := fmt.Sprintf("%s within %v", s, heartbeatTimeout)
		t.addStep(Step{Kind: StepTraffic, Interpretation: seen}, nil)
		t.warnings = append(t.warnings, seen+"; if that holds for a whole run, a fault between them is inconclusive")
	}
}
