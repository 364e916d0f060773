package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"brownout/internal/workload"
)

// The timing of leader discovery. It does not depend on the number of clients.
const (
	askEvery   = 25 * time.Millisecond  // how often each node is queried while a client waits for a leader
	askOverlap = 150 * time.Millisecond // time without a reply after which a node is also queried on another connection
	askWithin  = 3 * time.Second        // time limit of one query
	freshFor   = 200 * time.Millisecond // how long a node's claim to lead is fresh enough for a client to connect to it
	votesFor   = time.Second            // how long a reply counts as a vote in the choice among several leaders
)

// ErrNoRoles is the result of a leader query to a server that has no notion of a leader.
var ErrNoRoles = errors.New("the server does not report roles")

// A leaderQueryFunc asks one node for the address of each shard's leader. An address is "" if the node names no leader
// for that shard.
type askFunc func(ctx context.Context, node workload.Endpoint) ([]string, error)

// A discovery finds the leaders for all clients of a cluster. Only a node's own claim to lead counts, since followers
// keep naming a leader that is down or has rejoined as a follower. Nodes are polled independently, so an unresponsive
// node does not delay the others.
type discovery struct {
	ask askFunc
	ctx context.Context // parent context of all queries
	end context.CancelFunc
	run sync.WaitGroup

	mu      sync.Mutex
	nodes   []nodeView
	waiting int             // number of clients that are waiting for a leader
	polling bool            // the poll goroutine is running
	found   []chan struct{} // one per shard; closed and replaced to wake the waiting clients
	noRoles bool            // no node reports roles
}

// A suspect is a leader that has failed an attempt. The client uses it again only if it claims its shard in a reply
// received after the time since.
type suspect struct {
	addr     string
	since    time.Time
	timedOut bool
}

// newSuspect returns a suspect whose suspicion starts at the midpoint of the failed attempt. A leader that is merely
// slow has replied to a leader query since then, so the client's next operation does not have to wait for another
// reply.
func newSuspect(addr string, sent time.Time, timedOut bool) suspect {
	return suspect{addr, sent.Add(time.Since(sent) / 2), timedOut}
}

// A nodeView holds a node's latest reply to a leader query.
type nodeView struct {
	workload.Endpoint
	leaders  []string
	err      error
	question time.Time // when the query that produced this reply was sent
	at       time.Time // when the reply arrived; zero before the first reply
	asked    time.Time // when the latest query was sent
}

// reportedLeader returns the address that the node named as the shard's leader, or "" if it named none.
func (v *nodeView) names(shard int) string {
	if shard < len(v.leaders) {
		return v.leaders[shard]
	}
	return ""
}

// claimsLead reports whether the node claims to lead a shard. If the other nodes report roles, a node that reports no
// role is assumed to be their leader.
func (v *nodeView) leads(shard int) bool {
	return v.names(shard) == v.Addr || errors.Is(v.err, ErrNoRoles)
}

func newDiscovery(to workload.Cluster, ask askFunc) *discovery {
	d := &discovery{ask: ask}
	d.ctx, d.end = context.WithCancel(context.Background())
	for _, e := range to.Endpoints {
		d.nodes = append(d.nodes, nodeView{Endpoint: e})
	}
	for range max(1, to.Shards) {
		d.found = append(d.found, make(chan struct{}))
	}
	return d
}

func (d *discovery) close() {
	d.end()
	d.run.Wait()
}

// findLeader waits until a node claims to lead a shard, and returns its address. It returns [ErrNoRoles] if the store
// has no leaders, so that any node can be used.
func (d *discovery) find(ctx context.Context, deadline time.Time, shard int, failed suspect) (string, error) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	began := time.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	for {
		if d.noRoles {
			return "", ErrNoRoles
		}
		v := d.best(shard, failed.addr)
		if v != nil && began.Sub(v.at) < freshFor && (v.Addr != failed.addr || v.at.After(failed.since)) {
			return v.Addr, nil
		}
		if ctx.Err() != nil {
			return "", d.noLeader()
		}
		found := d.found[shard]
		d.waiting++
		d.askAll(askEvery)
		if !d.polling {
			d.polling = true
			d.run.Go(d.poll)
		}
		d.mu.Unlock()
		select {
		case <-found:
		case <-ctx.Done():
		}
		d.mu.Lock()
		d.waiting--
	}
}

// stillLeads reports whether a suspect claims to lead a shard again. It waits only briefly for the suspect's reply.
func (d *discovery) stillLeads(ctx context.Context, shard int, failed suspect) bool {
	end := time.Now().Add(2 * askEvery)
	for pause := time.Millisecond; ; {
		d.mu.Lock()
		v := d.view(failed.addr)
		answered := v.at.After(failed.since)
		leads := v.leads(shard)
		d.mu.Unlock()
		if answered || !wait(ctx, end, &pause) {
			return answered && leads
		}
	}
}

// bestLeader returns the node that the most nodes name as a shard's leader, among the nodes that claim to lead it. It
// returns nil if there is no such claim.
func (d *discovery) best(shard int, suspect string) (best *nodeView) {
	recent := func(v *nodeView) bool { return time.Since(v.at) < votesFor }
	most := 0
	for i := range d.nodes {
		v := &d.nodes[i]
		if !v.leads(shard) || !recent(v) || v.err != nil && !d.allAnswered() {
			continue
		}
		votes := 0
		for k := range d.nodes {
			if o := &d.nodes[k]; recent(o) && o.names(shard) == v.Addr {
				votes++
			}
		}
		if best == nil || votes > most || votes == most && best.Addr == suspect {
			best = v
			most = votes
		}
	}
	return best
}

func (d *discovery) allAnswered() bool {
	for i := range d.nodes {
		if d.nodes[i].at.IsZero() {
			return false
		}
	}
	return true
}

// noLeaderError returns the error for an operation that found no leader before its deadline.
func (d *discovery) noLeader() error {
	var views []string
	for _, v := range d.nodes {
		switch {
		case v.err != nil:
			views = append(views, v.Node+": "+v.err.Error())
		case v.asked.After(v.at) && time.Since(v.at) > askOverlap:
			views = append(views, v.Node+": no answer")
		}
	}
	if views == nil {
		return errors.New("no node is the leader")
	}
	return fmt.Errorf("no node is the leader (%s)", strings.Join(views, "; "))
}

// isDeposed reports whether a client must stop using a node as the leader. That is the case if the node has reported
// that it does not lead, or if it is unreachable and another node leads. Like real clients, these clients stay with a
// leader that is only cut off from its peers.
func (d *discovery) deposed(shard int, addr string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	v := d.view(addr)
	if d.noRoles || v.at.IsZero() || v.leads(shard) {
		return false
	}
	if v.err == nil {
		return true
	}
	for i := range d.nodes {
		if o := &d.nodes[i]; o.leads(shard) && o.at.After(v.question) {
			return true
		}
	}
	return false
}

// markUnreachable discards a node's latest reply because a client got no response from the node. It does nothing if the
// node has just replied to a leader query, because the node is then merely slow.
func (d *discovery) unreachable(failed suspect, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if v := d.view(failed.addr); v.err == nil && !v.at.IsZero() && v.at.Before(failed.since) &&
		time.Since(v.at) > 2*askEvery {
		v.leaders = nil
		v.err = err
	}
}

// refresh starts a background query to each node that has not been queried within interval.
func (d *discovery) refresh(every time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.askAll(every)
}

// sinceLastQuery returns how long ago a node was last queried.
func (d *discovery) sinceAsked(addr string) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Since(d.view(addr).asked)
}

func (d *discovery) view(addr string) *nodeView {
	for i := range d.nodes {
		if d.nodes[i].Addr == addr {
			return &d.nodes[i]
		}
	}
	panic("client: no endpoint " + addr) // Clients only use the addresses of endpoints.
}

// poll queries the nodes periodically for as long as any client is waiting for a leader.
func (d *discovery) poll() {
	tick := time.NewTicker(askEvery)
	defer tick.Stop()
	for more := true; more; {
		select {
		case <-tick.C:
		case <-d.ctx.Done():
			return
		}
		d.mu.Lock()
		more = d.waiting > 0
		if more {
			d.askAll(askEvery / 2) // Use half the interval, because ticks are not evenly spaced.
		}
		d.polling = more
		d.mu.Unlock()
	}
}

// queryAll starts a query to each node that has not been queried within interval. d.mu must be held.
func (d *discovery) askAll(every time.Duration) {
	now := time.Now()
	for i := range d.nodes {
		v := &d.nodes[i]
		since := now.Sub(v.asked)
		answered := !v.question.Before(v.asked)
		if d.noRoles || since < every || !answered && since < askOverlap {
			continue
		}
		v.asked = now
		d.run.Go(func() {
			ctx, cancel := context.WithTimeout(d.ctx, askWithin)
			defer cancel()
			leaders, err := d.ask(ctx, v.Endpoint)
			d.record(v, now, leaders, err)
		})
	}
}

// recordReply stores a node's reply to a leader query, and wakes the waiting clients that may be able to proceed.
func (d *discovery) record(v *nodeView, question time.Time, leaders []string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if question.Before(v.question) {
		return // The reply to a later query has already arrived.
	}
	first := v.at.IsZero()
	v.leaders = leaders
	v.err = err
	v.question = question
	v.at = time.Now()
	if d.allAnswered() {
		with := false
		without := false
		for i := range d.nodes {
			with, without = with || d.nodes[i].err == nil, without || errors.Is(d.nodes[i].err, ErrNoRoles)
		}
		d.noRoles = d.noRoles || without && !with
	}
	for shard, found := range d.found {
		if first || d.noRoles || v.leads(shard) {
			close(found)
			d.found[shard] = make(chan struct{})
		}
	}
}
