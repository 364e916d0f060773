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

// An AuditSpec describes the properties of the store that the audit depends on. The audit reads each key before its
// first write after a crash or a failover. Without that read, the write would hide the loss of the key's earlier value.
type AuditSpec struct {
	Replicated bool `json:"replicated,omitempty"` // the store can fail over
	// EveryWrite audits each write after the first loss notice. It is for stores whose failovers cannot be observed.
	EveryWrite bool `json:"every_write,omitempty"`
	// Lagging is set if reads may be stale, so that an old value does not prove a loss; see [versionTracker].
	Lagging bool `json:"lagging,omitempty"`
	// Converge makes the final reads retry until they return the latest value. It requires Lagging.
	Converge bool `json:"converge,omitempty"`
}

// A Notice is a message from the supervisor to the audit about the state of the store.
type Notice struct {
	Loss bool `json:"loss"` // the store may have lost writes just now
	// Faulty is set if a fault is active or a node is not ready. It holds until the next notice.
	Faulty bool `json:"faulty"`
}

// Timing of the audit.
const (
	// failoverWindow is how long after the last fault a store may still be failing over.
	unsettledFor = 5 * time.Second
	// errorEpochInterval is the minimum age of an epoch before a failed write starts the next one, so that audit reads
	// do not add to an overload.
	errorsEvery = time.Second
)

// An audit tracks which keys must be read before their next write. A new epoch starts whenever the store may have lost
// writes.
//
// Invariant: a key's entry in auditedEpochs is the current epoch only if a read that began in this epoch has completed
// or was given up, or the key had no value before this epoch. The entry is 0 for a key without a value.
type audit struct {
	AuditSpec
	toLeader bool      // each client sends all writes to one leader
	versions *versions // nil unless Lagging is set
	epoch    atomic.Uint32
	stamps   []atomic.Uint32 // indexed by key number; empty if the workload has no audits
	ids      atomic.Int64
	failing  atomic.Bool // the latest operation did not succeed
	slots    []auditSlot // indexed by client slot; only the goroutine that has the client uses its entry

	mu       sync.Mutex
	acked    map[string]bool // the nodes that acknowledged a write in this epoch
	began    time.Time       // when the current epoch began
	faulty   bool
	notified time.Time
}

// An auditSlot is the audit's state for one client of the load.
type auditSlot struct {
	// reader sends the client's audit reads. Such a read overlaps the write that waits for it, so the reader has its
	// own log and client number.
	reader reader

	// writeNode is the node that acknowledged the client's last write. It is "" after the client has stopped writing to
	// that node.
	wrote string
	epoch uint32 // the epoch in which that write was acknowledged
	moved bool   // a node other than writeNode sent the client's latest reply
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

// auditedEpoch returns the key's entry in auditedEpochs, or nil for a key that is not audited.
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

// nextEpoch starts a new epoch. The caller must hold a.mu.
func (a *audit) nextEpoch() {
	a.epoch.Add(1)
	a.began = time.Now()
	clear(a.acked)
}

// recentlyFaulty reports whether a fault is active or recent enough to explain a failed operation.
func (a *audit) unsettled() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.faulty || time.Since(a.notified) < unsettledFor
}

// needsRead reports whether an operation must wait for an audit read of its key.
func (a *audit) needs(kind history.Kind, key string) bool {
	epoch := a.epoch.Load()
	if epoch == firstEpoch || kind.IsRead() {
		return false
	}
	s := a.stamp(key)
	return s != nil && s.Load() != 0 && (s.Load() < epoch || a.EveryWrite)
}

// mayNeedRead reports whether an operation needs an audit read, or the check in [BeforeSend] because its client has
// changed nodes.
func (a *audit) suspects(slot int, row plan.Row) bool {
	kind := history.Kind(row.Kind)
	return a.slots[slot].moved && !kind.IsRead() || a.needs(kind, row.Key)
}

// noteWrite records that a write of key was sent in the given epoch and may have taken effect.
func (a *audit) wrote(key string, epoch uint32) {
	if s := a.stamp(key); s != nil && (s.Load() == 0 || s.Load() > epoch) {
		s.Store(epoch)
	}
}

// leaveNode records that a client has stopped writing to its node. Clients see a failover before the supervisor does,
// and a deposed leader may acknowledge writes long after the failover. So a new epoch starts if that node has
// acknowledged a write in the current epoch. leaveNode does nothing if the current epoch is younger than minEpochAge.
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

// noteOutcome updates the audit with the outcome of a scheduled operation.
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
	// A client program may leave the node empty in its reply.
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

// errAuditFirst is the error with which a client gives up a write without sending it, because the key needs an audit
// read first.
var errAuditFirst = errors.New("not sent: the key must be read first")

// BeforeSend must be called by a client that waits or retries within [Client.Do], each time it is about to send to a
// node. If BeforeSend returns an error, the client must send nothing and return [history.Fail] with that error.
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
