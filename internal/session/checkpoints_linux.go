package session

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/run"
)

const (
	checkWithin = time.Second           // for nodes under load to show that they are well
	checkEvery  = 20 * time.Millisecond // between two questions to them
	backWithin  = 8 * time.Second       // of further load for those that are not
)

// errNotBack ends a run whose nodes were not well at a checkpoint.
var errNotBack = errors.New("the nodes had not recovered at a checkpoint")

// passCheckpoints looks at the nodes at each of [Options.Checkpoints]. If they are not well, it calls
// off the faults to come, which might cure or excuse that, and ends the run after some more load.
func (s *session) passCheckpoints(ctx context.Context, callOff func()) error {
	for _, at := range s.Checkpoints {
		if !s.line.Wait(ctx, func() time.Duration { return s.line.At(at) }) {
			return nil
		}
		if s.nemesis.Acting() || s.cluster.Reconcile(ctx) != nil { // a node may be down on purpose
			continue
		}
		var differ bool
		var compared sync.WaitGroup
		compared.Go(func() { differ = s.compareUnderLoad(ctx) })
		last, back := s.awaitBack(ctx, checkWithin)
		compared.Wait()
		switch {
		case differ:
			return errViolated
		case !back && ctx.Err() == nil:
			s.events.Emit(run.Event{T: int64(s.line.At(at)), Type: run.NodesNotBack, Text: "applied: " + applied(last)})
			callOff()
			s.awaitBack(ctx, backWithin)
			return errNotBack
		}
	}
	return nil
}

// awaitBack reports whether the nodes go on within a time, with what they said last.
func (s *session) awaitBack(ctx context.Context, within time.Duration) (last []cluster.Status, back bool) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	first := s.cluster.Statuses(ctx)
	for last = first; !wentOn(first, last, s.Plan.Load.Source().Keyed); {
		<-tick.C
		now := s.cluster.Statuses(ctx)
		if ctx.Err() != nil {
			return last, false
		}
		last = now
	}
	return last, true
}

// wentOn reports whether all nodes are ready now, and have applied as much as any of their replica set had before, or
// more if the load is known to write. Of a target that reports no index, being ready is enough.
func wentOn(before, now []cluster.Status, writes bool) bool {
	most := map[string]uint64{} // by set
	for _, st := range before {
		most[st.Set] = max(most[st.Set], st.Applied)
	}
	writes = writes && len(most) == 1 // the load may not reach every set
	return !slices.ContainsFunc(now, func(st cluster.Status) bool {
		behind := st.Applied < most[st.Set] || writes && st.Applied > 0 && st.Applied == most[st.Set]
		return !st.Ready || behind && !st.Absent
	})
}
