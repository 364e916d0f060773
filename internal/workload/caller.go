package workload

import (
	"context"
	"strconv"
	"time"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
)

// An attempt is one request that a client sends for an operation. An operation that is retried has several attempts.
type attempt struct {
	plannedOp
	slot int // the index of the attempt's client in the pool
	req  history.Request
	// call and ret are the times at which the request was sent and at which the attempt ended.
	call, ret    time.Duration
	rep          history.Reply
	auditEpoch   uint32 // the [lossAudit]'s epoch at the time the request was sent
	streakNumber int    // identifies the [successStreak] that the request belongs to; 0 if none
	alreadySent  bool   // the event loop has already sent some or all of the request
}

// A caller turns planned operations into requests, and records their replies in the history.
type caller struct {
	*load
	op                    history.Op // the latest operation; its pointer fields point to value, expect and result
	value, expect, result string
}

// A job is an operation of an open loop together with the slot of the client that performs it.
type job struct {
	slot int
	plannedOp
}

// assignToWorker passes a job to an idle goroutine, or starts a new goroutine for it. The number of goroutines is the
// highest number of clients that were ever busy at once, so a large pool costs little until it is needed.
func (l *load) assignToWorker(slot int, it plannedOp) {
	globalScaler.goroutineOps.Add(1)
	select {
	case l.jobs <- job{slot, it}:
	default:
		l.spawnWorker(job{slot, it})
	}
}

// runJobs is the loop of a worker goroutine. After each job it performs queued operations with that job's client. It
// sends no new operation after ctx has ended.
func (l *load) runJobs(ctx context.Context, first job) {
	c := &caller{load: l}
	a := new(attempt)
	for j, more := first, true; more; j, more = <-l.jobs {
		for it, queued := j.plannedOp, true; queued; it, queued = l.dispatcher.release(j.slot, l.clock.Now()) {
			a.slot = j.slot
			if retired := c.do(ctx, a, it); retired {
				break
			}
		}
	}
}

// do performs an operation of an open loop, and reports whether its client has left the pool.
func (c *caller) do(ctx context.Context, a *attempt, it plannedOp) (retired bool) {
	if it.resumed != nil {
		*a = *it.resumed
	} else {
		c.prepare(a, it)
		if ctx.Err() != nil {
			c.recordUnsent(a)
			return false
		}
		c.begin(a)
	}
	c.countOperation(a)
	return c.sendWithRetries(ctx, a)
}

// countOperation adds an operation of an open loop to the generator's lateness and to the retry budget, only once.
func (c *caller) countOperation(a *attempt) {
	if !a.handedBack {
		c.recordLateness(a.plannedOp, a.call)
		c.retry.depositForOp()
	}
}

// runClosedLoopClient runs one client of a closed loop until the load ends.
func (l *load) runClosedLoopClient(ctx context.Context, slot int) {
	c := &caller{load: l}
	a := &attempt{slot: slot}
	if sleepUntil(ctx, c.clock.Time(c.spec.Start)) != nil {
		return
	}
	for {
		c.waitUntilActive(ctx, a.slot)
		row, more := c.nextClosedLoopOp(ctx)
		if !more {
			return
		}
		c.prepare(a, plannedOp{row: row})
		c.begin(a)
		a.due = a.call
		c.retry.depositForOp()
		c.sendWithRetries(ctx, a)
	}
}

// mismatchInterval makes some compare-and-swaps fail on purpose: if the operation's number is a multiple of it, the
// operation expects a value that the key does not have. Without contention all other compare-and-swaps succeed, so a
// store that never compares would otherwise pass.
const mismatchInterval = 16

// apiMismatchInterval replaces mismatchInterval for a key-value API over HTTP. Such a run is inconclusive unless the
// store has refused a condition, so even a short one needs some mismatches.
const apiMismatchInterval = 4

// prepare builds the request of a planned operation in a.
func (c *caller) prepare(a *attempt, it plannedOp) {
	c.sendToPlannedNode(a.slot)
	kind := history.Kind(it.row.Kind)
	it.row.Key = c.keyToUse(kind, it.row.Key)
	if it.paddedValue == "" && it.row.Value != "" {
		it.paddedValue = c.spec.padding().PadForKind(kind, it.row.Value)
	}
	a.plannedOp = it
	a.req = history.Request{Kind: kind, Key: it.row.Key, Value: it.paddedValue, Data: history.Data(it.row.Data)}
	if kind == history.CAS {
		var found bool
		a.req.Expect, found = c.lastSeen.get(it.row.Key)
		if !found && !c.spec.Load.CreatesKeys { // an empty Expect stands for the absent key
			a.req.Expect = c.spec.padding().Pad(c.initialValue(it.row.Key))
		}
		isHTTPAPI := c.spec.Load.RemovesKeys
		if it.row.Op%mismatchInterval == 0 || (isHTTPAPI && it.row.Op%apiMismatchInterval == 0) {
			a.req.Expect = c.spec.padding().Pad(neverWritten)
		}
	}
}

// initialValue returns the value that a cas expects if no client has seen a value of the key yet.
func (c *caller) initialValue(key string) string {
	n, err := strconv.ParseInt(key[1:], 10, 64)
	if !c.preloaded || err != nil {
		return neverWritten
	}
	return c.workload.BuildRequest(history.PreloadIDBase+n, history.Put, key).Value
}

// begin sets the call time of an attempt that is about to be sent, and counts it as in flight.
func (c *caller) begin(a *attempt) {
	n := c.inFlight.Add(1)
	for m := c.maxInFlight.Load(); n > m && !c.maxInFlight.CompareAndSwap(m, n); m = c.maxInFlight.Load() {
	}
	a.alreadySent = false
	c.audit.versions.begin(a.req.Key, a.row.Value)
	a.call = c.clock.Now()
	a.streakNumber = c.streak.begin(a.call, !a.req.Kind.IsRead())
}

// end stores the reply and the return time of an attempt.
func (c *caller) end(a *attempt, rep history.Reply) {
	a.rep = rep
	a.ret = c.clock.Now()
	c.inFlight.Add(-1)
}

// sendWithRetries sends and records an attempt after [caller.begin], and retries as far as the retry policy allows.
// It reports whether the client has left the pool.
func (c *caller) sendWithRetries(ctx context.Context, a *attempt) (retired bool) {
	for retries := int(a.row.Op / history.RetryIDStep); ; retries++ {
		c.send(a)
		if c.retireIfUnusable(ctx, a) {
			return true
		}

		c.record(a)
		if c.op.Outcome == history.OK || retries == c.spec.Load.Retries {
			return false
		}
		if !c.retry.takeToken() {
			c.dispatcher.countDeniedRetry(a.ret)
			return false
		}
		if sleepUntil(ctx, c.clock.Time(a.ret+c.retry.backoffAfter(a.row.Op, retries))) != nil {
			return false
		}
		if c.spec.Load.Closed && !c.isRunningAt(c.clock.Now()) {
			return false
		}
		c.retries.Add(1)
		c.prepare(a, plannedOp{row: c.stream.retryRow(a.row, a.row.Op+history.RetryIDStep), due: a.due})
		c.begin(a)
	}
}

// buildOp fills c.op with the request and the times of an attempt, but not with its reply, and returns it.
func (c *caller) buildOp(a *attempt) *history.Op {
	if a.row.Op < history.RetryIDStep {
		c.raiseMaxOpID(a.row.Op)
	}
	c.op = history.Op{
		ID: a.row.Op, Client: c.clientNumbers[a.slot], Key: a.req.Key, Kind: a.req.Kind,
		Data: history.Payload(a.req.Kind, a.req.Data, ""), Due: int64(a.due), Call: int64(a.call), Return: int64(a.ret),
	}
	c.value = a.row.Value
	if c.value != "" {
		c.op.Value = &c.value
	}
	if a.req.Kind == history.CAS && (a.req.Expect != "" || !c.spec.Load.CreatesKeys) {
		c.expect = neverWritten
		if a.req.Expect != c.spec.padding().Pad(neverWritten) {
			c.expect = c.spec.padding().Strip(a.req.Expect)
		}
		c.op.Expect = &c.expect
	}
	return &c.op
}

// recordUnsent records an operation as failed because the load ended before it was sent.
func (c *caller) recordUnsent(a *attempt) {
	a.call = c.clock.Now()
	a.ret = a.call
	op := c.buildOp(a)
	op.Outcome = history.Fail
	op.Error = "not sent: the load ended before a client was free"
	c.unsent.Add(1)
	c.logs[a.slot].Add(op)
}

// record adds an attempt that has ended to the history and the counters.
func (c *caller) record(a *attempt) {
	op := c.buildOp(a)
	sent := c.sent.Add(1)
	c.applyReply(op, a.req, &a.rep, &c.result)
	op.Resent = c.describeResend(op, &a.rep)
	if !op.Kind.IsRead() {
		c.noteWrite(a.req, op.Outcome)
	}
	c.audit.noteOutcome(a, op)
	c.refusals.noteOutcome(a, op.Served())
	c.streak.end(a.streakNumber, a.call, !a.req.Kind.IsRead(), op.Served())
	switch {
	case op.Aborted():
	case op.Outcome == history.OK:
		c.ok.Add(1)
		c.ledger.ConfirmEnqueue(op)
		c.rememberValue(op, a.req, a.rep)
	case op.Outcome == history.Fail:
		c.fail.Add(1)
	default:
		c.unknown.Add(1)
		c.clientNumbers[a.slot] = c.newClientNumber()
	}
	sampleCPU(&c.historyCPU, sent, func() { c.logs[a.slot].Add(op) })
	if c.watcher != nil {
		sampleCPU(&c.checkerCPU, sent, func() { c.watcher.check(op, c.clock.Now) })
	}
	c.meter.Add(opstats.LatencyRule{Timeout: int64(c.spec.Load.Timeout)}.Latency(op))
	c.noteOutcome(op)
}

// describeResend returns nil unless the request of op was refused and sent again.
func (p *pool) describeResend(op *history.Op, rep *history.Reply) *history.Resent {
	if rep.Refusal == nil {
		return nil
	}

	at := int64(rep.RefusedAt.Sub(p.clock.Time(0)))
	return &history.Resent{
		Sends:       rep.SendCount,
		FirstAnswer: min(max(at, op.Call), op.Return),
		FirstError:  errorText(rep.Refusal),
	}
}
