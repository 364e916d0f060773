package kvserver

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"brownout/kvserver/stages"
	"brownout/kvserver/stages/stagefile"
)

// Downstream configures a write-through cache that speaks the Redis protocol. The leader writes a key's new value to it
// after applying the write, and before (sync) or after (async) replying to the client.
//
// The cache is not part of the replicated state, and Raft does not wait for it. Updates are batched in log order, one
// pipeline at a time, and set whole values, so retries are idempotent. A deposed leader may write after its successor,
// so the cache can be stale.
type Downstream struct {
	Addr    string   `json:"addr"`               // host:port
	Timeout Duration `json:"timeout,omitempty"`  // timeout of one attempt, including the connect; default 200ms
	Retries int      `json:"retries,omitempty"`  // attempts after the first; default none
	Backoff Duration `json:"backoff,omitempty"`  // delay before the first retry, doubled each time; default 20ms
	OnError string   `json:"on_error,omitempty"` // reply to the client if all attempts fail: "fail" (default): -UNKNOWN downstream ...; "ignore": success
	Mode    string   `json:"mode,omitempty"`     // "sync" (default): the reply waits for the cache; "async": it does not, and errors are ignored
}

func (d Downstream) withDefaults() Downstream {
	d.Timeout = cmp.Or(d.Timeout, Duration(200*time.Millisecond))
	d.Backoff = cmp.Or(d.Backoff, Duration(20*time.Millisecond))
	d.OnError = cmp.Or(d.OnError, "fail")
	d.Mode = cmp.Or(d.Mode, "sync")
	return d
}

func (d Downstream) check() (errs []error) {
	bad := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf("downstream."+format, args...))
	}
	if _, _, err := net.SplitHostPort(d.Addr); err != nil {
		bad("addr: %w", err)
	}
	if d.Timeout < Duration(time.Millisecond) {
		bad("timeout: %s is less than 1ms", d.Timeout)
	}
	if d.Retries < 0 || d.Retries > 100 {
		bad("retries: %d is not in 0..100", d.Retries)
	}
	if d.Backoff < 0 {
		bad("backoff: %s is negative", d.Backoff)
	}
	if d.OnError != "fail" && d.OnError != "ignore" {
		bad("on_error: %q is not one of fail, ignore", d.OnError)
	}
	if d.Mode != "sync" && d.Mode != "async" {
		bad("mode: %q is not one of sync, async", d.Mode)
	}
	return errs
}

// downstreamStats counts the writes to the downstream cache from all Raft groups of a node.
type downstreamStats struct {
	writes, failed, retried, dropped, timedOut atomic.Uint64
	attemptLatency, wait                       histogram
}

// A cacheWriter holds one Raft group's queue of updates for the downstream cache, and runs the worker that sends them.
type cacheWriter struct {
	Downstream
	maxQueued    int           // maximum number of queued commands
	replyTimeout time.Duration // how long a client's command may wait for its reply
	readLocal    func(ops []op, res []result)
	stats        *downstreamStats
	tracer       *stages.Recorder
	group        uint8
	wake         chan struct{}
	ctx          context.Context // canceled when abort is called
	cancel       context.CancelFunc

	mu             sync.Mutex
	queue          []cacheUpdate // the queued updates, starting with those being sent
	queuedCommands int           // total number of cache commands in queue

	// Only the worker goroutine uses the following fields.
	conn              net.Conn // nil while not connected; closed when ctx ends
	in                *bufio.Reader
	stopCloseOnCancel func() bool
}

// A cacheUpdate holds the writes to the downstream cache that result from one log entry.
type cacheUpdate struct {
	commands     []byte // SET and DEL commands, encoded in the Redis protocol
	commandCount int
	appliedAt    time.Time
	waiters      []pendingOp // the client commands whose replies wait for this update
	results      []result
	times        stageTimes
}

func newCacheWriter(c Config, read func([]op, []result), stats *downstreamStats) *cacheWriter {
	t := &cacheWriter{
		Downstream: *c.Downstream, maxQueued: c.MaxQueue, replyTimeout: time.Duration(c.Timeout),
		readLocal: read, stats: stats, wake: make(chan struct{}, 1),
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// enqueue queues the cache updates for a batch of applied commands, and at once answers the commands that need not wait
// for the cache. It does not retain the slices that it is given.
func (w *cacheWriter) enqueue(batch []pendingOp, ops []op, res []result, at stageTimes) {
	d := cacheUpdate{appliedAt: time.Now(), times: at}
	var gets []op
	var notWaiting []int // indexes of the commands that need not wait for the cache
	for i := range ops {
		keys := changedKeys(&ops[i], &res[i])
		for _, k := range keys {
			gets = append(gets, op{kind: opGet, args: [][]byte{k}})
		}
		if len(keys) == 0 || w.Mode == "async" {
			notWaiting = append(notWaiting, i)
			continue
		}
		d.waiters = append(d.waiters, batch[i])
		d.results = append(d.results, res[i])
	}
	defer func() { // reply to the notWaiting commands last: a command's memory may be reused after its reply
		for _, i := range notWaiting {
			batch[i].answerWithTimes(res[i], at)
		}
	}()
	d.commandCount = len(gets)
	if d.commandCount == 0 {
		return
	}
	// Send the keys' current values. A value may include a later write, from this log entry or from an entry of another
	// leader, which does no harm.
	values := make([]result, len(gets))
	w.readLocal(gets, values)
	for i := range gets {
		if key := gets[i].args[0]; values[i].code == resBulk {
			d.commands = appendRequest(d.commands, []byte("SET"), key, []byte(values[i].text))
		} else {
			d.commands = appendRequest(d.commands, []byte("DEL"), key)
		}
	}
	w.mu.Lock()
	full := w.queuedCommands+d.commandCount > w.maxQueued && w.queuedCommands > 0
	if !full {
		w.queue = append(w.queue, d)
		w.queuedCommands += d.commandCount
	}
	w.mu.Unlock()
	if full {
		w.stats.dropped.Add(uint64(d.commandCount))
		w.finishUpdate(&d, errors.New("too many writes wait for it (max_queue)"))
		return
	}
	trySignal(w.wake)
}

// changedKeys returns the keys that a command has changed.
func changedKeys(o *op, r *result) (keys [][]byte) {
	switch {
	case r.code == resError || r.code == resNil:
		return nil
	case o.kind == opSet || o.kind == opSetNX || o.kind == opSetXX || o.kind == opAppend:
		return o.args[:1]
	case o.kind == opCAS && r.code == resList && r.list[0].number == 1:
		return o.args[:1]
	case o.kind == opDel:
		return o.args
	case o.kind == opMSet:
		for i := 0; i < len(o.args); i += 2 {
			keys = append(keys, o.args[i])
		}
	}
	return keys
}

// appendRequest encodes a command as an array of bulk strings.
func appendRequest(b []byte, words ...[]byte) []byte {
	b = fmt.Appendf(b, "*%d\r\n", len(words))
	for _, w := range words {
		b = append(append(fmt.Appendf(b, "$%d\r\n", len(w)), w...), "\r\n"...)
	}
	return b
}

// finishUpdate records the outcome of a cache update and answers the client commands that waited for it.
func (w *cacheWriter) finishUpdate(d *cacheUpdate, err error) {
	w.stats.wait.record(time.Since(d.appliedAt))
	if err != nil {
		w.stats.failed.Add(uint64(d.commandCount))
	} else {
		w.stats.writes.Add(uint64(d.commandCount))
	}
	for i, s := range d.waiters {
		if err != nil && w.OnError == "fail" {
			s.answerWithTimes(errorResult("UNKNOWN downstream "+w.Addr+": "+err.Error()), d.times)
		} else {
			s.answerWithTimes(d.results[i], d.times)
		}
	}
}

// run sends the queued updates to the cache until abort is called.
func (w *cacheWriter) run() error {
	defer w.disconnect()
	for {
		select {
		case <-w.ctx.Done():
			return nil
		case <-w.wake:
		}
		for {
			ds := w.peekBatch()
			if len(ds) == 0 {
				break
			}
			begun := w.tracer.Now()
			err := w.sendWithRetries(ds)
			if w.ctx.Err() != nil {
				return nil // abort answers the waiting commands
			}
			w.tracer.Note(&stagefile.Record{
				Kind: stagefile.Through, Group: w.group, Peer: stagefile.NoPeer, A: ds[0].times.index,
				B: ds[len(ds)-1].times.index,
				T: [9]int64{stagefile.ThroughBegun: begun, stagefile.ThroughDone: w.tracer.Now()},
			})
			// Dequeue before replying, so that a client that has its reply finds space in the queue for its next write.
			w.dequeue(ds)
			for i := range ds {
				w.finishUpdate(&ds[i], err)
			}
		}
	}
}

// dequeue removes the updates that peekBatch returned from the head of the queue.
func (w *cacheWriter) dequeue(ds []cacheUpdate) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range ds {
		w.queuedCommands -= ds[i].commandCount
	}
	w.queue = slices.Delete(w.queue, 0, len(ds))
}

// maxPipelineCommands is the maximum number of commands that are sent to the cache in one pipeline, unless a single
// cacheUpdate is larger.
const maxPipelineCommands = 1 << 12

// peekBatch returns the updates at the head of the queue without removing them.
func (w *cacheWriter) peekBatch() (ds []cacheUpdate) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := 0
	for i := range w.queue {
		n += w.queue[i].commandCount
		if n > maxPipelineCommands && i > 0 {
			break
		}
		ds = append(ds, w.queue[i])
	}
	return ds
}

// sendWithRetries sends the updates to the cache, and retries up to w.Retries times with exponential backoff.
func (w *cacheWriter) sendWithRetries(ds []cacheUpdate) error {
	pause := time.Duration(w.Backoff)
	for try := 0; ; try++ {
		began := time.Now()
		err := w.sendOnce(ds, began.Add(time.Duration(w.Timeout)))
		w.stats.attemptLatency.record(time.Since(began))
		if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() { // includes dial timeouts
			w.stats.timedOut.Add(1)
		}
		if err == nil || try == w.Retries || w.ctx.Err() != nil {
			return err
		}
		w.stats.retried.Add(1)
		timer := time.NewTimer(pause)
		select {
		case <-w.ctx.Done():
		case <-timer.C:
		}
		timer.Stop()
		pause *= 2
	}
}

// sendOnce writes all commands and reads their replies. It closes the connection after an error.
func (w *cacheWriter) sendOnce(ds []cacheUpdate, until time.Time) (err error) {
	defer func() {
		if err != nil {
			w.disconnect()
		}
	}()
	if w.conn == nil {
		dialer := net.Dialer{Deadline: until}
		conn, err := dialer.DialContext(w.ctx, "tcp", w.Addr)
		if err != nil {
			return err
		}
		w.conn, w.in, w.stopCloseOnCancel = conn, bufio.NewReader(conn), context.AfterFunc(w.ctx,
			func() { conn.Close() })
	}
	if err := w.conn.SetDeadline(until); err != nil {
		return err
	}
	n := 0
	var out net.Buffers
	for i := range ds {
		out = append(out, ds[i].commands)
		n += ds[i].commandCount
	}
	if _, err := out.WriteTo(w.conn); err != nil {
		return err
	}
	for range n {
		line, err := w.in.ReadSlice('\n')
		if err != nil {
			return err
		}
		if line[0] != '+' && line[0] != ':' {
			return fmt.Errorf("answered %.80q", bytes.TrimSpace(line))
		}
	}
	return nil
}

func (w *cacheWriter) disconnect() {
	if w.conn != nil {
		w.stopCloseOnCancel()
		w.conn.Close()
		w.conn = nil
	}
}

// failTimedOut answers the client commands that have waited too long with UNKNOWN. Their cache updates stay queued.
func (w *cacheWriter) failTimedOut(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	limit := now.Add(-w.replyTimeout)
	for i := range w.queue {
		for _, s := range w.queue[i].waiters {
			if s.queuedAt.Before(limit) {
				s.answer(errorResult("UNKNOWN downstream " + w.Addr + ": no answer within " + w.replyTimeout.String()))
			}
		}
	}
}

// abort stops the worker and answers all waiting client commands with UNKNOWN.
func (w *cacheWriter) abort() {
	w.cancel()
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.queue {
		for _, s := range w.queue[i].waiters {
			s.answer(errorResult("UNKNOWN server shut down before downstream " + w.Addr + " answered"))
		}
	}
}

// queueLength returns the number of cache commands that are queued or in flight.
func (w *cacheWriter) queueLength() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.queuedCommands
}
