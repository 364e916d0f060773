package checker

import (
	"fmt"
	"testing"
)

// The table must distinguish values by their content, even if their hashes or slots collide.
func TestHashTableOfWrittenValuesHandlesCollisions(t *testing.T) {
	const n = 50
	for name, hash := range map[string]func(i int) uint64{
		"real hashes":                       nil,
		"identical hashes":                  func(int) uint64 { return 1<<40 + 3 },
		"different hashes in the same slot": func(i int) uint64 { return uint64(i)<<32 + 3 },
		"the last":                          func(int) uint64 { return 1<<64 - 1 },
	} {
		t.Run(name, func(t *testing.T) {
			tb := newVersionTable(n + 1)
			if got := len(tb.slots); 3*got < 4*(n+1) || got >= 4*n {
				t.Errorf("%d places for %d values", got, n)
			}
			if hash == nil {
				hash = func(i int) uint64 { return tb.hash(ptr(fmt.Sprint("v", i))) }
			}
			for i := range n {
				if got := tb.add(ptr(fmt.Sprint("v", i)), hash(i)); got != int32(i+1) {
					t.Fatalf("value %d is version %d", i, got)
				}
				if got := tb.add(ptr(fmt.Sprint("v", i)), hash(i)); got != 0 {
					t.Fatalf("value %d is version %d again", i, got)
				}
			}
			for i := range 2 * n {
				want := int32(i + 1)
				if i >= n {
					want = 0
				}
				if got, _ := tb.find(ptr(fmt.Sprint("v", i)), hash(i)); got != want {
					t.Errorf("value %d is version %d, want %d", i, got, want)
				}
			}
		})
	}
}

func TestHashTableOfWrittenValuesIsAtMostThreeQuartersFull(t *testing.T) {
	for versions, want := range map[int]int{1: 16, 12: 16, 13: 32, 24: 32, 25: 64} {
		if got := len(newVersionTable(versions).slots); got != want {
			t.Errorf("%d versions: %d slots, want %d", versions, got, want)
		}
	}
}

// Each prefetched word must be stored in prefetchSink, or else the compiler would optimize the load away.
func TestHashTablePrefetchLoadsEveryRequestedValueAndEntry(t *testing.T) {
	tb := newVersionTable(1)
	tb.prefetchValues([]*string{ptr("\x01"), nil, ptr(""), ptr("\x04")})
	if tb.prefetchSink != 1|4 {
		t.Errorf("after values: sink = %b, want 101", tb.prefetchSink)
	}
	tb.slots[2] = 2
	tb.slots[3] = 8
	tb.prefetchSlots([]uint64{2, uint64(len(tb.slots)) + 3})
	if tb.prefetchSink != 2|8 {
		t.Errorf("after slots: sink = %b, want 1010", tb.prefetchSink)
	}
}
