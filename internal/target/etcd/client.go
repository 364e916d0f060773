package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"brownout/internal/history"
	"brownout/internal/sys/access"
	"brownout/internal/target/client"
	"brownout/internal/target/kind"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
)

// optionReads is the client option that selects linearizable or serializable reads. It is also the name of the setting.
const optionReads = "reads"

// NewDialer returns the dialer for etcd. Its nodes forward requests to the leader instead of redirecting clients.
func NewDialer() *client.Dialer {
	amongExtras := new(sharedConns)
	newCaller := func(to workload.Cluster) (client.Caller, error) {
		stale := to.Options[optionReads] == serializable
		c := &caller{connect: to.Connect, access: to.Access, staleReads: stale, conns: map[string]*conn{}}
		c.shared = new(sharedConns)
		if to.Extra {
			c.shared = amongExtras
		}
		c.locker.electionTimeout = kind.DurationSetting(to.Options, optionElection)
		if to.Workload == "watch" {
			c.options = watchDialOptions
		}
		return c, nil
	}
	return &client.Dialer{New: newCaller, LeaderPollInterval: 5 * time.Millisecond}
}

// A caller sends operations to etcd's nodes.
type caller struct {
	connect      access.DialFunc
	access       *access.Access
	staleReads   bool // reads are serializable: any node serves them from its local state
	conns        map[string]*conn
	shared       *sharedConns // the source of conns; only extra clients have it in common
	maxRaftTerm  uint64       // the highest Raft term seen in a response
	lastRevision int64        // the highest revision seen in a response
	options      []grpc.DialOption
	watch        *watchStream // nil if no watch is open
	locker       locker
}

// Close implements [client.Caller].
func (c *caller) Close() error {
	c.closeWatch()
	var errs []error
	for addr, conn := range c.conns {
		errs = append(errs, c.shared.release(addr, conn))
		delete(c.conns, addr)
	}
	return errors.Join(errs...)
}

// minDialTimeout is the minimum time that Open waits for a connection.
const minDialTimeout = 20 * time.Millisecond

// IsOpen implements [client.Opener]. A connection is kept after a request times out, unless TCP is retransmitting too.
// gRPC handshakes are expensive, and otherwise every client would start a new one with a slow node.
func (c *caller) IsOpen(addr string) bool {
	if c.watch != nil && c.watch.addr == addr {
		return true // If the connection is broken, the next poll of the watch reports the error.
	}
	conn := c.conns[addr]
	if conn == nil || conn.GetState() != connectivity.Ready {
		return false
	}
	if conn.timedOut.Load() && client.IsRetransmitting(*conn.socket.Load()) {
		c.drop(addr)
		return false
	}
	return true
}

// Open implements [client.Opener]. A handshake that is under way is not started again.
func (c *caller) Open(ctx context.Context, addr string, deadline time.Time) error {
	if c.IsOpen(addr) {
		return nil
	}
	conn := c.conns[addr]
	if conn == nil || !conn.isHandshaking() {
		c.drop(addr)
		var err error
		if conn, err = c.acquire(addr); err != nil {
			return err
		}
		c.conns[addr] = conn
	}
	// Use half of the remaining time, so that other nodes can still be tried if this node does not respond.
	ctx, cancel := context.WithTimeout(ctx, max(time.Until(deadline)/2, minDialTimeout))
	defer cancel()
	err := conn.waitReady(ctx)
	if err != nil && !conn.isHandshaking() {
		c.drop(addr)
	}
	return err
}

// Preconnect implements [client.Preconnector].
func (c *caller) Preconnect(addr string) {
	if c.conns[addr] == nil {
		conn, err := c.acquire(addr)
		if err != nil {
			return // Open reports the error, if the node is needed.
		}
		c.conns[addr] = conn
	}
	c.conns[addr].Connect()
}

func (c *caller) acquire(addr string) (*conn, error) {
	return c.shared.acquire(addr, func() (*conn, error) {
		return newConn(loginFor(c.access, addr, ""), c.connect, time.Second, c.options...)
	})
}

// Leaders implements [client.LeaderQuerier]. It returns addr if that node is the leader, and no address otherwise.
func (c *caller) Leaders(ctx context.Context, addr string, deadline time.Time) ([]string, error) {
	if err := c.Open(ctx, addr, deadline); err != nil {
		return nil, err
	}
	st, err := pb.NewMaintenanceClient(c.conns[addr].ClientConn).Status(ctx, &pb.StatusRequest{})
	if err != nil {
		c.drop(addr)
		return nil, err
	}
	if st.GetLeader() != st.GetHeader().GetMemberId() {
		return nil, nil
	}
	return []string{addr}, nil
}

// drop closes the connection to addr and any watch that uses it.
func (c *caller) drop(addr string) {
	if c.watch != nil && c.watch.addr == addr {
		c.closeWatch()
	}
	if conn := c.conns[addr]; conn != nil {
		_ = c.shared.release(addr, conn)
		delete(c.conns, addr)
	}
}

// requireLeader is the request metadata that makes a node without a leader reject a request immediately.
var requireLeader = metadata.Pairs(rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)

// Supports implements [client.ExtendedCaller].
func (*caller) Supports(kind history.Kind) bool {
	return catalog.IsLease(kind) || slices.Contains([]history.Kind{
		catalog.Range, catalog.Txn, catalog.Compact, catalog.Revision, catalog.Watch, catalog.Poll,
		history.Transact, history.Query,
	}, kind)
}

// Call implements [client.Caller].
func (c *caller) Call(ctx context.Context, addr string, deadline time.Time, req history.Request) client.Attempt {
	if req.Kind == catalog.Poll {
		return client.Attempt{Reply: history.Reply{Outcome: history.OK, Data: c.pollWatch(ctx, catalog.QueryOf(req)).Data()}}
	}
	ctx, cancel := context.WithDeadline(metadata.NewOutgoingContext(ctx, requireLeader), deadline)
	defer cancel()
	if err := c.Open(ctx, addr, deadline); err != nil {
		return client.NoReplyAttempt(false, err)
	}
	conn := c.conns[addr]
	var answer catalog.Answer
	reply, h, err := c.do(ctx, addr, req, &answer)
	timedOut := status.Code(err) == codes.DeadlineExceeded
	conn.timedOut.Store(timedOut)
	if err == nil {
		answer.Revision = h.GetRevision()
		c.lastRevision = max(c.lastRevision, answer.Revision)
		if !catalog.IsLease(req.Kind) && reply.Data == "" {
			reply.Data = answer.Data()
		}
		elected := c.maxRaftTerm != 0 && h.GetRaftTerm() > c.maxRaftTerm
		c.maxRaftTerm = max(c.maxRaftTerm, h.GetRaftTerm())
		return client.Attempt{Reply: reply, SawElection: elected}
	}
	a := client.Attempt{Err: err}
	_, a.Unsent = errors.AsType[loginError](err)
	a.Result, a.Broken = classifyError(err, req.Kind.IsRead())
	if a.Broken {
		a.Err = &client.NoAnswerError{Err: err}
		if !timedOut {
			c.drop(addr)
		}
	}
	return a
}

// do sends an operation and stores the reply's payload in a, except for the revision. If the operation takes several
// requests, err comes from the request that decides the outcome.
func (c *caller) do(ctx context.Context, addr string, req history.Request, a *catalog.Answer) (
	reply history.Reply, h *pb.ResponseHeader, err error,
) {
	reply.Outcome = history.OK
	kv := c.conns[addr]
	if catalog.IsLease(req.Kind) {
		reply.Data, err = c.locker.do(ctx, kv, req)
		return reply, nil, err
	}
	switch {
	case req.Kind == history.Get:
		r, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte(req.Key), Serializable: c.staleReads})
		reply.Found = firstValue(r.GetKvs())
		a.Stale = c.staleReads
		for _, found := range r.GetKvs() {
			a.ModRevision = found.GetModRevision()
		}
		return reply, r.GetHeader(), err
	case req.Kind == history.Put, req.Kind == history.Delete && req.Value != "":
		// A delete with a tombstone value is an ordinary put.
		r, err := kv.Put(ctx, &pb.PutRequest{Key: []byte(req.Key), Value: []byte(req.Value)})
		return reply, r.GetHeader(), err
	case req.Kind == history.Delete:
		r, err := kv.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte(req.Key)})
		a.Absent = r.GetDeleted() == 0
		return reply, r.GetHeader(), err
	case req.Kind == history.CAS:
		r, err := kv.Txn(ctx, newConditionalPut(compareValue(req.Key, req.Expect), req.Key, req.Value))
		if err != nil {
			return reply, nil, err
		}
		reply.Swapped = r.GetSucceeded()
		if reply.Swapped {
			reply.Found = &req.Expect
		} else {
			reply.Found = firstValue(failureBranchKVs(r))
		}
		return reply, r.GetHeader(), nil
	case req.Kind == history.Append:
		h, err = appendValue(ctx, kv, req.Key, req.Value)
	case req.Kind == catalog.Range:
		h, err = c.readRange(ctx, kv, req, a)
	case req.Kind == catalog.Txn:
		h, err = c.runWatchTxn(ctx, kv, req, a)
	case req.Kind == history.Transact, req.Kind == history.Query:
		reply.Data, h, err = c.transact(ctx, kv, req)
	case req.Kind == catalog.Compact:
		h, err = compact(ctx, kv, a)
	case req.Kind == catalog.Revision:
		h, err = currentHeader(ctx, kv)
	case req.Kind == catalog.Watch:
		h, err = c.openWatch(ctx, addr, req)
	default:
		err = fmt.Errorf("etcd does not support %s", req.Kind)
	}
	return reply, h, err
}

// appendValue appends text to a key's value. It reads the key, and then writes it in a transaction that requires the
// key to be unchanged. A transaction that fails this condition writes nothing and returns the current value for the
// next attempt.
func appendValue(ctx context.Context, kv pb.KVClient, key, text string) (*pb.ResponseHeader, error) {
	// A serializable read is enough, because a stale value only costs one more attempt.
	r, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte(key), Serializable: true})
	kvs := r.GetKvs()
	for err == nil {
		var revision int64 // 0 if the key is absent
		newValue := text
		if len(kvs) > 0 {
			revision = kvs[0].GetModRevision()
			newValue = string(kvs[0].GetValue()) + text
		}
		var t *pb.TxnResponse
		t, err = kv.Txn(ctx, newConditionalPut(compareRevision(key, revision), key, newValue))
		if t.GetSucceeded() {
			return t.GetHeader(), nil
		}
		kvs = failureBranchKVs(t)
	}
	return nil, err
}
