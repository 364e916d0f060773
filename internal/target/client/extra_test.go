package client

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/history"
	"brownout/internal/workload"
)

// A disconnectedCaller loses its connection in every call, and counts the connections that it opens.
type disconnectedCaller struct {
	result  Attempt
	openErr error
	opened  int
}

func (*disconnectedCaller) Close() error       { return nil }
func (*disconnectedCaller) IsOpen(string) bool { return false }

func (c *disconnectedCaller) Open(context.Context, string, time.Time) error {
	c.opened++
	return c.openErr
}

func (c *disconnectedCaller) Call(context.Context, string, time.Time, history.Request) Attempt {
	return c.result
}

func TestExtraClientLeavesReconnectingToThePool(t *testing.T) {
	for _, tt := range []struct {
		result Attempt
		want   []error // one for each operation
	}{
		{ConnectionLimitAttempt(io.EOF), []error{workload.ErrConnectionLimit}},
		{NoReplyAttempt(true, io.EOF), []error{workload.ErrNoResponse, workload.ErrNotConnected}},
	} {
		synctest.Test(t, func(t *testing.T) {
			caller := &disconnectedCaller{result: tt.result}
			d := &Dialer{New: func(workload.Cluster) (Caller, error) { return caller, nil }}
			to := workload.Cluster{
				Endpoints: []workload.Endpoint{{Node: "n1", Addr: "a"}}, Extra: true, DefersConnects: true,
			}
			c, err := d.Dial(t.Context(), to)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()

			for _, want := range tt.want {
				rep := c.Do(t.Context(), history.Request{Kind: history.Get})
				if !errors.Is(rep.Err, want) || caller.opened != 1 {
					t.Errorf("error %q after %d connections, want %q after one", rep.Err, caller.opened, want)
				}
			}
		})
	}
}

func TestConnectionLimitDoesNotMarkNodeAsDown(t *testing.T) {
	for err, wantDown := range map[error]bool{io.EOF: true, workload.ErrConnectionLimit: false} {
		s := &sharedState{downNodes: map[string]outage{}}
		got := s.open(t.Context(), &disconnectedCaller{openErr: err}, "a", time.Time{})
		if !errors.Is(got, err) || s.isDown("a") != wantDown {
			t.Errorf("after %q: error %v, down %t", err, got, s.isDown("a"))
		}
	}
}
