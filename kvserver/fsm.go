package kvserver

import (
	"crypto/sha256"
	"fmt"
	"hash/maphash"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"brownout/kvserver/internal/binfmt"
	"brownout/kvserver/internal/keyspace"
	"brownout/kvserver/stages"
	"brownout/kvserver/stages/stagefile"
)

// A result is the outcome of a command, before it is encoded as a reply.
type result struct {
	code   resultCode
	number int64
	text   string
	list   []result
}

type resultCode uint8

const (
	resOK    resultCode = 1 + iota // the reply is +OK
	resNil                         // the reply is null
	resInt                         // the reply is the integer result.number
	resBulk                        // the reply is the string result.text
	resList                        // the reply is the array result.list
	resError                       // the reply is the error result.text, which includes its prefix, such as ERR
)

var (
	okResult  = result{code: resOK}
	nilResult = result{code: resNil}
)

func intResult(n int) result         { return result{code: resInt, number: int64(n)} }
func bulkResult(s string) result     { return result{code: resBulk, text: s} }
func errorResult(text string) result { return result{code: resError, text: text} }

// An fsm is the replicated state machine of one shard. Raft calls Apply, ApplyBatch, Snapshot and Restore from one
// goroutine. Reads come from many goroutines.
type fsm struct {
	keys  keyspace.Map
	locks *locks // synchronize access to keys between the applying goroutine and readers

	mu           sync.Mutex // held while the state changes, and while a stateView is created or released
	sessions     sessions
	appliedIndex uint64 // index of the last entry that this state machine has applied
	openViews    int    // number of stateViews that have not been released

	position atomic.Uint64 // a copy of appliedIndex that can be read while an entry is being applied
	restores atomic.Uint64 // number of snapshots that have replaced the state

	ops       []op  // scratch space of Raft's goroutine: the commands of the current batch
	entryEnds []int // scratch space: for each entry of the batch, the index in ops at which it ends
	codec     *codecState
	tracer    *stages.Recorder
	group     uint8 // the shard number, for trace records
	bugs      fsmBugs
}

var _ raft.BatchingFSM = (*fsm)(nil)

// newFSM returns an empty state machine. It uses only c.Lock and c.LockShards.
func newFSM(c Config) *fsm {
	f := &fsm{locks: newLocks(c), sessions: newSessions(), codec: &codecState{}}
	if seed := maphash.MakeSeed(); c.Lock == lockModeLockFree {
		f.keys = keyspace.NewTrie(seed)
	} else {
		f.keys = keyspace.NewPartitionedMap(seed)
	}
	return f
}

// Apply implements [raft.FSM].
func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements [raft.BatchingFSM]. The response to a command entry is its []result. It panics on an entry that
// cannot be decoded: the log is then corrupt or from a newer version, and the only safe action is to stop.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	out := make([]any, len(logs))
	begun := f.tracer.Now()
	f.decode(logs) // decode before taking any lock, so that a slow codec causes no lock waits
	decoded := f.tracer.Now()
	t := f.locks.beginApply(&f.mu)
	defer f.mu.Unlock()
	defer func() {
		f.keys.Publish()
		f.position.Store(f.appliedIndex)
		f.locks.end(&t)
		f.tracer.Note(&stagefile.Record{
			Kind: stagefile.Apply, Group: f.group, Peer: stagefile.NoPeer, A: logs[0].Index, B: logs[len(logs)-1].Index,
			T: [9]int64{
				stagefile.ApplyBegun: begun, stagefile.ApplyDecoded: decoded, stagefile.ApplyLocked: decoded + t.waitedNS,
				stagefile.ApplyDone: f.tracer.Now(),
			},
		})
	}()
	first := 0
	for i, l := range logs {
		if l.Type == raft.LogCommand {
			ops := f.ops[first:f.entryEnds[i]]
			first = f.entryEnds[i]
			f.bugs.beginEntry()
			res := make([]result, len(ops))
			for j := range ops {
				k := f.bugs.applyOrder(j, len(ops))
				res[k] = f.applyInSection(&t, &ops[k])
			}
			out[i] = res
		}
		f.appliedIndex = l.Index
	}
	clear(f.ops) // do not keep the entries' bytes alive
	return out
}

// decode puts the commands of all entries into f.ops.
func (f *fsm) decode(logs []*raft.Log) {
	f.ops = f.ops[:0]
	f.entryEnds = f.entryEnds[:0]
	for _, l := range logs {
		if l.Type == raft.LogCommand {
			ops, err := f.codec.decode(l.Data, f.ops)
			if err != nil {
				panic(fmt.Sprintf("kvserver: apply entry %d: %v", l.Index, err))
			}
			f.ops = ops
		}
		f.entryEnds = append(f.entryEnds, len(f.ops))
	}
}

// applyInSection applies one command within a critical section. In the lock mode "sharded", it takes the locks of the
// command's keys.
func (f *fsm) applyInSection(t *criticalSection, o *op) result {
	if f.locks.mode != lockModeSharded {
		r := f.apply(o)
		f.keys.Done()
		return r
	}
	set := f.locksFor(o)
	if f.bugs.bug != "" {
		set = f.locks.allShardLocks() // a planted bug may touch any key
	}
	f.locks.lock(t, set)
	defer f.locks.unlock(t, set)
	r := f.apply(o)
	f.keys.Done()
	return r
}

// locksFor returns the set of locks that protect a command's keys.
func (f *fsm) locksFor(o *op) (set lockSet) {
	step := 1
	switch o.kind {
	case opSession, opDBSize:
		return set
	case opDel, opMGet, opExists:
	case opMSet:
		step = 2
	default:
		step = len(o.args)
	}
	for i := 0; i < len(o.args); i += step {
		set.add(f.keys.Place(o.args[i]), len(f.locks.shards))
	}
	return set
}

// apply applies one command, with session deduplication and planted bugs.
func (f *fsm) apply(o *op) result {
	if f.bugs.bug != "" {
		if r, skip := f.injectApplyBugs(o); skip {
			return r
		}
	}
	if o.session != nil {
		return f.sessions.executeOnce(o.session, o.seq, func() result { return f.execute(o) })
	}
	return f.execute(o)
}

// execute runs one command. Its effect must depend only on the state and the command.
func (f *fsm) execute(o *op) result {
	switch a := o.args; o.kind {
	case opSet:
		f.keys.Set(a[0], string(a[1]))
		return okResult
	case opSetNX, opSetXX:
		if _, exists := f.keys.Get(a[0]); exists != (o.kind == opSetXX) {
			return nilResult
		}
		f.keys.Set(a[0], string(a[1]))
		return okResult
	case opDel:
		n := 0
		for _, k := range a {
			if f.keys.Delete(k) {
				n++
			}
		}
		return intResult(n)
	case opAppend:
		old, _ := f.keys.Get(a[0])
		if len(old)+len(a[1]) > maxValueBytes {
			return errorResult(fmt.Sprintf("ERR string exceeds maximum allowed size (%d bytes)", maxValueBytes))
		}
		f.keys.Set(a[0], old+string(a[1]))
		return intResult(len(old) + len(a[1]))
	case opCAS:
		old, exists := f.keys.Get(a[0])
		switch {
		case !exists:
			return result{code: resList, list: []result{intResult(0), nilResult}}
		case old != string(a[1]) && f.bugs.bug != bugCASIgnoresExpected:
			return result{code: resList, list: []result{intResult(0), bulkResult(old)}}
		}
		f.keys.Set(a[0], string(a[2]))
		return result{code: resList, list: []result{intResult(1), bulkResult(old)}}
	case opMSet:
		for i := 0; i < len(a); i += 2 {
			f.keys.Set(a[i], string(a[i+1]))
		}
		return okResult
	case opSession:
		return intResult(int(f.sessions.open(string(a[0]))))
	}
	return executeRead(f.keys, o)
}

// executeRead returns the result of a read command. The caller holds the locks that the read needs.
func executeRead(from keyspace.Reader, o *op) result {
	switch o.kind {
	case opGet:
		if v, exists := from.Get(o.args[0]); exists {
			return bulkResult(v)
		}
		return nilResult
	case opMGet:
		list := make([]result, len(o.args))
		for i, k := range o.args {
			list[i] = nilResult
			if v, exists := from.Get(k); exists {
				list[i] = bulkResult(v)
			}
		}
		return result{code: resList, list: list}
	case opExists:
		n := 0
		for _, k := range o.args {
			if _, exists := from.Get(k); exists {
				n++
			}
		}
		return intResult(n)
	case opStrlen:
		v, _ := from.Get(o.args[0])
		return intResult(len(v))
	case opDBSize:
		return intResult(from.Size())
	}
	panic(fmt.Sprintf("kvserver: unknown command kind %d", o.kind))
}

// read serves reads from the current local state, and returns how long it waited for locks, in ns. If timed is set, it
// also records how long it held the locks. The caller should set timed in one of every readSampleRate calls.
func (f *fsm) read(ops []op, res []result, timed bool) (waited int64) {
	t := f.locks.beginRead(timed)
	defer func() { f.locks.end(&t); waited = t.waitedNS }()
	from := f.keys.Reader()
	if f.locks.mode != lockModeSharded {
		for i := range ops {
			res[i] = executeRead(from, &ops[i])
		}
		return
	}
	for i := range ops {
		set := f.locksFor(&ops[i])
		f.locks.lock(&t, set)
		res[i] = executeRead(from, &ops[i])
		f.locks.unlock(&t, set)
	}
	return
}

// A stateView is an immutable view of the state at one instant. It must be released.
type stateView struct {
	keys         keyspace.Snapshot
	sessions     []session
	appliedIndex uint64
	release      func()
}

func (f *fsm) newView() *stateView {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.keys.Publish()
	v := &stateView{keys: f.keys.Freeze(), sessions: f.sessions.copy(), appliedIndex: f.appliedIndex}
	f.openViews++
	v.release = sync.OnceFunc(func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		v.keys.Release()
		f.openViews--
	})
	return v
}

// hash returns a digest of the state that is equal on replicas which applied the same entries.
func (v *stateView) hash() (digest [sha256.Size]byte) {
	h := sha256.New()
	keys := make([]string, 0, v.keys.Size())
	values := make(map[string]string, v.keys.Size())
	for k, val := range v.keys.All() {
		keys = append(keys, k)
		values[k] = val
	}
	slices.Sort(keys)
	var buf []byte
	for _, k := range keys {
		buf = binfmt.AppendBytes(binfmt.AppendBytes(buf[:0], k), values[k])
		h.Write(buf)
	}
	for _, s := range v.sessions {
		h.Write(appendSession(buf[:0], s))
	}
	h.Sum(digest[:0])
	return digest
}

// Snapshot implements [raft.FSM].
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) { return f.dropRecentWrites(f.newView()), nil }

// Restore implements [raft.FSM]. On error the state is unchanged.
func (f *fsm) Restore(from io.ReadCloser) error {
	defer from.Close()
	fresh := f.newEmpty()
	if err := fresh.loadSnapshot(from); err != nil {
		return fmt.Errorf("restore snapshot: %w", err)
	}
	t := f.locks.beginApply(&f.mu)
	defer f.mu.Unlock()
	defer f.locks.end(&t)
	all := f.locks.allShardLocks()
	f.locks.lock(&t, all)
	defer f.locks.unlock(&t, all)
	f.keys.Replace(fresh.keys)
	f.sessions = fresh.sessions
	f.appliedIndex = fresh.appliedIndex
	f.position.Store(f.appliedIndex)
	f.restores.Add(1)
	return nil
}

// newEmpty returns an empty state of the same kind as f, whose contents can later replace f's.
func (f *fsm) newEmpty() *fsm {
	return &fsm{keys: f.keys.Empty(), locks: f.locks, sessions: newSessions()}
}
