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
	lockGlobal  = "global"        // one mutex for both applying and reading
	lockRW      = "rw"            // one readers-writer lock
	lockSharded = "sharded"       // keys are spread over several readers-writer locks
	lockFree    = "lockfree-read" // readers use the last published state and never wait
)

var lockModes = []string{lockGlobal, lockRW, lockSharded, lockFree}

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
	meter    *lockMeter
	faults   *lockFaults
	watchdog *lockWatchdog
}

// lockTimings records how long critical sections waited for locks and how long they held them.
type lockMeter struct{ applyWait, applyHold, readWait, readHold histogram }

// A shardLock is padded to a cache line, to avoid false sharing between neighbouring locks.
type shardLock struct {
	sync.RWMutex
	_ [64 - 24]byte
}

func newLocks(c Config) *locks {
	l := &locks{mode: cmp.Or(c.Lock, lockRW), meter: &lockMeter{}, faults: &lockFaults{}, watchdog: &lockWatchdog{}}
	if l.mode == lockSharded {
		l.shards = make([]shardLock, c.LockShards)
	}
	return l
}

var processStart = time.Now()

// monotonic returns the monotonic time since the process started, in ns.
func monotonic() int64 { return int64(time.Since(processStart)) }

// A criticalSection tracks the locking for one batch of applied entries or of reads. Times are in ns.
type criticalSection struct {
	writes       bool
	sampleWeight int   // how many critical sections this sample represents; 0 if it is not timed
	begun        int64 // monotonic start time; set only if the section is timed
	waited       int64 // total time spent waiting for locks
	acquired     bool  // whether the section has taken its first lock, which is when LockHold faults apply
}

// readSampleRate is the sampling rate of lock times for reads: one of every readSampleRate batches of a client is
// timed. Reading the clock twice would measurably slow down short reads. While a LockHold fault is active, all batches
// are timed, since they are then slow and few.
const readSampleRate = 16

// beginApply locks mu and begins a critical section for applying entries. The caller unlocks mu after calling end.
func (l *locks) beginApply(mu *sync.Mutex) criticalSection {
	t := criticalSection{writes: true, sampleWeight: 1, begun: monotonic()}
	if !mu.TryLock() {
		l.lockContended(&t, mu.Lock)
	}
	switch {
	case l.mode == lockGlobal && !l.global.TryLock():
		l.lockContended(&t, l.global.Lock)
	case l.mode == lockRW && !l.rw.TryLock():
		l.lockContended(&t, l.rw.Lock)
	}
	if l.mode != lockSharded {
		l.faults.extendHold(&t)
	}
	return t
}

// beginRead begins a critical section for reads. If timed is set, the section's lock times are recorded as a sample.
func (l *locks) beginRead(timed bool) (t criticalSection) {
	switch {
	case l.mode == lockFree:
		return t
	case l.faults.holds.Load() != nil:
		t.sampleWeight = 1
	case timed:
		t.sampleWeight = readSampleRate
	}
	if t.sampleWeight > 0 {
		t.begun = monotonic()
	}
	switch {
	case l.mode == lockGlobal && !l.global.TryLock():
		l.lockContended(&t, l.global.Lock)
	case l.mode == lockRW && !l.rw.TryRLock():
		l.lockContended(&t, l.rw.RLock)
	}
	if l.mode != lockSharded {
		l.faults.extendHold(&t)
	}
	return t
}

// lockContended calls lock for a lock that is not free, and adds the wait to the critical section.
func (l *locks) lockContended(t *criticalSection, lock func()) {
	begun := monotonic()
	defer l.watchdog.leave(l.watchdog.enter(begun))
	lock()
	t.waited += monotonic() - begun
}

// end ends a critical section: it releases the section's lock and records its times.
func (l *locks) end(t *criticalSection) {
	var held time.Duration
	if t.sampleWeight > 0 {
		held = time.Duration(monotonic() - t.begun - t.waited)
	}
	switch {
	case l.mode == lockGlobal:
		l.global.Unlock()
	case l.mode == lockRW && t.writes:
		l.rw.Unlock()
	case l.mode == lockRW:
		l.rw.RUnlock()
	}
	l.meter.record(t, held)
}

// record records the wait and hold times of a critical section. The times of sampled reads are weighted.
func (m *lockMeter) record(t *criticalSection, held time.Duration) {
	waited := time.Duration(t.waited)
	if t.writes {
		m.applyWait.record(waited)
		m.applyHold.record(held)
		return
	}
	if t.sampleWeight > 0 {
		m.readHold.add(held, int64(t.sampleWeight))
	}
	switch {
	case waited > 0: // every wait is recorded, whether or not the section is sampled
		m.readWait.record(waited)
	case t.sampleWeight > 0:
		m.readWait.add(0, int64(t.sampleWeight))
	}
}

// A lockSet is a set of the locks of the lock mode "sharded", with one bit for each lock.
type lockSet [keyspace.Parts / 64]uint64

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
			case t.writes && !m.TryLock():
				l.lockContended(t, m.Lock)
			case !t.writes && !m.TryRLock():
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
			if t.writes {
				m.Unlock()
			} else {
				m.RUnlock()
			}
		}
	}
}

// allShardLocks returns the set of all locks of the lock mode "sharded".
func (l *locks) all() (set lockSet) {
	for i := range l.shards {
		set.add(uint8(i), len(l.shards))
	}
	return set
}
