package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"brownout/internal/history"
	"brownout/internal/workload"
)

// A Caller sends operations to the nodes of one kind of target, with at most one connection
// to each. It is used by one goroutine at a time.
type Caller interface {
	// Call sends an operation once and returns by the deadline. addr is the address of one of the endpoints.
	Call(ctx context.Context, addr string, deadline time.Time, req history.Request) Attempt
	Close() error
}

// An Opener is a [Caller] that can connect without sending an operation.
type Opener interface {
	// IsOpen reports whether there is a usable connection to a node.
	IsOpen(addr string) bool
	// Open connects to the node at addr without sending an operation.
	Open(ctx context.Context, addr string, deadline time.Time) error
}

// An OnDemandOpener is an [Opener] that may connect only when it has a request to send. A server that reads from one
// connection before it accepts the next would wait for ever on an unused connection.
type OnDemandOpener interface {
	ConnectsOnDemand() bool
	// Drop closes the connection to a node.
	Drop(addr string)
}

// A Preconnector is a [Caller] whose handshakes are expensive. It connects to the candidates during an election.
// Otherwise all clients would connect to the new leader at once, and that would count as the store's downtime.
type Preconnector interface {
	// Preconnect starts to connect to a node, and does not wait.
	Preconnect(addr string)
}

// LeaderQuerier is a [Caller] that can ask a node for the leader.
type LeaderQuerier interface {
	Caller
	// Leaders returns the address of each shard's leader as the node at addr reports it, or "" for a shard that has no
	// leader. A follower may return "" even if a leader exists.
	Leaders(ctx context.Context, addr string, deadline time.Time) ([]string, error)
}

// A Starter is a [Caller] that must be initialized before its first operation.
type Starter interface {
	// Start returns once the caller has communicated with the node at addr. An error ends the run.
	Start(ctx context.Context, addr string) error
}

// A ReplicaRouter is a [Caller] that can be configured to send some operations to replicas instead of the leader.
type ReplicaRouter interface {
	// Spreads reports whether Call chooses a replica for req itself. In that case the Client does not look for the
	// leader.
	Spreads(req history.Request) bool
}

// A Sharder is a [Caller] whose store has several shards.
type Sharder interface {
	// ShardOf returns the index of a key's shard, in the range [0, shards).
	ShardOf(key string, shards int) int
}

// An ExtendedCaller is a [Caller] that supports more than the key-value operations, such as leases or queues.
type ExtendedCaller interface {
	// Supports reports whether Call can send this operation.
	Supports(kind history.Kind) bool
}

// An Attempt is the result of sending an operation once.
type Attempt struct {
	Result Result
	Reply  history.Reply // only its Data is used unless Result is Answered; the Client fills in Reply.Node
	Err    error         // set unless Result is Answered
	To     string        // the address to try next if Result is [Redirected], or "" if that address is unknown
	// From is the address of the node that replied, if that is not the requested node, as in a read from a replica.
	From        string
	Broken      bool // the node did not reply at all, so the next attempt should use another node
	Unsent      bool // the operation never left the client, so Err is no reply to it
	SawElection bool // the reply shows that a leader election has taken place
	// IsEvidence is set for a reply that may be a wrong answer. The history must have it, so the Client sends no retry.
	IsEvidence bool

	timedOut bool // the client reached the node, and waited until the deadline
}

// A Result classifies an attempt.
type Result int

// The possible results of an attempt.
const (
	// Answered means that the node executed the operation and returned its result.
	Answered       Result = iota
	NotApplied            // the operation was not applied and never will be, so a retry is safe
	Redirected            // the operation was not applied, and the node redirected the client to another node
	Refused               // the operation was not applied, and a retry is pointless
	OutcomeUnknown        // unknown outcome: the operation may have been applied, or may be applied later
)

// maxRedirects limits how many redirects one operation follows without a backoff. During an election, two nodes may
// redirect to each other.
const maxRedirects = 3

// The limits of the exponential backoff before the client retries an operation that certainly was not applied.
const (
	minBackoff = 5 * time.Millisecond
	maxBackoff = 100 * time.Millisecond
)

// maxWaitBeforeConnect is how long an extra client may have waited for a node, and still connect to it. After a longer
// wait, many others are about to do the same.
const maxWaitBeforeConnect = 100 * time.Millisecond

// warmupStepTimeout limits each leader lookup and each connection attempt before the load starts.
const warmupStepTimeout = 2 * time.Second

// A Client implements [workload.Client] for any target.
type Client struct {
	caller         Caller
	opener         Opener // the same value as caller if it implements [Opener], and otherwise nil
	shared         *sharedState
	releaseShared  func()           // drops this client's reference to shared
	discovery      *leaderDiscovery // nil if the leader cannot be queried and must be guessed
	endpoints      []workload.Endpoint
	membership     membership
	direct         directClient
	shardOf        func(key string) int
	unknownErrors  UnknownErrors
	isExtra        bool // see [workload.Cluster.Extra]
	defersConnects bool // see [workload.Cluster.DefersConnects]

	readsOneReplica   bool // see [workload.Cluster.ReadsOneReplica]
	keepsSlowNodes    bool // see [workload.Cluster.KeepsSlowNodes]
	homeIndex         int  // index of the endpoint to try first
	roundRobin        bool // set for "endpoints: round_robin"
	followsLeader     bool // set for "endpoints: leader"
	callerRoutes      bool // true for "endpoints: client", where the caller chooses the node
	pinned            bool // the client always uses the endpoint at homeIndex, except to follow a redirect
	followersRedirect bool // followers serve no operations and redirect to the leader
	recheckRoles      bool // the client queries the nodes' roles every recheckInterval
	// mayStayWithOldLeader lets the client keep using the old leader after a failover, until one more operation has
	// timed out. This applies only while the old leader still claims to lead.
	mayStayWithOldLeader bool
	stayingWithOldLeader bool // the client still uses the old leader after a failover

	// connectBy is the time until which an extra client may connect for its current operation. It may not connect at
	// all after an operation that got no response.
	connectBy     time.Time
	gotNoResponse bool

	redirected bool        // the latest attempt ended in a redirect; used only for round-robin routing
	failedAt   []time.Time // for each endpoint, when it last failed to reply; nil until the first such failure

	leaders        []string        // the address that the client uses as the leader of each shard, or ""
	suspectLeaders []suspectLeader // for each shard, the leader at which an attempt most recently failed
	lastWriteAddr  string          // address of the node that acknowledged the latest write
}

// Close implements [workload.Client].
func (c *Client) Close() error {
	c.releaseShared()
	return c.caller.Close()
}

// Pin implements [workload.Pinner].
func (c *Client) Pin(node string) {
	if i := slices.IndexFunc(c.endpoints, func(e workload.Endpoint) bool { return e.Node == node }); i >= 0 {
		c.homeIndex = i
		c.pinned = true
		c.followsLeader = false
		c.roundRobin = false
		c.membership.clientIndex = -1
	}
}

// ShardOf implements [workload.Sharder].
func (c *Client) ShardOf(key string) int { return c.shardOf(key) }

// CanRemove implements [workload.Remover].
func (c *Client) CanRemove() bool {
	remover, knows := c.caller.(workload.Remover)
	return !knows || remover.CanRemove()
}

// Warm implements [workload.Warmer]: it finds the leaders and connects to the nodes that the
// client will use. A node that cannot be reached is left for the operations to report.
func (c *Client) Warm(ctx context.Context) error {
	if c.readsOneReplica {
		return c.startAtHome(ctx)
	}

	c.adaptToMembership()
	var addrs []string
	if !c.followsLeader {
		addrs = append(addrs, c.endpoints[c.homeIndex].Addr)
	}
	for i := 0; c.roundRobin && i < len(c.endpoints); i++ {
		if c.membership.isMember(i) {
			addrs = append(addrs, c.endpoints[i].Addr)
		}
	}
	for shard := range c.leaders {
		switch {
		case c.discovery != nil && (c.followsLeader || c.followersRedirect):
			addr, err := c.discovery.findLeader(ctx, time.Now().Add(warmupStepTimeout), shard, suspectLeader{})
			if errors.Is(err, ErrNoRoles) {
				addr = c.endpoints[c.homeIndex].Addr
			}
			if addr != "" {
				c.leaders[shard] = addr
				addrs = append(addrs, addr)
			}
		case c.followsLeader:
			addrs = append(addrs, c.guessLeader(shard, history.Request{Kind: history.Get}))
		}
	}
	onlyConnects := c.isExtra && c.opener != nil // the first clients have prepared the store
	if s, ok := c.caller.(Starter); ok && len(addrs) > 0 && !onlyConnects {
		return s.Start(ctx, addrs[0])
	}
	if c.connectsOnDemand() {
		return nil
	}
	for _, addr := range addrs {
		_ = c.open(ctx, addr, time.Now().Add(warmupStepTimeout))
	}
	return nil
}

func (c *Client) connectsOnDemand() bool {
	opener, ok := c.caller.(OnDemandOpener)
	return ok && opener.ConnectsOnDemand()
}

// Do implements [workload.Client]. It retries for as long as ctx allows, but only while it is certain that no earlier
// attempt was applied.
func (c *Client) Do(ctx context.Context, req history.Request) history.Reply {
	if e, ok := c.caller.(ExtendedCaller); !req.Kind.KeyValue() && (!ok || !e.Supports(req.Kind)) {
		return failureReply(Refused, "", fmt.Errorf("this target's client does not support the operation %q", req.Kind))
	}
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(10 * time.Second)
	}
	if c.callerRoutes {
		return c.sendUnrouted(ctx, deadline, req)
	}
	if c.readsOneReplica {
		return c.sendToHome(ctx, deadline, req)
	}
	if c.defersConnects {
		c.connectBy = time.Now().Add(maxWaitBeforeConnect)
	}
	var retryStats history.Reply
	reply := c.sendWithRetries(ctx, deadline, req, &retryStats)
	c.gotNoResponse = errors.Is(reply.Err, workload.ErrNoResponse)
	if retryStats.Refusal != nil {
		reply.SendCount = retryStats.SendCount
		reply.Refusal = retryStats.Refusal
		reply.RefusedAt = retryStats.RefusedAt
	}
	return reply
}

// sendWithRetries sends a request until the outcome is final. It records the number of sends and the first refusal in
// retryStats.
func (c *Client) sendWithRetries(
	ctx context.Context, deadline time.Time, req history.Request, retryStats *history.Reply,
) history.Reply {
	shard := c.shardOf(req.Key)
	var last Attempt
	for pause := minBackoff; ; {
		nearDeadline := last.Err != nil && time.Until(deadline) < pause
		a, err := c.routeAndSend(ctx, deadline, shard, req)
		if err != nil { // Prefer the error of an earlier attempt, which is more informative than the lack of a leader.
			last.Result = NotApplied
			last.Err = cmp.Or(last.Err, err)
			return c.replyToFailed(last)
		}
		retryStats.SendCount++
		if a.Result == Answered {
			a.Reply.Node = c.nodeName(a.From)
			return a.Reply
		}
		if nearDeadline && a.Result == NotApplied && errors.Is(a.Err, context.DeadlineExceeded) {
			a = last // This retry had no time to connect, so report the more informative previous attempt.
		}
		last = a
		answered := time.Now()
		isOneTooMany := c.isExtra && errors.Is(a.Err, workload.ErrConnectionLimit)
		if a.Result != NotApplied || a.IsEvidence || isOneTooMany || !backOff(ctx, deadline, &pause) {
			return c.replyToFailed(a)
		}
		if retryStats.Refusal == nil {
			retryStats.Refusal = a.Err
			retryStats.RefusedAt = answered
		}
	}
}

// sendUnrouted sends an operation once, through a caller that chooses the node itself and names it in the reply.
func (c *Client) sendUnrouted(ctx context.Context, deadline time.Time, req history.Request) history.Reply {
	a := c.caller.Call(ctx, c.endpoints[0].Addr, deadline, req)
	if a.Result == Answered {
		return a.Reply
	}
	reply := failureReply(a.Result, cmp.Or(a.Reply.Node, "the client program"), a.Err)
	reply.Node = a.Reply.Node
	return reply
}

// routeAndSend chooses a node, sends the operation and follows redirects. It sets the attempt's From field. An error
// means that there was no node to send the operation to.
func (c *Client) routeAndSend(
	ctx context.Context, deadline time.Time, shard int, req history.Request,
) (Attempt, error) {
	c.adaptToMembership()
	if s, ok := c.caller.(ReplicaRouter); ok && s.Spreads(req) {
		addr := cmp.Or(c.leaders[shard], c.suspectLeaders[shard].addr, c.endpoints[c.nextEndpoint()].Addr)
		a := c.unknownErrors.apply(req, c.caller.Call(ctx, addr, deadline, req))
		a.From = cmp.Or(a.From, addr)
		if a.Result == Redirected {
			a.Result = NotApplied
		}
		return a, nil
	}
	addr := c.direct.addr
	sent := c.direct.resumedSentAt
	resumed := !sent.IsZero()
	c.direct.resumedSentAt = (time.Time{})
	if !resumed {
		var err error
		routed := req
		if workload.IsAuditRead(ctx) {
			routed.Kind = history.Put
		}
		if addr, err = c.route(ctx, deadline, shard, routed); err != nil {
			return Attempt{}, err
		}
		if c.wouldJoinConnectionStorm(addr) {
			return Attempt{Result: Refused, Err: workload.ErrNotConnected, From: addr}, nil
		}
	}
	for redirects := 0; ; redirects++ {
		var err error
		if !resumed || redirects > 0 {
			sent = time.Now()
			isNewAndSilent := c.connectsOnDemand() && !c.opener.IsOpen(addr)
			err = c.open(ctx, addr, deadline)
			if vetoErr := workload.BeforeSend(ctx, c.nodeName(addr)); vetoErr != nil {
				if isNewAndSilent {
					c.caller.(OnDemandOpener).Drop(addr)
				}
				return Attempt{Result: Refused, Err: vetoErr, From: addr}, nil
			}
		}
		a := NoReplyAttempt(false, err)
		if err == nil {
			a = c.caller.Call(ctx, addr, deadline, req)
			a.timedOut = time.Until(deadline) < minBackoff
		}
		// Follow redirects only to known nodes. Any other address means that the reply is corrupt.
		if a.Result == Redirected && (c.nodeName(a.To) == "" || redirects == maxRedirects) {
			a.Result = NotApplied
		}
		// A reply that leaves the outcome unknown still shows where to send the next operation.
		c.updateRouting(shard, addr, sent, req, a)
		a = c.unknownErrors.apply(req, a)
		a.From = cmp.Or(a.From, addr)
		if a.Result != Redirected {
			return a, nil
		}
		addr = a.To
	}
}

// wouldJoinConnectionStorm reports whether an extra client must leave it to the pool to connect to a node. Attempts to
// reach a node that is down are already rate limited.
func (c *Client) wouldJoinConnectionStorm(addr string) bool {
	if !c.defersConnects || c.opener == nil {
		return false
	}
	followsOutage := c.gotNoResponse || time.Now().After(c.connectBy)
	return followsOutage && !c.opener.IsOpen(addr) && !c.shared.isDown(addr)
}

// IsConnected implements [workload.ConnectionChecker]. A client program counts as connected.
func (c *Client) IsConnected() bool {
	isOpen := func(e workload.Endpoint) bool { return c.opener.IsOpen(e.Addr) }
	return c.opener == nil || slices.ContainsFunc(c.endpoints, isOpen)
}

// open connects to a node unless the client is already connected to it.
func (c *Client) open(ctx context.Context, addr string, deadline time.Time) error {
	if c.opener == nil || c.opener.IsOpen(addr) {
		return nil
	}

	if c.discovery != nil && c.followsLeader {
		var cancel context.CancelFunc
		ctx, cancel = c.discovery.connectContext(ctx, addr)
		defer cancel()
	}
	return c.shared.open(ctx, c.opener, addr, deadline)
}

// replyToFailed returns the reply for an operation whose last attempt has failed.
func (c *Client) replyToFailed(a Attempt) history.Reply {
	reply := failureReply(a.Result, c.nodeName(a.From), a.Err)
	reply.Data = a.Reply.Data
	if c.isExtra && a.Broken && reply.Err != nil {
		reply.Err = workload.MarkError(reply.Err, workload.ErrNoResponse)
	}
	return reply
}

func failureReply(r Result, node string, err error) history.Reply {
	outcome := history.Fail
	if r == OutcomeUnknown {
		outcome = history.Unknown
	}
	var noAnswer *NoAnswerError
	if errors.As(err, &noAnswer) {
		err = fmt.Errorf("no answer from %s: %w", node, noAnswer.Err)
	}
	return history.Reply{Outcome: outcome, Node: node, Err: err}
}

// nodeName returns the name of the node at addr, or "" if there is none.
func (c *Client) nodeName(addr string) string {
	for _, e := range c.endpoints {
		if e.Addr == addr {
			return e.Node
		}
	}
	return ""
}

// backOff sleeps for *pause before a retry, and doubles *pause up to maxBackoff. It returns false if ctx ends or if the
// deadline leaves no time for the retry.
func backOff(ctx context.Context, deadline time.Time, pause *time.Duration) bool {
	if time.Until(deadline) <= *pause {
		return false
	}
	t := time.NewTimer(*pause)
	defer t.Stop()
	*pause = min(2**pause, maxBackoff)
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}

// unknownNodeError returns the error for a value of workload.endpoints that is neither a routing mode nor a node name.
func unknownNodeError(routing string) error {
	return fmt.Errorf("endpoints: %q is not leader, any, round_robin, nearest or a node", routing)
}
