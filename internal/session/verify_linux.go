package session

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/target/httpload"
	"brownout/internal/testbed"
	"brownout/internal/workload"
)

var (
	_ recoveryVerifier = (*generatedLoad)(nil)
	_ onlineChecker    = (*generatedLoad)(nil)
)

func (g *generatedLoad) closeClients(ctx context.Context) error {
	return g.CloseClients(ctx, g.s.loadSpec())
}

func (g *generatedLoad) closeStatefulClients(ctx context.Context) bool {
	return g.workload.Actors != nil && g.Release(ctx, g.s.loadSpec(), unhealthyReadTimeout) == nil
}

func (g *generatedLoad) verify(
	ctx context.Context, timeout time.Duration, settled bool, record func(*storeFailure),
) error {
	if g.s.Plan.Load.Source().Keyed {
		return g.readBackAllKeys(ctx, timeout, settled, record)
	}
	// Read back first, because a probe could get the id of a lost request from the application, and hide the loss.
	if g.s.Plan.Load.HTTP.ReadsBack() {
		if err := g.readBackRequests(ctx, timeout, settled); err != nil {
			return err
		}
	}
	if !settled {
		return nil
	}
	return g.retryFailingRequests(ctx, record)
}

// readBackRequests reads back the requests of an HTTP load. It waits for missing effects only if the nodes are ready
// and have caught up (settled). Otherwise a node that is down may still hold them.
func (g *generatedLoad) readBackRequests(ctx context.Context, timeout time.Duration, settled bool) error {
	s := g.s
	var recovery time.Duration
	switch {
	case settled && s.Plan.Search != nil:
		recovery = s.Plan.Search.Recover
	case settled:
		recovery = max(recoveryTimeout(s.Plan), workload.RedeliveryTime)
	}
	wait := cluster.StartWait(s.events.Emit, "the read-backs")
	back, err := g.ReadBackRequests(ctx, s.loadSpec(), timeout, recovery, int(g.sent))
	wait.End()
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("read the requests back: %w", err)
	}
	s.events.Emit(run.Event{Type: run.FinalReads, Data: run.Pack(run.FinalReadsData{
		Keys: int64(back.Keys), UnreadKeys: int64(back.Unread), DurationNS: int64(back.Elapsed),
	})})
	return nil
}

// readBackAllKeys reads every written key. It records a failure if the nodes are ready and have caught up (settled),
// but the store serves no request.
func (g *generatedLoad) readBackAllKeys(
	ctx context.Context, timeout time.Duration, settled bool, record func(*storeFailure),
) error {
	s := g.s
	wait := cluster.StartWait(s.events.Emit, "the final reads")
	back, err := g.ReadBack(ctx, s.loadSpec(), nil, timeout)
	wait.End()
	if willReadAgain := settled && len(back.Missing) > 0; err == nil && !willReadAgain {
		err = g.compareReplicas(ctx, settled)
	}
	if err == nil {
		err = g.Release(ctx, s.loadSpec(), 0)
	}
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("final reads: %w", err)
	}
	ended := s.clock.Now()
	defer func() {
		s.events.Emit(run.Event{T: int64(ended), Type: run.FinalReads, Data: run.Pack(run.FinalReadsData{
			Keys: int64(back.Keys), UnreadKeys: int64(len(back.Missing)), DurationNS: int64(back.Elapsed),
		})})
	}()
	if !settled || ctx.Err() != nil {
		return err
	}

	// Nodes may report that they are ready but serve no request. Confirm that with a single client, since many
	// concurrent clients can overload a correct store.
	if len(back.Missing) > 0 {
		failed, err := g.confirmServing(ctx, s.loadSpec(), run.StageReads, g.workload.FinalRead(back.Missing[0]))
		if failed != nil || err != nil {
			record(failed)
			return err
		}

		// The store serves a single client, so use a single client to read the remaining keys.
		rest, err := g.ReadBack(ctx, s.loadSpec(), back.Missing, timeout)
		if err != nil {
			return fmt.Errorf("final reads: %w", err)
		}
		back.Missing = rest.Missing
		if err := g.compareReplicas(ctx, settled); err != nil {
			return err
		}
	}
	return g.retryFailingRequests(ctx, record)
}

// retryFailingRequests retries each kind of request that was failing at the end of the load, because one kind may need
// a backend that the others do not. No check reads after that, so it may write the load's keys.
func (g *generatedLoad) retryFailingRequests(ctx context.Context, record func(*storeFailure)) error {
	if !g.hadFailures {
		return nil
	}
	spec := g.s.loadSpec()
	failing, err := workload.FindFailingRequests(spec.Load, history.ReadOpenSpool(spec.SpoolPath))
	if err != nil {
		return fmt.Errorf("find the failing requests: %w", err)
	}

	if spec.Load.HTTP != nil {
		spec.Options[httpload.OptionProbe] = "true"
	}
	for i, request := range failing {
		failed, err := g.confirmServing(ctx, spec, run.StageWrites, g.workload.Probe(i, request.Kind, request.Key))
		if failed != nil {
			failed.OnlyNewKeys = request.IsNewKey
		}
		if failed != nil || err != nil {
			record(failed)
			return err
		}
	}
	return nil
}

// confirmServing retries one request with a single client, and returns a failure if the request never succeeds.
func (g *generatedLoad) confirmServing(
	ctx context.Context, spec workload.Spec, stage run.Stage, req history.Request,
) (*storeFailure, error) {
	s := g.s
	defer cluster.StartWait(s.events.Emit, fmt.Sprintf("the store to serve one %s", req.Kind)).End()
	refusal, err := g.Probe(ctx, spec, workload.Probe{Request: req, Timeout: s.servingTimeout()})
	if refusal == nil || refusal.Injected { // the verdict reports a fault that was not healed
		return nil, testbed.WrapStepError("probe the store", err)
	}
	f := &storeFailure{run.FailureData{Stage: stage}}
	why := strings.TrimPrefix(refusal.Error, string(req.Kind)+": ")
	f.RequestError = why
	f.addNode(cmp.Or(refusal.Node, s.firstServingNode()), fmt.Sprintf("serves no %s: %s", req.Kind, why))
	return f, nil
}
