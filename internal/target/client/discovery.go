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

// Timing of leader discovery. It is the same for one client and for ten thousand.
const (
	askEvery   = 25 * time.Millisecond  // each node, while a client waits for a leader
	askOverlap = 150 * time.Millisecond // a node that has not answered is asked on another connection
	askWithin  = 3 * time.Second        // bounds one question
	freshFor   = 200 * time.Millisecond // a client may connect on the strength of an answer
	votesFor   = time.Second            // an answer counts in the choice among several leaders
)

// ErrNoRoles is the answer of a server that has no notion of a leader.
var ErrNoRoles = errors.New("the server does not report roles")

// An askFunc asks one node for the address of each shard's leader, "" where it names none.
type askFunc func(ctx context.Context, node workload.Endpoint) ([]string, error)

// A discovery finds leaders for all clients of a cluster. Only a node's own claim counts, since followers keep naming a
// leader that is down or has rejoined as a follower. Nodes are polled independently, so an unresponsive one delays
// nothing.
type discovery struct {
	ask askFunc
	ctx context.Context // of all questions
	end context.CancelFunc
	run sync.WaitGroup

	mu      sync.Mutex
	nodes   []nodeView
	waiting int             // clients
	polling bool            // a goroutine asks for them
	found   []chan struct{} // by shard; closed and replaced when waiting clients should look again
	noRoles bool            // no node reports roles
}

// A suspect is a leader that has failed an attempt. It must claim its shard again, after since.
type suspect struct {
	addr     string
	since    time.Time
	timedOut bool
}

// newSuspect counts from the middle of the attempt. A leader that is only slow has answered the
// discovery since then, and the client's next operation need not wait for it to answer again.
func newSuspect(addr string, sent time.Time, timedOut bool) suspect {
	return suspect{addr, sent.Add(time.Since(sent) / 2), timedOut}
}

// A nodeView is the latest answer of a node.
type nodeView struct {
	workload.Endpoint
	leaders  []string
	err      error
	question time.Time // when the answered question was asked
	at       time.Time // when the answer came; zero before the first
	asked    time.Time // when the latest question was asked
}

func (v *nodeView) names(shard int) string {
	if shard < len(v.leaders) {
		return v.leaders[shard]
	}
	return ""
}

// leads reports whether the node claims a shard. Among followers that report roles, a node that
// reports none is taken for their leader.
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

// find waits until a node claims a shard, and returns its address. The error is [ErrNoRoles] if
// any node will do.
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

// stillLeads reports whether a suspect claims a shard again. It waits only briefly for the answer.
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

// best returns the node that claims a shard and that most nodes name; nil if none claims it.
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

// noLeader is the error of an operation that found no leader in its time.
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

// deposed reports whether a client must leave a node: the node has said that it does not lead,
// or it is unreachable and another one leads. Clients stay with a leader that is only cut off
// from its peers, as real ones do.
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

// unreachable voids what a node has said: a client got no answer from it. A node that has just
// answered is only slow.
func (d *discovery) unreachable(failed suspect, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if v := d.view(failed.addr); v.err == nil && !v.at.IsZero() && v.at.Before(failed.since) &&
		time.Since(v.at) > 2*askEvery {
		v.leaders = nil
		v.err = err
	}
}

// refresh asks, in the background, the nodes that were not asked for some time.
func (d *discovery) refresh(every time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.askAll(every)
}

// sinceAsked returns how long ago a node was last asked.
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
	panic("client: no endpoint " + addr) // clients use endpoints only
}

// poll asks the nodes for as long as clients wait.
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
			d.askAll(askEvery / 2) // ticks are not evenly spaced
		}
		d.polling = more
		d.mu.Unlock()
	}
}

// askAll starts a question to each node that was not asked within every.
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

// record keeps an answer, and wakes the clients that it is of use to.
func (d *discovery) record(v *nodeView, question time.Time, leaders []string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if question.Before(v.question) {
		return // a later question was answered first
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
