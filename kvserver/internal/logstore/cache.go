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
	signalBytes          uint64        // [Cache.Grown] is signaled each time the log has grown by this many bytes
	Grown                chan struct{} // signaled when the log has grown enough that its size should be checked

	mu           sync.RWMutex
	newest       []*raft.Log // the cached entries, with consecutive indexes
	bytes        int         // total size of the data of the cached entries
	first        uint64      // index of the first entry whose size is known
	base         uint64      // cumulative size in bytes of the entries before firstSizedIndex
	total        []uint64    // element i is the log's size in bytes up to and including entry firstSizedIndex+i
	lastSignaled uint64      // the cumulative size when [Cache.Grown] was last signaled
}

// NewCache returns a Cache that holds at most maxEntries entries and maxBytes bytes of store. It signals [Cache.Grown]
// each time the log has grown by an eighth of snapshotBytes.
func NewCache(store raft.LogStore, maxEntries, maxBytes, snapshotBytes int) *Cache {
	return &Cache{
		LogStore: store, maxEntries: maxEntries, maxBytes: maxBytes,
		signalBytes: uint64(snapshotBytes) / 8, Grown: make(chan struct{}, 1),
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
		c.newest = append(c.newest, l)
		c.bytes += len(l.Data)
		c.recordSize(l)
	}
	drop := 0
	for drop < len(c.newest) && (len(c.newest)-drop > c.maxEntries || c.bytes > c.maxBytes) {
		c.bytes -= len(c.newest[drop].Data)
		c.newest[drop] = nil
		drop++
	}
	c.newest = c.newest[drop:]
	if end := c.total[len(c.total)-1]; end-c.lastSignaled >= c.signalBytes {
		c.lastSignaled = end
		select {
		case c.Grown <- struct{}{}:
		default:
		}
	}
	return nil
}

// forgetFrom drops the cached entries and the recorded sizes whose index is at least from, because new entries replace
// them.
func (c *Cache) forgetFrom(from uint64) {
	for n := len(c.newest); n > 0 && c.newest[n-1].Index >= from; n-- {
		c.bytes -= len(c.newest[n-1].Data)
		c.newest[n-1] = nil
		c.newest = c.newest[:n-1]
	}
	if n := len(c.newest); n > 0 && c.newest[n-1].Index != from-1 {
		c.newest = nil
		c.bytes = 0
	}
	switch end := c.first + uint64(len(c.total)); {
	case from <= c.first || from > end:
		c.first = from
		c.base = 0
		c.total = nil
		c.lastSignaled = 0
	default:
		c.total = c.total[:from-c.first]
		c.lastSignaled = min(c.lastSignaled, c.total[len(c.total)-1])
	}
}

// recordSize appends the size of l to c.cumulativeBytes. l must directly follow the last recorded entry.
func (c *Cache) recordSize(l *raft.Log) {
	before := c.base
	if n := len(c.total); n > 0 {
		before = c.total[n-1]
	}
	c.total = append(c.total, before+uint64(len(l.Data))+32) // 32 bytes account for the log's per-entry overhead
}

// GetLog implements [raft.LogStore].
func (c *Cache) GetLog(i uint64, l *raft.Log) error {
	c.mu.RLock()
	if n := len(c.newest); n > 0 && i >= c.newest[0].Index && i <= c.newest[n-1].Index {
		*l = *c.newest[i-c.newest[0].Index]
		c.mu.RUnlock()
		return nil
	}
	known := len(c.total) > 0 && i >= c.first && i < c.first+uint64(len(c.total))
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
	switch n := uint64(len(c.total)); {
	case n == 0 || (n == 1 && l.Index < c.first):
		c.first = l.Index
		c.total = nil
	case l.Index != c.first+n:
		return
	}
	c.recordSize(l)
}

// DeleteRange implements [raft.LogStore].
func (c *Cache) DeleteRange(from, to uint64) error {
	c.mu.Lock()
	c.newest = nil
	c.bytes = 0
	if end := c.first + uint64(len(c.total)); from <= c.first && c.first <= to && to < end-1 {
		n := to - c.first + 1
		c.first = to + 1
		c.base = c.total[n-1]
		c.total = append([]uint64(nil), c.total[n:]...)
	}
	c.mu.Unlock()
	return c.LogStore.DeleteRange(from, to)
}

// BytesAfter returns the size in bytes of the log entries after index i, as far as their sizes are known.
func (c *Cache) BytesAfter(i uint64) uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	n := len(c.total)
	switch {
	case n == 0 || i >= c.first+uint64(n):
		return 0
	case i < c.first:
		return c.total[n-1] - c.base
	}
	return c.total[n-1] - c.total[i-c.first]
}

// IndexWithin returns the lowest index such that the entries after it take at most the given number of bytes. It
// returns 0 if all entries of known size fit.
func (c *Cache) IndexWithin(bytes uint64) uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	n := len(c.total)
	if n == 0 || c.total[n-1]-c.base <= bytes {
		return 0
	}
	return c.first + uint64(sort.Search(n-1, func(i int) bool { return c.total[n-1]-c.total[i] <= bytes }))
}
