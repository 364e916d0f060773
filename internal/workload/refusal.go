package workload

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/history"
)

// Errors by which a client lets the pool recognize a store's connection limit. See [MarkError].
var (
	// ErrConnectionLimit means that the server rejected the connection because it has too many.
	ErrConnectionLimit = errors.New("too many connections")
	// ErrNoResponse means that the server closed the connection or stayed silent. Only extra clients need to report it.
	ErrNoResponse = errors.New("no response")
)

// ErrNotConnected is the error with which an extra client gives up an unsent operation instead of connecting. After an
// outage, thousands of clients would otherwise connect at once. The pool replaces the client at its own pace.
var ErrNotConnected = errors.New("not sent: the client has no connection")

// MarkError returns an error that has the text of err, and matches both err and mark.
func MarkError(err, mark error) error { return markedError{err, mark} }

type markedError struct {
	error
	mark error
}

func (e markedError) Unwrap() []error { return []error{e.error, e.mark} }

// withHeadroom returns how many clients to keep if the store accepts no more than the given number. The other
// connections stay available to probes, audit reads, replicas and the store's other users.
func withHeadroom(accepted int) int { return accepted - max(4, accepted/8) }

// mayBeRefusal reports whether a connection limit could explain a reply. The errors of client programs are opaque.
func (p *pool) mayBeRefusal(rep history.Reply) bool {
	if rep.Outcome == history.OK || errors.Is(rep.Err, history.ErrAborted) {
		return false
	}
	return errors.Is(rep.Err, ErrConnectionLimit) || errors.Is(rep.Err, ErrNoResponse) || p.clientsArePrograms()
}

// wasRefused reports whether an attempt failed only because the pool has outgrown the store's connection limit.
func (c *caller) wasRefused(ctx context.Context, a *attempt) bool {
	if a.slot < c.spec.Load.Clients || !c.mayBeRefusal(a.rep) {
		return false
	}
	return errors.Is(a.rep.Err, ErrConnectionLimit) || c.refusals.confirm(ctx, a)
}

// retireIfUnusable removes the client of an attempt from the pool if it has no connection and should not open one.
// It reports whether it did.
func (c *caller) retireIfUnusable(ctx context.Context, a *attempt) bool {
	switch {
	case errors.Is(a.rep.Err, ErrNotConnected):
		c.handBack(a)
	case c.wasRefused(ctx, a):
		c.dispatcher.noteRefusal(c.clock.Now(), c.refusals.timedOut(a))
		c.handBack(a)
	default:
		return false
	}
	return true
}

// handBack retires the client of an attempt, and queues the operation for another client. If the operation may have had
// an effect, it is recorded instead.
func (c *caller) handBack(a *attempt) {
	if a.rep.Outcome != history.Fail && !c.isRead(a.req.Kind) {
		c.record(a)
		c.dispatcher.retireBusy(a.slot, nil, c.clock.Now())
		return
	}

	c.audit.versions.noteOutcome(
		&history.Op{Key: a.req.Key, Kind: a.req.Kind, Value: &a.row.Value, Outcome: history.Fail})
	c.streak.end(a.streakNumber, a.call, !a.req.Kind.IsRead(), false)
	c.dispatcher.retireBusy(a.slot, &plannedOp{row: a.row, due: a.due, handedBack: true}, c.clock.Now())
}

// isRead reports whether operations of a kind have no side effects.
func (p *pool) isRead(kind history.Kind) bool {
	if p.spec.Load.HTTP == nil {
		return kind.IsRead()
	}
	r := p.spec.Load.HTTP.Request(string(kind))
	return r != nil && r.Verify == nil && slices.Contains([]string{"GET", "HEAD"}, r.Method)
}

const (
	// confirmingReplies is the number of further successes that show that a node is still serving its other clients.
	confirmingReplies   = 8
	confirmPollInterval = 5 * time.Millisecond
	// roundTripsOfNewClient is what a first operation may need: a connect, a handshake and the request.
	roundTripsOfNewClient = 3
)

// A refusalDetector recognizes the connection limit of a server that closes or ignores further connections without
// saying why. Such a server fails its new clients while it serves all established ones. An outage fails both.
type refusalDetector struct {
	timeout time.Duration // of one operation
	// established is set for the slots whose latest operation succeeded. Only the goroutine that has a client uses
	// its entry.
	established []bool
	deciding    atomic.Int64 // the number of calls of confirm that are waiting

	mu    sync.Mutex
	nodes map[string]nodeService
	// freedConnections counts the evicted clients whose place no new client has taken. A server admits that many
	// although it is at its limit.
	freedConnections int
}

func (r *refusalDetector) noteEviction() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.freedConnections++
}

// A nodeService describes how a node has served the clients since an established client last failed at it.
type nodeService struct {
	successes    int
	since        time.Duration // the time of the first success
	lastAdmitted time.Duration // the latest call time of a success that established a client
	// lastSlowReply is the time of the latest success that was so slow that a new client might have timed out instead.
	lastSlowReply time.Duration
}

// noteOutcome takes the outcome of every recorded attempt.
func (r *refusalDetector) noteOutcome(a *attempt, served bool) {
	wasEstablished := r.established[a.slot]
	r.established[a.slot] = served

	r.mu.Lock()
	defer r.mu.Unlock()
	if !served {
		if wasEstablished {
			delete(r.nodes, a.rep.Node)
			r.freedConnections = 0
		}
		return
	}

	n := r.nodes[a.rep.Node]
	if n.successes == 0 {
		n.since = a.ret
	}
	if !wasEstablished && r.freedConnections > 0 {
		r.freedConnections--
	} else if !wasEstablished {
		n.lastAdmitted = max(n.lastAdmitted, a.call)
	}
	if roundTripsOfNewClient*(a.ret-a.call) > r.timeout {
		n.lastSlowReply = a.ret
	}
	n.successes++
	r.nodes[a.rep.Node] = n
}

// timedOut reports whether a failed attempt waited in vain, instead of being turned away.
func (r *refusalDetector) timedOut(a *attempt) bool {
	return a.ret-a.call > r.timeout/2 && !errors.Is(a.rep.Err, ErrConnectionLimit)
}

// confirm reports whether a connection limit explains a failed attempt. It waits for the replies to other clients, for
// at most one timeout.
func (r *refusalDetector) confirm(ctx context.Context, a *attempt) bool {
	before := r.serviceOf(a.rep.Node)
	nodeIsMerelySlow := r.timedOut(a) && before.lastSlowReply > a.call
	if r.established[a.slot] || nodeIsMerelySlow || !before.singlesOut(a) {
		return false
	}

	r.deciding.Add(1)
	defer r.deciding.Add(-1)
	for end := time.Now().Add(r.timeout); ; {
		isOver := sleepUntil(ctx, time.Now().Add(confirmPollInterval)) != nil || time.Now().After(end)
		now := r.serviceOf(a.rep.Node)
		if !now.singlesOut(a) {
			return false
		}
		if replies := now.successes - before.successes; isOver || replies >= confirmingReplies {
			return replies > 0
		}
	}
}

// isDeciding reports whether a possible refusal awaits its confirmation. The pool does not grow meanwhile.
func (r *refusalDetector) isDeciding() bool { return r.deciding.Load() > 0 }

func (r *refusalDetector) serviceOf(node string) nodeService {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.nodes[node]
}

// singlesOut reports whether the node failed no established client during a failed attempt, and admitted no later one.
func (n nodeService) singlesOut(a *attempt) bool {
	// Clients that connect at about the same time may reach the node in any order.
	const reordering = 20 * time.Millisecond
	servedThroughout := n.successes > 0 && n.since <= a.call
	return servedThroughout && n.lastAdmitted <= a.call+reordering
}
