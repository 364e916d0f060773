package redis

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/target/client"
	"brownout/internal/target/resp"
	"brownout/internal/workload"
	"brownout/kvserver/slots"
)

// OptionSlots is the client option that holds the [plan.Slots] of a Redis Cluster. Clients route on two levels: package
// client tracks the primary of each shard, and the caller tracks individual slots that a MOVED reply has redirected.
const OptionSlots = "slots"

// slotRangesFromOptions returns the slot ranges in the client options, or nil if the servers are not a Redis Cluster.
func slotRangesFromOptions(to workload.Cluster) (s plan.Slots) {
	// The option is either absent or valid JSON from Slots.String, so the error can be ignored.
	_ = json.Unmarshal([]byte(to.Options[OptionSlots]), &s)
	return s
}

// ShardOf implements [client.Sharder].
func (c *caller) ShardOf(key string, _ int) int { return c.slotRanges.Shard(slots.Of(key)) }

// movedSlotAddr returns the address of the node to which a key's slot has moved, or "" if the slot has not moved.
func (c *caller) movedSlotAddr(key string) string {
	if len(c.movedSlots) == 0 {
		return ""
	}
	return c.movedSlots[slots.Of(key)]
}

// callCluster sends an operation to the node that owns its key's slot, and follows an ASK redirect.
func (c *caller) callCluster(ctx context.Context, addr string, deadline time.Time, req history.Request) client.Attempt {
	slot := slots.Of(req.Key)
	if to := c.movedSlots[slot]; to != "" {
		addr = to
	}
	a := c.send(ctx, addr, deadline, req)
	a.From = addr
	a.To = c.redirectEndpoint(a.To, addr)
	switch {
	case a.Result == client.Answered:
	case a.To == "":
		delete(c.movedSlots, slot)
	case a.Result == client.Redirected:
		c.movedSlots[slot] = a.To
	case c.unknownErrors.Covers(req, a): // To follow the redirect would send the write again.
	default: // This is an ASK redirect: the slot is migrating, and the redirect applies only to this key.
		to := a.To
		a = c.sendWithAsking(ctx, to, deadline, req, true)
		a.From = to
		a.Broken = false // The node at addr did respond, so it must not be marked as broken.
		if a.Result == client.Redirected {
			a.Result = client.NotApplied
		}
	}
	return a
}

// redirectEndpoint returns the endpoint that a redirect names, or "" if there is none. The redirect may use a host
// name. An empty host means the node that sent the redirect, whose address is from.
func (c *caller) redirectEndpoint(named, from string) string {
	host, _, err := net.SplitHostPort(named)
	if err == nil && host == "" {
		return from
	}
	name, _, _ := strings.Cut(host, ".")
	for _, e := range c.to.Endpoints {
		if c.to.CurrentAddr(e.Addr) == named || e.Node == name {
			return e.Addr
		}
	}
	return ""
}

// clusterLeaders asks a node for the primary of each shard.
func (c *caller) clusterLeaders(ctx context.Context, addr string, deadline time.Time) ([]string, error) {
	var r resp.Reply
	_, err := c.conns.RoundTrip(ctx, addr, deadline, resp.AppendCommand(nil, "CLUSTER", "NODES"), resp.ReadInto(&r))
	if err != nil {
		return nil, err
	}
	if r.Kind == '-' {
		return nil, errors.New(r.Text)
	}
	view, err := parseTopology(r.Text)
	if err != nil {
		return nil, err
	}
	leaders := make([]string, len(c.slotRanges))
	for shard := range leaders {
		owner := view.shardPrimary(c.slotRanges, shard)
		for _, e := range c.to.Endpoints {
			if owner != nil && !owner.failed && strings.HasPrefix(c.to.CurrentAddr(e.Addr), owner.host+":") {
				leaders[shard] = e.Addr
			}
		}
		if owner == view.self {
			leaders[shard] = addr
		}
	}
	return leaders, nil
}
