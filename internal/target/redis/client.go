package redis

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/target/client"
	"brownout/internal/target/resp"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
)

// Protocol is the name of the Redis protocol's dialer.
const Protocol = "redis"

// Options that a target passes to its clients; see cluster.Speaker. Without any options, a client needs only the
// commands GET, SET, APPEND and DEL, and EVAL for compare-and-set.
const (
	optSentinel    = "sentinel" // the port of each node's Sentinel, which clients ask for the primary
	optWait        = settingWait
	optWaitTimeout = settingWaitTimeout
	optReads       = settingReads
)

// OptionsForProxy adapts any target's client options to a proxy endpoint, which forwards only data operations.
func OptionsForProxy(options map[string]string) map[string]string {
	out := map[string]string{client.OptionThirdParty: "true"}
	maps.Copy(out, options)
	delete(out, optSentinel)
	delete(out, OptionSlots)
	return out
}

// groupName is the name under which Sentinel monitors the primary and its replicas.
const groupName = "brownout"

// NewDialer returns the dialer for servers that speak the Redis protocol.
func NewDialer() *client.Dialer { return &client.Dialer{New: newCaller} }

// A caller sends operations to servers.
type caller struct {
	to            workload.Cluster
	conns         client.Conns
	sentinelConns client.Conns
	sendBuf       []byte
	consumerName  string // this client's name in a consumer group

	sentinelPort string // "" if there are no Sentinels
	waitReplicas string // the number of replicas that a write waits for; "" to send no WAIT
	waitTimeout  time.Duration
	// nodeAddrs holds the addresses of all nodes. If replicaReads is set, the next read tries the first address.
	nodeAddrs    []string
	replicaReads bool // whether reads go to replicas

	anyEndpoint bool // true if the workload's "endpoints" is not "leader"
	// primary is the primary's address according to the latest redirect. It is "" if the primary is unknown or an
	// operation on it has failed since.
	primary string

	// slotRanges holds the slot range of each shard. It is nil unless the servers are a Redis Cluster; see
	// [OptionSlots].
	slotRanges plan.Slots
	// movedSlots maps each slot that a MOVED reply has redirected to the address of its new owner.
	movedSlots map[int]string
	// unknownErrors lists the replies after which a write must not be sent again.
	unknownErrors client.UnknownErrors
}

func newCaller(to workload.Cluster) (client.Caller, error) {
	c := &caller{
		to: to, sentinelPort: to.Options[optSentinel], slotRanges: slotRangesFromOptions(to),
		movedSlots: map[int]string{}, unknownErrors: client.UnknownErrorsOf(to.Options),
	}
	c.consumerName = "c" + strconv.FormatInt(consumerCount.Add(1), 10)
	c.conns = newAuthenticatedConns(to.Access, to.Connect)
	c.sentinelConns.Connect = to.Access.Dial(to.Connect)
	leader := to.Routing == "" || to.Routing == "leader"
	c.anyEndpoint = !leader
	for _, e := range to.Endpoints {
		c.nodeAddrs = append(c.nodeAddrs, e.Addr)
	}
	c.replicaReads = leader && to.Options[optReads] == readsFromReplica && !to.OutsideLoad
	if n := to.Options[optWait]; n != "" && n != "0" {
		var err error
		if c.waitTimeout, err = time.ParseDuration(to.Options[optWaitTimeout]); err != nil {
			return nil, fmt.Errorf("%s: %w", optWaitTimeout, err)
		}
		c.waitReplicas = n
	}
	return c, nil
}

// Close implements [client.Caller].
func (c *caller) Close() error { return errors.Join(c.conns.Close(), c.sentinelConns.Close()) }

// IsOpen implements [client.Opener].
func (c *caller) IsOpen(addr string) bool { return c.conns.IsOpen(addr) }

// Open implements [client.Opener].
func (c *caller) Open(ctx context.Context, addr string, deadline time.Time) error {
	return c.conns.Open(ctx, addr, deadline)
}

// ConnectsOnDemand implements [client.OnDemandOpener]. Redis itself tolerates a silent connection, and one with a login
// or with TLS is not silent.
func (c *caller) ConnectsOnDemand() bool {
	return c.to.Options[client.OptionThirdParty] != "" && !c.to.Access.HasLogin() && !c.to.Access.HasTLS()
}

// Drop implements [client.OnDemandOpener].
func (c *caller) Drop(addr string) { c.conns.Drop(addr) }

// Spreads implements [client.ReplicaRouter]. It reports whether req is a read from a replica, or has a key whose slot
// has moved.
func (c *caller) Spreads(req history.Request) bool {
	return (c.replicaReads && req.Kind == history.Get) || c.movedSlotAddr(req.Key) != ""
}

// Encode implements [client.DirectCaller].
func (c *caller) Encode(b []byte, addr string, req history.Request) (*client.Conn, []byte) {
	if c.Spreads(req) || c.isWriteToReplica(addr, req) || (c.waitReplicas != "" && req.Kind != history.Get) {
		return nil, nil
	}
	return c.conns.To(addr), resp.AppendRequest(b, req, "EVAL", casScript, "1")
}

// isWriteToReplica reports whether a write is addressed to a node that is known not to be the primary.
func (c *caller) isWriteToReplica(addr string, req history.Request) bool {
	return req.Kind != history.Get && c.anyEndpoint && c.primary != "" && c.primary != addr
}

// Decode implements [client.DirectCaller].
func (*caller) Decode(req history.Request, in *bufio.Reader) (history.Reply, error) {
	return resp.ReadResult(req, in)
}

// Call implements [client.Caller].
func (c *caller) Call(ctx context.Context, addr string, deadline time.Time, req history.Request) client.Attempt {
	switch {
	case c.slotRanges != nil:
		return c.callCluster(ctx, addr, deadline, req)
	case c.Spreads(req):
		return c.readFromReplica(ctx, addr, deadline, req)
	case c.isWriteToReplica(addr, req):
		return client.Attempt{Result: client.Redirected, To: c.primary, Err: errors.New("a replica"), Unsent: true}
	}
	a := c.send(ctx, addr, deadline, req)
	if a.Result == client.Redirected && slices.Contains(c.nodeAddrs, a.To) {
		c.primary = a.To
	} else if a.Result != client.Answered && c.primary == addr {
		c.primary = ""
	}
	return a
}

// readFromReplica sends a read to a replica, or to the primary if no replica can serve it.
func (c *caller) readFromReplica(
	ctx context.Context, primary string, deadline time.Time, req history.Request,
) client.Attempt {
	for range c.nodeAddrs {
		addr := c.nodeAddrs[0]
		if addr != primary {
			a := c.send(ctx, addr, deadline, req)
			if a.Result == client.Answered || a.Result == client.OutcomeUnknown {
				a.From = addr
				a.Broken = false
				return a
			}
		}
		c.nodeAddrs = append(c.nodeAddrs[1:], addr)
	}
	return c.send(ctx, primary, deadline, req)
}

// send sends one operation to one server.
func (c *caller) send(ctx context.Context, addr string, deadline time.Time, req history.Request) client.Attempt {
	return c.sendWithAsking(ctx, addr, deadline, req, false)
}

// sendWithAsking is like send. If asking is true, it first sends the ASKING command, as the target of an ASK redirect
// requires.
func (c *caller) sendWithAsking(
	ctx context.Context, addr string, deadline time.Time, req history.Request, asking bool,
) client.Attempt {
	var r, acks resp.Reply
	replies := []*resp.Reply{&r}
	c.sendBuf = c.sendBuf[:0]
	if asking {
		replies = []*resp.Reply{new(resp.Reply), &r}
		c.sendBuf = resp.AppendCommand(c.sendBuf, "ASKING")
	}
	c.sendBuf = c.encode(c.sendBuf, req)
	waits := c.waitReplicas != "" && !req.Kind.IsRead() && req.Kind != history.Dequeue
	if waits {
		replies = append(replies, &acks)
		c.sendBuf = resp.AppendCommand(c.sendBuf, "WAIT", c.waitReplicas,
			strconv.FormatInt(max(1, c.waitTimeout.Milliseconds()), 10))
	}
	sent, err := c.conns.RoundTrip(ctx, addr, deadline, c.sendBuf, resp.ReadInto(replies...))
	if err != nil {
		return client.NoReplyAttempt(sent, err)
	}
	rep, err := decode(req, r)
	if err != nil {
		return c.failedAttempt(ctx, addr, deadline, req, r, err)
	}
	if waits && (req.Kind != history.CAS || rep.Swapped) {
		if err := c.checkReplicated(acks); err != nil {
			return client.Attempt{Result: client.OutcomeUnknown, Err: err}
		}
	}
	return client.Attempt{Reply: rep}
}

// Supports implements [client.ExtendedCaller].
func (*caller) Supports(kind history.Kind) bool {
	return kind == catalog.Publish || kind == catalog.Consume || catalog.IsLease(kind) || kind.In(catalog.Queue)
}

// encode appends the Redis command for an operation to b.
func (c *caller) encode(b []byte, req history.Request) []byte {
	switch {
	case req.Kind.KeyValue():
		return resp.AppendRequest(b, req, "EVAL", casScript, "1")
	case req.Kind.In(catalog.Queue):
		return resp.AppendCommand(b, queueCommand(req, c.consumerName)...)
	case catalog.IsLease(req.Kind):
		return resp.AppendCommand(b, leaseCommand(req)...)
	}
	return resp.AppendCommand(b, streamCommand(req)...)
}

func decode(req history.Request, r resp.Reply) (history.Reply, error) {
	if req.Kind.KeyValue() || r.Kind == '-' {
		return resp.Decode(req, r)
	}
	rep, err := decodePayload(req, r)
	if err != nil {
		return rep, fmt.Errorf("%w: %w", history.ErrUnreadable, err)
	}
	return rep, nil
}

// decodePayload converts the Redis reply to a queue, lease or stream operation to a history reply.
func decodePayload(req history.Request, r resp.Reply) (history.Reply, error) {
	if req.Kind.In(catalog.Queue) {
		return queueReply(req, r)
	}
	reply := streamReply
	if catalog.IsLease(req.Kind) {
		reply = leaseReply
	}
	payload, err := reply(req, r)
	return history.Reply{Outcome: history.OK, Data: catalog.Encode(payload)}, err
}

// checkReplicated returns an error unless the reply to WAIT shows that enough replicas have the write.
func (c *caller) checkReplicated(acks resp.Reply) error {
	want, _ := strconv.ParseInt(c.waitReplicas, 10, 64)
	switch {
	case acks.Kind != ':':
		return fmt.Errorf("applied on the primary only: WAIT: %s", acks.Text)
	case acks.N < want:
		return fmt.Errorf("applied on the primary, but only %d of %d replicas had it within %v", acks.N, want,
			c.waitTimeout)
	}
	return nil
}

// failedAttempt returns the result of an operation that got an error reply or an unexpected reply.
func (c *caller) failedAttempt(
	ctx context.Context, addr string, deadline time.Time, req history.Request, r resp.Reply, err error,
) client.Attempt {
	a := client.Attempt{Err: err}
	if r.Kind != '-' { // The connection is out of sync, so later replies would be mismatched too.
		c.conns.Drop(addr)
		a.Result = client.OutcomeUnknown
		return a
	}
	if r.IsConnectionLimit() {
		c.conns.Drop(addr)
		return client.ConnectionLimitAttempt(err)
	}
	a.Result, a.To = classifyError(r.Text)
	a.Err = markMissingCommand(err, r.Text)
	if !req.Kind.IsRead() && c.to.Options[client.OptionThirdParty] != "" && isForeignClusterDown(r.Text) {
		a.Result = client.OutcomeUnknown
		a.Broken = true // The next request must look for the leader again.
	}
	if req.Kind == history.CAS && isUnknownCommand(r.Text) {
		a.Err = errors.New("compare-and-set is not possible: the server does not support EVAL; remove cas " +
			"from workload.mix")
	}
	if a.Result == client.Redirected && a.To == "" {
		a.To = c.findPrimary(ctx, addr, deadline)
	}
	return a
}

// findPrimary asks a replica, or the Sentinel on its node, for the primary's address. It returns "" if the primary is
// unknown.
func (c *caller) findPrimary(ctx context.Context, addr string, deadline time.Time) string {
	ask := c.queryPrimaryViaRole
	if c.sentinelPort != "" {
		ask = c.queryPrimaryViaSentinel
	}
	to, _ := ask(ctx, addr, deadline)
	return to
}

// Leaders implements [client.LeaderQuerier]. A server counts as the primary only if the Sentinel on its node agrees,
// because a former primary accepts writes until it learns that it was replaced.
func (c *caller) Leaders(ctx context.Context, addr string, deadline time.Time) ([]string, error) {
	if c.slotRanges != nil {
		return c.clusterLeaders(ctx, addr, deadline)
	}
	primary, err := c.queryPrimaryViaRole(ctx, addr, deadline)
	if c.sentinelPort != "" && (primary == addr || errors.Is(err, client.ErrNoRoles)) {
		primary, err = c.queryPrimaryViaSentinel(ctx, addr, deadline)
	}
	return []string{primary}, err
}

// queryPrimaryViaRole asks a server for its primary's address, which may be its own.
func (c *caller) queryPrimaryViaRole(ctx context.Context, addr string, deadline time.Time) (string, error) {
	var r resp.Reply
	_, err := c.conns.RoundTrip(ctx, addr, deadline, resp.AppendCommand(nil, "ROLE"), resp.ReadInto(&r))
	switch {
	case err != nil:
		return "", err
	case len(r.List) > 0 && r.List[0].Text == "master":
		return addr, nil
	case len(r.List) >= 3 && r.List[0].Text == "slave":
		return c.to.EndpointAt(net.JoinHostPort(r.List[1].Text, strconv.FormatInt(r.List[2].N, 10))), nil
	case r.Kind == '-' && !isUnknownCommand(r.Text):
		return "", errors.New(r.Text)
	}
	return "", client.ErrNoRoles
}

// queryPrimaryViaSentinel asks the Sentinel on addr's node for the primary's address.
func (c *caller) queryPrimaryViaSentinel(ctx context.Context, addr string, deadline time.Time) (string, error) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return "", err
	}
	at := net.JoinHostPort(host, c.sentinelPort)
	var r resp.Reply
	_, err = c.sentinelConns.RoundTrip(ctx, at, deadline,
		resp.AppendCommand(nil, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", groupName), resp.ReadInto(&r))
	c.sentinelConns.Drop(at) // Sentinels are rarely queried, so the connection is not kept.
	switch {
	case err != nil:
		return "", fmt.Errorf("query Sentinel for the primary: %w", err)
	case len(r.List) != 2:
		return "", fmt.Errorf("query Sentinel for the primary: %s", r)
	}
	return c.to.EndpointAt(net.JoinHostPort(r.List[0].Text, r.List[1].Text)), nil
}

// casScript is the Lua script for compare-and-set. PERSIST changes nothing here, but a replica rejects it. Without it,
// a replica could compare against a stale value and report that the swap failed.
const casScript = `redis.call('PERSIST', KEYS[1])
local found = redis.call('GET', KEYS[1])
if found ~= ARGV[1] then return {0, found} end
redis.call('SET', KEYS[1], ARGV[2])
return {1, found}`
