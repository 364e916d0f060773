package client

import (
	"context"
	"fmt"
	"time"

	"brownout/internal/history"
)

// This file implements [workload.Cluster.ReadsOneReplica].

func (c *Client) startAtHome(ctx context.Context) error {
	if starter, ok := c.caller.(Starter); ok {
		return starter.Start(ctx, c.endpoints[c.homeIndex].Addr)
	}
	return nil
}

// sendToHome sends a read once. An answer from any other node counts as a redirect.
func (c *Client) sendToHome(ctx context.Context, deadline time.Time, req history.Request) history.Reply {
	home := c.endpoints[c.homeIndex]
	if c.opener != nil && !c.opener.IsOpen(home.Addr) {
		if err := c.opener.Open(ctx, home.Addr, deadline); err != nil {
			return failureReply(NotApplied, home.Node, err)
		}
	}

	a := c.caller.Call(ctx, home.Addr, deadline, req)
	if a.Result != Answered {
		return failureReply(a.Result, home.Node, a.Err)
	}
	if a.From != "" && a.From != home.Addr {
		return failureReply(Redirected, home.Node, fmt.Errorf("redirected to %s", a.From))
	}
	a.Reply.Node = home.Node
	return a.Reply
}
