package session

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/run/nodelog"
	"brownout/internal/testbed"
)

// A storeFailure describes a store that did not start or did not recover. Package judge decides later whether the store
// is at fault.
type storeFailure struct{ run.FailureData }

// addNode records the state of a node, unless a state is already recorded for that node.
func (f *storeFailure) addNode(node, state string) {
	if !slices.ContainsFunc(f.Nodes, func(n run.FailedNode) bool { return n.Node == node }) {
		f.Nodes = append(f.Nodes, run.FailedNode{Node: node, State: run.FirstLine(state)})
	}
}

// formatErrorLine formats an error on one line. If the error includes a probe's output, the last line of that output is
// appended.
func formatErrorLine(err error) string {
	summary := run.FirstLine(run.ErrorSummary(err))
	if output := run.QuotedLines(err, run.ExcerptFromOutput); len(output) > 0 {
		return summary + "; its output ends: " + output[len(output)-1]
	}
	return summary
}

// isStoreError reports whether an error means only that nodes of the store are not ready. Auxiliary nodes, such as a
// cache that brownout provides, count as part of the testbed and not of the store.
func isStoreError(err error) bool {
	e, ok := errors.AsType[*cluster.NotReadyError](err)
	return ok && !e.Auxiliary && cluster.OnlyNotReady(err)
}

// startCluster brings the cluster up, and records a failure if the store never becomes ready.
func (s *session) startCluster(ctx context.Context, cfg cluster.Config) error {
	endMeasurement, err := s.measureStarvation(ctx)
	if err != nil {
		return err
	}
	defer endMeasurement(nil)
	s.cluster, err = cluster.Up(ctx, cfg)
	err = testbed.ExplainDisagreement(s.Plan.Target, err)
	// Do not blame the store if its replies have never matched the readiness probe, since the probe itself may be
	// wrong. This doubt applies only to the first start: later, the probe is known to work.
	if e, _ := errors.AsType[*cluster.NotReadyError](err); isStoreError(err) && !e.Unmatched && ctx.Err() == nil {
		f := &storeFailure{run.FailureData{Stage: run.StageStart}}
		if e.Node != "" {
			f.addNode(e.Node, strings.TrimPrefix(formatErrorLine(e), e.Node+" "))
		} else if e.Group != nil && e.Group.Rivals() != nil {
			f.addLeaderDisagreement(*e.Group)
		} else {
			f.addNode(s.firstServingNode(), "runs, but "+formatErrorLine(e))
		}
		endMeasurement(&f.FailureData)
		s.recordFailure(f)
	} else if e, ok := testbed.StepFailureEvent(s.Plan.Target, err); ok && ctx.Err() == nil {
		s.events.Emit(e)
		s.stepFailed = true
	}
	return err
}

// firstServingNode returns the first serving node, to which a failure of the store as a whole is attributed.
func (s *session) firstServingNode() string {
	return s.Plan.Target.Layout().Replicas()[0].Name
}

// markLogsBeforeFaults records the end offsets of the nodes' logs just before each fault, until ctx ends.
func (s *session) markLogsBeforeFaults(ctx context.Context) {
	const early = 50 * time.Millisecond
	byStart := func(a, b plan.Fault) int { return cmp.Compare(a.Start, b.Start) }
	for _, f := range slices.SortedFunc(slices.Values(s.Plan.Faults), byStart) {
		if !s.timeline.Wait(ctx, func() time.Duration { return s.timeline.At(f.Start) - early }) {
			return
		}
		s.markLogsNow()
	}
}

// markLogsNow records the current end offset of each node's log.
func (s *session) markLogsNow() {
	if s.logOffsets == nil {
		s.logOffsets = map[string][]nodelog.Position{}
	}
	for _, n := range s.cluster.Nodes() {
		s.logOffsets[n.Name()] = append(s.logOffsets[n.Name()], nodelog.NewLog(os.DirFS(s.Dir), n.Name()).End())
	}
}

// recordFailure adds excerpts of the nodes' logs to f and emits the event. Nodes that logged an error are listed first.
func (s *session) recordFailure(f *storeFailure) {
	var withError, withoutError []run.FailedNode
	for _, n := range f.Nodes {
		n = nodelog.NewLog(os.DirFS(s.Dir), n.Node).Failed(n.Node, n.State, s.logOffsets[n.Node])
		if n.FirstError != "" {
			withError = append(withError, n)
		} else {
			withoutError = append(withoutError, n)
		}
	}
	f.Nodes = append(withError, withoutError...)
	first := f.Nodes[0]
	text := first.Node + " " + first.State
	if rivals := run.CompetingLeaders(f.Nodes); rivals != nil {
		text = run.DescribeCompetingLeaders(rivals)
	}
	s.events.Emit(run.Event{Type: run.StoreFailed, Node: first.Node, Text: text, Data: run.Pack(f.FailureData)})
}

// newNotReadyFailure returns a failure that lists the nodes that are not ready or do not agree on a leader. It returns
// nil if there are no such nodes.
func newNotReadyFailure(st []cluster.Status) *storeFailure {
	f := &storeFailure{run.FailureData{Stage: run.StageReady}}
	for _, s := range st {
		switch {
		case errors.Is(s.Err, cluster.ErrNotRunning):
			f.addNode(s.Node, "is not running")
		case s.Err != nil:
			f.addNode(s.Node, "is not ready: "+formatErrorLine(s.Err))
		case !s.Ready:
			f.addNode(s.Node, "is not ready")
		}
	}
	if f.Nodes != nil {
		return f
	}
	g, found := cluster.Disagreement(st)
	if !found {
		return nil
	}
	f.addLeaderDisagreement(g)
	return f
}

// addLeaderDisagreement adds the nodes of g that claim to be its leader at the same time. If there are no competing
// leaders, it adds every node of the group, because the nodes agree on no leader.
func (f *storeFailure) addLeaderDisagreement(g cluster.ReplicaGroup) {
	rivals := g.Rivals()
	for _, s := range g.Statuses {
		if rivals == nil {
			f.addNode(s.Node, "agrees on no leader with the others"+g.In()+": "+g.Views())
		} else if slices.Contains(rivals, s.Node) {
			f.addNode(s.Node, run.ClaimsLeadership)
		}
	}
}
