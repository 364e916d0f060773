package workload

import (
	"context"
	"sync"

	"brownout/internal/history"
)

// A load rewrites its keys so often that it repairs a damaged replica before any check sees the damage. A canary is an
// extra key that is left alone, so a replica that has lost it lacks it for good. Some canaries are changed or deleted
// exactly once, which exposes a replica that keeps old data.
//
// The store is the user's. canary_preflight.go finds out whether it can take canaries, and canary_removal.go removes
// them before the user's check commands run.

const (
	// maxCanaries limits the writes of canaries in one load.
	maxCanaries = 2000
	// maxCanaryBytes keeps the canaries from filling the store or a link.
	maxCanaryBytes = 32
	// rewritableCanaries is the number of canaries that are kept for a rewrite. They are older than the fault that
	// calls for it, so every replica has them.
	rewritableCanaries = 4
	// closingCanaries follow the load, and show which replicas have caught up.
	closingCanaries = 2
)

// canaryKey returns the key of canary n. It has the usual form, because a client program may parse its number.
func canaryKey(n int) string { return keyName(history.CanaryKeyBase + n) }

// A canaryWriter writes a load's canaries. Only one goroutine uses it, apart from the schedule, the detour and
// abandonWrite.
type canaryWriter struct {
	kind      history.Kind // the operation that inserts them; "" if there are none
	canDelete bool
	client    *untimedClient
	schedule  canarySchedule

	detour       canaryDetour
	detourClient *untimedClient // nil before the first detour

	log          *history.Log
	clientNumber int
	writes       int
	failedWrites int
	rewrites     int

	mu     sync.Mutex
	cancel context.CancelFunc // ends the wait for the write in flight; nil before the first one
}

// abandonWrite ends the wait for the write in flight, if there is one.
func (w *canaryWriter) abandonWrite() {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.cancel != nil {
		w.cancel()
	}
}

// writeCanaries writes each canary when it is due, until the load ends.
func (l *load) writeCanaries() {
	w := &l.canaryWriter
	w.log = l.rec.Log()
	w.clientNumber = l.newClientNumber()

	const maxWritesPerRound = 2
	for w.writes+maxWritesPerRound+closingCanaries <= maxCanaries && l.awaitCanary() {
		l.writeCanaryInTurn(func(t turn) {
			w.schedule.scheduleNext(&l.spec, l.clock.Now(), maxCanaries-w.writes)
			if isStalled := t.key == ""; isStalled || !l.rewriteCanary() {
				l.insertCanary(canaryKept)
			}
		})

		canRewrite := w.canDelete || w.kind == history.Put
		if canRewrite && len(l.canaries.keysIn(canaryRewritable)) < rewritableCanaries && l.pacer.isPacing() {
			l.writeCanaryInTurn(func(turn) { l.insertCanary(canaryRewritable) })
		}
	}

	<-l.untimed.sending.Done()
	for range closingCanaries {
		if l.replicas.all != nil && l.hasWritten.Load() && l.mayWriteCanary() {
			l.insertCanary(canaryKept)
		}
	}
}

// awaitCanary waits until a canary is due. It returns false when the load has ended.
func (l *load) awaitCanary() bool {
	select {
	case <-l.untimed.sending.Done():
		return false
	case <-l.canaryWriter.schedule.due:
		return l.untimed.sending.Err() == nil
	}
}

func (l *load) mayWriteCanary() bool {
	return l.untimed.awaiting.Err() == nil && !l.isUntimedPaused.Load()
}

// writeCanaryInTurn calls write in the next turn, unless the load ends first.
func (l *load) writeCanaryInTurn(write func(turn)) {
	t, ok := l.pacer.awaitTurn(l.untimed.sending, history.Put)
	if !ok {
		return
	}

	defer t.end()
	if l.mayWriteCanary() {
		write(t)
	}
}

func (l *load) insertCanary(state canaryState) {
	w := &l.canaryWriter
	l.canaries.noteWrite(l.sendCanary(w.kind, canaryKey(w.writes+1)), state)
}

// rewriteCanary changes or deletes a canary if that is due, and reports whether it did. Appends need no change, because
// the load's own stay visible.
func (l *load) rewriteCanary() bool {
	w := &l.canaryWriter
	keys := l.canaries.keysIn(canaryRewritable)
	if len(keys) == 0 || !w.schedule.takeRewrite() {
		return false
	}

	w.rewrites++
	if w.canDelete && (w.rewrites%2 == 1 || w.kind != history.Put) {
		l.canaries.noteWrite(l.sendCanary(history.Delete, keys[0]), canaryDeleted)
	} else {
		l.canaries.noteWrite(l.sendCanary(history.Put, keys[0]), canaryKept)
	}
	return true
}

// sendCanary sends one write, and records it.
func (l *load) sendCanary(kind history.Kind, key string) *history.Op {
	w := &l.canaryWriter
	w.writes++
	op, req := l.newCanaryOp(history.CanaryIDBase+int64(w.writes), kind, key)

	ctx, cancel := context.WithCancel(l.untimed.awaiting)
	defer cancel()
	w.mu.Lock()
	w.cancel = cancel
	w.mu.Unlock()

	if op.Value != nil {
		l.audit.versions.begin(key, *op.Value)
	}
	client := w.clientVia(w.detour.begin(int64(l.clock.Now())))
	l.sendUntimed(ctx, client, op, req)
	l.freeHTTPWorker(client)
	if op.Outcome == history.OK {
		w.detour.noteAcknowledgedCanary()
	} else {
		w.failedWrites++
	}

	l.audit.versions.noteOutcome(op)
	l.recordCanaryWrite(op)
	if isFromLeader := op.Outcome == history.OK && client == w.client; isFromLeader && kind != history.Delete {
		l.noteLeaderWrite(op)
	}
	return op
}

func (p *pool) newCanaryOp(id int64, kind history.Kind, key string) (*history.Op, history.Request) {
	if kind == history.Delete { // It removes the key, even if the load's deletes write tombstones.
		op := &history.Op{ID: id, Key: key, Kind: kind, Phase: history.Background}
		return op, history.Request{Kind: kind, Key: key}
	}

	op, req := p.newOp(id, kind, key)
	op.Phase = history.Background
	if p.spec.Load.ValueSize > maxCanaryBytes {
		*op.Value = history.WithSizeSuffix(kind, *op.Value, maxCanaryBytes)
		req.Value = p.spec.padding().PadForKind(kind, *op.Value)
	}
	return &op, req
}

func (l *load) recordCanaryWrite(op *history.Op) {
	w := &l.canaryWriter
	op.Client = w.clientNumber
	w.log.Add(op)
	if op.Outcome == history.Unknown {
		w.clientNumber = l.newClientNumber()
	}
}
