package workload

import (
	"sync"
	"sync/atomic"

	"brownout/internal/history"
)

// A write must not replace a value that may be lost before an audit read has seen it. To wait for that read would halve
// the throughput of a closed loop, and to send the reads ahead would double the store's work. So the write goes to a
// substitute: another key of the load, which has been read. Its own key keeps the evidence until the pacer has a turn
// for it, or until the final reads. A write waits for a read only while there are too few substitutes.

// minSubstitutesWithoutLeader is how many audit reads in a row must succeed on a store without a leader. Such a store
// may have shards that brownout does not know, and substitutes must not lead the writes around one that is down.
const minSubstitutesWithoutLeader = 16

// substituteKeys holds the keys of each shard that have been read in the current epoch.
type substituteKeys struct {
	mu      sync.Mutex
	epoch   uint32
	byShard map[int][]string
	taken   int // the keys take turns, so that concurrent writes do not contend for one

	wanted    string        // the latest key whose write got a substitute; hot keys are thus read first
	hasWanted chan struct{} // wakes [load.readWantedKeys]
}

// add notes a key whose audit read began in the given epoch.
func (s *substituteKeys) add(key string, shard int, epoch uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if epoch > s.epoch {
		s.epoch = epoch
		s.byShard = map[int][]string{}
	}
	if epoch == s.epoch {
		s.byShard[shard] = append(s.byShard[shard], key)
	}
}

// forget drops a shard's substitutes after a failed audit read, so that the next writes meet that failure too.
func (s *substituteKeys) forget(shard int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byShard, shard)
}

// take returns a substitute for key, or key itself if the shard has fewer than minCount, which must be positive.
func (s *substituteKeys) take(key string, shard int, epoch uint32, minCount int) string {
	s.mu.Lock()
	defer s.mu.Unlock()

	keys := s.byShard[shard]
	if epoch != s.epoch || len(keys) < minCount {
		return key
	}

	s.wanted = key
	wake(s.hasWanted)
	s.taken++
	return keys[s.taken%len(keys)]
}

func (s *substituteKeys) latestWanted() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.wanted
}

// keyToUse returns the key of a planned operation, or its substitute.
func (l *load) keyToUse(kind history.Kind, key string) string {
	if l.audit.writesWait || !l.audit.needsRead(kind, key) {
		return key
	}

	minCount := int(l.inFlight.Load())/max(l.spec.Shards, 1) + 1
	if l.audit.Leaderless {
		minCount = max(minCount, minSubstitutesWithoutLeader)
	}
	return l.audit.substitutes.take(key, l.leaders.shardOf(key), l.audit.epoch.Load(), minCount)
}

// readWantedKeys reads the keys whose writes go to substitutes, one in each turn, until the load ends.
func (l *load) readWantedKeys() {
	client := &untimedClient{dialer: l.dialer, to: l.spec.cluster(l.spec.Load.Endpoints)}
	defer client.close()

	var own reader
	for {
		select {
		case <-l.untimed.sending.Done():
			return
		case <-l.audit.substitutes.hasWanted:
		}

		t, ok := l.pacer.awaitTurn(l.untimed.sending, history.Get)
		if !ok {
			return
		}

		key := l.audit.substitutes.latestWanted()
		isDue := l.audit.needsRead(history.Put, key) && l.audit.versions.rereadDue(key, l.clock.Now())
		if isStalled := t.key == ""; isStalled || !isDue {
			t.decline()
			continue
		}

		if l.bypassProxy || client.open(l.untimed.sending) == nil {
			own.Client = client.client
			l.readKey(&own, key, l.clock.Now()+l.spec.Load.Timeout)
			l.freeHTTPWorker(client)
		}
		t.end()
	}
}

// sampleSize is the number of evenly spaced keys in a [keySample], and also that of its latest writes.
const sampleSize = 1000

// A keySample selects the keys that a load with many keys audits. If all their writes went to a few substitutes, the
// store would have a much smaller working set. A crash or a failover loses the latest writes first, so those are always
// audited. Evenly spaced keys stand for the older data. A nil pointer selects every key.
type keySample struct {
	stride int
	// dueEpochs holds, by key number, the latest epoch at whose start the key's write was among the latest.
	dueEpochs []atomic.Uint32

	// [lossAudit.mu] guards these.
	latest [sampleSize]int // a ring of key numbers
	writes int
}

func newKeySample(keys int) *keySample {
	if keys <= sampleSize {
		return nil
	}
	return &keySample{stride: (keys + sampleSize - 1) / sampleSize, dueEpochs: make([]atomic.Uint32, keys)}
}

// includes reports whether the sample has key number n, which was last read in auditedEpoch.
func (s *keySample) includes(n int, auditedEpoch uint32) bool {
	return s == nil || n%s.stride == 0 || auditedEpoch < s.dueEpochs[n].Load()
}

// noteWrite records a write of key number n that was sent in one epoch, and has ended in the same or a later one.
func (s *keySample) noteWrite(n int, sentIn, endedIn uint32) {
	s.latest[s.writes%sampleSize] = n
	s.writes++
	if sentIn != endedIn {
		s.dueEpochs[n].Store(endedIn)
	}
}

func (s *keySample) beginEpoch(epoch uint32) {
	if s == nil {
		return
	}
	for _, n := range s.latest[:min(s.writes, sampleSize)] {
		s.dueEpochs[n].Store(epoch)
	}
}
