package workload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"brownout/internal/history"
)

// A Probe is one request that tests whether the store serves. A single client sends it to the leader until it succeeds
// or its time is up. The history has each attempt, in the phase [history.Unchecked].
type Probe struct {
	Request history.Request `json:"request"`
	Timeout time.Duration   `json:"within_ns"`
}

// ErrInjected marks the error of a request whose response a fault made up. Such a response is not the store's.
var ErrInjected = errors.New("injected by a fault")

// A Refusal describes a request that never succeeded: the error, and the node that returned it. For a [Probe] both come
// from the last reply.
type Refusal struct {
	Node     string `json:"node,omitempty"`
	Error    string `json:"error"`
	Injected bool   `json:"injected,omitempty"` // the error is [ErrInjected]
}

// sendProbe repeats a probe's request, and returns nil if the store served it in time ([Probe.Timeout]). Each attempt
// gets a third of that time, or the load's timeout if that is longer.
func (p *pool) sendProbe(ctx context.Context, probe Probe, s Spec) (*Refusal, error) {
	c := &untimedClient{dialer: p.dialer, to: s.leaderCluster(), timeout: max(probe.Timeout/3, s.Load.Timeout)}
	if err := c.open(ctx); err != nil {
		return nil, fmt.Errorf("create client: %w", err)
	}
	defer c.close()

	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	req := probe.Request
	for end := time.Now().Add(probe.Timeout); ; <-tick.C {
		op := &history.Op{Key: req.Key, Kind: req.Kind, Phase: history.Unchecked}
		op.Data = history.Payload(req.Kind, req.Data, "")
		if req.Value != "" {
			op.Value = &req.Value
		}
		if req.Expect != "" {
			op.Expect = &req.Expect
		}

		reply := p.sendUntimed(ctx, c, op, req)
		op.Resent = p.describeResend(op, &reply)
		if history.IsCanaryKey(op.Key) { // It must be removed before the check commands run.
			p.canaries.noteWrite(op, canaryInDoubt)
		}
		p.recordUntimed(&c.untimedLog, op, history.ProbeIDBase)
		switch {
		case op.Served():
			return nil, p.rec.Flush()
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case time.Now().After(end):
			isInjected := errors.Is(reply.Err, ErrInjected)
			refusal := &Refusal{Node: op.Node, Error: fmt.Sprint(reply.Err), Injected: isInjected}
			return refusal, p.rec.Flush()
		}
	}
}
