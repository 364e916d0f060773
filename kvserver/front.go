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
	"brownout/kvserver/stages/stagefile"
)

// A frontEnd serves the Redis protocol. Each connection has a reader goroutine, which parses commands, serves reads and
// starts writes, and a writer goroutine, which replies to finished writes. So a shared connection can have several
// batches of writes in flight. The reads that arrive while one batch of reads is served form the next batch.
type frontEnd struct {
	cfg      Config
	table    commandTable
	groups   []*group
	infoText func() string
	clock    *wallClock
	tracer   *stages.Recorder
	cache    *readCache // simulates cache misses after a restart; nil if there are none

	// These count the open connections, and the connections accepted and rejected so far.
	openConns, acceptedConns, rejectedConns atomic.Int64
	pendingBatches                          atomic.Int64 // number of command batches that have begun and are not yet answered
	commandCount, errorReplies              atomic.Uint64

	mu    sync.Mutex // guards conns and each connection's identity
	conns map[*client]struct{}
}

// serve answers clients on ln until ctx ends, and then waits for their connections to end.
func (f *frontEnd) serve(ctx context.Context, ln net.Listener) error {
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

func (f *frontEnd) accept(wg *sync.WaitGroup, conn net.Conn) {
	if f.openConns.Load() >= int64(f.cfg.MaxClients) {
		f.rejectedConns.Add(1)
		io.WriteString(conn, "-ERR max number of clients reached\r\n")
		conn.Close()
		return
	}
	f.openConns.Add(1)
	cl := &client{
		id: f.acceptedConns.Add(1), conn: conn, connectedAt: time.Now(), in: resp.NewReader(conn),
		w:             resp.NewWriter(conn),
		batchFinished: make(chan struct{}, 1), pendingShrank: make(chan struct{}, 1), readerDone: make(chan struct{}),
	}
	cl.readerBatch.call = newCall(make(chan struct{}, 1))
	// Stagger the sampling of lock times, so that many short connections are sampled at the same rate as a long one.
	cl.readerBatch.call.readBatches = uint(cl.id)
	f.mu.Lock()
	f.conns[cl] = struct{}{}
	f.mu.Unlock()
	wg.Go(func() { f.readLoop(cl) })
	wg.Go(func() { f.writeLoop(cl) })
}

// These constants limit one connection's unanswered writes: the number of batches, and their total size in bytes.
const (
	maxPendingBatches = 64
	maxPendingBytes   = 2 * resp.MaxRequestBytes
)

// maxBatchCommands is the largest number of pipelined commands that are executed together.
const maxBatchCommands = 512

// A client holds the state of one client connection.
type client struct {
	id          int64
	conn        net.Conn
	connectedAt time.Time
	clientIdentity

	// The following fields belong to the reader goroutine.
	in              *resp.Reader
	allowStaleReads bool // set by READONLY: reads are served from the local state
	inMulti         bool // the connection is between MULTI and EXEC
	// quit is set when the server must stop reading and close the connection, for example after QUIT.
	quit        bool
	closed      bool         // the client has closed the connection
	readerBatch commandBatch // reused for the batches that the reader goroutine answers itself
	cmds        []parsedCommand
	// These trace timestamps record when the latest input was received, and when it was parsed.
	receivedAt, parsedAt int64

	wmu          sync.Mutex // guards w and traceRecords
	w            *resp.Writer
	traceRecords []stagefile.Record // trace records of the requests whose replies wait for the next flush

	mu           sync.Mutex      // guards the following fields
	pending      []*commandBatch // unanswered batches of writes, in the order of arrival
	pendingBytes int             // total size of the arguments in pending
	freeBatches  []*commandBatch

	batchFinished chan struct{} // signaled when a batch in pending may have finished
	pendingShrank chan struct{} // signaled when pending has become shorter
	readerDone    chan struct{} // closed by the reader when all commands are answered
}

// A commandBatch is a sequence of consecutive commands of a pipeline that are executed together.
type commandBatch struct {
	class batchClass
	group *group // the Raft group of the commands; for reads on several shards, the group of the first read
	cmds  []parsedCommand
	call  *call
	bytes int // total size of the commands' arguments

	refusals []string // the error reply to the batch's reads on each shard; "" if they may proceed

	receivedAt, parsedAt int64 // trace timestamps of when the commands were received and parsed
}

// A batchClass determines how a commandBatch is executed.
type batchClass uint8

const (
	classLocal batchClass = iota // commands that this node answers without Raft
	classRead
	classWrite // writes, and any reads between them, which also go through the log
)

// readLoop reads commands until the connection ends, then waits for their replies.
func (f *frontEnd) readLoop(cl *client) {
	for err := error(nil); err == nil && !cl.quit; {
		err = cl.in.Fill()
		cl.closed = err != nil
		if !cl.closed {
			cl.receivedAt = f.tracer.Now()
			err = f.serveBuffered(cl)
		}
		f.flush(cl)
	}
	if f.cfg.DropAbandoned && cl.closed {
		cl.markWritesAbandoned()
	}
	cl.awaitPendingWrites(0, 0)
	f.flush(cl)
	close(cl.readerDone)
	cl.conn.Close()
	f.mu.Lock()
	delete(f.conns, cl)
	f.mu.Unlock()
	f.openConns.Add(-1)
}

// serveBuffered executes all complete commands in the connection's input buffer.
func (f *frontEnd) serveBuffered(cl *client) error {
	for !cl.quit {
		var err error
		cl.cmds = cl.cmds[:0]
		for len(cl.cmds) < maxBatchCommands && err == nil {
			var args [][]byte
			args, err = cl.in.Next()
			if args == nil {
				break
			}
			s := f.table.parse(args)
			if cl.inMulti || (s.spec != nil && s.spec.isTxnControl) {
				s = cl.trackTransaction(s)
			}
			if len(f.groups) > 1 {
				s.route(len(f.groups))
			}
			cl.cmds = append(cl.cmds, s)
		}
		cl.parsedAt = f.tracer.Now()
		f.commandCount.Add(uint64(len(cl.cmds)))
		if resp.IsProtocolError(err) {
			cl.cmds = append(cl.cmds, parsedCommand{errReply: "ERR " + err.Error()})
		}
		for cmds := cl.cmds; len(cmds) > 0 && !cl.quit; {
			cmds = cmds[f.executeBatch(cl, cmds):]
		}
		more := len(cl.cmds) >= maxBatchCommands
		clear(cl.cmds)
		if !more || err != nil {
			return err
		}
	}
	return nil
}

// executeBatch serves the reads, or starts the writes, of the first batch of commands in cmds. It returns the number of
// commands in that batch.
//
// The commands of one connection take effect in order, at least within a shard: writes are ordered by their position in
// the log, and any other command waits for the writes before it.
func (f *frontEnd) executeBatch(cl *client, cmds []parsedCommand) (n int) {
	local := cl.allowStaleReads || f.cfg.Reads == "local"
	n, class, shard := firstBatch(cmds, local)
	if class == classWrite {
		cl.awaitPendingWrites(maxPendingBatches-1, maxPendingBytes)
		f.submitWrites(cl, f.groups[shard], cmds[:n])
		return n
	}
	cl.awaitPendingWrites(0, 0)
	r := &cl.readerBatch
	r.class = class
	r.group = f.groups[shard]
	r.refusals = r.refusals[:0]
	r.cmds = cmds[:n]
	r.receivedAt = cl.receivedAt
	r.parsedAt = cl.parsedAt
	r.call.reset(r.cmds)
	r.call.times = stageTimes{queued: f.tracer.Now()}
	if class == classRead && f.cache != nil {
		f.awaitReadCache(r)
	}
	if class == classRead && !local {
		f.pendingBatches.Add(1)
		defer f.pendingBatches.Add(-1)
		f.confirmReads(r)
		r.call.times.proposed = f.tracer.Now()
	}
	cl.wmu.Lock()
	defer cl.wmu.Unlock()
	f.writeReplies(cl, r)
	return n
}

// submitWrites submits a batch of writes to the proposer. The writer goroutine sends the replies.
func (f *frontEnd) submitWrites(cl *client, g *group, cmds []parsedCommand) {
	r := cl.allocBatch()
	r.class = classWrite
	r.group = g
	r.cmds = append(r.cmds[:0], cmds...)
	r.bytes = 0
	r.receivedAt = cl.receivedAt
	r.parsedAt = cl.parsedAt
	for i := range cmds {
		r.bytes += cmds[i].bytes
	}
	cl.in.Pin()
	r.call.reset(r.cmds)
	if refused := r.group.writes.submit(r.call); refused != "" {
		r.call.fail(refused)
	}
	f.pendingBatches.Add(1)
	cl.mu.Lock()
	cl.pending = append(cl.pending, r)
	cl.pendingBytes += r.bytes
	cl.mu.Unlock()
	if r.call.finished.Load() { // the call may have finished before the batch was added to pending
		trySignal(cl.batchFinished)
	}
}

// firstBatch returns the length, class and shard of the batch of commands at the head of cmds. For reads on several
// shards, shard is the shard of the first read.
func firstBatch(cmds []parsedCommand, local bool) (n int, c batchClass, shard int) {
	multiShard := false // whether the batch has reads on several shards, in which case no write can join it
	for i := range cmds {
		s := &cmds[i]
		switch {
		case s.errReply != "":
		case s.spec.runsAlone:
			return max(n, 1), c, shard // a command that must run alone forms its own batch, of classLocal
		case s.op.kind == 0:
		case c == classRead && s.op.kind.isRead():
			multiShard = multiShard || s.shard != shard
		case multiShard, c != classLocal && s.shard != shard:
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

// reset prepares the call for reuse, and fills it with the operations of cmds.
func (c *call) reset(cmds []parsedCommand) {
	c.ops = c.ops[:0]
	c.shards = c.shards[:0]
	c.finished.Store(false)
	for i := range cmds {
		if s := &cmds[i]; s.errReply == "" && s.op.kind != 0 {
			s.opIndex = len(c.ops)
			c.ops = append(c.ops, s.op)
			c.shards = append(c.shards, uint8(s.shard))
		}
	}
	for len(c.results) < len(c.ops) {
		c.results = append(c.results, result{})
	}
}

// fail sets every result of the call to the error text. No other goroutine may be using the call.
func (c *call) fail(text string) {
	for i := range c.ops {
		c.results[i] = errorResult(text)
	}
	c.finished.Store(true)
}

// writeLoop writes the replies of finished batches of writes, in order, until the reader goroutine has ended.
func (f *frontEnd) writeLoop(cl *client) {
	for {
		select {
		case <-cl.batchFinished:
		case <-cl.readerDone:
			return
		}
		cl.wmu.Lock()
		for r := cl.oldestPending(); r != nil && r.call.finished.Load(); r = cl.oldestPending() {
			f.writeReplies(cl, r)
			cl.mu.Lock()
			cl.pending = append(cl.pending[:0], cl.pending[1:]...)
			cl.pendingBytes -= r.bytes
			cl.mu.Unlock()
			cl.recycleBatch(r)
			f.pendingBatches.Add(-1)
		}
		f.flushLocked(cl)
		cl.wmu.Unlock()
		trySignal(cl.pendingShrank)
	}
}

// writeReplies writes the replies of a finished batch. The caller holds cl.wmu.
func (f *frontEnd) writeReplies(cl *client, r *commandBatch) {
	c := r.call
	if r.class == classRead {
		f.executeReads(r)
	}
	f.traceBatch(cl, r)
	for i := range r.cmds {
		switch s := &r.cmds[i]; {
		case s.errReply != "":
			f.errorReplies.Add(1)
			cl.w.Fail(s.errReply)
		case s.op.kind == 0:
			s.spec.local(f, cl.w, cl, s.args)
		default:
			res := &c.results[s.opIndex]
			if res.code == resError {
				res.text = withSlot(res.text, &s.op)
			}
			if s.spec.writeReply != nil && res.code != resError {
				s.spec.writeReply(cl.w, res)
			} else {
				f.writeResult(cl.w, res)
			}
			c.results[s.opIndex] = result{}
		}
	}
	clear(r.cmds)
	clear(c.ops)
}

func (f *frontEnd) writeResult(w *resp.Writer, r *result) {
	switch r.code {
	case resOK:
		w.SimpleString("OK")
	case resNil:
		w.Null()
	case resInt:
		w.Number(r.number)
	case resBulk:
		w.Bulk(r.text)
	case resList:
		w.Array(len(r.list))
		for i := range r.list {
			f.writeResult(w, &r.list[i])
		}
	default:
		f.errorReplies.Add(1)
		w.Fail(r.text)
	}
}

// allocBatch returns a recycled commandBatch, or a new one.
func (cl *client) allocBatch() *commandBatch {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if n := len(cl.freeBatches); n > 0 {
		r := cl.freeBatches[n-1]
		cl.freeBatches = cl.freeBatches[:n-1]
		return r
	}
	return &commandBatch{call: newCall(cl.batchFinished)}
}

func (cl *client) recycleBatch(r *commandBatch) {
	if cap(r.cmds) > maxBatchCommands/8 {
		return // do not keep the memory of one long pipeline for the life of the connection
	}
	cl.mu.Lock()
	defer cl.mu.Unlock()
	cl.freeBatches = append(cl.freeBatches, r)
}

func (cl *client) oldestPending() *commandBatch {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if len(cl.pending) == 0 {
		return nil
	}
	return cl.pending[0]
}

// awaitPendingWrites waits until at most n batches of writes are pending and they hold at most the given number of
// bytes. It always returns, because the proposer answers every write within Config.Timeout.
func (cl *client) awaitPendingWrites(n, bytes int) {
	for {
		cl.mu.Lock()
		enough := len(cl.pending) <= n && cl.pendingBytes <= bytes
		cl.mu.Unlock()
		if enough {
			return
		}
		<-cl.pendingShrank
	}
}

// flush sends the replies that the reader goroutine has written.
func (f *frontEnd) flush(cl *client) {
	cl.wmu.Lock()
	defer cl.wmu.Unlock()
	f.flushLocked(cl)
}

// flushLocked sends the buffered replies to the socket and emits their trace records. The caller holds wmu.
func (f *frontEnd) flushLocked(cl *client) {
	cl.w.Flush()
	if len(cl.traceRecords) == 0 {
		return
	}
	now := f.tracer.Now()
	for i := range cl.traceRecords {
		cl.traceRecords[i].T[stagefile.Sent] = now
		f.tracer.Note(&cl.traceRecords[i])
	}
	cl.traceRecords = cl.traceRecords[:0]
}

// traceBatch creates trace records with the stage times of a batch's commands, and keeps them until the replies are
// sent. The caller holds cl.wmu.
func (f *frontEnd) traceBatch(cl *client, r *commandBatch) {
	if len(r.call.ops) == 0 || f.tracer == nil {
		return
	}
	at := &r.call.times
	now := f.tracer.Now()
	keep, slow := f.tracer.Wants(now-r.receivedAt, len(r.call.ops))
	if !keep {
		return
	}
	mark := uint8(0)
	if slow {
		mark = stagefile.Slow
	}
	for i := range r.call.ops {
		o := &r.call.ops[i]
		var value []byte
		switch o.kind {
		case opSet, opSetNX, opSetXX, opAppend, opCAS:
			value = o.args[len(o.args)-1]
		case opGet, opDel:
		default:
			continue // other commands do not appear in a workload's history, so they need no record
		}
		cl.traceRecords = append(cl.traceRecords, stagefile.Record{
			Kind: stagefile.Request, Group: r.call.shards[i], Code: uint8(o.kind) | mark, Peer: stagefile.NoPeer,
			N: uint32(cl.id),
			A: stagefile.Hash(o.args[0], value), B: at.index,
			T: [...]int64{
				stagefile.Received: r.receivedAt, stagefile.Parsed: r.parsedAt, stagefile.Queued: at.queued,
				stagefile.Proposed: at.proposed,
				stagefile.Locking:  at.locking, stagefile.Locked: at.locked, stagefile.Answered: at.answered,
				stagefile.Encoding: now, stagefile.Sent: 0,
			},
		})
	}
}

// trySignal sends a token on c unless that would block.
func trySignal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// redisMode is the server mode that INFO and HELLO report, for any number of nodes and shards. A client that expects a
// single server still works if it connects to the leader.
const redisMode = "cluster"

// role returns this node's role in Redis terms: it is a master if it leads any group.
func (f *frontEnd) role() string {
	for _, g := range f.groups {
		if _, leader := g.reads.leaderTerm(); leader {
			return "master"
		}
	}
	return "slave"
}
