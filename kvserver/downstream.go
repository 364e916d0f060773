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

// A downstreamMeter counts the write-through traffic of all groups of a node.
type downMeter struct {
	writes, failed, retried, dropped, late atomic.Uint64
	took, wait                             histogram
}

// A writeThrough is one group's queue of updates for the downstream cache, with the worker that sends them.
type through struct {
	Downstream
	most  int           // maximum number of queued commands
	limit time.Duration // how long a client's command may wait for its reply
	read  func(ops []op, res []result)
	meter *downMeter
	notes *stages.Recorder
	group uint8
	wake  chan struct{}
	ctx   context.Context // canceled by abandon
	end   context.CancelFunc

	mu      sync.Mutex
	waiting []delivery // queued deliveries, starting with those being sent
	queued  int        // total number of commands in waiting

	// Only the worker goroutine uses the following fields.
	conn net.Conn // nil while not connected; closed when ctx ends
	in   *bufio.Reader
	stop func() bool
}

// A delivery holds the cache updates that result from one log entry.
type delivery struct {
	commands []byte // SET and DEL commands, encoded in the Redis protocol
	n        int
	applied  time.Time
	slots    []slot // the client commands whose replies wait for this delivery
	res      []result
	at       passage
}

func newThrough(c Config, read func([]op, []result), meter *downMeter) *through {
	t := &through{
		Downstream: *c.Downstream, most: c.MaxQueue, limit: time.Duration(c.Timeout),
		read: read, meter: meter, wake: make(chan struct{}, 1),
	}
	t.ctx, t.end = context.WithCancel(context.Background())
	return t
}

// deliver queues the cache updates for a batch of applied commands, and at once answers the commands that need not wait
// for the cache. It does not retain the slices that it is given.
func (t *through) deliver(batch []slot, ops []op, res []result, at passage) {
	d := delivery{applied: time.Now(), at: at}
	var gets []op
	var free []int // indexes of the commands that need not wait for the cache
	for i := range ops {
		keys := changed(&ops[i], &res[i])
		for _, k := range keys {
			gets = append(gets, op{kind: opGet, args: [][]byte{k}})
		}
		if len(keys) == 0 || t.Mode == "async" {
			free = append(free, i)
			continue
		}
		d.slots = append(d.slots, batch[i])
		d.res = append(d.res, res[i])
	}
	defer func() { // answer last, because a client's command may be overwritten once it has its reply
		for _, i := range free {
			batch[i].pass(res[i], at)
		}
	}()
	d.n = len(gets)
	if d.n == 0 {
		return
	}
	// Send the keys' current values. It does no harm if they include later writes, from this entry or from another
	// leader's.
	values := make([]result, len(gets))
	t.read(gets, values)
	for i := range gets {
		if key := gets[i].args[0]; values[i].code == resBulk {
			d.commands = appendRequest(d.commands, []byte("SET"), key, []byte(values[i].s))
		} else {
			d.commands = appendRequest(d.commands, []byte("DEL"), key)
		}
	}
	t.mu.Lock()
	full := t.queued+d.n > t.most && t.queued > 0
	if !full {
		t.waiting = append(t.waiting, d)
		t.queued += d.n
	}
	t.mu.Unlock()
	if full {
		t.meter.dropped.Add(uint64(d.n))
		t.answer(&d, errors.New("too many writes wait for it (max_queue)"))
		return
	}
	nudge(t.wake)
}

// changedKeys returns the keys that a command has changed.
func changed(o *op, r *result) (keys [][]byte) {
	switch {
	case r.code == resFail || r.code == resNil:
		return nil
	case o.kind == opSet || o.kind == opSetNX || o.kind == opSetXX || o.kind == opAppend:
		return o.args[:1]
	case o.kind == opCAS && r.code == resList && r.list[0].n == 1:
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

// finishDelivery records the outcome of a delivery and answers the commands that waited for it.
func (t *through) answer(d *delivery, err error) {
	t.meter.wait.record(time.Since(d.applied))
	if err != nil {
		t.meter.failed.Add(uint64(d.n))
	} else {
		t.meter.writes.Add(uint64(d.n))
	}
	for i, s := range d.slots {
		if err != nil && t.OnError == "fail" {
			s.pass(failure("UNKNOWN downstream "+t.Addr+": "+err.Error()), d.at)
		} else {
			s.pass(d.res[i], d.at)
		}
	}
}

// run sends queued deliveries to the cache until abandon is called.
func (t *through) run() error {
	defer t.hangUp()
	for {
		select {
		case <-t.ctx.Done():
			return nil
		case <-t.wake:
		}
		for {
			ds := t.take()
			if len(ds) == 0 {
				break
			}
			begun := t.notes.Now()
			err := t.tryHard(ds)
			if t.ctx.Err() != nil {
				return nil // abandon answers the waiting commands
			}
			t.notes.Note(&stages.Record{
				Kind: stages.Through, Group: t.group, Peer: stages.NoPeer, A: ds[0].at.index, B: ds[len(ds)-1].at.index,
				T: [9]int64{stages.ThroughBegun: begun, stages.ThroughDone: t.notes.Now()},
			})
			// Free the queue first, so that a client that has its answer finds room for its next write.
			t.dequeue(ds)
			for i := range ds {
				t.answer(&ds[i], err)
			}
		}
	}
}

// dequeue removes the deliveries that peekBatch returned from the head of the queue.
func (t *through) dequeue(ds []delivery) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range ds {
		t.queued -= ds[i].n
	}
	t.waiting = slices.Delete(t.waiting, 0, len(ds))
}

// maxPipelineCommands is the most commands sent to the cache in one pipeline, unless a single delivery is larger.
const together = 1 << 12

// peekBatch returns the deliveries at the head of the queue without removing them.
func (t *through) take() (ds []delivery) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := 0
	for i := range t.waiting {
		n += t.waiting[i].n
		if n > together && i > 0 {
			break
		}
		ds = append(ds, t.waiting[i])
	}
	return ds
}

// sendWithRetries sends the deliveries, and retries up to t.Retries times with exponential backoff.
func (t *through) tryHard(ds []delivery) error {
	pause := time.Duration(t.Backoff)
	for try := 0; ; try++ {
		began := time.Now()
		err := t.try(ds, began.Add(time.Duration(t.Timeout)))
		t.meter.took.record(time.Since(began))
		if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() { // includes dial timeouts
			t.meter.late.Add(1)
		}
		if err == nil || try == t.Retries || t.ctx.Err() != nil {
			return err
		}
		t.meter.retried.Add(1)
		timer := time.NewTimer(pause)
		select {
		case <-t.ctx.Done():
		case <-timer.C:
		}
		timer.Stop()
		pause *= 2
	}
}

// sendOnce writes all commands and reads their replies. It closes the connection after an error.
func (t *through) try(ds []delivery, until time.Time) (err error) {
	defer func() {
		if err != nil {
			t.hangUp()
		}
	}()
	if t.conn == nil {
		dialer := net.Dialer{Deadline: until}
		conn, err := dialer.DialContext(t.ctx, "tcp", t.Addr)
		if err != nil {
			return err
		}
		t.conn, t.in, t.stop = conn, bufio.NewReader(conn), context.AfterFunc(t.ctx, func() { conn.Close() })
	}
	if err := t.conn.SetDeadline(until); err != nil {
		return err
	}
	n := 0
	var out net.Buffers
	for i := range ds {
		out = append(out, ds[i].commands)
		n += ds[i].n
	}
	if _, err := out.WriteTo(t.conn); err != nil {
		return err
	}
	for range n {
		line, err := t.in.ReadSlice('\n')
		if err != nil {
			return err
		}
		if line[0] != '+' && line[0] != ':' {
			return fmt.Errorf("answered %.80q", bytes.TrimSpace(line))
		}
	}
	return nil
}

func (t *through) hangUp() {
	if t.conn != nil {
		t.stop()
		t.conn.Close()
		t.conn = nil
	}
}

// expire answers the client commands that have waited too long with UNKNOWN. Their cache updates stay queued.
func (t *through) expire(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	limit := now.Add(-t.limit)
	for i := range t.waiting {
		for _, s := range t.waiting[i].slots {
			if s.at.Before(limit) {
				s.answer(failure("UNKNOWN downstream " + t.Addr + ": no answer within " + t.limit.String()))
			}
		}
	}
}

// abandon stops the worker and answers all waiting client commands with UNKNOWN.
func (t *through) abandon() {
	t.end()
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range t.waiting {
		for _, s := range t.waiting[i].slots {
			s.answer(failure("UNKNOWN server shut down before downstream " + t.Addr + " answered"))
		}
	}
}

// queueLength returns the number of cache commands that are queued or in flight.
func (t *through) behind() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.queued
}
