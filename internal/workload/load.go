package workload

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
	"brownout/internal/workload/catalog"
)

// queueSize bounds the operations that wait for a free client. It is large
// because a full queue turns the open loop into a closed one: 64 Ki operations
// are half a minute of standstill at 2000/s.
const queueSize = 64 << 10

// flushEvery is how old the newest operations in a killed run's spool may be.
const flushEvery = 200 * time.Millisecond

// neverWritten is what a cas expects of a key that no client has seen a value
// of: no operation has number 0, so it does not swap, and tells what is there.
const neverWritten = "v0"

// An item is a planned operation on its way to a client.
type item struct {
	row    plan.Row
	due    time.Duration
	queued time.Duration // lateness when it was queued
	idle   bool          // a client was free then
}

// A pool holds the clients of a load. Their number is the only limit of the open loop: when all are busy, due
// operations queue. Latency includes that wait, but a stalled target sees at most that many operations at once.
type pool struct {
	spec     Spec
	workload catalog.Workload
	clock    clock.Clock
	clients  []Client
	numbers  atomic.Int64 // next client number
	op       atomic.Int64 // highest operation number so far
	end      atomic.Int64 // of the load that is offered, a time.Duration; 0: none is
	over     atomic.Int64 // when it ended
	rec      *history.Recorder
	logs     []*history.Log
	names    []int64 // client numbers, by slot
	seen     seen
	written  written
}

// seen is the value of each key that a client saw last. What a cas expects
// depends on answers, so it is the one part of the stream that is not planned.
type seen struct{ values sync.Map } // key → *string, as on the wire

func (s *seen) get(key string) (string, bool) {
	if v, ok := s.values.Load(key); ok {
		if p := v.(*string); p != nil {
			return *p, true
		}
	}
	return "", false
}

func (s *seen) put(key string, value *string) { s.values.Store(key, value) }

// newPool dials the clients of a load.
func newPool(ctx context.Context, spec Spec, d Dialer, rec *history.Recorder) (*pool, error) {
	w, err := catalog.Named(spec.Load.Kind)
	if err != nil {
		return nil, err
	}
	p := &pool{spec: spec, workload: w, clock: clock.At(spec.Zero), rec: rec, written: newWritten(spec.Load.Keys)}
	for i := range spec.Load.Clients {
		c, err := d.Dial(ctx, spec.cluster(spec.Load.Endpoints))
		if err != nil {
			p.close()
			return nil, fmt.Errorf("create client %d: %w", i, err)
		}
		p.clients = append(p.clients, c)
		p.logs = append(p.logs, rec.Log())
		p.names = append(p.names, int64(i))
	}
	if err := warm(ctx, p.clients); err != nil {
		p.close()
		return nil, fmt.Errorf("start clients: %w", err)
	}
	p.numbers.Store(int64(spec.Load.Clients))
	return p, nil
}

// adopt takes on the times and the rate of a later spec, whose clients are the same.
func (p *pool) adopt(spec Spec) {
	p.spec = spec
	p.clock = clock.At(spec.Zero)
}

func (p *pool) close() {
	for _, c := range p.clients {
		_ = c.Close() // a connection that does not close well is closed all the same
	}
	p.clients = nil
}

// A load is one run of a pool.
type load struct {
	*pool
	stream *Stream
	mu     sync.Mutex // of stream in a closed loop
	queue  chan item
	free   atomic.Int64 // clients that wait for work, less the work on its way to them
	sleep  func(ctx context.Context, until time.Time) error

	watcher                          *watcher // nil: nobody looks
	meter                            Meter
	inFlight, maxInFlight, maxQueued atomic.Int64
	ok, fail, unknown, sent, unsent  atomic.Int64
	offered, dropped                 int64 // the pacer's
	lateMu                           sync.Mutex
	late                             stats.Hist
	still                            []run.Still
}

// run offers the load until spec.End, ctx's end or a failing recorder. It
// returns when no operation is in flight any more, at most twice the
// operations' timeout later.
func (p *pool) run(ctx context.Context, sleep func(context.Context, time.Time) error, news func(News)) (Report, error) {
	l := &load{pool: p, stream: NewStream(p.spec.Load, p.spec.Seed), queue: make(chan item, queueSize), sleep: sleep}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	if p.spec.Watch && p.workload.Online != nil {
		l.watcher = &watcher{online: p.workload.Online(), tell: func(v Violation) {
			stop()
			if news != nil {
				news(News{Violation: &v})
			}
		}}
	}

	var flusher sync.WaitGroup
	ended := make(chan struct{})
	flusher.Go(func() { l.watch(ended, stop, news) })
	l.over.Store(0)
	l.end.Store(int64(l.spec.End))
	if l.spec.Load.Closed {
		flusher.Go(func() { l.beats(ctx) })
	}

	// Beginning ends with ctx, what is in flight goes on: its answers are wanted.
	begin, cut := context.WithCancel(ctx)
	defer cut()
	var workers sync.WaitGroup
	for i := range l.clients {
		workers.Go(func() { l.work(begin, i) })
	}
	if !l.spec.Load.Closed {
		l.pace(ctx)
		// What waits in the queue gets as long as an operation that was sent at the end.
		grace := time.AfterFunc(l.spec.Load.Timeout, cut)
		defer grace.Stop()
	}
	close(l.queue)
	workers.Wait()
	l.end.Store(0)
	close(ended)
	stop()
	flusher.Wait()

	return l.report(), l.rec.Flush() // which repeats what went wrong before
}

// watch flushes the record and tells of progress until ended is closed.
func (l *load) watch(ended chan struct{}, stop context.CancelFunc, news func(News)) {
	flush := time.NewTicker(flushEvery)
	defer flush.Stop()
	turn := time.NewTicker(500 * time.Millisecond)
	defer turn.Stop()
	for {
		select {
		case <-ended:
			return
		case <-flush.C:
			if err := l.rec.Flush(); err != nil {
				stop()
			}
		case <-turn.C:
			p := l.meter.Turn()
			p.InFlight, p.Queued = l.inFlight.Load(), int64(len(l.queue))
			p.OK, p.Failed, p.Unknown = l.ok.Load(), l.fail.Load(), l.unknown.Load()
			if l.watcher != nil {
				p.Checked = l.watcher.looked.Load()
			}
			if news != nil {
				news(News{Progress: &p})
			}
		}
	}
}

// due returns when a planned operation of an open loop is due.
func (s Spec) due(row plan.Row) time.Duration {
	if s.Load.Rate > 0 {
		return s.Start + time.Duration(row.Due)
	}
	return s.Start + offeredAt(time.Duration(math.Round(row.Due*1e9/s.Rate)), s.Load)
}

// offers reports whether the load goes on at a time. Once it does not, it is over.
func (p *pool) offers(at time.Duration) bool {
	for end := p.end.Load(); end != 0; end = p.end.Load() {
		if int64(at) < end {
			return true
		}
		if p.end.CompareAndSwap(end, 0) {
			p.over.Store(end)
		}
	}
	return false
}

// endAt moves the end of a load that is offered.
func (p *pool) endAt(end time.Duration) error {
	for old := p.end.Load(); old != 0; old = p.end.Load() {
		if p.end.CompareAndSwap(old, int64(end)) {
			return nil
		}
	}
	return errors.New("no load is running")
}

// pace queues every operation when it is due, late ones at once, until the end.
func (l *load) pace(ctx context.Context) {
	row := l.stream.Next()
	due := l.spec.due(row)
	for l.offers(due) {
		// A generator that is seldom due something must still notice when it is stopped.
		wake := min(due, l.clock.Now()+beat)
		if l.sleep(ctx, l.clock.Time(wake)) != nil {
			return
		}
		now := l.clock.Now()
		l.stood(wake, now)
		for due <= now && l.offers(due) {
			l.offered++
			it := item{row: row, due: due, queued: now - due}
			if l.free.Load() > 0 && len(l.queue) == 0 {
				it.idle = true
				l.free.Add(-1)
			}
			select {
			case l.queue <- it:
				l.maxQueued.Store(max(l.maxQueued.Load(), int64(len(l.queue))))
			default:
				l.dropped++
			}
			row = l.stream.Next()
			due = l.spec.due(row)
			if due > now {
				now = l.clock.Now() // a burst takes time itself
			}
		}
	}
}

// beats notes when a closed loop stands still, in which nothing is ever due.
func (l *load) beats(ctx context.Context) {
	for wake := l.clock.Now() + beat; sleepUntil(ctx, l.clock.Time(wake)) == nil; wake = l.clock.Now() + beat {
		l.stood(wake, l.clock.Now())
	}
}

// stillLeast is how long the generator must stand still for a note.
func (l *load) stillLeast() time.Duration {
	if l.spec.Load.Closed {
		return stillClosed
	}
	return stillLeast
}

// stood notes that what was due at from was done at to only, for no fault of the target's.
func (l *load) stood(from, to time.Duration) {
	if to-from < l.stillLeast() {
		return
	}
	l.lateMu.Lock()
	defer l.lateMu.Unlock()
	// They come in the order of their ends, nearly: those of clients overlap.
	if n := len(l.still); n > 0 && int64(from) <= l.still[n-1].End {
		last := &l.still[n-1]
		last.Start, last.End = min(last.Start, int64(from)), max(last.End, int64(to))
		return
	}
	if n := len(l.still); n == stillMost {
		l.still[n-1].End = int64(to) // it counts as one with what lies between
		return
	}
	l.still = append(l.still, run.Still{Start: int64(from), End: int64(to)})
}

// take returns the next operation for a client.
func (l *load) take(ctx context.Context) (it item, ok bool) {
	if l.spec.Load.Closed {
		if ctx.Err() != nil || !l.offers(l.clock.Now()) {
			return item{}, false
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.offered++
		return item{row: l.stream.Next()}, true
	}
	select {
	case it, ok = <-l.queue:
		return it, ok
	default:
	}
	l.free.Add(1)
	if it, ok = <-l.queue; ok && !it.idle {
		l.free.Add(-1)
	}
	return it, ok
}

func (l *load) lateBy(it item, call time.Duration) {
	late := it.queued
	if it.idle {
		late = call - it.due
		l.stood(it.due, call)
	}
	l.lateMu.Lock()
	l.late.Record(int64(late))
	l.lateMu.Unlock()
}

// raise keeps the highest operation number, for the final reads to go on from.
func (p *pool) raise(op int64) {
	for have := p.op.Load(); op > have && !p.op.CompareAndSwap(have, op); have = p.op.Load() {
	}
}

// do sends one operation and records what came of it.
func (l *load) do(slot int, op *history.Op, req history.Request, result *string) {
	l.sent.Add(1)
	if !catalog.IsRead(op.Kind) {
		l.written.add(op.Key)
	}
	n := l.inFlight.Add(1)
	for m := l.maxInFlight.Load(); n > m && !l.maxInFlight.CompareAndSwap(m, n); m = l.maxInFlight.Load() {
	}
	rep := l.ask(l.clients[slot], time.Duration(op.Call), req)
	op.Return = int64(l.clock.Now())
	l.inFlight.Add(-1)
	l.fill(op, req, rep, result)
	switch op.Outcome {
	case history.OK:
		l.ok.Add(1)
		l.remember(op, req, rep)
	case history.Fail:
		l.fail.Add(1)
	default:
		l.unknown.Add(1)
		l.names[slot] = l.numbers.Add(1) - 1
	}
	l.logs[slot].Add(op)
	if l.watcher != nil {
		l.watcher.look(op, l.clock.Now)
	}
	l.meter.Add(op.Outcome == history.OK, op.Return-op.Due)
}

// ask gives an operation the scenario's timeout from its call.
func (p *pool) ask(c Client, call time.Duration, req history.Request) history.Reply {
	ctx, cancel := context.WithDeadline(context.Background(), p.clock.Time(call+p.spec.Load.Timeout))
	defer cancel()
	return c.Do(ctx, req)
}

// fill copies a reply into an operation.
func (p *pool) fill(op *history.Op, req history.Request, rep history.Reply, result *string) {
	op.Outcome, op.Node = rep.Outcome, rep.Node
	switch op.Outcome {
	case history.OK:
		if rep.Found != nil && (op.Kind == history.Get || op.Kind == history.CAS) {
			*result = p.spec.padding().Short(*rep.Found)
			op.Result = result
		}
		op.Swapped, op.Data = rep.Swapped, history.Payload(op.Kind, req.Data, rep.Data)
	case history.Fail, history.Unknown:
	default: // a client that does not say what it knows knows nothing
		op.Outcome = history.Unknown
	}
	if op.Outcome != history.OK {
		op.Error = "no reason given"
		if rep.Err != nil {
			op.Error = reason(rep.Err)
		}
	}
}

// reason is an error in one line of bounded length: a run may fail a million times.
func reason(err error) string {
	const most = 200
	s := strings.ToValidUTF8(strings.Join(strings.Fields(err.Error()), " "), "?")
	if len(s) > most {
		s = strings.ToValidUTF8(s[:most], "") + "…"
	}
	if s == "" {
		return "no reason given"
	}
	return s
}

func (l *load) remember(op *history.Op, req history.Request, rep history.Reply) {
	switch op.Kind {
	case history.Get:
		l.seen.put(op.Key, rep.Found)
	case history.Put, history.Delete:
		l.seen.put(op.Key, &req.Value)
	case history.Append:
		if old, there := l.seen.get(op.Key); there {
			v := old + req.Value
			l.seen.put(op.Key, &v)
		}
	case history.CAS:
		if op.Swapped {
			l.seen.put(op.Key, &req.Value)
		} else {
			l.seen.put(op.Key, rep.Found)
		}
	}
}

func (l *load) report() Report {
	r := Report{
		Offered: l.offered, Sent: l.sent.Load(), OK: l.ok.Load(), Fail: l.fail.Load(), Unknown: l.unknown.Load(),
		Dropped: l.dropped, Unsent: l.unsent.Load(), MaxInFlight: l.maxInFlight.Load(), MaxQueued: l.maxQueued.Load(),
		SpoolBytes: l.rec.Bytes(), Still: append([]run.Still{}, l.still...), StillLeast: int64(l.stillLeast()),
		Lateness: run.Lateness{
			P50: l.late.Quantile(0.5), P90: l.late.Quantile(0.9), P99: l.late.Quantile(0.99),
			P999: l.late.Quantile(0.999), Max: l.late.Max(), N: l.late.N(),
		},
	}
	d := l.clock.Now() - l.spec.Start
	if end := l.over.Load(); end != 0 { // else it was stopped
		d = min(d, time.Duration(end)-l.spec.Start)
	}
	if turns := l.spec.Load.Turns; turns != nil {
		d = turns.Offered(d)
	}
	if d > 0 {
		r.OfferedPerS = float64(r.Offered) / d.Seconds()
	}
	return r
}

// ErrNoneSucceeded reports a calibration in which almost no operation succeeded.
var ErrNoneSucceeded = errors.New("no operation succeeded for most of the time")

// calibrate runs the load's mix as a closed loop on keys of its own for d and
// returns the operations a second that it sustains: the median over parts of
// that time, the first tenth left out, when connections are made.
func (p *pool) calibrate(ctx context.Context, d time.Duration) (float64, error) {
	const parts = 10
	spec := p.spec.Load
	spec.Closed = true
	s := NewStream(spec, p.spec.Seed+1)
	var mu sync.Mutex
	var done [parts]atomic.Int64
	var lastErr atomic.Pointer[error]
	start := p.clock.Now()
	var workers sync.WaitGroup
	for _, c := range p.clients {
		workers.Go(func() {
			for ctx.Err() == nil {
				call := p.clock.Now()
				if call-start >= d {
					return
				}
				mu.Lock()
				row := s.Next()
				mu.Unlock()
				kind := history.Kind(row.Kind)
				req := history.Request{Kind: kind, Key: "cal" + row.Key[1:], Data: history.Data(row.Data)}
				if row.Value != "" {
					// A token of its own: a store that deduplicates must not know the load's values already.
					req.Value = p.spec.padding().OnWire(kind, "c"+row.Value)
				}
				if kind == history.CAS {
					req.Expect = p.spec.padding().Pad(neverWritten)
				}
				rep := p.ask(c, call, req)
				if part := int64(parts * (p.clock.Now() - start) / d); rep.Outcome == history.OK && part < parts {
					done[part].Add(1)
				} else if rep.Err != nil {
					lastErr.Store(&rep.Err)
				}
			}
		})
	}
	workers.Wait()
	if err := context.Cause(ctx); err != nil {
		return 0, err
	}
	var rates []float64
	for i := range done {
		if i > 0 {
			rates = append(rates, float64(done[i].Load())*parts/d.Seconds())
		}
	}
	if m := stats.Median(rates); m > 0 {
		return m, nil
	}
	err := ErrNoneSucceeded
	if why := lastErr.Load(); why != nil {
		err = fmt.Errorf("%w: %w", err, *why)
	}
	return 0, err
}
