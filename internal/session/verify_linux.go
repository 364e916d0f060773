package session

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/target/httpload"
	"brownout/internal/testbed"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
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
	if settled && g.wasDisrupted() {
		return g.retryFailingRequests(ctx, record)
	}
	return nil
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

// wasDisrupted reports whether operations failed in a run with faults or actions.
func (g *generatedLoad) wasDisrupted() bool {
	return g.hadFailures && len(g.s.Plan.Faults)+len(g.s.Plan.Actions) > 0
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
	if err == nil && len(back.Missing) == 0 {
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
	// Nodes may report that they are ready but serve no request. Confirm that with a single client, since many
	// concurrent clients can overload a correct store.
	var failed *storeFailure
	writes := slices.DeleteFunc(catalog.ProbeKinds(s.Plan.Load), history.Kind.IsRead)
	switch {
	case !settled || ctx.Err() != nil:
	case len(back.Missing) > 0:
		failed, err = g.confirmServing(ctx, s.loadSpec(), run.StageReads, g.workload.FinalRead(back.Missing[0]))
		record(failed)
		// the store serves a single client, so use a single client to read the remaining keys
		if failed == nil && err == nil {
			rest, err := g.ReadBack(ctx, s.loadSpec(), back.Missing, timeout)
			if err != nil {
				return fmt.Errorf("final reads: %w", err)
			}
			back.Missing = rest.Missing
			return g.compareReplicas(ctx, settled)
		}
	case g.wasDisrupted() && back.Keys > 0 && len(writes) > 0:
		// This test write may use one of the load's keys: no recorded read follows it, so it cannot affect the
		// consistency checks.
		failed, err = g.confirmServing(ctx, s.loadSpec(), run.StageWrites,
			g.workload.Probe(0, writes[0], catalog.FirstKey))
		record(failed)
	}
	return err
}

// retryFailingRequests retries each kind of request of an HTTP load that has stopped working. Each kind is retried
// separately, because one request may need a backend that the others do not.
func (g *generatedLoad) retryFailingRequests(ctx context.Context, record func(*storeFailure)) error {
	keys, err := findOperationsThatStoppedWorking(g.s.path(run.SpoolFile))
	if err != nil {
		return fmt.Errorf("find the failing requests: %w", err)
	}
	spec := g.s.loadSpec()
	spec.Options[httpload.OptionProbe] = "true"
	for i, name := range g.workload.Ops {
		key, stopped := keys[history.Kind(name)]
		if !stopped {
			continue
		}
		failed, err := g.confirmServing(ctx, spec, run.StageWrites, g.workload.Probe(i, history.Kind(name), key))
		if failed != nil || err != nil {
			record(failed)
			return err
		}
	}
	return nil
}

// findOperationsThatStoppedWorking finds the kinds of operation that have stopped working: they succeeded earlier in
// the run, but their last attempt did not. It maps each kind to the key of its last successful operation. spool is the
// path of the load's operation log.
func findOperationsThatStoppedWorking(spool string) (map[history.Kind]string, error) {
	worked := map[history.Kind]string{}
	stopped := map[history.Kind]string{}
	for op, err := range history.ReadOpenSpool(spool) {
		switch {
		case err != nil:
			return nil, err
		case op.Phase != "": // a read-back
		case op.Outcome == history.OK:
			worked[op.Kind] = op.Key
			delete(stopped, op.Kind)
		case worked[op.Kind] != "":
			stopped[op.Kind] = worked[op.Kind]
		}
	}
	return stopped, nil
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
