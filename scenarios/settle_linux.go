package scenarios

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/run"
)

// settle runs after the last heal: wait until the nodes agree, read every key
// once more, and close the history.
func (s *session) settle(ctx context.Context) error {
	within := readWithin
	kind, err := run.Unsettled, s.quiesce(ctx)
	if err == nil {
		kind, err = "", s.checkBoxes(ctx)
	}
	if err != nil && ctx.Err() == nil {
		s.events.emit(run.Event{Type: run.TestbedFailed, Kind: kind, Text: "the nodes did not settle after the run: " + err.Error()})
		within = readHasty
	}
	s.compareReplicas(ctx, err == nil)
	back, err := s.load.ReadBack(ctx, s.spec(), nil, within)
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("final reads: %w", err)
	}
	s.events.emit(run.Event{Type: run.FinalReads, Data: run.Pack(run.FinalReadsData{
		Keys: int64(back.Keys), Unread: int64(len(back.Missing)), Took: int64(back.Took),
	})})
	return context.Cause(ctx)
}

// quiesce waits until every node is ready and has applied as much as the
// others, so that the final reads see what a client would see for good.
func (s *session) quiesce(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, quiesceWithin, fmt.Errorf("not within %v", quiesceWithin))
	defer cancel()
	if err := s.cluster.WaitReady(ctx); err != nil {
		return err
	}
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	var last []cluster.Status // before ctx ended, which ends requests that are on
	for {
		st := s.cluster.Statuses(ctx)
		if agreed(st) {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = st
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("applied indexes still differ after %v: %s", quiesceWithin, applied(last))
		case <-tick.C:
		}
	}
}

func agreed(st []cluster.Status) bool {
	for shard := range cluster.Shards(st) {
		all := cluster.Shard(st, shard)
		for _, s := range all {
			if s.Err != nil || s.Applied != all[0].Applied {
				return false
			}
		}
	}
	return true
}

func applied(st []cluster.Status) string {
	var words []string
	shards := cluster.Shards(st)
	for shard := range shards {
		for _, s := range cluster.Shard(st, shard) {
			word := fmt.Sprintf("%s %d", s.Node, s.Applied)
			if s.Err != nil {
				word = s.Node + " does not answer"
			}
			if shards > 1 {
				word += fmt.Sprintf(" of shard %d", shard)
			}
			words = append(words, word)
		}
	}
	return strings.Join(words, ", ")
}

// led says who leads, shard by shard.
func led(leaders []string) string {
	if len(leaders) == 1 && leaders[0] == "" {
		return "none of which leads"
	}
	if len(leaders) == 1 {
		return "leader " + leaders[0]
	}
	return "leaders of its shards " + strings.Join(leaders, ", ")
}

// checkBoxes asks the init of every node for a sign of life. One that hangs
// hangs its node's disk too, which no plan asked for once all faults are healed.
func (s *session) checkBoxes(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, boxWithin, fmt.Errorf("no answer within %v", boxWithin))
	defer cancel()
	for _, n := range s.cluster.Nodes() {
		if _, err := n.DiskStats(ctx); err != nil && !errors.Is(err, errors.ErrUnsupported) {
			return fmt.Errorf("the box of %s hangs: %w", n.Name(), err)
		}
	}
	return nil
}
