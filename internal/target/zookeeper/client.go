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

// parent is the znode that has one below it for each key.
const parent = "/brownout"

// optionReads tells clients how to read.
const optionReads = "reads"

// NewDialer returns the dialer for ZooKeeper. Its nodes forward writes instead of redirecting clients, so a client that
// prefers the leader has to discover it.
func NewDialer() *client.Dialer {
	return &client.Dialer{
		New: func(to workload.Cluster) (client.Caller, error) {
			return withSession(to, sessionFor), nil
		},
	}
}

// withSession returns a caller that requests sessions with a timeout.
func withSession(to workload.Cluster, timeout time.Duration) *caller {
	c := &caller{to: to, local: to.Options[optionReads] == readsLocal, timeout: timeout}
	c.conns = client.Conns{Connect: to.Access.Dial(to.Connect), Greet: c.greet}
	return c
}

// A caller is a client with one session, which is attached to one node at a time. It speaks
// ZooKeeper's protocol itself: what matters here is what is known of a request whose answer
// does not come, and a library that connects and sends again by itself does not tell.
type caller struct {
	to      workload.Cluster
	conns   client.Conns
	local   bool   // reads may be stale
	at      string // address of the node that the session is attached to
	session session
	xid     int32
	out     []byte
	timeout time.Duration // that it requests for a session
	holder  *caller       // has the session of the latest lease, or is nil
}

// A session is what a node needs to know a client again that comes from another one.
type session struct {
	id       int64
	password string
	seen     int64         // the last transaction that it saw: a node that has not got so far does not take it
	timeout  time.Duration // as negotiated
}

// sessionFor is how long an idle session is asked to live. ZooKeeper gives at most what
// maxSessionTimeout says, and a client whose session expired gets another one.
const sessionFor = 10 * time.Minute

// Close implements [client.Caller].
func (c *caller) Close() error {
	if c.holder != nil {
		return errors.Join(c.holder.Close(), c.conns.Close())
	}
	return c.conns.Close()
}

// errExpired says that the session is no more; the next connection gets a new one.
var errExpired = errors.New("the session expired")

// greet attaches the session to a node, or asks for one.
func (c *caller) greet(conn *client.Conn) error {
	f := newFrame(nil)
	f.int(0) // version of the protocol
	f.long(c.session.seen)
	f.int(int32(c.timeout / time.Millisecond))
	f.long(c.session.id)
	f.string(c.session.password)
	f.bool(false) // not a node that serves only reads
	if _, err := conn.Write(f.end()); err != nil {
		return err
	}
	m, err := readMessage(conn.In)
	if err != nil {
		return fmt.Errorf("attach the session: %w", err)
	}
	m.int()
	lives := m.int()
	id := m.long()
	password := m.data()
	switch {
	case m.err != nil:
		return fmt.Errorf("attach the session: %w", m.err)
	case lives <= 0 || password == nil:
		c.session = session{seen: c.session.seen}
		return errExpired
	}
	c.session.id = id
	c.session.password = *password
	c.session.timeout = time.Duration(lives) * time.Millisecond
	return logIn(c.to.Access, conn)
}

// Leaders implements [client.Asker]. A follower does not name its leader.
func (c *caller) Leaders(ctx context.Context, addr string, deadline time.Time) ([]string, error) {
	text, err := askWord(ctx, c.to.Connect, addr, "srvr", time.Until(deadline))
	if err != nil {
		return nil, err
	}
	st, err := parseServer(text)
	if err != nil || !st.leads() {
		return nil, err
	}
	return []string{addr}, nil
}

// IsOpen implements [client.Opener].
func (c *caller) IsOpen(addr string) bool { return c.conns.IsOpen(addr) }

// Open implements [client.Opener].
func (c *caller) Open(ctx context.Context, addr string, deadline time.Time) error {
	c.moveTo(addr)
	err := c.conns.Open(ctx, addr, deadline)
	if errors.Is(err, errExpired) { // the node is up, and gives a new session
		return c.conns.Open(ctx, addr, deadline)
	}
	return err
}

// moveTo detaches the session from another node than the one at addr.
func (c *caller) moveTo(addr string) {
	if c.at != addr {
		c.conns.Drop(c.at)
		c.at = addr
	}
}

// Call implements [client.Caller].
func (c *caller) Call(ctx context.Context, addr string, deadline time.Time, req history.Request) client.Attempt {
	c.moveTo(addr)
	o := op{c: c, ctx: ctx, addr: addr, deadline: deadline, path: pathOf(req.Key)}
	rep, err := o.do(req)
	if err == nil {
		rep.Outcome = history.OK
		return client.Attempt{Reply: rep}
	}
	return client.Attempt{Result: o.result, Err: err, Broken: o.broken}
}

// pathOf is a key's znode.
func pathOf(key string) string { return parent + "/=" + url.PathEscape(key) }

// An op is one operation on its way. After an error, result says what became of it.
type op struct {
	c        *caller
	ctx      context.Context
	addr     string
	deadline time.Time
	path     string
	result   client.Result
	broken   bool
}

// do sends the requests that make an operation. Those that read come first: while only they
// were sent, it has certainly not happened.
func (o *op) do(req history.Request) (rep history.Reply, err error) {
	if !req.Kind.KeyValue() {
		return o.lease(req)
	}
	switch req.Kind {
	case history.Put:
		return rep, o.put(&req.Value)
	case history.Delete:
		if req.Value != "" { // a tombstone is a value like others, so that reads can name the delete they saw
			return rep, o.put(&req.Value)
		}
		// The znode stays, without data: one that is made again would begin with version 0, and
		// a change that expects an old version could mistake it for the old one.
		if code, err := o.set(nil, anyVersion); err != nil || code == codeNoNode {
			return rep, err
		}
		return rep, nil
	case history.CAS:
		return o.cas(req)
	case history.Append:
		return rep, o.append(req.Value)
	case history.Get:
	}
	rep.Found, _, err = o.get(!o.c.local)
	return rep, err
}

// put writes whatever there is. Each request is sent only after the one before it has
// certainly changed nothing.
func (o *op) put(value *string) error {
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

// cas swaps by the version of the value that it found.
func (o *op) cas(req history.Request) (rep history.Reply, err error) {
	for synced := false; ; {
		found, version, err := o.get(synced)
		if err != nil {
			return rep, err
		}
		if found == nil || *found != req.Expect {
			// The answer is a read, and has to be as fresh as one.
			if synced || o.c.local {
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
		synced = true // somebody else was faster: the node may be behind
	}
}

// append writes what there is with more behind it, unless somebody else was faster.
func (o *op) append(more string) error {
	for synced := false; ; synced = true {
		found, version, err := o.get(synced)
		if err != nil {
			return err
		}
		var code code
		if version == noVersion {
			code, err = o.create(&more)
		} else {
			value := more
			if found != nil {
				value = *found + more
			}
			code, err = o.set(&value, version)
		}
		if err != nil || code == codeOK {
			return err
		}
	}
}

// Versions of a znode that none has.
const (
	anyVersion int32 = -1
	noVersion  int32 = -2 // there is no znode
)

// Types of requests.
const (
	typeCreate  = 1
	typeGetData = 4
	typeSetData = 5
	typeSync    = 9
)

// get reads the value and its version, after a sync if the node shall be as far as its leader.
// A node answers requests of one client in their order, so that both are sent at once.
func (o *op) get(sync bool) (value *string, version int32, err error) {
	c := o.c
	c.out = c.out[:0]
	if sync {
		f := c.begin(typeSync)
		f.string(o.path)
		c.out = f.end()
	}
	f := c.begin(typeGetData)
	f.string(o.path)
	f.bool(false) // no watch
	c.out = f.end()
	var m message
	code, err := o.ask(client.Never, func(in *bufio.Reader) (code code, err error) {
		if sync {
			if _, code, err = c.answer(in, c.xid-1); err != nil || code != codeOK {
				return code, errors.Join(err, asError(code))
			}
		}
		m, code, err = c.answer(in, c.xid)
		return code, err
	})
	if err != nil || code == codeNoNode {
		return nil, noVersion, err
	}
	if code != codeOK {
		return nil, 0, o.fail(code)
	}
	value = m.data()
	m.take(4 * 8) // when it was created and changed: transactions, and times
	version = m.int()
	if m.err != nil {
		o.result = client.Never
		o.broken = true
		return nil, 0, m.err
	}
	return value, version, nil
}

// asError is nil for no error.
func asError(c code) error {
	if c == codeOK {
		return nil
	}
	return codeError(c)
}

// set writes a znode that has the version. The code is OK, or one of those that say why it
// did nothing: there is no znode, or it has another version.
func (o *op) set(value *string, version int32) (code, error) {
	c := o.c
	c.out = c.out[:0]
	f := c.begin(typeSetData)
	f.string(o.path)
	f.data(value)
	f.int(version)
	c.out = f.end()
	return o.change(codeNoNode, codeBadVersion)
}

// create makes the znode, and its parent if it is the first one. The code is OK, or says that
// it exists.
func (o *op) create(value *string) (code, error) {
	for {
		code, err := o.createAt(o.path, value)
		if err != nil || code != codeNoNode {
			return code, err
		}
		if _, err := o.createAt(parent, nil); err != nil {
			if o.result == client.Maybe { // the parent may be there; the operation has not begun
				o.result = client.Never
			}
			return code, err
		}
	}
}

func (o *op) createAt(path string, value *string) (code, error) {
	o.c.out = o.c.out[:0]
	o.c.appendCreate(typeCreate, path, value, 0)
	return o.change(codeNoNode, codeNodeExists)
}

func (c *caller) appendCreate(kind int32, path string, value *string, flags int32) {
	f := c.begin(kind)
	f.string(path)
	f.data(value)
	const all = 31 // permissions
	f.int(1)
	f.int(all)
	f.string("world")
	f.string("anyone")
	f.int(flags)
	c.out = f.end()
}

// change sends a request that changes something, unless the answer is one of some errors.
func (o *op) change(known ...code) (code, error) {
	code, err := o.ask(client.Maybe, func(in *bufio.Reader) (code, error) {
		_, code, err := o.c.answer(in, o.c.xid)
		return code, err
	})
	if err != nil || code == codeOK {
		return code, err
	}
	for _, k := range known {
		if code == k {
			return code, nil
		}
	}
	return code, o.fail(code)
}

// ask sends what the caller has written. sent is what it means for the operation if it was
// sent and no answer came.
func (o *op) ask(sent client.Result, read func(in *bufio.Reader) (code, error)) (code code, err error) {
	was, err := o.c.conns.Ask(o.ctx, o.addr, o.deadline, o.c.out, func(in *bufio.Reader) (err error) {
		code, err = read(in)
		return err
	})
	if err != nil {
		o.result = client.Never
		o.broken = !errors.Is(err, errExpired)
		if was {
			o.result = sent
		}
	}
	return code, err
}

// fail is for an error that says no more than whether the operation happened.
func (o *op) fail(code code) error {
	o.result = resultOf(code)
	if code == codeSessionExpired {
		o.c.session = session{seen: o.c.session.seen}
		o.c.conns.Drop(o.addr)
	}
	return codeError(code)
}

// begin writes the head of a request behind what there is.
func (c *caller) begin(kind int32) frame {
	c.xid = max(1, c.xid+1) // what is below has a meaning of its own
	f := newFrame(c.out)
	f.int(c.xid)
	f.int(kind)
	return f
}

// answer reads the answer to the request with a number, past those that came too late.
func (c *caller) answer(in *bufio.Reader, xid int32) (message, code, error) {
	for {
		if err := client.Await(in); err != nil {
			return message{}, 0, err
		}
		m, err := readMessage(in)
		if err != nil {
			return m, 0, err
		}
		got := m.int()
		seen := m.long()
		code := code(m.int())
		switch {
		case m.err != nil:
			return m, 0, m.err
		case got < 1 || got > xid:
			return m, 0, fmt.Errorf("reply to request %d, want %d", got, xid)
		}
		c.session.seen = max(c.session.seen, seen)
		if got == xid {
			return m, code, nil
		}
	}
}
