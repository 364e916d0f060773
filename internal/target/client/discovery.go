package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/internal/workload"
)

// The timing of leader discovery. It does not depend on the number of clients.
const (
	queryInterval = 25 * time.Millisecond // how often each node is queried while a client waits for a leader
	// queryOverlapDelay is how long a query may go unanswered before the node is also queried on another connection.
	queryOverlapDelay = 150 * time.Millisecond
	queryTimeout      = 3 * time.Second // time limit of one query
	// maxClaimAge is how long a node's claim to be the leader stays valid for clients that open a new connection.
	maxClaimAge = 200 * time.Millisecond
	// maxVoteAge is how long a node's reply counts as a vote when several nodes claim to be the leader.
	maxVoteAge = time.Second
)

// ErrNoRoles is the result of a leader query to a server that has no notion of a leader.
var ErrNoRoles = errors.New("the server does not report roles")

// A leaderQueryFunc asks one node for the address of each shard's leader. An address is "" if the node names no leader
// for that shard.
type leaderQueryFunc func(ctx context.Context, node workload.Endpoint) ([]string, error)

// A leaderDiscovery finds the leaders for all clients of a cluster. Only a node's own claim to lead counts, since
// followers keep naming a leader that is down or has rejoined as a follower. Nodes are polled independently, so an
// unresponsive node does not delay the others.
type leaderDiscovery struct {
	query  leaderQueryFunc
	ctx    context.Context // parent context of all queries
	cancel context.CancelFunc
	wg     sync.WaitGroup

	pollInterval  time.Duration          // see [Dialer.LeaderPollInterval]
	recordedRoles func() []workload.Node // see [workload.Cluster.Nodes]

	mu         sync.Mutex
	nodes      []nodeStatus
	numWaiting int             // number of clients that are waiting for a leader
	polling    bool            // the poll goroutine is running
	wakeups    []chan struct{} // one per shard; closed and replaced to wake the waiting clients
	noRoles    bool            // no node reports roles

	incumbents []incumbent // by shard
	pollUntil  time.Time   // see [leaderDiscovery.useIncumbent]
}

// A suspectLeader is a leader that failed to serve a request. The client uses the node again only after the node has
// claimed to lead its shard, in a reply that arrived after suspectedAt, or if it is still the [incumbent].
type suspectLeader struct {
	addr        string
	suspectedAt time.Time
	timedOut    bool
}

// newSuspectLeader returns a suspectLeader for a failed request that was sent at the given time. suspectedAt is halfway
// between then and now. A leader that is merely slow has replied to a leader query since that point, so the client's
// next operation need not wait for another reply.
func newSuspectLeader(addr string, sent time.Time, timedOut bool) suspectLeader {
	return suspectLeader{addr, sent.Add(time.Since(sent) / 2), timedOut}
}

// A nodeStatus holds a node's latest reply to a leader query.
type nodeStatus struct {
	workload.Endpoint
	leaders     []string
	err         error
	queriedAt   time.Time // when the query that produced this reply was sent
	repliedAt   time.Time // when the reply arrived; zero before the first reply
	lastQueryAt time.Time // when the latest query was sent
	refusedAt   time.Time // when the node last rejected a request

	unansweredSince time.Time // when the first query after the node's latest answer was sent; zero if none was
}

// reportedLeader returns the address that the node named as the shard's leader, or "" if it named none.
func (s *nodeStatus) reportedLeader(shard int) string {
	if shard < len(s.leaders) {
		return s.leaders[shard]
	}
	return ""
}

// claimsLead reports whether the node claims to lead a shard. A node that reports no role at all counts as making that
// claim.
func (s *nodeStatus) claimsLead(shard int) bool {
	return s.reportedLeader(shard) == s.Addr || errors.Is(s.err, ErrNoRoles)
}

func newLeaderDiscovery(to workload.Cluster, ask leaderQueryFunc) *leaderDiscovery {
	d := &leaderDiscovery{query: ask, pollInterval: queryInterval, recordedRoles: to.Nodes}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	for _, e := range to.Endpoints {
		d.nodes = append(d.nodes, nodeStatus{Endpoint: e})
	}
	for range max(1, to.Shards) {
		d.wakeups = append(d.wakeups, make(chan struct{}))
		d.incumbents = append(d.incumbents, incumbent{})
	}
	return d
}

func (d *leaderDiscovery) close() {
	d.cancel()
	d.wg.Wait()
}

// findLeader waits until a node claims to lead a shard, and returns its address, or that of an [incumbent] that is slow
// to answer. It returns [ErrNoRoles] if the store has no leaders, so that any node can be used.
func (d *leaderDiscovery) findLeader(
	ctx context.Context, deadline time.Time, shard int, failed suspectLeader,
) (string, error) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	began := time.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	for {
		if d.noRoles {
			return "", ErrNoRoles
		}
		v := d.bestLeader(shard, failed.addr)
		if v != nil && began.Sub(v.repliedAt) < maxClaimAge && !d.awaitsRecordedLeader(v, failed.addr) &&
			(v.Addr != failed.addr || v.repliedAt.After(failed.suspectedAt)) {
			return v.Addr, nil
		}
		if ctx.Err() != nil {
			return "", d.noLeaderError()
		}

		d.queryAll(queryInterval)
		if !d.polling {
			d.polling = true
			d.wg.Go(d.poll)
		}

		var claimIsOverdue <-chan time.Time
		if wait, hasIncumbent := d.timeUntilIncumbentIsUsed(shard); hasIncumbent {
			if wait <= 0 {
				return d.useIncumbent(shard, deadline), nil
			}
			claimIsOverdue = time.After(wait)
		}

		found := d.wakeups[shard]
		d.numWaiting++
		d.mu.Unlock()
		select {
		case <-found:
		case <-claimIsOverdue:
		case <-ctx.Done():
		}
		d.mu.Lock()
		d.numWaiting--
	}
}

// candidates returns the addresses of the nodes that respond, or none if the shard has a leader.
func (d *leaderDiscovery) candidates(shard int) (addrs []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.bestLeader(shard, "") != nil {
		return nil
	}

	for _, v := range d.nodes {
		if v.err == nil && time.Since(v.repliedAt) < maxClaimAge {
			addrs = append(addrs, v.Addr)
		}
	}
	return addrs
}

// hasRival reports whether another node than the one at addr claims to lead a shard.
func (d *leaderDiscovery) hasRival(shard int, addr string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.ContainsFunc(d.nodes, func(v nodeStatus) bool { return v.Addr != addr && v.claimsLead(shard) })
}

// stillLeads reports whether a suspect leader has claimed to lead the shard since it became suspect. It waits only
// briefly for the node's reply to a leader query.
func (d *leaderDiscovery) stillLeads(ctx context.Context, shard int, failed suspectLeader) bool {
	end := time.Now().Add(2 * queryInterval)
	for pause := time.Millisecond; ; {
		d.mu.Lock()
		v := d.statusOf(failed.addr)
		answered := v.repliedAt.After(failed.suspectedAt)
		leads := v.claimsLead(shard)
		d.mu.Unlock()
		if answered || !backOff(ctx, end, &pause) {
			return answered && leads
		}
	}
}

// bestLeader chooses among the nodes that claim to lead a shard, and returns nil if there is none. The nodes' own votes
// are newer than the supervisor's record of leadership, so they come first. In a tie, the node at the address suspect
// loses, and then the record decides.
func (d *leaderDiscovery) bestLeader(shard int, suspect string) (best *nodeStatus) {
	recent := func(v *nodeStatus) bool { return time.Since(v.repliedAt) < maxVoteAge }
	maxVotes := 0
	for i := range d.nodes {
		v := &d.nodes[i]
		if !v.claimsLead(shard) || !recent(v) || (v.err != nil && !d.allAnswered()) {
			continue
		}
		votes := 0
		for k := range d.nodes {
			if o := &d.nodes[k]; recent(o) && o.reportedLeader(shard) == v.Addr {
				votes++
			}
		}
		if best == nil || votes > maxVotes || (votes == maxVotes && d.winsTie(v, best, suspect)) {
			best = v
			maxVotes = votes
		}
	}
	return best
}

func (d *leaderDiscovery) winsTie(v, rival *nodeStatus, suspect string) bool {
	switch {
	case v.Addr == suspect || rival.Addr == suspect:
		return rival.Addr == suspect
	case d.leadsOnRecord(v) != d.leadsOnRecord(rival):
		return d.leadsOnRecord(v)
	}
	return v.refusedAt.Before(rival.refusedAt) // So each claimant gets its turn.
}

func (d *leaderDiscovery) leadsOnRecord(v *nodeStatus) bool {
	isLeader := func(n workload.Node) bool { return n.Name == v.Node && n.Role == "leader" }
	return d.recordedRoles != nil && slices.ContainsFunc(d.recordedRoles(), isLeader)
}

// awaitsRecordedLeader reports whether a claimant may only have been quicker to answer than the leader on record.
func (d *leaderDiscovery) awaitsRecordedLeader(claimant *nodeStatus, suspect string) bool {
	return !d.leadsOnRecord(claimant) && slices.ContainsFunc(d.nodes, func(v nodeStatus) bool {
		isOverdue := !v.unansweredSince.IsZero() && time.Since(v.unansweredSince) >= maxClaimWait
		return v.Addr != suspect && time.Since(v.repliedAt) >= maxVoteAge && !isOverdue && d.leadsOnRecord(&v)
	})
}

func (d *leaderDiscovery) allAnswered() bool {
	for i := range d.nodes {
		if d.nodes[i].repliedAt.IsZero() {
			return false
		}
	}
	return true
}

// noLeaderError returns the error for an operation that found no leader before its deadline.
func (d *leaderDiscovery) noLeaderError() error {
	var views []string
	for _, v := range d.nodes {
		switch {
		case v.err != nil:
			views = append(views, v.Node+": "+v.err.Error())
		case v.lastQueryAt.After(v.repliedAt) && time.Since(v.repliedAt) > queryOverlapDelay:
			views = append(views, v.Node+": no answer")
		}
	}
	if views == nil {
		return errors.New("not sent: no node is the leader")
	}
	return fmt.Errorf("not sent: no node is the leader (%s)", strings.Join(views, "; "))
}

// isDeposed reports whether a client must stop using a node as the leader. That is the case if the node has reported
// that it does not lead, or if it is unreachable and another node leads. A leader that is partitioned only from its
// peers does not count as deposed, because real clients would keep using it too.
func (d *leaderDiscovery) isDeposed(shard int, addr string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	v := d.statusOf(addr)
	if d.noRoles || v.repliedAt.IsZero() || v.claimsLead(shard) {
		return false
	}
	if v.err == nil {
		return true
	}
	for i := range d.nodes {
		if o := &d.nodes[i]; o.claimsLead(shard) && o.repliedAt.After(v.queriedAt) {
			return true
		}
	}
	return false
}

// markUnreachable discards a node's latest reply because a client got no response from the node. It does nothing if the
// node has just replied to a leader query, because the node is then merely slow.
func (d *leaderDiscovery) markUnreachable(failed suspectLeader, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if v := d.statusOf(failed.addr); v.err == nil && !v.repliedAt.IsZero() && v.repliedAt.Before(failed.suspectedAt) &&
		time.Since(v.repliedAt) > 2*queryInterval {
		v.leaders = nil
		v.err = err
	}
}

// refresh starts a background query to each node that has not been queried within interval.
func (d *leaderDiscovery) refresh(interval time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.queryAll(interval)
}

// sinceLastQuery returns how long ago a node was last queried.
func (d *leaderDiscovery) sinceLastQuery(addr string) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Since(d.statusOf(addr).lastQueryAt)
}

func (d *leaderDiscovery) statusOf(addr string) *nodeStatus {
	for i := range d.nodes {
		if d.nodes[i].Addr == addr {
			return &d.nodes[i]
		}
	}
	panic("client: no endpoint " + addr) // Clients only use the addresses of endpoints.
}

// poll queries the nodes periodically for as long as any client is waiting for a leader.
func (d *leaderDiscovery) poll() {
	tick := time.NewTicker(d.pollInterval)
	defer tick.Stop()
	for more := true; more; {
		select {
		case <-tick.C:
		case <-d.ctx.Done():
			return
		}
		d.mu.Lock()
		more = d.numWaiting > 0 || d.awaitsConfirmation()
		if more {
			d.queryAll(d.pollInterval / 2) // Use half the interval, because ticks are not evenly spaced.
		}
		d.polling = more
		d.mu.Unlock()
	}
}

// queryAll starts a query to each node that has not been queried within interval. d.mu must be held.
func (d *leaderDiscovery) queryAll(interval time.Duration) {
	now := time.Now()
	for i := range d.nodes {
		v := &d.nodes[i]
		since := now.Sub(v.lastQueryAt)
		answered := !v.queriedAt.Before(v.lastQueryAt)
		if d.noRoles || since < interval || (!answered && since < queryOverlapDelay) {
			continue
		}
		v.lastQueryAt = now
		v.unansweredSince = cmp.Or(v.unansweredSince, now)
		d.wg.Go(func() {
			ctx, cancel := context.WithTimeout(d.ctx, queryTimeout)
			defer cancel()
			leaders, err := d.query(ctx, v.Endpoint)
			d.recordReply(v, now, leaders, err)
		})
	}
}

// recordReply stores a node's reply to a leader query, and wakes the waiting clients that may be able to proceed.
func (d *leaderDiscovery) recordReply(v *nodeStatus, queriedAt time.Time, leaders []string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if queriedAt.Before(v.queriedAt) {
		return // The reply to a later query has already arrived.
	}
	first := v.repliedAt.IsZero()
	v.leaders = leaders
	v.err = err
	v.queriedAt = queriedAt
	v.repliedAt = time.Now()
	d.updateIncumbents(v)

	if d.allAnswered() {
		someHaveRoles := false
		someLackRoles := false
		for i := range d.nodes {
			someHaveRoles, someLackRoles = someHaveRoles || d.nodes[i].err == nil, someLackRoles ||
				errors.Is(d.nodes[i].err, ErrNoRoles)
		}
		d.noRoles = d.noRoles || (someLackRoles && !someHaveRoles)
	}
	for shard, found := range d.wakeups {
		if first || d.noRoles || v.claimsLead(shard) {
			close(found)
			d.wakeups[shard] = make(chan struct{})
		}
	}
}
