package kvserver

import (
	"sync"
	"time"
)

// A readCache simulates the latency of a look-aside cache that a restart has emptied. The first read of a key waits for
// a loader that serves one miss at a time. A miss that takes longer than Config.CacheTimeout fails and does not fill
// the cache, but the loader still spends its time on it. Values always come from the replicated state.
type readCache struct {
	missLatency, timeout time.Duration
	maxWait              time.Duration // a miss that would wait longer than this for the loader is refused

	mu           sync.Mutex
	loadedAt     map[string]time.Time // when each key's load completes
	loaderFreeAt time.Time            // when the loader will have served all queued misses
}

// newReadCache returns an empty cache, or nil if reads never miss. Reads never miss if the cache is off, or if this is
// the node's first start.
func newReadCache(c Config, restarted bool) *readCache {
	if c.CacheMiss == 0 || !restarted {
		return nil
	}
	rc := &readCache{
		missLatency: time.Duration(c.CacheMiss), timeout: time.Duration(c.CacheTimeout),
		loadedAt: map[string]time.Time{},
	}
	rc.maxWait = 2 * rc.timeout
	if c.MaxQueueWait > 0 {
		rc.maxWait = time.Duration(c.MaxQueueWait)
	}
	return rc
}

// lookUp returns how long a read of key that starts at now must wait, and its error reply, which is "" if it succeeds.
func (rc *readCache) lookUp(key []byte, now time.Time) (wait time.Duration, errReply string) {
	rc.mu.Lock()
	defer rc.mu.Unlock()
	if at, ok := rc.loadedAt[string(key)]; ok {
		return max(at.Sub(now), 0), ""
	}
	queued := max(rc.loaderFreeAt.Sub(now), 0)
	if queued > rc.maxWait {
		return 0, "ERR cache miss: the loader's queue is full"
	}
	rc.loaderFreeAt = now.Add(queued + rc.missLatency)
	if queued+rc.missLatency > rc.timeout {
		return rc.timeout, "ERR cache miss: not loaded within " + rc.timeout.String()
	}
	rc.loadedAt[string(key)] = rc.loaderFreeAt
	return queued + rc.missLatency, ""
}

// awaitReadCache waits until the keys of a batch of reads are in the cache, or refuses the reads.
func (f *frontEnd) awaitReadCache(r *commandBatch) {
	now := time.Now()
	longest := time.Duration(0)
	for i, o := range r.call.ops {
		if len(o.args) == 0 {
			continue
		}
		wait, failed := f.cache.lookUp(o.args[0], now)
		longest = max(longest, wait)
		if failed != "" {
			r.refuseReads(int(r.call.shards[i]), failed, len(f.groups))
		}
	}
	if longest > 0 {
		<-time.After(longest)
	}
}
