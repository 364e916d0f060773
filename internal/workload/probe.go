package workload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"brownout/internal/history"
)

// A Probe is one request that tests whether the store serves. A single client sends it to the leader until it succeeds
// or its time is up. It is not recorded in the history.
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

// send repeats the probe's request, and returns nil if the request succeeded in time ([Probe.Timeout]). Each attempt
// gets a third of that time, or the load's timeout if that is longer.
func (p Probe) send(ctx context.Context, d Dialer, s Spec) (*Refusal, error) {
	c, err := d.Dial(ctx, s.leaderCluster())
	if err != nil {
		return nil, fmt.Errorf("create client: %w", err)
	}
	defer c.Close()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(p.Timeout); ; <-tick.C {
		once, cancel := context.WithTimeout(ctx, max(p.Timeout/3, s.Load.Timeout))
		rep := c.Do(once, p.Request)
		cancel()
		switch {
		case rep.Outcome == history.OK:
			return nil, nil
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case time.Now().After(end):
			return &Refusal{Node: rep.Node, Error: fmt.Sprint(rep.Err), Injected: errors.Is(rep.Err, ErrInjected)}, nil
		}
	}
}
