package logstore

import (
	"math/rand/v2"
	"testing"

	"github.com/hashicorp/raft"
)

// TestCacheTracksLogSizeInBytes appends, truncates and compacts a log at random, as Raft would, and compares the sizes
// that the cache reports with the underlying log.
func TestCacheTracksLogSizeInBytes(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	mem := raft.NewInmemStore()
	c := NewCache(mem, 20, 5000, 1<<20)
	last := uint64(0)
	size := func(i uint64) uint64 {
		var l raft.Log
		if err := mem.GetLog(i, &l); err != nil {
			t.Fatal(i, err)
		}
		return uint64(len(l.Data)) + 32
	}
	for round := range 2000 {
		first, _ := mem.FirstIndex()
		switch action := rng.IntN(10); {
		case action == 0 && last > first+3: // a new leader replaces the last entries
			if err := c.DeleteRange(last-2, last); err != nil {
				t.Fatal(err)
			}
			last -= 3
		case action == 1 && last > first+20: // a snapshot lets Raft compact the log
			if err := c.DeleteRange(first, last-10); err != nil {
				t.Fatal(err)
			}
		}
		logs := makeLogs(last+1, last+1+rng.Uint64N(5), uint64(round))
		for _, l := range logs {
			l.Data = make([]byte, rng.IntN(2000))
		}
		if err := c.StoreLogs(logs); err != nil {
			t.Fatal(err)
		}
		last = logs[len(logs)-1].Index
		held := 0
		for _, l := range c.recentEntries {
			held += len(l.Data)
		}
		if held != c.cachedBytes || held > 5000 || len(c.recentEntries) > 20 {
			t.Fatalf("round %d: %d entries of %d bytes are in memory, counted as %d; want 20 and 5000 at most", round,
				len(c.recentEntries), held, c.cachedBytes)
		}
		first, _ = mem.FirstIndex()
		sum := uint64(0)
		for i := last; i >= first; i-- {
			if got := c.BytesAfter(i); got != sum {
				t.Fatalf("round %d: behind entry %d are %d bytes, want %d", round, i, got, sum)
			}
			var l raft.Log
			if err := c.GetLog(i, &l); err != nil || l.Index != i || uint64(len(l.Data))+32 != size(i) {
				t.Fatalf("round %d: entry %d: %d, %v", round, i, l.Index, err)
			}
			sum += size(i)
		}
		if at := c.CompactionIndex(3000); c.BytesAfter(at) > 3000 || (at > first && c.BytesAfter(at-1) <= 3000) {
			t.Fatalf("round %d: before(3000) = %d, with %d bytes behind it", round, at, c.BytesAfter(at))
		}
	}
}
