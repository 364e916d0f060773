package workload

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/clock"
	"brownout/internal/escape/secret"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
	"brownout/internal/sys/cputime"
	"brownout/internal/workload/catalog"
)

// flushInterval is how often the spool, the binary file of recorded operations, is flushed. A killed run loses at most
// the operations of the last interval.
const flushInterval = 200 * time.Millisecond

// neverWritten is a value that no operation writes, because no operation has number 0. A compare-and-swap expects it if
// no client has seen a value of the key. The operation then does not swap, and returns the current value.
const neverWritten = "v0"

// A pool holds the clients of a load. The number of clients is the only limit on an open loop: when all are busy and
// the pool cannot grow, due operations are queued. Latency includes the time in the queue, but a stalled target has at
// most one operation per client in flight.
type pool struct {
	spec             Spec
	workload         catalog.Workload
	clock            clock.Clock
	dialer           Dialer
	clients          []Client // indexed by slot; nil for a vacant slot
	size             int      // the number of clients before and after a load; they occupy the first slots
	connectionLimit  int      // the most clients that the store can take, if [pool.connectSpares] found that out
	refusals         refusalDetector
	readers          readerPool   // nil unless bypassProxy is set
	nextClientNumber atomic.Int64 // the next unused client number
	maxOpID          atomic.Int64 // highest operation number so far
	endTime          atomic.Int64 // end time of the running load, as a time.Duration; 0 if none runs
	endedAt          atomic.Int64 // the value of endTime when the load reached it; 0 until then
	rec              *history.Recorder
	logs             []*history.Log
	clientNumbers    []int // each client's number in the history, indexed by slot
	lastSeen         lastSeenValues
	writtenBitmap    keyBitmap // the keys for which the load has sent a write, whatever the outcome
	multiKeyWrites   sync.Map  // keys written by multi-key requests; see [catalog.Workload.WrittenKeys]
	inDoubtKeys      sync.Map  // keys of multi-key writes whose outcome is unknown
	ledger           catalog.QueueLedger
	audit            *lossAudit
	streak           successStreak
	preflight        *Preflight  // nil unless the load has read-backs
	sessions         []*session  // one session for each of the workload's actors
	actors           *actorGroup // nil until the load starts

	watcher *violationWatcher // nil if there is no online checker

	untimedState

	bypassProxy       bool // audit reads go directly to the replicas behind a proxy
	preloaded         bool // every key has a value
	singleFinalReader bool // the final reads use only one client
}

// lastSeenValues holds the value of each key that any client saw last. A compare-and-swap expects that value. The
// expected value is therefore the only part of the load's requests that depends on earlier replies.
type lastSeenValues struct {
	mu sync.Mutex
	// values holds the values with their padding. The map is nil if the load has no compare-and-swap.
	values map[string]*string
}

func (s *lastSeenValues) get(key string) (string, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.values[key]; p != nil {
		return *p, true
	}
	return "", false
}

func (s *lastSeenValues) put(key string, value *string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.values[key] = value
}

// newPool dials the clients of a load.
func newPool(ctx context.Context, spec Spec, d Dialer, rec *history.Recorder) (*pool, error) {
	w, err := catalog.ForLoad(spec.Load)
	if err != nil {
		return nil, err
	}
	spec.shared = new(SharedState)
	p := &pool{spec: spec, workload: w, clock: clock.NewWithZero(spec.ClockZero), dialer: d, rec: rec}
	p.clients = make([]Client, spec.Load.PoolSize())
	p.logs = make([]*history.Log, len(p.clients))
	p.clientNumbers = make([]int, len(p.clients))
	p.refusals = refusalDetector{
		timeout: spec.Load.Timeout, established: make([]bool, len(p.clients)), nodes: map[string]nodeService{},
	}
	// Leave room for the spare keys, which get the writes of keys whose reads are stale; see [versionTracker].
	p.writtenBitmap = newKeyBitmap(2 * spec.Load.Keys)
	p.audit = newLossAudit(spec, w.FinalRead)
	if slices.Contains(spec.Load.Kinds(), string(history.CAS)) {
		p.lastSeen.values = map[string]*string{}
	}
	for i := range spec.Load.Clients {
		to := spec.cluster(spec.Load.Endpoints)
		to.KeepsSlowNodes = spec.keepsSlowNodes()
		c, err := d.Dial(ctx, to)
		if err != nil {
			p.close()
			return nil, fmt.Errorf("create client %d: %w", i, err)
		}
		p.setClient(i, c, i)
		p.size++
	}
	if err := warmUp(ctx, p.clients[:p.size]); err != nil {
		p.close()
		return nil, fmt.Errorf("start clients: %w", err)
	}
	p.nextClientNumber.Store(int64(spec.Load.Clients))
	p.initUntimedRequests()
	p.watcher = p.newViolationWatcher()
	if err := p.dialActors(ctx, d); err != nil {
		p.close()
		return nil, fmt.Errorf("start clients: %w", err)
	}
	return p, nil
}

// updateSpec switches to the times and the rate of a later spec. The clients stay the same.
func (p *pool) updateSpec(spec Spec) {
	spec.shared = p.spec.shared
	p.spec = spec
	p.clock = clock.NewWithZero(spec.ClockZero)
}

func (p *pool) newClientNumber() int { return int(p.nextClientNumber.Add(1) - 1) }

func (p *pool) close() {
	p.actors.stop()
	for _, s := range p.sessions {
		_ = s.client.Close() // the client is discarded even if Close fails
	}
	p.sessions = nil
	p.replicas.close()
	p.closeClients()
}

// closeClients closes the clients of the scheduled operations and of the audit and the canaries, because they may
// use up all connections that the store accepts.
func (p *pool) closeClients() {
	p.shrinkTo(0)
	p.readers.close()
	p.canaryWriter.client.close()
	p.canaryWriter.detourClient.close()
}

// A load holds the state of one call of [pool.run], which sends the scheduled operations with the pool's clients.
type load struct {
	*pool
	stream      *Stream
	mu          sync.Mutex // guards stream in a closed loop
	dispatcher  *dispatcher
	sharder     Sharder       // nil if all keys share one queue
	rotation    *nodeRotation // nil if the clients choose the nodes
	retry       *retryPolicy
	untimed     untimedRequests
	pacer       *pacer    // nil if there are no untimed requests
	jobs        chan job  // passes jobs to idle worker goroutines
	spawnWorker func(job) // starts a new worker goroutine with a first job
	sleepFunc   func(ctx context.Context, until time.Time) error

	meter                           LatencyMeter
	inFlight, maxInFlight, retries  atomic.Int64
	ok, fail, unknown, sent, unsent atomic.Int64
	historyCPU, checkerCPU          cputime.Accumulator
	offeredOps                      int64         // the number of operations that were dispatched or started so far
	noSkippedGetsUntil              time.Duration // no get is skipped until this time; see [load.shouldSkip]
	latenessMu                      sync.Mutex
	// lateness is the distribution of the generator's own delay in sending operations.
	lateness stats.Hist
	stalls   []run.Span
}

// run offers the load until spec.End, until ctx ends or until the recorder fails. It returns when no operation is in
// flight, at most three operation timeouts later.
func (p *pool) run(
	ctx context.Context, sleep func(context.Context, time.Time) error, notify func(LoadUpdate),
) (Report, error) {
	p.spec.shared.baselineEnd.Store(new(p.clock.Time(p.spec.BaselineEnd)))
	l := &load{
		pool: p, stream: NewStream(p.spec.Load, p.spec.Seed), sleepFunc: sleep,
		retry: newRetryPolicy(p.spec.Load, p.spec.Seed),
	}
	sizes := poolSizes{base: p.spec.Load.Clients, start: p.size, max: p.size}
	if !p.spec.SkipSomeOps { // such a run does not measure latency, so it needs no more clients
		sizes.max, sizes.maxReason = p.maxSize()
	}
	shards := 1
	if s, ok := p.clients[0].(Sharder); ok && p.spec.Shards > 1 && sizes.max > sizes.base {
		l.sharder = s
		shards = p.spec.Shards
	}
	l.dispatcher = newDispatcher(sizes, shards)
	l.dispatcher.refusals = &p.refusals
	l.spreadOverNodes()
	defer p.shrinkTo(sizes.base) // the final reads may need the connections
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	if p.watcher != nil {
		p.watcher.onViolation = func(v Violation) {
			stop()
			if notify != nil {
				notify(LoadUpdate{Violation: &v})
			}
		}
	}

	p.startActors()
	defer p.actors.setStage(catalog.Recovering)
	var flusher sync.WaitGroup
	ended := make(chan struct{})
	flusher.Go(func() { l.flushAndReport(ended, stop, notify) })
	stopUntimedRequests := l.startUntimedRequests(ctx)
	l.endedAt.Store(0)
	l.endTime.Store(int64(l.spec.End))
	if l.spec.Load.Closed {
		l.dispatcher.usage.set(l.spec.Start, int64(l.size), 0)
		flusher.Go(func() { l.detectStalls(ctx) })
	}

	// No new operation is sent after sendCtx ends. Operations in flight continue, because their replies are needed.
	sendCtx, stopSending := context.WithCancel(ctx)
	defer stopSending()
	var workers sync.WaitGroup
	if l.spec.Load.Closed {
		for slot := range l.size {
			workers.Go(func() { l.runClosedLoopClient(sendCtx, slot) })
		}
	} else {
		l.jobs, l.spawnWorker = make(chan job), func(j job) { workers.Go(func() { l.runJobs(sendCtx, j) }) }
		driver := newDriver(l)
		growing, stopGrowing := context.WithCancel(ctx)
		workers.Go(func() { l.growPool(growing) })
		l.dispatchOnSchedule(growing, driver, &workers)
		stopGrowing()
		close(l.jobs)
		// Allow one more operation timeout for sending the queued operations. An operation that was sent at the very
		// end may take that long anyway.
		grace := time.AfterFunc(l.spec.Load.Timeout, stopSending)
		defer grace.Stop()
	}
	workers.Wait()
	for j := range l.dispatcher.startableJobs(l.clock.Now()) { // handed back after the dispatching ended
		l.runJobs(sendCtx, j)
	}
	l.endTime.Store(0)
	stopUntimedRequests()
	close(ended)
	stop()
	flusher.Wait()

	return l.report(), l.rec.Flush() // Flush also returns any earlier error of the recorder
}

// flushAndReport periodically flushes the spool and reports progress, until ended is closed.
func (l *load) flushAndReport(ended chan struct{}, stop context.CancelFunc, notify func(LoadUpdate)) {
	flush := time.NewTicker(flushInterval)
	defer flush.Stop()
	progress := time.NewTicker(500 * time.Millisecond)
	defer progress.Stop()
	var p Progress
	for more := true; more; {
		select {
		case <-flush.C:
			l.historyCPU.Do(func() {
				if l.rec.Flush() != nil {
					stop()
				}
			})
			continue
		case <-progress.C:
			p = l.meter.RotateWindow()
		case <-ended:
			more = false // report the totals once more, then return
		}
		p.InFlight = l.inFlight.Load()
		p.Queued = l.dispatcher.queueLength()
		p.OK = l.ok.Load()
		p.Failed = l.fail.Load()
		p.Unknown = l.unknown.Load()
		p.HistoryCPU = l.historyCPU.Total()
		p.CheckerCPU = l.checkerCPU.Total()
		if l.watcher != nil {
			p.Checked = l.watcher.checkedOps.Load()
		}
		if notify != nil {
			notify(LoadUpdate{Progress: new(p)})
		}
	}
}

// dueTime returns the time at which a planned operation of an open loop is due.
func (s Spec) dueTime(row plan.Row) time.Duration {
	if s.Load.Rate > 0 {
		return s.Start + time.Duration(row.Due)
	}
	return s.Start + adjustedDueTime(time.Duration(math.Round(row.Due*1e9/s.Rate)), s.Load)
}

// isRunningAt reports whether the load is still running at the given time. Once it has returned false, the load is over
// and its end cannot be moved.
func (p *pool) isRunningAt(at time.Duration) bool {
	for end := p.endTime.Load(); end != 0; end = p.endTime.Load() {
		if int64(at) < end {
			return true
		}
		if p.endTime.CompareAndSwap(end, 0) {
			p.endedAt.Store(end)
		}
	}
	return false
}

// ErrNotRunning reports that the load has not started or is over.
var ErrNotRunning = errors.New("no load is running")

// setEndTime changes the end time of the running load.
func (p *pool) setEndTime(end time.Duration) error {
	for old := p.endTime.Load(); old != 0; old = p.endTime.Load() {
		if p.endTime.CompareAndSwap(old, int64(end)) {
			return nil
		}
	}
	return ErrNotRunning
}

// A driver passes the operations of an open loop to the clients.
type driver interface {
	next() plannedOp // returns the next planned operation
	sleep(ctx context.Context, until time.Duration) error
	start(slot int, it plannedOp) // sends an operation with the free client in slot
	forget(slot int)              // lets go of the idle client in slot, which is about to be closed
	stop()
}

// goroutineDriver is the [driver] that runs every operation on a worker goroutine.
type goroutineDriver struct{ *load }

func (g goroutineDriver) next() plannedOp {
	row := g.stream.Next()
	return plannedOp{row: row, due: g.spec.dueTime(row)}
}

func (g goroutineDriver) sleep(ctx context.Context, until time.Duration) error {
	return g.sleepFunc(ctx, g.clock.Time(until))
}

func (g goroutineDriver) start(slot int, it plannedOp) { g.assignToWorker(slot, it) }
func (goroutineDriver) forget(int)                     {}
func (goroutineDriver) stop()                          {}

// dispatchOnSchedule dispatches each operation when it is due, or immediately if it is late, until the load ends.
func (l *load) dispatchOnSchedule(ctx context.Context, d driver, workers *sync.WaitGroup) {
	defer d.stop()
	now := l.clock.Now()
	maintainedAt := now
	lastSentAt := now
	for it := d.next(); l.isRunningAt(it.due); {
		// Wake up at least once per interval, so that the generator detects its own stalls even at a low rate.
		wake := min(it.due, now+stallCheckInterval)
		if d.sleep(ctx, wake) != nil {
			return
		}
		now = l.clock.Now()
		l.noteStall(wake, now)
		if now-maintainedAt >= stallCheckInterval {
			l.maintainPool(d, workers, now)
			maintainedAt = now
		}

		for ; it.due <= now && l.isRunningAt(it.due); it = d.next() {
			if l.shouldSkip(it.row, now) {
				continue
			}
			l.offeredOps++
			lastSentAt = now
			it.dispatchDelay = now - it.due
			if slot, free := l.dispatcher.offer(it, l.laneOf(it.row), now); free {
				it.clientWasFree = true
				d.start(slot, it)
			}
		}
		if l.pacer != nil {
			l.pacer.noteSchedule(lastSentAt, it.due)
		}
	}
}

// shouldSkip reports whether to skip an operation, which happens only with [Spec.SkipSomeOps]. All new operations are
// skipped while any operation is queued, so that an outage builds no backlog. At other times three of every four gets
// are skipped, since each key is read before its first write after a crash anyway.
func (l *load) shouldSkip(row plan.Row, now time.Duration) bool {
	// afterBacklog is how long no get is skipped after the queue has emptied. Those gets reveal writes that were
	// applied late or twice.
	const afterBacklog = 500 * time.Millisecond
	switch {
	case !l.spec.SkipSomeOps:
		return false
	case l.dispatcher.queueLength() > 0:
		l.noSkippedGetsUntil = now + afterBacklog
		return true
	}
	return now > l.noSkippedGetsUntil && row.Kind == string(history.Get) && row.Op%4 != 0
}

// detectStalls records the generator's own stalls during a closed loop, which has no due times that would reveal them.
func (l *load) detectStalls(ctx context.Context) {
	for wake := l.clock.Now() + stallCheckInterval; sleepUntil(ctx, l.clock.Time(wake)) == nil; wake = l.clock.Now() +
		stallCheckInterval {
		l.noteStall(wake, l.clock.Now())
	}
}

// minStall returns the length of the shortest generator stall that is recorded.
func (l *load) minStall() time.Duration {
	if l.spec.Load.Closed {
		return minStallClosedLoop
	}
	return minStallOpenLoop
}

// noteStall records a stall of the generator: work that was due at from was delayed until to, and the target was not
// the cause.
func (l *load) noteStall(from, to time.Duration) {
	if to-from < l.minStall() {
		return
	}
	l.latenessMu.Lock()
	defer l.latenessMu.Unlock()
	// Stalls arrive roughly in the order of their ends, and those seen by different clients overlap. Merge the
	// overlapping ones.
	for n := len(l.stalls); n > 0 && int64(from) <= l.stalls[n-1].End; n-- {
		last := l.stalls[n-1]
		from, to = min(from, time.Duration(last.Start)), max(to, time.Duration(last.End))
		l.stalls = l.stalls[:n-1]
	}
	if n := len(l.stalls); n == maxStalls {
		l.stalls[n-1].End = int64(to) // the list is full: extend the last stall over the gap
		return
	}
	l.stalls = append(l.stalls, run.Span{Start: int64(from), End: int64(to)})
}

// nextClosedLoopOp returns the next operation of a closed loop. ok is false if the load has ended.
func (l *load) nextClosedLoopOp(ctx context.Context) (row plan.Row, ok bool) {
	if ctx.Err() != nil || !l.isRunningAt(l.clock.Now()) {
		return row, false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.offeredOps++
	return l.stream.nextAt(l.clock.Now() - l.spec.Start), true
}

// recordLateness records how late the generator sent an operation. Time spent waiting for a free client does not count.
func (l *load) recordLateness(it plannedOp, call time.Duration) {
	late := it.dispatchDelay
	if it.clientWasFree {
		late = call - it.due
		l.noteStall(it.due, call)
	}
	l.latenessMu.Lock()
	l.lateness.Record(int64(late))
	l.latenessMu.Unlock()
}

// raiseMaxOpID tracks the highest operation number, from which the final reads continue counting.
func (p *pool) raiseMaxOpID(op int64) {
	for have := p.maxOpID.Load(); op > have && !p.maxOpID.CompareAndSwap(have, op); have = p.maxOpID.Load() {
	}
}

// sampleCPU calls f for operation number n, and adds an estimate of its CPU time to total. It times only every 61st
// call, and adds 61 times that duration. It uses the wall clock, because reading the CPU clock costs more than f. Each
// measurement is capped, to exclude time in which the thread was preempted.
func sampleCPU(total *cputime.Accumulator, n int64, f func()) {
	const interval, limit = 61, 100 * time.Microsecond
	if n%interval != 0 {
		f()
		return
	}
	began := time.Now()
	f()
	total.Add(interval * min(time.Since(began), limit))
}

// doWithTimeout sends a request with the scenario's timeout, which counts from callTime.
func (p *pool) doWithTimeout(c Client, callTime time.Duration, req history.Request) history.Reply {
	ctx := &deadlineContext{deadline: p.clock.Time(callTime + p.spec.Load.Timeout)}
	defer ctx.stop()
	return c.Do(ctx, req)
}

// applyReply copies a reply into an operation, and strips the padding from the values in its payload.
func (p *pool) applyReply(op *history.Op, req history.Request, rep *history.Reply, result *string) {
	op.Outcome = rep.Outcome
	op.Node = rep.Node
	switch op.Outcome {
	case history.OK:
		if rep.Found != nil && (op.Kind == history.Get || op.Kind == history.CAS) {
			*result = p.spec.padding().Strip(*rep.Found)
			op.Result = result
		}
		if p.spec.Load.HTTP == nil { // the fields of an application's reply are not padded values
			rep.Data = p.spec.padding().StripPayload(rep.Data)
		}
		op.Swapped = rep.Swapped
		op.Data = history.Payload(op.Kind, req.Data, maskPayload(rep.Data))
	case history.Fail, history.Unknown:
		if op.Kind == history.CAS { // The payload says whether the store was asked.
			op.Data = history.Payload(op.Kind, req.Data, maskPayload(rep.Data))
		}
	default: // the client set no valid outcome
		op.Outcome = history.Unknown
	}
	if op.Outcome != history.OK {
		op.Error = "no reason given"
		if rep.Err != nil {
			op.Error = errorText(rep.Err)
		}
	}
}

// maskPayload masks the secrets that a store has echoed in the fields of a reply.
func maskPayload(d history.Data) history.Data {
	if secret.MaskOutput(string(d)) == string(d) { // This is much faster than parsing each reply.
		return d
	}
	return history.Data(secret.MaskJSON([]byte(d)))
}

// warn logs an error that does not stop the load.
func warn(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "load (warning):", err)
	}
}

// errorText formats an error as one line of bounded length, because a run may record a million errors.
func errorText(err error) string {
	const maxBytes = 200
	s := strings.ToValidUTF8(strings.Join(strings.Fields(secret.Mask(err.Error())), " "), "?")
	if len(s) > maxBytes {
		s = strings.ToValidUTF8(s[:maxBytes], "") + "…"
	}
	if s == "" {
		return "no reason given"
	}
	return s
}

// rememberValue updates the last seen value of a key after a successful operation.
func (l *load) rememberValue(op *history.Op, req history.Request, rep history.Reply) {
	if l.lastSeen.values == nil {
		return
	}
	switch op.Kind {
	case history.Get:
		l.lastSeen.put(op.Key, rep.Found)
	case history.Put, history.Delete:
		if req.Value == "" { // a delete that removed the key
			l.lastSeen.put(op.Key, nil)
		} else {
			l.lastSeen.put(op.Key, new(req.Value))
		}
	case history.Append:
		if old, found := l.lastSeen.get(op.Key); found {
			v := old + req.Value
			l.lastSeen.put(op.Key, &v)
		}
	case history.CAS:
		if op.Swapped {
			l.lastSeen.put(op.Key, new(req.Value))
		} else {
			l.lastSeen.put(op.Key, rep.Found)
		}
	}
}

func (l *load) report() Report {
	l.dispatcher.usage.advance(l.clock.Now())
	l.dispatcher.usage.Retries = l.retries.Load()
	r := Report{
		Offered: l.offeredOps, Sent: l.sent.Load(), OK: l.ok.Load(), Fail: l.fail.Load(), Unknown: l.unknown.Load(),
		Dropped: l.dispatcher.dropped, Unsent: l.unsent.Load(), MaxInFlight: l.maxInFlight.Load(),
		MaxQueued: l.dispatcher.maxQueued, Pool: &l.dispatcher.usage.PoolData,
		SpoolBytes: l.rec.Bytes(), Stalls: append([]run.Span{}, l.stalls...), MinStallNS: int64(l.minStall()),
		Lateness: run.Lateness{
			P50: l.lateness.Quantile(0.5), P90: l.lateness.Quantile(0.9), P99: l.lateness.Quantile(0.99),
			P999: l.lateness.Quantile(0.999), Max: l.lateness.Max(), N: l.lateness.N(),
		},
	}
	r.Extra = l.countExtraRequests()

	d := l.clock.Now() - l.spec.Start
	if end := l.endedAt.Load(); end != 0 { // end is 0 if the load was stopped early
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
