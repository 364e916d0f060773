package workload

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
)

// An AuditSpec describes the store to the audit: the read of a key before its first write after a crash or a failover.
// Without that read, the write would hide the loss of the key's earlier value.
type AuditSpec struct {
	Replicated bool `json:"replicated,omitempty"` // the store can fail over
	// EveryWrite audits each write after the first loss notice, for a failover that nothing announces.
	EveryWrite bool `json:"every_write,omitempty"`
	Lagging    bool `json:"lagging,omitempty"`  // an old value does not prove a loss; see [versions]
	Converge   bool `json:"converge,omitempty"` // with Lagging: the final reads wait for the latest value
}

// A Notice tells the load what the supervisor has seen.
type Notice struct {
	Loss   bool `json:"loss"`   // the store may have lost writes just now
	Faulty bool `json:"faulty"` // a fault is active or a node is not ready, until the next notice
}

// Times of the audit.
const (
	// unsettledFor is how long after the last fault a store may still be failing over.
	unsettledFor = 5 * time.Second
	// errorsEvery bounds the epochs that failed writes start, so that audits do not add to an overload.
	errorsEvery = time.Second
)

// An audit tracks which keys must be read before their next write. An epoch starts whenever the store may have lost
// writes.
//
// Invariant: a key's stamp is the current epoch only if a read that began in this epoch has answered or was given up,
// or the key had no value before this epoch. It is 0 for a key without a value.
type audit struct {
	AuditSpec
	toLeader bool      // each client sends all writes to one leader
	versions *versions // nil unless Lagging
	epoch    atomic.Uint32
	stamps   []atomic.Uint32 // by key number; empty for a workload without audits
	ids      atomic.Int64
	failing  atomic.Bool // the latest operation did not succeed
	slots    []auditSlot // by client; each belongs to the goroutine that has the client

	mu       sync.Mutex
	acked    map[string]bool // the nodes that acknowledged a write in this epoch
	began    time.Time       // of this epoch
	faulty   bool
	notified time.Time
}

type auditSlot struct {
	// An audit read overlaps the write that waits for it, so it has its own log and client number.
	reader reader

	wrote string // the node that acknowledged the client's last write; "" after the client has left it
	epoch uint32 // of that acknowledgement
	moved bool   // another node has answered the client since
}

const firstEpoch = 1

func newAudit(s Spec, final func(string) history.Request) *audit {
	a := &audit{
		AuditSpec: s.Audit, slots: make([]auditSlot, s.Load.PoolSize()), acked: map[string]bool{},
		toLeader: len(s.Endpoints) > 1 && s.Shards <= 1 && (s.Load.Endpoints == "leader" || s.Load.Endpoints == ""),
	}
	a.epoch.Store(firstEpoch)
	if final != nil && final("").Kind == history.Get {
		a.stamps = make([]atomic.Uint32, max(s.Load.Keys, 0))
	}
	if a.Lagging {
		a.versions = &versions{keys: map[string]*keyVersions{}}
	}
	return a
}

// keyNumber returns 17 for k17, and -1 for a key of another form.
func keyNumber(key string) int {
	n, err := strconv.Atoi(key[min(1, len(key)):])
	if err != nil {
		return -1
	}
	return n
}

// stamp returns nil for a key that is not audited.
func (a *audit) stamp(key string) *atomic.Uint32 {
	if n := keyNumber(key); n >= 0 && n < len(a.stamps) {
		return &a.stamps[n]
	}
	return nil
}

func (a *audit) notice(n Notice) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.faulty = n.Faulty
	a.notified = time.Now()
	if n.Loss {
		a.nextEpoch()
	}
}

// nextEpoch requires a.mu.
func (a *audit) nextEpoch() {
	a.epoch.Add(1)
	a.began = time.Now()
	clear(a.acked)
}

// unsettled reports whether a fault can explain a failed operation.
func (a *audit) unsettled() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.faulty || time.Since(a.notified) < unsettledFor
}

// needs reports whether an operation must wait for a read of its key.
func (a *audit) needs(kind history.Kind, key string) bool {
	epoch := a.epoch.Load()
	if epoch == firstEpoch || kind.IsRead() {
		return false
	}
	s := a.stamp(key)
	return s != nil && s.Load() != 0 && (s.Load() < epoch || a.EveryWrite)
}

// suspects reports whether an operation needs [BeforeSend] or an audit read.
func (a *audit) suspects(slot int, row plan.Row) bool {
	kind := history.Kind(row.Kind)
	return a.slots[slot].moved && !kind.IsRead() || a.needs(kind, row.Key)
}

// wrote notes a write that was sent in an epoch and may have taken effect.
func (a *audit) wrote(key string, epoch uint32) {
	if s := a.stamp(key); s != nil && (s.Load() == 0 || s.Load() > epoch) {
		s.Store(epoch)
	}
}

// leave notes that a client no longer writes to its node. Clients see a failover before the supervisor does, and a
// deposed leader may acknowledge writes long after it. So an epoch starts if that node has acknowledged a write in the
// current one, and the current one has the given age.
func (a *audit) leave(s *auditSlot, age time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Since(a.began) < age {
		return
	}
	if a.acked[s.wrote] && !a.notified.IsZero() {
		a.nextEpoch()
	}
	s.wrote = ""
}

// ended takes the outcome of a scheduled operation.
func (a *audit) ended(at *attempt, op *history.Op) {
	ok := op.Outcome == history.OK
	a.failing.Store(!ok)
	a.versions.ended(op)
	s := &a.slots[at.slot]
	s.moved = a.toLeader && s.wrote != "" && s.wrote != op.Node
	if op.Kind.IsRead() {
		return
	}
	if op.Outcome != history.Fail {
		a.wrote(op.Key, at.epoch)
	}
	if !a.Replicated {
		return
	}
	// A client program need not name the node.
	switch node := cmp.Or(op.Node, "?"); {
	case !ok:
		if !a.toLeader && s.wrote != "" && a.epoch.Load() > firstEpoch && a.unsettled() {
			a.leave(s, errorsEvery)
		}
	case s.wrote != node || s.epoch != a.epoch.Load():
		a.mu.Lock()
		defer a.mu.Unlock()
		a.acked[node] = true
		s.wrote = node
		s.epoch = a.epoch.Load()
	}
}

// errAuditFirst makes a client return a write unsent.
var errAuditFirst = errors.New("not sent: the key must be read first")

// BeforeSend is called by a client that waits or retries within [Client.Do], each time it is about to send to a node.
// After an error it sends nothing, and returns [history.Fail] with that error.
func BeforeSend(ctx context.Context, node string) error {
	d, ok := ctx.(*deadline)
	if !ok || d.write == nil {
		return nil
	}
	a := d.audit
	w := d.write
	if s := &a.slots[w.slot]; a.toLeader && s.wrote != "" && s.wrote != node {
		a.leave(s, 0)
	}
	if w.epoch != a.epoch.Load() && a.needs(w.req.Kind, w.req.Key) {
		return errAuditFirst
	}
	return nil
}

// IsAudit reports whether ctx belongs to an audit read. A client routes it like a write.
func IsAudit(ctx context.Context) bool {
	d, ok := ctx.(*deadline)
	return ok && d.audit != nil && d.write == nil
}
