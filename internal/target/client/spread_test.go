package client

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/workload"
)

// A silentCaller gets no reply from any node, and notices that after a while.
type silentCaller struct{ after time.Duration }

func (silentCaller) Close() error { return nil }

func (c silentCaller) Call(context.Context, string, time.Time, history.Request) Attempt {
	time.Sleep(c.after)
	return NoReplyAttempt(true, context.DeadlineExceeded)
}

func TestOpenLoopLeavesANodeAfterADisconnectButNotAfterATimeout(t *testing.T) {
	const timeout = time.Second
	for after, want := range map[time.Duration]string{timeout: "n1n1", time.Millisecond: "n1n2"} {
		synctest.Test(t, func(t *testing.T) {
			d := &Dialer{New: func(workload.Cluster) (Caller, error) { return silentCaller{after}, nil }}
			c, err := d.Dial(t.Context(), workload.Cluster{
				Endpoints: []workload.Endpoint{{Node: "n1", Addr: "a"}, {Node: "n2", Addr: "b"}},
				Routing:   plan.RouteAny, KeepsSlowNodes: true,
			})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()

			got := ""
			for range 2 {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				got += c.Do(ctx, history.Request{Kind: history.Put}).Node
				cancel()
			}
			if got != want {
				t.Errorf("failures after %v: the requests went to %s, want %s", after, got, want)
			}
		})
	}
}
