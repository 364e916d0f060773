package logstore

import (
	"sort"
	"sync"

	"github.com/hashicorp/raft"
)

// A Cache wraps a log store. It keeps the newest entries in memory, up to a maximum count and size, and tracks the
// log's size in bytes.
type Cache struct {
	raft.LogStore
	maxEntries, maxBytes int
	signalBytes          uint64        // [Cache.SizeCheckCh] is signaled each time the log has grown by this many bytes
	SizeCheckCh          chan struct{} // signaled when the log has grown enough that its size should be checked

	mu                sync.RWMutex
	recentEntries     []*raft.Log // the cached entries, with consecutive indexes
	cachedBytes       int         // total size of the data of the cached entries
	firstSizedIndex   uint64      // index of the first entry whose size is known
	baseBytes         uint64      // cumulative size in bytes of the entries before firstSizedIndex
	cumulativeBytes   []uint64    // element i is the log's size in bytes up to and including entry firstSizedIndex+i
	lastSignaledBytes uint64      // the cumulative size when [Cache.SizeCheckCh] was last signaled
}

// NewCache returns a Cache that holds at most maxEntries entries and maxBytes bytes of store. It signals
// [Cache.SizeCheckCh] each time the log has grown by an eighth of snapshotBytes.
func NewCache(store raft.LogStore, maxEntries, maxBytes, snapshotBytes int) *Cache {
	return &Cache{
		LogStore: store, maxEntries: maxEntries, maxBytes: maxBytes,
		signalBytes: uint64(snapshotBytes) / 8, SizeCheckCh: make(chan struct{}, 1),
	}
}

// IsMonotonic implements [raft.MonotonicLogStore].
func (c *Cache) IsMonotonic() bool { return IsMonotonic(c.LogStore) }

// StoreLog implements [raft.LogStore].
func (c *Cache) StoreLog(l *raft.Log) error { return c.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements [raft.LogStore].
func (c *Cache) StoreLogs(logs []*raft.Log) error {
	if err := c.LogStore.StoreLogs(logs); err != nil || len(logs) == 0 {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgetFrom(logs[0].Index)
	for _, l := range logs {
		c.recentEntries = append(c.recentEntries, l)
		c.cachedBytes += len(l.Data)
		c.recordSize(l)
	}
	drop := 0
	for drop < len(c.recentEntries) && (len(c.recentEntries)-drop > c.maxEntries || c.cachedBytes > c.maxBytes) {
		c.cachedBytes -= len(c.recentEntries[drop].Data)
		c.recentEntries[drop] = nil
		drop++
	}
	c.recentEntries = c.recentEntries[drop:]
	if end := c.cumulativeBytes[len(c.cumulativeBytes)-1]; end-c.lastSignaledBytes >= c.signalBytes {
		c.lastSignaledBytes = end
		select {
		case c.SizeCheckCh <- struct{}{}:
		default:
		}
	}
	return nil
}

// forgetFrom drops the cached entries and the recorded sizes whose index is at least from, because new entries replace
// them.
func (c *Cache) forgetFrom(from uint64) {
	for n := len(c.recentEntries); n > 0 && c.recentEntries[n-1].Index >= from; n-- {
		c.cachedBytes -= len(c.recentEntries[n-1].Data)
		c.recentEntries[n-1] = nil
		c.recentEntries = c.recentEntries[:n-1]
	}
	if n := len(c.recentEntries); n > 0 && c.recentEntries[n-1].Index != from-1 {
		c.recentEntries = nil
		c.cachedBytes = 0
	}
	switch end := c.firstSizedIndex + uint64(len(c.cumulativeBytes)); {
	case from <= c.firstSizedIndex || from > end:
		c.firstSizedIndex = from
		c.baseBytes = 0
		c.cumulativeBytes = nil
		c.lastSignaledBytes = 0
	default:
		c.cumulativeBytes = c.cumulativeBytes[:from-c.firstSizedIndex]
		c.lastSignaledBytes = min(c.lastSignaledBytes, c.cumulativeBytes[len(c.cumulativeBytes)-1])
	}
}

// recordSize appends the size of l to c.cumulativeBytes. l must directly follow the last recorded entry.
func (c *Cache) recordSize(l *raft.Log) {
	before := c.baseBytes
	if n := len(c.cumulativeBytes); n > 0 {
		before = c.cumulativeBytes[n-1]
	}
	c.cumulativeBytes = append(c.cumulativeBytes, before+uint64(len(l.Data))+32) // 32 bytes account for the log's per-entry overhead
}

// GetLog implements [raft.LogStore].
func (c *Cache) GetLog(i uint64, l *raft.Log) error {
	c.mu.RLock()
	if n := len(c.recentEntries); n > 0 && i >= c.recentEntries[0].Index && i <= c.recentEntries[n-1].Index {
		*l = *c.recentEntries[i-c.recentEntries[0].Index]
		c.mu.RUnlock()
		return nil
	}
	known := len(c.cumulativeBytes) > 0 && i >= c.firstSizedIndex &&
		i < c.firstSizedIndex+uint64(len(c.cumulativeBytes))
	c.mu.RUnlock()
	err := c.LogStore.GetLog(i, l)
	if err == nil && !known {
		c.recordExistingSize(l)
	}
	return err
}

// recordExistingSize records the size of an entry that was already in the log when the process started. At startup Raft
// reads the last entry, and then all entries after the newest snapshot (raft@v1.8.0 api.go:611).
func (c *Cache) recordExistingSize(l *raft.Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch n := uint64(len(c.cumulativeBytes)); {
	case n == 0 || (n == 1 && l.Index < c.firstSizedIndex):
		c.firstSizedIndex = l.Index
		c.cumulativeBytes = nil
	case l.Index != c.firstSizedIndex+n:
		return
	}
	c.recordSize(l)
}

// DeleteRange implements [raft.LogStore].
func (c *Cache) DeleteRange(from, to uint64) error {
	c.mu.Lock()
	c.recentEntries = nil
	c.cachedBytes = 0
	if end := c.firstSizedIndex + uint64(len(c.cumulativeBytes)); from <= c.firstSizedIndex &&
		c.firstSizedIndex <= to && to < end-1 {
		n := to - c.firstSizedIndex + 1
		c.firstSizedIndex = to + 1
		c.baseBytes = c.cumulativeBytes[n-1]
		c.cumulativeBytes = append([]uint64(nil), c.cumulativeBytes[n:]...)
	}
	c.mu.Unlock()
	return c.LogStore.DeleteRange(from, to)
}

// BytesAfter returns the size in bytes of the log entries after index i, as far as their sizes are known.
func (c *Cache) BytesAfter(i uint64) uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	n := len(c.cumulativeBytes)
	switch {
	case n == 0 || i >= c.firstSizedIndex+uint64(n):
		return 0
	case i < c.firstSizedIndex:
		return c.cumulativeBytes[n-1] - c.baseBytes
	}
	return c.cumulativeBytes[n-1] - c.cumulativeBytes[i-c.firstSizedIndex]
}

// CompactionIndex returns the lowest index such that the entries after it take at most the given number of bytes. It
// returns 0 if all entries of known size fit.
func (c *Cache) CompactionIndex(bytes uint64) uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	n := len(c.cumulativeBytes)
	if n == 0 || c.cumulativeBytes[n-1]-c.baseBytes <= bytes {
		return 0
	}
	return c.firstSizedIndex +
		uint64(sort.Search(n-1, func(i int) bool { return c.cumulativeBytes[n-1]-c.cumulativeBytes[i] <= bytes }))
}
