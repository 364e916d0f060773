package kvserver

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"brownout/kvserver/internal/logstore"
)

// These are the names of bugs that can be enabled on purpose ("planted"), to show whether a testbed can find them.
// Config.Bug selects a bug, and requires Config.AllowBugs.
const (
	bugStaleFollowerRead = "stale-follower-read" // a follower serves reads from its own state
	// In read mode "lease", the leader's lease never times out. It ends only when the node learns of another leader.
	bugLeaseNeverExpires    = "unguarded-lease"
	bugDirtyRead            = "dirty-read"           // a deposed leader serves reads that include its uncommitted writes
	bugAckBeforeQuorum      = "ack-before-quorum"    // a write is acknowledged when it is proposed
	bugAckBeforeFsync       = "ack-before-fsync"     // the WAL is synced only periodically, not on every append
	bugDoubleApply          = "double-apply"         // an entry that is slow to commit is proposed again
	bugLostAppend           = "append-lost"          // an APPEND during a snapshot is acknowledged but not applied
	bugCASIgnoresExpected   = "cas-ignores-expected" // CAS swaps without comparing the current value
	bugDeleteResurrects     = "delete-resurrects"    // deleted keys reappear
	bugReorderedApply       = "reordered-apply"      // the last node applies the writes of an entry in reverse order
	bugSnapshotMissesWrites = "short-snapshot"       // a snapshot lacks the last writes
	// The directory entries of a snapshot's files are not synced, as hashicorp/raft#744 reports for the library.
	bugUnsyncedSnapshotDir = "snapshot-names"
	bugHangAfterElection   = "hang-after-election" // log appends hang on every leader but the cluster's first
	bugVoteNotStored       = "vote-not-stored"     // a node loses its term and its vote when it restarts
	bugSnapshotOffByOne    = "snapshot-off-by-one" // a snapshot lacks the last entry that it claims to hold
	bugStaleTermAccepted   = "stale-term-accepted" // a follower accepts entries from a leader of an earlier term
)

const noBug = "none" // the value of Config.Bug that explicitly selects no bug

// Bugs lists the planted bugs.
var Bugs = []string{
	bugStaleFollowerRead, bugLeaseNeverExpires, bugDirtyRead, bugAckBeforeQuorum, bugAckBeforeFsync, bugDoubleApply,
	bugLostAppend,
	bugCASIgnoresExpected,
	bugDeleteResurrects, bugReorderedApply, bugSnapshotMissesWrites, bugUnsyncedSnapshotDir, bugHangAfterElection,
	bugVoteNotStored,
	bugSnapshotOffByOne, bugStaleTermAccepted,
}

// checkBug returns an error if c.Bug is unknown, or is set without c.AllowBugs.
func (c Config) checkBug() error {
	switch {
	case c.Bug == "" || c.Bug == noBug:
		return nil
	case !slices.Contains(Bugs, c.Bug):
		return fmt.Errorf("bug: %q is not one of %s", c.Bug, strings.Join(Bugs, ", "))
	case !c.AllowBugs:
		return fmt.Errorf("bug: %s is a planted bug and requires allow_bugs", c.Bug)
	}
	return nil
}

// doubleApplyDelay is how long an entry may take before bugDoubleApply proposes it again.
const doubleApplyDelay = 100 * time.Millisecond

// injectProposalBugs triggers the planted bugs that affect a log entry between its proposal and its commit. The caller
// calls end when the entry's outcome is known.
func (p *proposer) injectProposalBugs(batch []pendingOp, ops []op, entry []byte) (end func()) {
	switch p.cfg.Bug {
	case bugAckBeforeQuorum:
		for i, s := range batch {
			switch ops[i].kind {
			case opSet:
				s.answer(okResult)
			case opAppend:
				s.answer(intResult(0))
			}
		}
	case bugDoubleApply:
		t := time.AfterFunc(doubleApplyDelay, func() { p.raft.Apply(entry, time.Second) })
		return func() { t.Stop() }
	}
	return func() {}
}

// servesReadsAsNonLeader reports whether a planted bug makes this node serve reads although it is not the leader.
func (c *readConfirmer) servesReadsAsNonLeader() bool {
	switch c.cfg.Bug {
	case bugStaleFollowerRead:
		return true
	case bugDirtyRead:
		return c.currentTerm() > 0 // this node has been the leader before
	case bugLeaseNeverExpires:
		return c.currentTerm() == c.raft.CurrentTerm()
	}
	return false
}

// uncommittedSets holds the values of the SET commands submitted to a leader, committed or not, for bugDirtyRead.
type uncommittedSets struct{ values sync.Map } // values maps each key to its latest value

func (s *uncommittedSets) recordSets(ops []op) {
	for i := range ops {
		if ops[i].kind == opSet {
			s.values.Store(string(ops[i].args[0]), string(ops[i].args[1]))
		}
	}
}

// readDirty implements bugDirtyRead. On a node that is not the leader, it replaces the results of GETs with the values
// that were submitted while the node was the leader.
func (p *proposer) readDirty(ops []op, res []result) {
	if p.raft.State() == raft.Leader {
		return
	}
	for i := range ops {
		if ops[i].kind != opGet {
			continue
		}
		if v, ok := p.uncommitted.values.Load(string(ops[i].args[0])); ok {
			res[i] = bulkResult(v.(string))
		}
	}
}

// fsmBugs holds the state of the bugs planted in the state machine.
type fsmBugs struct {
	bug        string
	isLastNode bool // this node is the last one in Config.Peers

	deleted      []deletion      // deletes that bugDeleteResurrects will revert, oldest first
	commandCount int             // number of commands applied so far
	recentWrites []previousValue // the values that the most recent writes replaced
}

// A deletion is a deleted key with its last value, and the value of fsmBugs.commandCount when it was deleted.
type deletion struct {
	key, value   string
	commandCount int
}

// A previousValue is the state of a key before a write.
type previousValue struct {
	key, value string
	existed    bool
}

const (
	resurrectAfterCommands    = 200 // how many commands later bugDeleteResurrects restores a key
	writesOmittedFromSnapshot = 16  // how many writes bugSnapshotMissesWrites leaves out
)

func newFSMBugs(c Config) fsmBugs {
	return fsmBugs{bug: c.Bug, isLastNode: c.Peers[len(c.Peers)-1].ID == c.ID}
}

// applyOrder returns the index of the command to apply in position i, for an entry of n commands.
func (b *fsmBugs) applyOrder(i, n int) int {
	if b.bug == bugReorderedApply && b.isLastNode {
		return n - 1 - i
	}
	return i
}

// injectApplyBugs triggers the planted bugs before a command is applied. If skip is true, the caller must return r
// without applying the command.
func (f *fsm) injectApplyBugs(o *op) (r result, skip bool) {
	b := &f.bugs
	b.commandCount++
	switch b.bug {
	case bugLostAppend:
		if o.kind == opAppend && f.openViews > 0 {
			old, _ := f.keys.Get(o.args[0])
			return intResult(len(old) + len(o.args[1])), true
		}
	case bugDeleteResurrects:
		f.resurrectDeletedKeys(o)
	case bugSnapshotMissesWrites:
		f.recordPreviousValue(o)
		b.recentWrites = b.recentWrites[max(0, len(b.recentWrites)-writesOmittedFromSnapshot):]
	case bugSnapshotOffByOne:
		f.recordPreviousValue(o)
	}
	return result{}, false
}

// recordPreviousValue records the value that a write is about to replace.
func (f *fsm) recordPreviousValue(o *op) {
	if !o.kind.isRead() && len(o.args) > 0 {
		v, exists := f.keys.Get(o.args[0])
		f.bugs.recentWrites = append(f.bugs.recentWrites, previousValue{string(o.args[0]), v, exists})
	}
}

// beginEntry is called before the commands of each entry are applied.
func (b *fsmBugs) beginEntry() {
	if b.bug == bugSnapshotOffByOne {
		b.recentWrites = b.recentWrites[:0]
	}
}

// resurrectDeletedKeys implements bugDeleteResurrects. It records o if o deletes a key, either with DEL or with a SET
// of a tombstone (a value that starts with "x"). It then restores the keys that were deleted more than
// resurrectAfterCommands commands ago.
func (f *fsm) resurrectDeletedKeys(o *op) {
	b := &f.bugs
	tombstone := func(v string) bool { return strings.HasPrefix(v, "x") }
	if o.kind == opDel || (o.kind == opSet && tombstone(string(o.args[1]))) {
		if v, exists := f.keys.Get(o.args[0]); exists && !tombstone(v) {
			b.deleted = append(b.deleted, deletion{string(o.args[0]), v, b.commandCount})
		}
	}
	for len(b.deleted) > 0 && b.deleted[0].commandCount+resurrectAfterCommands < b.commandCount {
		d := b.deleted[0]
		b.deleted = b.deleted[1:]
		if v, exists := f.keys.Get([]byte(d.key)); !exists || tombstone(v) {
			f.keys.Set([]byte(d.key), d.value)
		}
	}
}

// dropRecentWrites returns v without the most recent writes if a snapshot bug is planted, and otherwise v itself.
func (f *fsm) dropRecentWrites(v *stateView) *stateView {
	if f.bugs.bug != bugSnapshotMissesWrites && f.bugs.bug != bugSnapshotOffByOne {
		return v
	}
	fresh := f.newEmpty()
	for k, val := range v.keys.All() {
		fresh.keys.Set([]byte(k), val)
	}
	for _, b := range slices.Backward(f.bugs.recentWrites) {
		if b.existed {
			fresh.keys.Set([]byte(b.key), b.value)
		} else {
			fresh.keys.Delete([]byte(b.key))
		}
	}
	v.release()
	fresh.keys.Publish()
	return &stateView{keys: fresh.keys.Freeze(), sessions: v.sessions, appliedIndex: v.appliedIndex, release: func() {}}
}

// stableStoreFor returns the store for a node's term and vote: store, or a volatile one under bugVoteNotStored.
func stableStoreFor(c Config, store raft.StableStore) raft.StableStore {
	if c.Bug == bugVoteNotStored {
		return raft.NewInmemStore()
	}
	return store
}

// ackBeforeFsyncSyncInterval is how often the log is synced under bugAckBeforeFsync.
const ackBeforeFsyncSyncInterval = time.Second

// A hangingLog is a log store whose appends can be blocked, for bugHangAfterElection.
type hangingLog struct {
	raft.LogStore
	blockedUntil atomic.Value // holds a <-chan struct{}; once it is set, appends block until the channel is closed
}

// withHangingLogBug wraps store in a hangingLog if bugHangAfterElection is planted.
func withHangingLogBug(c Config, store raft.LogStore) raft.LogStore {
	if c.Bug != bugHangAfterElection {
		return store
	}
	return &hangingLog{LogStore: store}
}

// injectElectionBug is called when this node becomes the leader. Under bugHangAfterElection it blocks the log until ctx
// ends, unless the log is so short that this is the cluster's first leader.
func (g *group) injectElectionBug(ctx context.Context) {
	if h, ok := g.store.meteredLog.LogStore.(*hangingLog); ok && g.raft.LastIndex() > 20 {
		h.blockedUntil.Store(ctx.Done())
	}
}

// StoreLogs implements [raft.LogStore].
func (h *hangingLog) StoreLogs(logs []*raft.Log) error {
	if until, ok := h.blockedUntil.Load().(<-chan struct{}); ok {
		<-until
	}
	return h.LogStore.StoreLogs(logs)
}

// StoreLog implements [raft.LogStore].
func (h *hangingLog) StoreLog(l *raft.Log) error { return h.StoreLogs([]*raft.Log{l}) }

// IsMonotonic implements [raft.MonotonicLogStore].
func (h *hangingLog) IsMonotonic() bool { return logstore.IsMonotonic(h.LogStore) }
