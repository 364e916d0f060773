package zookeeper

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"brownout/internal/history"
	"brownout/internal/target/client"
	"brownout/internal/workload"
)

// parentPath is the znode that has one child for each key.
const parentPath = "/brownout"

// optionReads is the client option that selects whether a read is preceded by a sync.
const optionReads = "reads"

// NewDialer returns the dialer for ZooKeeper. Its nodes forward writes instead of redirecting clients, so a client that
// prefers the leader has to discover it.
func NewDialer() *client.Dialer {
	return &client.Dialer{
		New: func(to workload.Cluster) (client.Caller, error) {
			c := newSessionCaller(to, sessionTimeout)
			if to.Extra && to.Shared != nil {
				c.shared = joinSharedSessions(to)
			}
			return c, nil
		},
	}
}

// newSessionCaller returns a caller that requests sessions with the given timeout.
func newSessionCaller(to workload.Cluster, timeout time.Duration) *caller {
	c := &caller{to: to, localReads: to.Options[optionReads] == readsLocal, requestedSessionTimeout: timeout}
	c.conns = client.Conns{Connect: to.Access.Dial(to.Connect), Handshake: c.handshake}
	return c
}

// A caller is a client with one session, which is attached to one node at a time. It implements ZooKeeper's protocol
// directly, because a library that reconnects and resends by itself would hide the outcome of an unanswered request.
type caller struct {
	to                      workload.Cluster
	conns                   client.Conns
	localReads              bool   // reads skip the sync, and may be stale
	attachedAddr            string // the address of the node that the session is attached to
	session                 session
	xid                     int32
	sendBuf                 []byte
	requestedSessionTimeout time.Duration // the session timeout to request
	// leaseHolder is the caller whose session holds the most recently acquired lease. It is nil before the first lease.
	leaseHolder *caller
	// shared, if set, replaces the caller's own session and connection.
	shared *sharedSessions
}

// A session holds the state that a client needs to resume its ZooKeeper session on another node.
type session struct {
	id       int64
	password string
	// lastZxid is the ID of the latest transaction that the client has seen. A node that is further behind rejects the
	// session.
	lastZxid int64
	timeout  time.Duration // the timeout that the server granted
}

// sessionTimeout is the timeout that clients request for their sessions. ZooKeeper grants at most maxSessionTimeout,
// and a client whose session has expired gets a new one.
const sessionTimeout = 10 * time.Minute

// CanRemove implements [workload.Remover]. A delete keeps its znode.
func (*caller) CanRemove() bool { return false }

// Close implements [client.Caller].
func (c *caller) Close() error {
	if c.shared != nil {
		c.shared.leave()
		c.shared = nil
	}
	if c.leaseHolder != nil {
		return errors.Join(c.leaseHolder.Close(), c.conns.Close())
	}
	return c.conns.Close()
}

// errSessionExpired means that the session has expired. The next connection creates a new session.
var errSessionExpired = errors.New("the session expired")

// handshake sets up a new connection: it resumes the session or creates a new session, and then logs in.
func (c *caller) handshake(conn *client.Conn) error {
	f := newFrame(nil)
	f.writeInt(0) // the protocol version
	f.writeLong(c.session.lastZxid)
	f.writeInt(int32(c.requestedSessionTimeout / time.Millisecond))
	f.writeLong(c.session.id)
	f.writeString(c.session.password)
	f.writeBool(false) // Do not accept a read-only server.
	if _, err := conn.Write(f.finish()); err != nil {
		return err
	}
	m, err := readMessage(conn.In)
	if err != nil {
		return fmt.Errorf("attach the session: %w", err)
	}
	m.readInt()
	timeoutMS := m.readInt()
	id := m.readLong()
	password := m.readBuffer()
	switch {
	case m.err != nil:
		return fmt.Errorf("attach the session: %w", m.err)
	case timeoutMS <= 0 || password == nil:
		c.session = session{lastZxid: c.session.lastZxid}
		return errSessionExpired
	}
	c.session.id = id
	c.session.password = *password
	c.session.timeout = time.Duration(timeoutMS) * time.Millisecond
	return logIn(c.to.Access, conn)
}

// Leaders implements [client.LeaderQuerier]. It returns addr if that node is the leader. A follower does not report
// which node is the leader.
func (c *caller) Leaders(ctx context.Context, addr string, deadline time.Time) ([]string, error) {
	text, err := sendFourLetterCommand(ctx, c.to.Connect, addr, "srvr", time.Until(deadline))
	if err != nil {
		return nil, err
	}
	st, err := parseSrvr(text)
	if err != nil || !st.isLeader() {
		return nil, err
	}
	return []string{addr}, nil
}

// IsOpen implements [client.Opener].
func (c *caller) IsOpen(addr string) bool {
	if c.shared != nil {
		return c.shared.pipelineTo(addr) != nil
	}
	return c.conns.IsOpen(addr)
}

// Open implements [client.Opener].
func (c *caller) Open(ctx context.Context, addr string, deadline time.Time) error {
	if c.shared != nil {
		_, err := c.shared.open(ctx, addr, deadline)
		return err
	}
	c.attachSessionTo(addr)
	err := c.conns.Open(ctx, addr, deadline)
	if errors.Is(err, errSessionExpired) { // The node is up, so a second attempt gets a new session.
		return c.conns.Open(ctx, addr, deadline)
	}
	return err
}

// attachSessionTo makes addr the session's node, and closes the connection to the previous node.
func (c *caller) attachSessionTo(addr string) {
	if c.attachedAddr != addr {
		c.conns.Drop(c.attachedAddr)
		c.attachedAddr = addr
	}
}

// Call implements [client.Caller].
func (c *caller) Call(ctx context.Context, addr string, deadline time.Time, req history.Request) client.Attempt {
	c.attachSessionTo(addr)
	o := operation{caller: c, ctx: ctx, addr: addr, deadline: deadline, path: znodePath(req.Key)}
	rep, err := o.do(req)
	if err == nil {
		rep.Outcome = history.OK
		return client.Attempt{Reply: rep}
	}
	return client.Attempt{Result: o.result, Err: err, Broken: o.nodeUnresponsive}
}

// znodePath returns the path of a key's znode.
func znodePath(key string) string { return parentPath + "/=" + url.PathEscape(key) }

// An operation is a client operation in progress, which may take several requests. After an error, result holds its
// outcome, and nodeUnresponsive reports whether the node failed to respond.
type operation struct {
	caller           *caller
	ctx              context.Context
	addr             string
	deadline         time.Time
	path             string
	result           client.Result
	nodeUnresponsive bool
}

// do sends the requests of an operation. Reads are sent first, so a failure before the first write means that the
// operation certainly had no effect.
func (o *operation) do(req history.Request) (rep history.Reply, err error) {
	if !req.Kind.KeyValue() {
		return o.doLeaseOperation(req)
	}
	switch req.Kind {
	case history.Put:
		return rep, o.put(&req.Value)
	case history.Delete:
		// A tombstone is written as an ordinary value, so that a read shows which delete it observed.
		if req.Value != "" {
			return rep, o.put(&req.Value)
		}
		// Keep the znode and clear its data. A recreated znode would restart at version 0, and a conditional write
		// could mistake it for the old one.
		if code, err := o.set(nil, anyVersion); err != nil || code == codeNoNode {
			return rep, err
		}
		return rep, nil
	case history.CAS:
		return o.compareAndSwap(req)
	case history.Append:
		return rep, o.append(req.Value)
	case history.Get:
	}
	rep.Found, _, err = o.get(!o.caller.localReads)
	return rep, err
}

// put writes the value unconditionally, and creates the znode if necessary. It sends each request only after the
// previous one has certainly changed nothing.
func (o *operation) put(value *string) error {
	for {
		code, err := o.set(value, anyVersion)
		if err != nil || code == codeOK {
			return err
		}
		if code, err = o.create(value); err != nil || code == codeOK {
			return err
		}
	}
}

// compareAndSwap reads the key. If the value matches, it writes on condition that the version is unchanged.
func (o *operation) compareAndSwap(req history.Request) (rep history.Reply, err error) {
	for synced := false; ; {
		found, version, err := o.get(synced)
		if err != nil {
			return rep, err
		}
		if found == nil || *found != req.Expect {
			// A failed comparison returns the value like a read. Repeat it after a sync, unless reads may be stale.
			if synced || o.caller.localReads {
				rep.Found = found
				return rep, nil
			}
			synced = true
			continue
		}
		code, err := o.set(&req.Value, version)
		if err != nil {
			return rep, err
		}
		if code == codeOK {
			rep.Found = found
			rep.Swapped = true
			return rep, nil
		}
		synced = true // Another client wrote first, so this node may be behind.
	}
}

// append reads the value and writes it back with suffix added. It retries if another client wrote in between.
func (o *operation) append(suffix string) error {
	for synced := false; ; synced = true {
		found, version, err := o.get(synced)
		if err != nil {
			return err
		}
		var code replyCode
		if version == noVersion {
			code, err = o.create(&suffix)
		} else {
			value := suffix
			if found != nil {
				value = *found + suffix
			}
			code, err = o.set(&value, version)
		}
		if err != nil || code == codeOK {
			return err
		}
	}
}

// Special version numbers, which no znode has.
const (
	anyVersion int32 = -1
	noVersion  int32 = -2 // the znode does not exist
)

// Types of requests.
const (
	typeCreate  = 1
	typeGetData = 4
	typeSetData = 5
	typeSync    = 9
)

// get reads the value and its version. If sync is true, the node first catches up with its leader. A node handles a
// client's requests in order, so the sync and the read are sent together.
func (o *operation) get(sync bool) (value *string, version int32, err error) {
	c := o.caller
	c.sendBuf = c.sendBuf[:0]
	if sync {
		f := c.beginRequest(typeSync)
		f.writeString(o.path)
		c.sendBuf = f.finish()
	}
	f := c.beginRequest(typeGetData)
	f.writeString(o.path)
	f.writeBool(false) // Do not set a watch.
	c.sendBuf = f.finish()
	var m message
	code, err := o.roundTrip(client.NotApplied, func(in *bufio.Reader) (code replyCode, err error) {
		if sync {
			if _, code, err = c.readReply(in, c.xid-1); err != nil || code != codeOK {
				return code, errors.Join(err, codeToError(code))
			}
		}
		m, code, err = c.readReply(in, c.xid)
		return code, err
	})
	if err != nil || code == codeNoNode {
		return nil, noVersion, err
	}
	if code != codeOK {
		return nil, 0, o.recordFailure(code)
	}
	value = m.readBuffer()
	m.readBytes(4 * 8) // Skip the zxids and the times of creation and last modification.
	version = m.readInt()
	if m.err != nil {
		o.result = client.NotApplied
		o.nodeUnresponsive = true
		return nil, 0, m.err
	}
	return value, version, nil
}

// codeToError converts a reply code to an error, or to nil for codeOK.
func codeToError(c replyCode) error {
	if c == codeOK {
		return nil
	}
	return codeError(c)
}

// set writes the znode if it has the given version. If the error is nil, the code is codeOK, codeNoNode or
// codeBadVersion. The last two mean that nothing was written.
func (o *operation) set(value *string, version int32) (replyCode, error) {
	c := o.caller
	c.sendBuf = c.sendBuf[:0]
	f := c.beginRequest(typeSetData)
	f.writeString(o.path)
	f.writeBuffer(value)
	f.writeInt(version)
	c.sendBuf = f.finish()
	return o.sendWrite(codeNoNode, codeBadVersion)
}

// create creates the znode, and its parent if that is missing. Without an error, the code is codeOK or codeNodeExists.
func (o *operation) create(value *string) (replyCode, error) {
	for {
		code, err := o.createAt(o.path, value)
		if err != nil || code != codeNoNode {
			return code, err
		}
		if _, err := o.createAt(parentPath, nil); err != nil {
			// This request creates only the parent, so the key is unchanged whatever its outcome.
			if o.result == client.OutcomeUnknown {
				o.result = client.NotApplied
			}
			return code, err
		}
	}
}

func (o *operation) createAt(path string, value *string) (replyCode, error) {
	o.caller.sendBuf = o.caller.sendBuf[:0]
	o.caller.appendCreate(typeCreate, path, value, 0)
	return o.sendWrite(codeNoNode, codeNodeExists)
}

func (c *caller) appendCreate(kind int32, path string, value *string, flags int32) {
	f := c.beginRequest(kind)
	f.writeString(path)
	f.writeBuffer(value)
	const all = 31 // the bit mask of all ACL permissions
	f.writeInt(1)
	f.writeInt(all)
	f.writeString("world")
	f.writeString("anyone")
	f.writeInt(flags)
	c.sendBuf = f.finish()
}

// sendWrite sends the buffered write request and returns the reply's code. Any code other than codeOK or an expected
// one is also returned as an error.
func (o *operation) sendWrite(expected ...replyCode) (replyCode, error) {
	code, err := o.roundTrip(client.OutcomeUnknown, func(in *bufio.Reader) (replyCode, error) {
		_, code, err := o.caller.readReply(in, o.caller.xid)
		return code, err
	})
	if err != nil || code == codeOK {
		return code, err
	}
	for _, k := range expected {
		if code == k {
			return code, nil
		}
	}
	return code, o.recordFailure(code)
}

// roundTrip sends the caller's buffered requests and reads the reply. ifUnanswered becomes the operation's result if
// the requests were sent but no reply arrived.
func (o *operation) roundTrip(
	ifUnanswered client.Result, read func(in *bufio.Reader) (replyCode, error),
) (code replyCode, err error) {
	readCode := func(in *bufio.Reader) (err error) {
		code, err = read(in)
		return err
	}

	var wasSent bool
	if o.caller.shared != nil {
		wasSent, err = o.sharedRoundTrip(ifUnanswered == client.NotApplied, readCode)
	} else {
		wasSent, err = o.caller.conns.RoundTrip(o.ctx, o.addr, o.deadline, o.caller.sendBuf, readCode)
	}
	if err != nil {
		o.result = client.NotApplied
		o.nodeUnresponsive = !errors.Is(err, errSessionExpired)
		if wasSent {
			o.result = ifUnanswered
		}
	}
	return code, err
}

// recordFailure sets the operation's result from an error code, and returns the code as an error. It discards an
// expired session.
func (o *operation) recordFailure(code replyCode) error {
	o.result = resultForCode(code)
	if code == codeSessionExpired {
		o.caller.session = session{lastZxid: o.caller.session.lastZxid}
		o.caller.conns.Drop(o.addr)
	}
	return codeError(code)
}

// beginRequest appends a request header to the send buffer, and returns the frame for the request's body.
func (c *caller) beginRequest(kind int32) frame {
	c.xid = max(1, c.xid+1) // Request IDs (xids) below 1 are reserved.
	f := newFrame(c.sendBuf)
	f.writeInt(c.xid)
	f.writeInt(kind)
	return f
}

// readReply returns the reply to the request xid. It skips late replies to earlier requests.
func (c *caller) readReply(in *bufio.Reader, xid int32) (message, replyCode, error) {
	for {
		if err := client.AwaitMessage(in); err != nil {
			return message{}, 0, err
		}
		m, err := readMessage(in)
		if err != nil {
			return m, 0, err
		}
		got := m.readInt()
		zxid := m.readLong()
		code := replyCode(m.readInt())
		switch {
		case m.err != nil:
			return m, 0, m.err
		case got < 1 || got > xid:
			return m, 0, fmt.Errorf("reply to request %d, want %d", got, xid)
		}
		c.session.lastZxid = max(c.session.lastZxid, zxid)
		if got == xid {
			return m, code, nil
		}
	}
}
