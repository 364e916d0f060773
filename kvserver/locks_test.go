package kvserver

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"reflect"
	"regexp"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"
)

// lockConfigs are the lock configurations that the tests cover.
var lockConfigs = []Config{{Lock: lockModeGlobal}, {Lock: lockModeRW}, {Lock: lockModeSharded, LockShards: 1}, {Lock: lockModeSharded, LockShards: 16}, {Lock: lockModeSharded, LockShards: 256}, {Lock: lockModeLockFree}}

func lockConfigName(c Config) string { return fmt.Sprint(c.Lock, c.LockShards) }

func makeOp(kind opKind, args ...string) op {
	o := op{kind: kind}
	for _, a := range args {
		o.args = append(o.args, []byte(a))
	}
	return o
}

func newLogEntry(index uint64, ops ...op) *raft.Log {
	b, err := appendCommands([]byte{binaryCodecID}, ops, &commandExtras{})
	if err != nil {
		panic(err)
	}
	return &raft.Log{Index: index, Type: raft.LogCommand, Data: b}
}

// TestAllLockModesAgreeOnResultsAndFinalState applies the same random entries, with single-key and multi-key commands,
// deletes, sessions and snapshots, to state machines of all lock modes. All must end in the same state.
func TestAllLockModesAgreeOnResultsAndFinalState(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(3, 9))
	key := func() string { return "k" + strconv.Itoa(rng.IntN(700)) }
	var entries []*raft.Log
	for i := range uint64(400) {
		var ops []op
		for range 1 + rng.IntN(20) {
			switch rng.IntN(9) {
			case 0:
				ops = append(ops, makeOp(opDel, key(), key(), key()))
			case 1:
				ops = append(ops, makeOp(opMSet, key(), "a", key(), "b"))
			case 2:
				ops = append(ops, makeOp(opAppend, key(), "x"))
			case 3:
				ops = append(ops, makeOp(opCAS, key(), "a", "c"))
			case 4:
				ops = append(ops, makeOp(opMGet, key(), key()), makeOp(opDBSize), makeOp(opExists, key(), key()))
			case 5:
				o := makeOp(opSetNX, key(), "n")
				o.session, o.seq = []byte("s"), uint64(rng.IntN(50))
				ops = append(ops, makeOp(opSession, "s"), o)
			default:
				ops = append(ops, makeOp(opSet, key(), strconv.Itoa(int(i))))
			}
		}
		entries = append(entries, newLogEntry(i+1, ops...))
	}
	var first []any
	var digest [32]byte
	for i, c := range lockConfigs {
		f := newFSM(c)
		out := f.ApplyBatch(entries[:150])
		half := encodeSnapshot(t, f)
		v := f.newView()
		want := v.hash()
		out = append(out, f.ApplyBatch(entries[150:])...)
		if v.hash() != want {
			t.Errorf("%s: a view was disturbed", lockConfigName(c))
		}
		v.release()
		g := newFSM(lockConfigs[(i+1)%len(lockConfigs)]) // restore the snapshot in a different lock mode
		g.ApplyBatch(entries[:7])
		if err := g.Restore(io.NopCloser(bytes.NewReader(half))); err != nil {
			t.Fatal(err)
		}
		g.ApplyBatch(entries[150:])
		if g.newView().hash() != f.newView().hash() || g.keys.Size() != f.keys.Size() {
			t.Errorf("%s: a snapshot in the middle leads to another state", lockConfigName(c))
		}
		if first == nil {
			first, digest = out, f.newView().hash()
		}
		if !reflect.DeepEqual(first, out) { // much faster than cmp.Diff
			t.Errorf("%s answers otherwise: %s", lockConfigName(c), cmp.Diff(first, out, cmp.AllowUnexported(result{})))
		}
		if f.newView().hash() != digest {
			t.Errorf("%s ends in another state", lockConfigName(c))
		}
	}
}

// TestConcurrentReadsSeeCommandsAtomically runs one writer and many readers. A two-key command must be visible entirely
// or not at all, a read must see every write acknowledged before it, and reads must never go back to an older state.
// With a single writer, this is all that linearizability requires.
func TestConcurrentReadsSeeCommandsAtomically(t *testing.T) {
	const rounds = 900
	for _, c := range lockConfigs {
		t.Run(lockConfigName(c), func(t *testing.T) {
			t.Parallel()
			f := newFSM(c)
			f.ApplyBatch([]*raft.Log{newLogEntry(1, makeOp(opMSet, "a", "0", "b", "0"))})
			var begun, answered, seen atomic.Int64
			var stop atomic.Bool
			var wg sync.WaitGroup
			for r := range 4 {
				wg.Go(func() {
					ops := []op{makeOp(opMGet, "a", "b"), makeOp(opDBSize), makeOp(opGet, "b"), makeOp(opExists, "x", "y")}
					res := make([]result, len(ops))
					for n := 0; !stop.Load(); n++ {
						minValue := max(answered.Load(), seen.Load())
						f.read(ops, res, true)
						maxValue := begun.Load()
						a, b := res[0].list[0].text, res[0].list[1].text
						got, _ := strconv.ParseInt(a, 10, 64)
						later, _ := strconv.ParseInt(res[2].text, 10, 64)
						if a != b || got < minValue || later < got || later > maxValue || res[1].number%2 != 0 ||
							res[3].number%2 != 0 {
							t.Errorf("reader %d: a %s, b %s, then b %d, %d keys, %d of x and y; %d was answered, %d begun", r, a, b, later, res[1].number, res[3].number, minValue, maxValue)
							return
						}
						for old := seen.Load(); old < later && !seen.CompareAndSwap(old, later); old = seen.Load() {
						}
					}
				})
			}
			wg.Go(func() { // this goroutine checks snapshots of the whole state
				for !stop.Load() {
					v := f.newView()
					a := map[string]string{}
					maps.Insert(a, v.keys.All())
					if a["a"] != a["b"] || len(a) != v.keys.Size() || a["a"] != strconv.Itoa(max(0, int(v.appliedIndex)-1)) {
						t.Errorf("view of entry %d: %v, %d keys", v.appliedIndex, a, v.keys.Size())
						stop.Store(true)
					}
					v.release()
				}
			})
			for i := range int64(rounds) {
				begun.Store(i + 1)
				n := strconv.FormatInt(i+1, 10)
				other := makeOp(opDel, "x", "y")
				if i%2 == 0 {
					other = makeOp(opMSet, "x", n, "y", n)
				}
				f.ApplyBatch([]*raft.Log{newLogEntry(uint64(i)+2, makeOp(opMSet, "a", n, "b", n), other)})
				answered.Store(i + 1)
				if i%500 == 499 { // restore a snapshot of the current state while the readers run
					if err := f.Restore(io.NopCloser(bytes.NewReader(encodeSnapshot(t, f)))); err != nil {
						t.Error(err)
					}
				}
			}
			stop.Store(true)
			wg.Wait()
		})
	}
}

var blockedReaderStackPattern = regexp.MustCompile(`\[sync\.\w*Mutex.*\n(.+\n)*.*TestWaitsAndHoldsAreCounted`)

// TestWaitsAndHoldsAreCountedInLockMetrics blocks a reader behind the apply lock, and checks the recorded wait and hold
// times.
func TestWaitsAndHoldsAreCountedInLockMetrics(t *testing.T) {
	for _, c := range lockConfigs[:4] {
		t.Run(lockConfigName(c), func(t *testing.T) {
			f := newFSM(c)
			f.ApplyBatch([]*raft.Log{newLogEntry(1, makeOp(opSet, "a", "1"))})
			o := makeOp(opGet, "a")
			mine := f.locks.beginApply(&f.mu)
			f.locks.lock(&mine, f.locks.allShardLocks())
			waits := make(chan int64)
			go func() {
				res := make([]result, 1)
				waits <- f.read([]op{o}, res, true)
			}()
			eventually(t, "blocked reader", func() bool {
				stacks := make([]byte, 1<<20)
				return blockedReaderStackPattern.Match(stacks[:runtime.Stack(stacks, true)])
			})
			const pause = 20 * time.Millisecond
			time.Sleep(pause) // hold the lock for a time that the metrics must show
			f.locks.unlock(&mine, f.locks.allShardLocks())
			f.locks.end(&mine)
			f.mu.Unlock()
			waited := time.Duration(<-waits)
			m := f.locks.timings
			if got := time.Duration(m.applyHold.summary().MaxNS); got < pause {
				t.Errorf("held for %v, counted as %v", pause, got)
			}
			if got := time.Duration(m.readWait.summary().MaxNS); got != waited || waited == 0 {
				t.Errorf("it waited for %v, counted as %v", waited, got)
			}
		})
	}
}

// TestReadsDoNotAllocateInAnyLockMode checks that locking and its metrics do not allocate, since every read goes
// through them.
func TestReadsDoNotAllocateInAnyLockMode(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector allocates")
	}
	for _, c := range lockConfigs {
		f := newFSM(c)
		f.ApplyBatch([]*raft.Log{newLogEntry(1, makeOp(opSet, "a", "1"))})
		ops, res := []op{makeOp(opGet, "a")}, make([]result, 1)
		if n := testing.AllocsPerRun(1000, func() { f.read(ops, res, true) }); n != 0 {
			t.Errorf("%s: a read allocates %v times", lockConfigName(c), n)
		}
	}
}
