package kvserver

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"brownout/kvserver/internal/resp"
	"brownout/kvserver/internal/transport"
	"brownout/kvserver/stages"
)

// A front serves the Redis protocol. Each connection has a reader goroutine, which parses commands, serves reads and
// starts writes, and a writer goroutine, which replies to finished writes. So a shared connection can have several
// batches of writes in flight. Reads that arrive during one batch form the next.
type front struct {
	c      Config
	table  table
	groups []*group
	info   func() string
	clock  *wallClock
	notes  *stages.Recorder
	cache  *readCache // nil if reads never miss

	clients, accepted, rejected atomic.Int64
	pending                     atomic.Int64 // number of command runs that have begun and are not yet answered
	commands, failures          atomic.Uint64

	mu    sync.Mutex // guards conns and each connection's identity
	conns map[*client]struct{}
}

// serve answers clients on ln until ctx ends, and then waits for their connections to end.
func (f *front) serve(ctx context.Context, ln net.Listener) error {
	stop := context.AfterFunc(ctx, func() {
		ln.Close()
		f.mu.Lock()
		defer f.mu.Unlock()
		for cl := range f.conns {
			cl.conn.Close()
		}
	})
	defer stop()
	var wg sync.WaitGroup // counts the reader and writer goroutines of all connections
	defer wg.Wait()
	for {
		conn, err := transport.Accept(ctx, ln)
		switch {
		case ctx.Err() != nil:
			if err == nil {
				conn.Close()
			}
			return nil
		case err != nil:
			return fmt.Errorf("serve clients on %s: %w", ln.Addr(), err)
		}
		f.accept(&wg, conn)
		if ctx.Err() != nil {
			conn.Close() // the AfterFunc above may have run before conn was registered
		}
	}
}

func (f *front) accept(wg *sync.WaitGroup, conn net.Conn) {
	if f.clients.Load() >= int64(f.c.MaxClients) {
		f.rejected.Add(1)
		io.WriteString(conn, "-ERR max number of clients reached\r\n")
		conn.Close()
		return
	}
	f.clients.Add(1)
	cl := &client{
		id: f.accepted.Add(1), conn: conn, since: time.Now(), in: resp.NewReader(conn), w: resp.NewWriter(conn),
		finished: make(chan struct{}, 1), room: make(chan struct{}, 1), over: make(chan struct{}),
	}
	cl.own.call = newCall(make(chan struct{}, 1))
	// Stagger the sampling of lock times, so that many short connections are sampled at the same rate as a long one.
	cl.own.call.turns = uint(cl.id)
	f.mu.Lock()
	f.conns[cl] = struct{}{}
	f.mu.Unlock()
	wg.Go(func() { f.read(cl) })
	wg.Go(func() { f.write(cl) })
}

// Limits on one connection's unanswered writes: the number of command runs, and their total size in bytes.
const (
	maxPending      = 64
	maxPendingBytes = 2 * resp.MaxRequest
)

// maxBurst is the largest number of pipelined commands that are executed together.
const maxBurst = 512

// A client is one connection's state.
type client struct {
	id    int64
	conn  net.Conn
	since time.Time
	identity

	// The following fields belong to the reader goroutine.
	in     *resp.Reader
	stale  bool // set by READONLY: reads are served from the local state
	multi  bool // the connection is between MULTI and EXEC
	quit   bool
	closed bool // the client has closed the connection
	own    run  // reused for the command runs that the reader answers itself
	plan   []step
	// Trace timestamps: when the latest input was received, and when it was parsed.
	received, parsed int64

	wmu   sync.Mutex // guards w and traceRecords
	w     *resp.Writer
	notes []stages.Record // records of the requests whose replies wait for the next flush

	mu      sync.Mutex // guards the following fields
	pending []*run     // unanswered runs of writes, in the order of arrival
	bytes   int        // total size of the arguments in pending
	free    []*run

	finished chan struct{} // signaled when a run in pending may have finished
	room     chan struct{} // signaled when pending has become shorter
	over     chan struct{} // closed by the reader when all commands are answered
}

// A commandRun is a sequence of consecutive commands of a pipeline that are executed together.
type run struct {
	class class
	group *group // the group of the run's commands; for reads on several shards, that of the first read
	plan  []step
	call  *call
	bytes int // total size of the commands' arguments

	refused []string // by shard, the error reply to the run's reads; "" if they may proceed

	received, parsed int64 // the client's timestamps of the same names when the run began
}

// A runClass determines how a commandRun is executed.
type class uint8

const (
	classLocal class = iota // commands that need no other node
	classRead
	classWrite // writes, and any reads between them, which also go through the log
)

// readLoop reads commands until the connection ends, then waits for their replies.
func (f *front) read(cl *client) {
	for err := error(nil); err == nil && !cl.quit; {
		err = cl.in.Fill()
		cl.closed = err != nil
		if !cl.closed {
			cl.received = f.notes.Now()
			err = f.serveBuffered(cl)
		}
		f.flush(cl)
	}
	if f.c.DropAbandoned && cl.closed {
		cl.abandon()
	}
	cl.drain(0, 0)
	f.flush(cl)
	close(cl.over)
	cl.conn.Close()
	f.mu.Lock()
	delete(f.conns, cl)
	f.mu.Unlock()
	f.clients.Add(-1)
}

// serveBuffered executes all complete commands in the connection's input buffer.
func (f *front) serveBuffered(cl *client) error {
	for !cl.quit {
		var err error
		cl.plan = cl.plan[:0]
		for len(cl.plan) < maxBurst && err == nil {
			var args [][]byte
			args, err = cl.in.Next()
			if args == nil {
				break
			}
			s := f.table.parse(args)
			if cl.multi || s.spec != nil && s.spec.frames {
				s = cl.transact(s)
			}
			if len(f.groups) > 1 {
				s.route(len(f.groups))
			}
			cl.plan = append(cl.plan, s)
		}
		cl.parsed = f.notes.Now()
		f.commands.Add(uint64(len(cl.plan)))
		if resp.IsProtocolError(err) {
			cl.plan = append(cl.plan, step{bad: "ERR " + err.Error()})
		}
		for plan := cl.plan; len(plan) > 0 && !cl.quit; {
			plan = plan[f.begin(cl, plan):]
		}
		more := len(cl.plan) >= maxBurst
		clear(cl.plan)
		if !more || err != nil {
			return err
		}
	}
	return nil
}

// executeRun serves the reads, or starts the writes, of the first command run in cmds. It returns the number of
// commands in that run.
//
// The commands of one connection take effect in order, at least within a shard: writes are ordered by their position in
// the log, and any other command waits for the writes before it.
func (f *front) begin(cl *client, plan []step) (n int) {
	local := cl.stale || f.c.Reads == "local"
	n, class, shard := cut(plan, local)
	if class == classWrite {
		cl.drain(maxPending-1, maxPendingBytes)
		f.start(cl, f.groups[shard], plan[:n])
		return n
	}
	cl.drain(0, 0)
	r := &cl.own
	r.class = class
	r.group = f.groups[shard]
	r.refused = r.refused[:0]
	r.plan = plan[:n]
	r.received = cl.received
	r.parsed = cl.parsed
	r.call.fill(r.plan)
	r.call.at = passage{queued: f.notes.Now()}
	if class == classRead && f.cache != nil {
		f.load(r)
	}
	if class == classRead && !local {
		f.pending.Add(1)
		defer f.pending.Add(-1)
		f.confirm(r)
		r.call.at.proposed = f.notes.Now()
	}
	cl.wmu.Lock()
	defer cl.wmu.Unlock()
	f.answer(cl, r)
	return n
}

// submitWrites submits a run of writes to the proposer. The writer goroutine sends the replies.
func (f *front) start(cl *client, g *group, plan []step) {
	r := cl.next()
	r.class = classWrite
	r.group = g
	r.plan = append(r.plan[:0], plan...)
	r.bytes = 0
	r.received = cl.received
	r.parsed = cl.parsed
	for i := range plan {
		r.bytes += plan[i].bytes
	}
	cl.in.Pin()
	r.call.fill(r.plan)
	if refused := r.group.writes.submit(r.call); refused != "" {
		r.call.fail(refused)
	}
	f.pending.Add(1)
	cl.mu.Lock()
	cl.pending = append(cl.pending, r)
	cl.bytes += r.bytes
	cl.mu.Unlock()
	if r.call.finished.Load() { // the call may have finished before the run was added to pending
		nudge(cl.finished)
	}
}

// firstRun returns the length, class and shard of the command run at the head of cmds. For reads on several shards,
// shard is that of the first read.
func cut(plan []step, local bool) (n int, c class, shard int) {
	several := false // the run has reads on several shards, so no write can join it
	for i := range plan {
		s := &plan[i]
		switch {
		case s.bad != "":
		case s.spec.barrier:
			return max(n, 1), c, shard // a barrier at the head is a run of its own, of classLocal
		case s.op.kind == 0:
		case c == classRead && s.op.kind.isRead():
			several = several || s.shard != shard
		case several, c != classLocal && s.shard != shard:
			return n, c, shard
		case local && c != classLocal && (c == classRead) != s.op.kind.isRead():
			return n, c, shard
		case !s.op.kind.isRead():
			c = classWrite
			shard = s.shard
		case c == classLocal:
			c = classRead
			shard = s.shard
		}
		n++
	}
	return n, c, shard
}

// fill resets the call and gives it the operations of cmds.
func (c *call) fill(plan []step) {
	c.ops = c.ops[:0]
	c.shards = c.shards[:0]
	c.finished.Store(false)
	for i := range plan {
		if s := &plan[i]; s.bad == "" && s.op.kind != 0 {
			s.at = len(c.ops)
			c.ops = append(c.ops, s.op)
			c.shards = append(c.shards, uint8(s.shard))
		}
	}
	for len(c.res) < len(c.ops) {
		c.res = append(c.res, result{})
	}
}

// fail sets every result of the call to the error text. No other goroutine may have the call.
func (c *call) fail(text string) {
	for i := range c.ops {
		c.res[i] = failure(text)
	}
	c.finished.Store(true)
}

// writeLoop writes the replies of finished runs, in order, until the reader is done.
func (f *front) write(cl *client) {
	for {
		select {
		case <-cl.finished:
		case <-cl.over:
			return
		}
		cl.wmu.Lock()
		for r := cl.head(); r != nil && r.call.finished.Load(); r = cl.head() {
			f.answer(cl, r)
			cl.mu.Lock()
			cl.pending = append(cl.pending[:0], cl.pending[1:]...)
			cl.bytes -= r.bytes
			cl.mu.Unlock()
			cl.recycle(r)
			f.pending.Add(-1)
		}
		f.send(cl)
		cl.wmu.Unlock()
		nudge(cl.room)
	}
}

// writeReplies writes the replies of a finished run. The caller holds wmu.
func (f *front) answer(cl *client, r *run) {
	c := r.call
	if r.class == classRead {
		f.look(r)
	}
	f.note(cl, r)
	for i := range r.plan {
		switch s := &r.plan[i]; {
		case s.bad != "":
			f.failures.Add(1)
			cl.w.Fail(s.bad)
		case s.op.kind == 0:
			s.spec.local(f, cl.w, cl, s.args)
		default:
			res := &c.res[s.at]
			if res.code == resFail {
				res.s = withSlot(res.s, &s.op)
			}
			if s.spec.answer != nil && res.code != resFail {
				s.spec.answer(cl.w, res)
			} else {
				f.reply(cl.w, res)
			}
			c.res[s.at] = result{}
		}
	}
	clear(r.plan)
	clear(c.ops)
}

func (f *front) reply(w *resp.Writer, r *result) {
	switch r.code {
	case resOK:
		w.Word("OK")
	case resNil:
		w.Null()
	case resInt:
		w.Number(r.n)
	case resBulk:
		w.Bulk(r.s)
	case resList:
		w.Array(len(r.list))
		for i := range r.list {
			f.reply(w, &r.list[i])
		}
	default:
		f.failures.Add(1)
		w.Fail(r.s)
	}
}

// allocRun returns a recycled command run, or a new one.
func (cl *client) next() *run {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if n := len(cl.free); n > 0 {
		r := cl.free[n-1]
		cl.free = cl.free[:n-1]
		return r
	}
	return &run{call: newCall(cl.finished)}
}

func (cl *client) recycle(r *run) {
	if cap(r.plan) > maxBurst/8 {
		return // do not keep the memory of one long pipeline for the life of the connection
	}
	cl.mu.Lock()
	defer cl.mu.Unlock()
	cl.free = append(cl.free, r)
}

func (cl *client) head() *run {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if len(cl.pending) == 0 {
		return nil
	}
	return cl.pending[0]
}

// drain waits until at most n runs of writes are pending and they hold at most the given number of bytes. It always
// returns, because the proposer answers every write within Config.Timeout.
func (cl *client) drain(n, bytes int) {
	for {
		cl.mu.Lock()
		enough := len(cl.pending) <= n && cl.bytes <= bytes
		cl.mu.Unlock()
		if enough {
			return
		}
		<-cl.room
	}
}

// flush sends the replies that the reader goroutine has written.
func (f *front) flush(cl *client) {
	cl.wmu.Lock()
	defer cl.wmu.Unlock()
	f.send(cl)
}

// flushLocked sends the buffered replies to the socket and emits their trace records. The caller holds wmu.
func (f *front) send(cl *client) {
	cl.w.Flush()
	if len(cl.notes) == 0 {
		return
	}
	now := f.notes.Now()
	for i := range cl.notes {
		cl.notes[i].T[stages.Sent] = now
		f.notes.Note(&cl.notes[i])
	}
	cl.notes = cl.notes[:0]
}

// traceRun creates trace records with the stage times of a run's commands, and keeps them until the replies are sent.
// The caller holds wmu.
func (f *front) note(cl *client, r *run) {
	if len(r.call.ops) == 0 || f.notes == nil {
		return
	}
	at := &r.call.at
	now := f.notes.Now()
	keep, slow := f.notes.Wants(now-r.received, len(r.call.ops))
	if !keep {
		return
	}
	mark := uint8(0)
	if slow {
		mark = stages.Slow
	}
	for i := range r.call.ops {
		o := &r.call.ops[i]
		var value []byte
		switch o.kind {
		case opSet, opSetNX, opSetXX, opAppend, opCAS:
			value = o.args[len(o.args)-1]
		case opGet, opDel:
		default:
			continue // histories do not contain this kind of command
		}
		cl.notes = append(cl.notes, stages.Record{
			Kind: stages.Request, Group: r.call.shards[i], Code: uint8(o.kind) | mark, Peer: stages.NoPeer, N: uint32(cl.id),
			A: stages.Hash(o.args[0], value), B: at.index,
			T: [...]int64{
				stages.Received: r.received, stages.Parsed: r.parsed, stages.Queued: at.queued, stages.Proposed: at.proposed,
				stages.Locking: at.locking, stages.Locked: at.locked, stages.Answered: at.answered, stages.Encoding: now, stages.Sent: 0,
			},
		})
	}
}

// trySignal sends a token on c unless that would block.
func nudge(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// redisMode is the mode reported to clients for any number of nodes and shards. Clients for a single server still work
// with the leader.
const redisMode = "cluster"

// role returns this node's role in Redis terms: it is a master if it leads any group.
func (f *front) role() string {
	for _, g := range f.groups {
		if _, leader := g.reads.leads(); leader {
			return "master"
		}
	}
	return "slave"
}
