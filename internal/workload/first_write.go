package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/workload/catalog"
)

// firstWriteSearchRows is how many planned operations are searched for a write. A load without a write among them is
// treated as read-only.
const firstWriteSearchRows = 10_000

// A FirstWrite is the result of the test write that is sent before the timeline starts, to confirm that the store
// accepts writes. The consistency checks do not use it.
type FirstWrite struct {
	// Refusal is nil if a write was acknowledged and read back in time. Otherwise it is the most frequent error.
	Refusal *Refusal `json:"refusal,omitempty"`
	// IsAcknowledged is false if the write was refused, or if the load has no test write.
	IsAcknowledged bool `json:"acknowledged,omitempty"`
	// VisibleAtReplicas is true if a read from [Spec.Replicas] returned the same result as a read through the proxy. If
	// it is false, the proxy may rename keys or use other credentials, so reads from the replicas would wrongly show
	// lost writes.
	VisibleAtReplicas bool `json:"at_replicas,omitempty"`
	// ReadBackError is the error of [Preflight.Run] for an HTTP load, or "".
	ReadBackError string `json:"read_back_error,omitempty"`
	// CanaryError says why the load has no canary keys although it should, or is "".
	CanaryError string `json:"canary_error,omitempty"`
	// IgnoredCanary is set if the reason is that the store acknowledged a write of the test canary, but did not apply
	// it.
	IgnoredCanary bool `json:"ignored_canary,omitempty"`
	// StaleReads describes each read that missed the test write, or a write of the test canary that appeared later.
	StaleReads []string `json:"stale_reads,omitempty"`
}

// A firstWriter repeats requests until they succeed, and counts their errors.
type firstWriter struct {
	// clients holds the clients to send with. The writer moves to the next client after each error, because a server
	// with a connection limit may serve only some of them.
	clients     []Client
	failures    int
	timeout     time.Duration
	errorCounts map[Refusal]int
	staleReads  []string // see [FirstWrite.StaleReads]
}

// sendFirstWrite sends a test write and reads it back, and retries both until timeout. The history has neither, so the
// result reports a wrong answer.
func (p *pool) sendFirstWrite(ctx context.Context, timeout time.Duration) (out FirstWrite, err error) {
	if p.spec.Load.HTTP.ReadsBack() {
		return p.runPreflight(ctx, timeout)
	}
	write, key := p.firstWriteRequest()
	// Send no test message if the load begins with an idle period. The scenario may erase the disks in that period, and
	// the recorded message would then appear lost.
	beginsIdle := slices.ContainsFunc(p.spec.Load.Entries,
		func(e plan.LoadEntry) bool { return e.Idle && e.Start == 0 })
	if key == "" && (p.workload.FirstWrite == nil || beginsIdle) {
		return out, nil
	}
	// The server may not accept another connection, so reuse the load's clients if they reach the leader.
	clients := p.clients[:p.size]
	if len(p.spec.Endpoints) > 1 && p.spec.Load.Endpoints != "leader" {
		client, err := p.dialer.Dial(ctx, p.spec.leaderCluster())
		if err != nil {
			return out, fmt.Errorf("create client: %w", err)
		}
		defer client.Close()
		clients = []Client{client}
	}
	w := &firstWriter{
		clients: clients, timeout: max(minFinalTimeout, p.spec.Load.Timeout),
		errorCounts: map[Refusal]int{},
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var ok bool
	switch {
	case p.workload.FirstWrite != nil:
		ok = p.sendFirstMessage(limited, w)
	case p.spec.Replicas != nil:
		ok = p.writeThroughProxy(limited, w, write, p.workload.FinalRead(key))
		out.VisibleAtReplicas = p.bypassProxy
	default:
		if _, ok = w.sendUntilOK(limited, write); ok {
			_, ok = w.readBack(limited, write, p.workload.FinalRead(key))
		}
		if !ok && p.acceptsKeyOfLoad(ctx, w, write.Kind) {
			ok = true
			key = catalog.FirstKey
		}
	}
	out.IsAcknowledged = ok
	out.StaleReads = w.staleReads
	if ok {
		p.testKey = key
		staleReads, err := p.enableCanaries(ctx)
		out.StaleReads = append(out.StaleReads, staleReads...)
		if err != nil {
			out.CanaryError = errorText(err)
			out.IgnoredCanary = errors.Is(err, errNotApplied)
		}
	} else {
		out.Refusal = w.mostFrequentError()
	}
	return out, cmp.Or(context.Cause(ctx), p.rec.Flush())
}

// acceptsKeyOfLoad writes and reads one of the load's own keys, for a store that takes no others. The load will see
// that write, so it is recorded as the first of the preload.
func (p *pool) acceptsKeyOfLoad(ctx context.Context, w *firstWriter, kind history.Kind) bool {
	if p.spec.Load.Kind != "" || kind == history.CAS {
		return false
	}

	op, write := p.newOp(history.PreloadIDBase-1, kind, catalog.FirstKey)
	reply := w.send(ctx, write)
	if reply.Outcome != history.OK || w.send(ctx, p.workload.FinalRead(op.Key)).Outcome != history.OK {
		return false
	}

	op.Phase = history.Preload
	op.Client = p.newClientNumber()
	op.Return = -int64(time.Second)
	op.Call = op.Return - 1
	op.Due = op.Call
	p.applyReply(&op, write, &reply, new(string))
	p.rec.Log().Add(&op)
	p.noteWriteBeforeLoad(&op)
	return true
}

// writeThroughProxy writes and reads back through a proxy. If the replicas return the same result, later audit reads go
// directly to the replicas.
func (p *pool) writeThroughProxy(ctx context.Context, w *firstWriter, write, read history.Request) bool {
	readers, err := p.dialReaders(ctx, p.spec.routedToReplicas().leaderCluster())
	var replica *reader
	if err == nil { // the replicas may not speak the clients' protocol
		replica = <-readers
		// Put the reader back at once. The load has not started, so no other goroutine can take it.
		readers <- replica
		if !p.clientsAreCostly() { // a client program was already warmed up when it was dialed
			_ = warmUp(ctx, []Client{replica.Client}) // if the client is not ready, its read fails
		}
	}
	defer func() {
		if !p.bypassProxy {
			readers.close()
		}
	}()
	before, _ := w.sendUntilOK(ctx, read) // if this read fails, the requests below fail too and report the error
	if _, ok := w.sendUntilOK(ctx, write); !ok {
		return false
	}
	var direct history.Reply
	if replica != nil {
		// Read from the replica immediately. If the proxy acknowledges writes before it forwards them, this read misses
		// the write, and later reads keep using the proxy. Reading from the replicas of such a proxy would wrongly show
		// lost writes.
		once, cancel := context.WithTimeout(ctx, w.timeout)
		defer cancel()
		direct = replica.Do(once, read)
	}
	after, ok := w.readBack(ctx, write, read)
	p.bypassProxy = isSameReadResult(direct, after) && !isSameReadResult(before, after)
	if p.bypassProxy {
		p.readers = readers
	}
	return ok
}

// sendFirstMessage sends the test write of a stream, queue or lease workload, and reports whether it succeeded. Each
// message that the store may have accepted is added to the history, since the load's consumers will receive it. The
// run's clock has not started, so the recorded times come from a counter, as in [pool.preload].
func (p *pool) sendFirstMessage(ctx context.Context, w *firstWriter) bool {
	log := p.rec.Log()
	tick := -int64(time.Second)
	id := int64(history.PreloadIDBase)
	var req history.Request
	var rep history.Reply
	acknowledged := retryUntilOK(ctx, func() bool {
		id--
		tick += 2
		req = p.workload.FirstWrite(p.spec.Load, id)
		if req.Value == "" {
			rep = w.send(ctx, req)
			return rep.Outcome == history.OK
		}
		op := history.Op{
			ID: id, Client: p.newClientNumber(), Key: req.Key, Kind: req.Kind, Value: new(req.Value),
			Phase: history.Preload,
			Data:  history.Payload(req.Kind, req.Data, ""), Due: tick, Call: tick, Return: tick + 1,
		}
		req.Value = p.spec.padding().PadForKind(req.Kind, req.Value)
		rep = w.send(ctx, req)
		p.applyReply(&op, req, &rep, new(string))
		if op.Outcome != history.Fail {
			log.Add(&op)
		}
		return op.Outcome == history.OK
	})
	if !acknowledged || p.workload.ReadFirstWrite == nil {
		return acknowledged
	}
	_, ok := w.sendUntilOK(ctx, p.workload.ReadFirstWrite(req, rep))
	return ok
}

// firstWriteRequest returns a test write like the load's writes, and a key that it writes. The key is "" if the load
// has no writes, or if the workload has no read with which to read the key back.
func (p *pool) firstWriteRequest() (write history.Request, key string) {
	if p.workload.FinalRead == nil || !p.spec.Load.Source().Keyed {
		return write, ""
	}
	load := p.spec.Load
	load.Closed = true
	load.Entries = nil
	stream := NewStream(load, p.spec.Seed+2)
	for range firstWriteSearchRows {
		row := stream.Next()
		kind := history.Kind(row.Kind)
		if kind.IsRead() {
			continue
		}
		write = p.calibrationRequest(row)
		// Use a key of the usual form, because a user-supplied client program may parse the key's number.
		if load.Kind == "" {
			// an unused key: the load's keys and their spare keys take the lower numbers
			write.Key = keyName(2 * load.Keys)
		}
		key = write.Key
		if p.workload.WrittenKeys != nil {
			key = p.workload.WrittenKeys(write)[0]
		}
		// A cas or a delete changes nothing on an absent key, so use one only if the load has no other write.
		if kind != history.CAS && kind != history.Delete {
			break
		}
	}
	return write, key
}

// readBack repeats the read of an acknowledged write until it succeeds, and notes an answer that misses a put or an
// append.
func (w *firstWriter) readBack(ctx context.Context, write, read history.Request) (history.Reply, bool) {
	reply, ok := w.sendUntilOK(ctx, read)
	leavesValue := write.Kind == history.Put || write.Kind == history.Append
	if ok && read.Kind == history.Get && leavesValue && !showsWrite(reply, write) {
		w.staleReads = append(w.staleReads, describeStaleRead(read.Key, reply))
	}
	return reply, ok
}

func showsWrite(r history.Reply, write history.Request) bool {
	return r.Found != nil && strings.HasSuffix(*r.Found, write.Value)
}

func describeStaleRead(key string, r history.Reply) string {
	return fmt.Sprintf("a read of %s on %s missed an acknowledged test write", key, cmp.Or(r.Node, "the store"))
}

// sendUntilOK sends a request until it succeeds or ctx ends.
func (w *firstWriter) sendUntilOK(ctx context.Context, req history.Request) (rep history.Reply, ok bool) {
	ok = retryUntilOK(ctx, func() bool {
		rep = w.send(ctx, req)
		return rep.Outcome == history.OK
	})
	return rep, ok
}

// send sends a request once and counts its error. An error that the end of ctx caused is counted only if there is no
// other error.
func (w *firstWriter) send(ctx context.Context, req history.Request) history.Reply {
	once, cancel := context.WithTimeout(ctx, w.timeout)
	defer cancel()
	rep := w.clients[w.failures%len(w.clients)].Do(once, req)
	if rep.Outcome != history.OK {
		w.failures++
	}
	if rep.Outcome != history.OK && rep.Err != nil && (ctx.Err() == nil || len(w.errorCounts) == 0) {
		w.errorCounts[Refusal{Node: rep.Node, Error: errorText(rep.Err)}]++
	}
	return rep
}

func (w *firstWriter) mostFrequentError() *Refusal {
	best := Refusal{Error: "no reason given"}
	for r, n := range w.errorCounts {
		if n > w.errorCounts[best] || (n == w.errorCounts[best] && r.Error < best.Error) {
			best = r
		}
	}
	return &best
}

// isSameReadResult reports whether two reads succeeded with the same result.
func isSameReadResult(a, b history.Reply) bool {
	sameValue := a.Found == b.Found || (a.Found != nil && b.Found != nil && *a.Found == *b.Found)
	return a.Outcome == history.OK && b.Outcome == history.OK && sameValue && (a.Found != nil || a.Data == b.Data)
}
