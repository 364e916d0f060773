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

// Planted bugs, to see whether a testbed finds them. A node has one only if
// Config.AllowBugs says so as well.
const (
	bugFollowerRead  = "stale-follower-read"  // a follower answers reads from its own state
	bugUnguarded     = "unguarded-lease"      // a lease does not end with time, but when another leader is heard of (reads: lease)
	bugDirtyRead     = "dirty-read"           // a deposed leader answers reads, with writes that it could not commit
	bugEarlyAck      = "ack-before-quorum"    // a write is acknowledged when it is proposed
	bugUnsynced      = "ack-before-fsync"     // entries are written, and synced once in a while (log: wal)
	bugDoubleApply   = "double-apply"         // an entry that takes long is proposed again
	bugLostAppend    = "append-lost"          // an append during a snapshot is acknowledged, and not done
	bugBlindCAS      = "cas-ignores-expected" // a cas swaps whatever is there
	bugResurrection  = "delete-resurrects"    // what was deleted comes back
	bugReordered     = "reordered-apply"      // the last node applies the writes of an entry from back to front
	bugShortSnapshot = "short-snapshot"       // a snapshot lacks the last writes
	bugSnapshotNames = "snapshot-names"       // the names of a snapshot's files are not synced, as hashicorp/raft#744 tells of the library
	bugHang          = "hang-after-election"  // a leader that follows another stores nothing
	bugVote          = "vote-not-stored"      // a node that restarts has forgotten its term and its vote
	bugOffByOne      = "snapshot-off-by-one"  // a snapshot lacks the last entry that it says it holds
	bugStaleTerm     = "stale-term-accepted"  // a follower takes entries from a leader of an earlier term
)

const noBug = "none" // to say so

// Bugs lists the planted bugs.
var Bugs = []string{
	bugFollowerRead, bugUnguarded, bugDirtyRead, bugEarlyAck, bugUnsynced, bugDoubleApply, bugLostAppend, bugBlindCAS,
	bugResurrection, bugReordered, bugShortSnapshot, bugSnapshotNames, bugHang, bugVote, bugOffByOne, bugStaleTerm,
}

// checkBug says what is wrong with the bug of a configuration.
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

// retryAfter is how long an entry may take before bugDoubleApply proposes it again.
const retryAfter = 100 * time.Millisecond

// proposed plants the bugs of an entry under way. The caller ends them when the
// entry's fate is known.
func (p *proposer) proposed(batch []slot, ops []op, entry []byte) (end func()) {
	switch p.limits.Bug {
	case bugEarlyAck:
		for i, s := range batch {
			switch ops[i].kind {
			case opSet:
				s.answer(okResult)
			case opAppend:
				s.answer(number(0))
			}
		}
	case bugDoubleApply:
		t := time.AfterFunc(retryAfter, func() { p.raft.Apply(entry, time.Second) })
		return func() { t.Stop() }
	}
	return func() {}
}

// buggy reports whether a node that does not lead answers reads all the same.
func (f *confirmer) buggy() bool {
	switch f.c.Bug {
	case bugFollowerRead:
		return true
	case bugDirtyRead:
		return f.currentTerm() > 0 // it led once
	case bugUnguarded:
		return f.currentTerm() == f.raft.CurrentTerm()
	}
	return false
}

// A dirtyState is what a leader was asked to write.
type dirtyState struct{ m sync.Map } // key → value

func (d *dirtyState) note(ops []op) {
	for i := range ops {
		if ops[i].kind == opSet {
			d.m.Store(string(ops[i].args[0]), string(ops[i].args[1]))
		}
	}
}

// readDirty overlays what a node that does not lead has read with what it was
// asked to write when it did.
func (p *proposer) readDirty(ops []op, res []result) {
	if p.raft.State() == raft.Leader {
		return
	}
	for i := range ops {
		if ops[i].kind != opGet {
			continue
		}
		if v, ok := p.dirty.m.Load(string(ops[i].args[0])); ok {
			res[i] = bulk(v.(string))
		}
	}
}

// fsmBugs are the bugs of a state machine.
type fsmBugs struct {
	bug  string
	last bool // this is the last of the nodes

	deleted []deletion // in the order of their time
	done    int        // commands
	recent  []before   // the state before the last writes
}

type deletion struct {
	key, value string
	done       int
}

type before struct {
	key, value string
	there      bool
}

const (
	resurrectAfter = 200 // commands
	shortBy        = 16  // writes
)

func newFSMBugs(c Config) fsmBugs {
	return fsmBugs{bug: c.Bug, last: c.Peers[len(c.Peers)-1].ID == c.ID}
}

// place says which of the n commands of an entry is the i-th to be applied.
func (b *fsmBugs) place(i, n int) int {
	if b.bug == bugReordered && b.last {
		return n - 1 - i
	}
	return i
}

// buggy plants bugs before a command is applied. It reports whether the
// command is to be forgotten.
func (f *fsm) buggy(o *op) (r result, forget bool) {
	b := &f.bugs
	b.done++
	switch b.bug {
	case bugLostAppend:
		if o.kind == opAppend && f.open > 0 {
			old, _ := f.keys.Get(o.args[0])
			return number(len(old) + len(o.args[1])), true
		}
	case bugResurrection:
		f.resurrect(o)
	case bugShortSnapshot:
		f.remember(o)
		b.recent = b.recent[max(0, len(b.recent)-shortBy):]
	case bugOffByOne:
		f.remember(o)
	}
	return result{}, false
}

// remember notes what a write is about to change.
func (f *fsm) remember(o *op) {
	if !o.kind.isRead() && len(o.args) > 0 {
		v, there := f.keys.Get(o.args[0])
		f.bugs.recent = append(f.bugs.recent, before{string(o.args[0]), v, there})
	}
}

// entry begins another entry.
func (b *fsmBugs) entry() {
	if b.bug == bugOffByOne {
		b.recent = b.recent[:0]
	}
}

// resurrect notes deletes, of which one may be a SET of a tombstone, and undoes
// those of long ago.
func (f *fsm) resurrect(o *op) {
	b := &f.bugs
	tombstone := func(v string) bool { return strings.HasPrefix(v, "x") }
	if o.kind == opDel || o.kind == opSet && tombstone(string(o.args[1])) {
		if v, there := f.keys.Get(o.args[0]); there && !tombstone(v) {
			b.deleted = append(b.deleted, deletion{string(o.args[0]), v, b.done})
		}
	}
	for len(b.deleted) > 0 && b.deleted[0].done+resurrectAfter < b.done {
		d := b.deleted[0]
		b.deleted = b.deleted[1:]
		if v, there := f.keys.Get([]byte(d.key)); !there || tombstone(v) {
			f.keys.Set([]byte(d.key), d.value)
		}
	}
}

// shorten takes the last writes out of a view.
func (f *fsm) shorten(v *view) *view {
	if f.bugs.bug != bugShortSnapshot && f.bugs.bug != bugOffByOne {
		return v
	}
	fresh := f.empty()
	for k, val := range v.keys.All() {
		fresh.keys.Set([]byte(k), val)
	}
	for _, b := range slices.Backward(f.bugs.recent) {
		if b.there {
			fresh.keys.Set([]byte(b.key), b.value)
		} else {
			fresh.keys.Delete([]byte(b.key))
		}
	}
	v.release()
	fresh.keys.Publish()
	return &view{keys: fresh.keys.Freeze(), sessions: v.sessions, applied: v.applied, release: func() {}}
}

// voting returns where a node keeps its term and its vote.
func voting(c Config, store raft.StableStore) raft.StableStore {
	if c.Bug == bugVote {
		return raft.NewInmemStore()
	}
	return store
}

// syncEvery is how often bugUnsynced makes the disk durable.
const syncEvery = time.Second

// A hangingLog is a log that may store nothing more, until a channel is closed.
type hangingLog struct {
	raft.LogStore
	hung atomic.Value // of that channel
}

func plantInLog(c Config, store raft.LogStore) raft.LogStore {
	if c.Bug != bugHang {
		return store
	}
	return &hangingLog{LogStore: store}
}

// elected makes a leader hang that is not the first, until ctx ends.
func (g *group) elected(ctx context.Context) {
	if h, ok := g.store.meter.LogStore.(*hangingLog); ok && g.raft.LastIndex() > 20 {
		h.hung.Store(ctx.Done())
	}
}

// StoreLogs implements [raft.LogStore].
func (h *hangingLog) StoreLogs(logs []*raft.Log) error {
	if until, ok := h.hung.Load().(<-chan struct{}); ok {
		<-until
	}
	return h.LogStore.StoreLogs(logs)
}

// StoreLog implements [raft.LogStore].
func (h *hangingLog) StoreLog(l *raft.Log) error { return h.StoreLogs([]*raft.Log{l}) }

// IsMonotonic implements [raft.MonotonicLogStore].
func (h *hangingLog) IsMonotonic() bool { return logstore.IsMonotonic(h.LogStore) }
