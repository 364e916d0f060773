package workload

import (
	"cmp"
	"context"
	"errors"
	"slices"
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
	Leaderless bool `json:"leaderless,omitempty"` // it is replicated, but its nodes report no leader
	// ReadBeforeEveryWrite makes the load read the key before every write, starting with the first [AuditNotice] of a
	// possible loss. It is meant for stores whose failovers cannot be observed.
	ReadBeforeEveryWrite bool `json:"every_write,omitempty"`
	// StaleReads is set if reads may be stale, so that an old value does not prove a loss; see [versionTracker].
	StaleReads bool `json:"lagging,omitempty"`
	// AwaitConvergence makes the final reads retry until they return the latest value. It requires
	// [AuditSpec.StaleReads].
	AwaitConvergence bool `json:"converge,omitempty"`
	// RereadOldValues is like AwaitConvergence, but the stale read remains a violation. The wait only distinguishes it
	// from a lost write.
	RereadOldValues bool `json:"reread,omitempty"`
	// ClaimsLeaderReads is set if a stale answer from a leader, or from one that was just replaced, is a violation.
	ClaimsLeaderReads bool `json:"claims_leader_reads,omitempty"`
}

// An AuditNotice is a message from the supervisor to the load generator about the state of the store. The load
// generator uses it to decide when keys must be read before their next write.
type AuditNotice struct {
	Loss bool `json:"loss"` // the store may have lost writes just now
	// Faulty is set if a fault is active or a node is not ready. It holds until the next notice.
	Faulty bool `json:"faulty"`
	// RequestFault is set while a fault on requests is active. No untimed request begins meanwhile, because only
	// the load's requests may count as having met that fault.
	RequestFault bool `json:"request_fault,omitempty"`

	At       time.Duration `json:"at_ns"`              // on the run's clock
	Failover bool          `json:"failover,omitempty"` // a node has just begun to lead
	Exited   string        `json:"exited,omitempty"`   // the node whose process has just ended
	Returned string        `json:"returned,omitempty"` // the node that is ready again after an exit
	// ReplicaOutage is set while a node of a replicated store is down or cut off.
	ReplicaOutage bool `json:"replica_outage,omitempty"`
	// Impaired lists the nodes that an active fault may pause, starve or cut off.
	Impaired []string `json:"impaired,omitempty"`
	// Severed lists those among them that the fault pauses or cuts off, and does not merely slow down.
	Severed []string `json:"severed,omitempty"`
	// Isolated leaves out those of Severed that have only lost their links to another one.
	Isolated []string `json:"isolated,omitempty"`
	// Handover is set if an action has just begun that may ask a leader to hand over.
	Handover bool `json:"handover,omitempty"`
	// Unread lists the nodes that are spared the routine untimed reads, because those could verify a fault on them that
	// the load never meets.
	Unread []string `json:"unread,omitempty"`
	// Starved is set while a fault keeps a node short of CPU time or memory.
	Starved bool `json:"starved,omitempty"`
	// Hit lists the nodes on which, or on whose links, a fault that drops connections has just begun.
	Hit []string `json:"hit,omitempty"`
}

// Timing of the audit, which reads each key before its first write after a crash or a failover.
const (
	// failoverWindow is how long after the last fault a store may still be failing over.
	failoverWindow = 5 * time.Second
	// errorEpochInterval limits how often failed writes start a new epoch, in which every key is read again. The limit
	// keeps these reads from adding to an overload.
	errorEpochInterval = time.Second
)

// A lossAudit tracks which keys must be read before their next write, so that the write cannot hide the loss of an
// earlier value. That read is called an audit read. Time is divided into epochs: a new epoch starts whenever the store
// may have lost writes, and each key needs one audit read per epoch. audit_substitutes.go keeps these reads out of the
// timings.
//
// Invariant: a key's entry in auditedEpochs equals the current epoch only if the key needs no audit read in it. Either
// a read that began in this epoch has completed or was given up, or the key had no value before this epoch. The entry
// is 0 for a key without a value.
type lossAudit struct {
	AuditSpec
	writesToLeader bool            // each client sends all writes to one leader
	replicas       []string        // nil unless the replies to writes show which of them leads
	writesWait     bool            // every write waits for its audit read, and none gets a substitute
	versions       *versionTracker // nil unless the store's reads may be stale
	sample         *keySample      // nil if every key is audited
	substitutes    substituteKeys
	epoch          atomic.Uint32
	// auditedEpochs holds the epoch of each key's latest audit read, indexed by key number. It is empty if the workload
	// has no audit reads.
	auditedEpochs []atomic.Uint32
	readCount     atomic.Int64
	slots         []auditSlot // indexed by client slot; only the goroutine that has the client uses its entry

	mu            sync.Mutex
	ackedNodes    map[string]bool // the nodes that acknowledged a write in this epoch
	downNodes     map[string]bool
	lastWriteNode string    // the node that most recently became a client's writeNode
	epochStart    time.Time // when the current epoch began
	// faulty is [AuditNotice.Faulty] of the latest notice.
	faulty     bool
	lastNotice time.Time
}

// An auditSlot is the audit's state for one client of the load.
type auditSlot struct {
	// reader sends the client's audit reads. Such a read overlaps the write that waits for it, so the reader has its
	// own log and client number.
	reader reader

	// writeNode is the node that acknowledged the client's last write. It is "" after the client has stopped writing to
	// that node.
	writeNode   string
	writeEpoch  uint32 // the epoch in which that write was acknowledged
	nodeChanged bool   // a node other than writeNode sent the client's latest reply
}

// firstEpoch is the epoch before the store can have lost a write. No key needs an audit read in it.
const firstEpoch = 1

func newLossAudit(s Spec, final func(string) history.Request) *lossAudit {
	a := &lossAudit{
		AuditSpec:  s.Audit,
		slots:      make([]auditSlot, s.Load.PoolSize()),
		ackedNodes: map[string]bool{},
		downNodes:  map[string]bool{},
		writesToLeader: len(s.Endpoints) > 1 && s.Shards <= 1 &&
			(s.Load.Endpoints == "leader" || s.Load.Endpoints == ""),
	}
	a.writesWait = s.Unpaced || a.ReadBeforeEveryWrite
	a.substitutes.hasWanted = make(chan struct{}, 1)
	a.epoch.Store(firstEpoch)

	if final != nil && final("").Kind == history.Get && !s.Load.NoExtraReads {
		a.auditedEpochs = make([]atomic.Uint32, max(s.Load.Keys, 0))
	}
	if !a.writesWait {
		a.sample = newKeySample(len(a.auditedEpochs))
	}
	if !a.writesWait && a.writesToLeader && !a.Leaderless && s.Replicas == nil {
		for _, e := range s.Endpoints {
			a.replicas = append(a.replicas, e.Node)
		}
	}
	if a.StaleReads {
		a.versions = &versionTracker{keys: map[string]*keyVersions{}}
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
func (a *lossAudit) auditedEpoch(key string) *atomic.Uint32 {
	if n := keyNumber(key); n >= 0 && n < len(a.auditedEpochs) {
		return &a.auditedEpochs[n]
	}
	return nil
}

func (a *lossAudit) handleNotice(n AuditNotice) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.faulty = n.Faulty
	a.lastNotice = time.Now()
	if n.Exited != "" {
		a.downNodes[n.Exited] = true
	}
	if n.Loss && !a.isSpareFollower(cmp.Or(n.Exited, n.Returned)) {
		a.nextEpoch()
	}
	delete(a.downNodes, n.Returned)
}

// isSpareFollower reports whether another node has acknowledged all writes of this epoch, and keeps its majority. What
// such a follower loses stays invisible until it leads, and that starts an epoch. The caller must hold a.mu.
func (a *lossAudit) isSpareFollower(node string) bool {
	isFollower := slices.Contains(a.replicas, node) && len(a.ackedNodes) > 0 && !a.ackedNodes[node]
	return isFollower && 2*len(a.downNodes) < len(a.replicas)
}

// nextEpoch starts a new epoch. The caller must hold a.mu.
func (a *lossAudit) nextEpoch() {
	a.sample.beginEpoch(a.epoch.Load() + 1)
	a.epoch.Add(1)
	a.epochStart = time.Now()
	clear(a.ackedNodes)
}

// recentlyFaulty reports whether a fault is active or recent enough to explain a failed operation.
func (a *lossAudit) recentlyFaulty() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.faulty || time.Since(a.lastNotice) < failoverWindow
}

// needsRead reports whether an operation must not be sent before an audit read of its key.
func (a *lossAudit) needsRead(kind history.Kind, key string) bool {
	epoch := a.epoch.Load()
	keepsEvidence := kind.IsRead() || (kind == history.Append && !a.writesWait)
	if epoch == firstEpoch || keepsEvidence {
		return false
	}

	s := a.auditedEpoch(key)
	if s == nil || s.Load() == 0 {
		return false
	}
	return a.ReadBeforeEveryWrite || (s.Load() < epoch && a.sample.includes(keyNumber(key), s.Load()))
}

// mayNeedRead reports whether an operation may have to wait for an audit read of its key. Unlike needsRead, it is also
// true for a write whose client has switched to another node, because [BeforeSend] may then start a new epoch.
func (a *lossAudit) mayNeedRead(slot int, row plan.Row) bool {
	kind := history.Kind(row.Kind)
	return (a.slots[slot].nodeChanged && !kind.IsRead()) || a.needsRead(kind, row.Key)
}

// noteWrite records that a write of key was sent in the given epoch and may have taken effect.
func (a *lossAudit) noteWrite(key string, epoch uint32) {
	s := a.auditedEpoch(key)
	if s == nil {
		return
	}

	if s.Load() == 0 || s.Load() > epoch {
		s.Store(epoch)
	}
	if a.sample != nil {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.sample.noteWrite(keyNumber(key), epoch, a.epoch.Load())
	}
}

// resetSlot prepares a slot for a new client. That client may be the first to reach a new leader, while all others are
// waiting for the old one, so it starts as if it had written to the old one too.
func (a *lossAudit) resetSlot(slot int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := &a.slots[slot]
	*s = auditSlot{reader: s.reader}
	if a.writesToLeader {
		s.writeNode = a.lastWriteNode
	}
}

// leaveNode records that a client has stopped writing to its node, which may indicate a failover. If that node has
// acknowledged a write in the current epoch, leaveNode starts a new epoch. The supervisor's notices are not enough for
// this: clients see a failover first, and a deposed leader may acknowledge writes long afterwards. leaveNode does
// nothing if the current epoch is younger than minEpochAge.
func (a *lossAudit) leaveNode(s *auditSlot, minEpochAge time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Since(a.epochStart) < minEpochAge {
		return
	}
	if a.ackedNodes[s.writeNode] && !a.lastNotice.IsZero() {
		a.nextEpoch()
	}
	s.writeNode = ""
}

// noteOutcome updates the audit with the outcome of a scheduled operation.
func (a *lossAudit) noteOutcome(at *attempt, op *history.Op) {
	ok := op.Outcome == history.OK
	a.versions.noteOutcome(op)
	s := &a.slots[at.slot]
	s.nodeChanged = a.writesToLeader && s.writeNode != "" && s.writeNode != op.Node
	if op.Kind.IsRead() {
		return
	}
	if op.Outcome != history.Fail {
		a.noteWrite(op.Key, at.auditEpoch)
	}
	if !a.Replicated {
		return
	}
	// A user-supplied client program may leave the node's name empty in its reply.
	switch node := cmp.Or(op.Node, "?"); {
	case !ok:
		if !a.writesToLeader && s.writeNode != "" && a.epoch.Load() > firstEpoch && a.recentlyFaulty() {
			a.leaveNode(s, errorEpochInterval)
		}
	case s.writeNode != node || s.writeEpoch != a.epoch.Load():
		a.mu.Lock()
		defer a.mu.Unlock()
		a.ackedNodes[node] = true
		a.lastWriteNode = node
		s.writeNode = node
		s.writeEpoch = a.epoch.Load()
	}
}

// errAuditFirst is the error with which a client gives up a write without sending it, because the key needs an audit
// read first.
var errAuditFirst = errors.New("not sent: the key must be read first")

// BeforeSend must be called by a client that waits or retries within [Client.Do], each time it is about to send to a
// node. If BeforeSend returns an error, the client must send nothing and return [history.Fail] with that error.
func BeforeSend(ctx context.Context, node string) error {
	d, ok := ctx.(*deadlineContext)
	if !ok || d.write == nil {
		return nil
	}
	a := d.audit
	w := d.write
	if s := &a.slots[w.slot]; a.writesToLeader && s.writeNode != "" && s.writeNode != node {
		a.leaveNode(s, 0)
	}
	if w.auditEpoch != a.epoch.Load() && a.needsRead(w.req.Kind, w.req.Key) {
		return errAuditFirst
	}
	return nil
}

// IsAuditRead reports whether ctx belongs to an audit read, which reads a key before a write can hide the loss of its
// value. A client must send such a read to the node that would get the write.
func IsAuditRead(ctx context.Context) bool {
	d, ok := ctx.(*deadlineContext)
	return ok && d.audit != nil && d.write == nil
}
