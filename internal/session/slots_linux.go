package session

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// recordRedisSlots stores the slot ranges of a Redis Cluster in the run's plan, if they differ from those that the
// scenario assumed. It fails if the scenario's node selectors or expectations were resolved with the wrong ranges.
func (s *session) recordRedisSlots() error {
	t, ok := s.target.(interface{ Slots() plan.Slots })
	p := *s.Plan
	if !ok || slices.Equal(t.Slots(), p.Target.Slots) || (len(t.Slots()) <= 1 && p.Target.Shards() == 1) {
		return nil
	}
	p.Target.Slots = t.Slots()
	fewer := p.Target.Shards() < s.Plan.Target.Shards()
	wrongRanges := bytes.Contains(s.Source, []byte(" of key ")) ||
		(fewer && bytes.Contains(s.Source, []byte(" of shard ")))
	if !wrongRanges {
		return run.WriteFileDurably(s.path(run.PlanFile), plan.Encode(&p))
	}
	err := fmt.Errorf("the Redis Cluster has other slot ranges than the scenario's selectors assume; "+
		"write target.shards: %v", t.Slots())
	if t.Slots() == nil {
		err = errors.New("the scenario selects shards, but the nodes are no Redis Cluster; add --cluster-enabled yes")
	}
	s.events.Emit(run.Event{Type: run.StepFailed, Kind: "shards", Text: err.Error()})
	s.stepFailed = true
	return err
}
