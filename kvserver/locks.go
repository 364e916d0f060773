package kvserver

import (
	"cmp"
	"math/bits"
	"sync"
	"time"

	"brownout/kvserver/internal/keyspace"
)

// These are the lock modes (Config.Lock), which determine how readers are isolated from the goroutine that applies
// entries.
const (
	lockModeGlobal   = "global"        // one mutex for both applying and reading
	lockModeRW       = "rw"            // one readers-writer lock
	lockModeSharded  = "sharded"       // keys are spread over several readers-writer locks
	lockModeLockFree = "lockfree-read" // readers use the last published state and never wait
)

var lockModes = []string{lockModeGlobal, lockModeRW, lockModeSharded, lockModeLockFree}

// locks holds the locks that protect a state machine's keys. Writers are already serialized by fsm.mu, which is taken
// first and which readers do not use.
//
// In the modes global and rw, a critical section (applying a batch of entries, or serving a batch of reads) holds the
// lock throughout. In mode sharded, each command holds the locks of all its keys, taken in a fixed order, so a
// multi-key command is atomic in this mode too. Values that cover all keys, such as DBSIZE, are updated while those
// locks are held. In mode lockfree-read, all changes of a batch are published at its end through one atomic pointer,
// before any client gets a reply.
type locks struct {
	mode     string
	global   sync.Mutex
	rw       sync.RWMutex
	shards   []shardLock
	timings  *lockTimings
	faults   *lockFaults
	watchdog *lockWatchdog
}

// lockTimings records how long critical sections waited for locks and how long they held them.
type lockTimings struct{ applyWait, applyHold, readWait, readHold, taskHold histogram }

// A shardLock is padded to a cache line, to avoid false sharing between neighbouring locks.
type shardLock struct {
	sync.RWMutex
	_ [64 - 24]byte
}

func newLocks(c Config) *locks {
	l := &locks{
		mode: cmp.Or(c.Lock, lockModeRW), timings: &lockTimings{}, faults: &lockFaults{},
		watchdog: &lockWatchdog{},
	}
	if l.mode == lockModeSharded {
		l.shards = make([]shardLock, c.LockShards)
	}
	return l
}

var processStart = time.Now()

// monotonicNS returns the monotonic time since the process started, in ns.
func monotonicNS() int64 { return int64(time.Since(processStart)) }

// A criticalSection tracks the locking for one batch of applied entries or of reads. Times are in ns.
type criticalSection struct {
	isWrite        bool
	sampleWeight   int   // how many critical sections this sample represents; 0 if it is not timed
	startNS        int64 // monotonic start time; set only if the section is timed
	waitedNS       int64 // total time spent waiting for locks
	firstLockTaken bool  // whether the section has taken its first lock, which is when LockHold faults apply
}

// readSampleRate is the sampling rate of lock times for reads: one of every readSampleRate batches of a client is
// timed. Reading the clock twice would measurably slow down short reads. While a LockHold fault is active, all batches
// are timed, since they are then slow and few.
const readSampleRate = 16

// beginApply locks mu and begins a critical section for applying entries. The caller unlocks mu after calling end.
func (l *locks) beginApply(mu *sync.Mutex) criticalSection {
	t := criticalSection{isWrite: true, sampleWeight: 1, startNS: monotonicNS()}
	if !mu.TryLock() {
		l.lockContended(&t, mu.Lock)
	}
	switch {
	case l.mode == lockModeGlobal && !l.global.TryLock():
		l.lockContended(&t, l.global.Lock)
	case l.mode == lockModeRW && !l.rw.TryLock():
		l.lockContended(&t, l.rw.Lock)
	}
	if l.mode != lockModeSharded {
		l.faults.extendHold(&t)
	}
	return t
}

// beginRead begins a critical section for reads. If timed is set, the section's lock times are recorded as a sample.
func (l *locks) beginRead(timed bool) (t criticalSection) {
	switch {
	case l.mode == lockModeLockFree:
		return t
	case l.faults.holds.Load() != nil:
		t.sampleWeight = 1
	case timed:
		t.sampleWeight = readSampleRate
	}
	if t.sampleWeight > 0 {
		t.startNS = monotonicNS()
	}
	switch {
	case l.mode == lockModeGlobal && !l.global.TryLock():
		l.lockContended(&t, l.global.Lock)
	case l.mode == lockModeRW && !l.rw.TryRLock():
		l.lockContended(&t, l.rw.RLock)
	}
	if l.mode != lockModeSharded {
		l.faults.extendHold(&t)
	}
	return t
}

// lockContended calls lock for a lock that is not free, and adds the wait to the critical section.
func (l *locks) lockContended(t *criticalSection, lock func()) {
	begun := monotonicNS()
	defer l.watchdog.removeWaiter(l.watchdog.addWaiter(begun))
	lock()
	t.waitedNS += monotonicNS() - begun
}

// end ends a critical section: it releases the section's lock and records its times.
func (l *locks) end(t *criticalSection) {
	var held time.Duration
	if t.sampleWeight > 0 {
		held = time.Duration(monotonicNS() - t.startNS - t.waitedNS)
	}
	switch {
	case l.mode == lockModeGlobal:
		l.global.Unlock()
	case l.mode == lockModeRW && t.isWrite:
		l.rw.Unlock()
	case l.mode == lockModeRW:
		l.rw.RUnlock()
	}
	l.timings.record(t, held)
}

// record records the wait and hold times of a critical section. The times of sampled reads are weighted.
func (l *lockTimings) record(t *criticalSection, held time.Duration) {
	waited := time.Duration(t.waitedNS)
	if t.isWrite {
		l.applyWait.record(waited)
		l.applyHold.record(held)
		return
	}
	if t.sampleWeight > 0 {
		l.readHold.add(held, int64(t.sampleWeight))
	}
	switch {
	case waited > 0: // every wait is recorded, whether or not the section is sampled
		l.readWait.record(waited)
	case t.sampleWeight > 0:
		l.readWait.add(0, int64(t.sampleWeight))
	}
}

// A lockSet is a set of the locks of the lock mode "sharded", with one bit for each lock.
type lockSet [keyspace.NumPartitions / 64]uint64

// add adds the lock that protects the given partition of the keyspace; locks is the number of locks.
func (s *lockSet) add(partition uint8, locks int) {
	i := int(partition) % locks
	s[i/64] |= 1 << (i % 64)
}

// lock takes the locks in set in ascending order. The set is empty except in the lock mode "sharded".
func (l *locks) lock(t *criticalSection, set lockSet) {
	for w, word := range set {
		for ; word != 0; word &= word - 1 {
			m := &l.shards[64*w+bits.TrailingZeros64(word)].RWMutex
			switch {
			case t.isWrite && !m.TryLock():
				l.lockContended(t, m.Lock)
			case !t.isWrite && !m.TryRLock():
				l.lockContended(t, m.RLock)
			}
		}
	}
	if set != (lockSet{}) {
		l.faults.extendHold(t)
	}
}

func (l *locks) unlock(t *criticalSection, set lockSet) {
	for w, word := range set {
		for ; word != 0; word &= word - 1 {
			m := &l.shards[64*w+bits.TrailingZeros64(word)].RWMutex
			if t.isWrite {
				m.Unlock()
			} else {
				m.RUnlock()
			}
		}
	}
}

// allShardLocks returns the set of all locks of the lock mode "sharded".
func (l *locks) allShardLocks() (set lockSet) {
	for i := range l.shards {
		set.add(uint8(i), len(l.shards))
	}
	return set
}
