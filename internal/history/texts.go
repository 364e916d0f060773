package history

import "strings"

// A stringPool allocates the strings of decoded operations. The zero value copies them. If borrow is set, the strings
// point into the input instead, which suits readers that are done with an operation before the input is reused.
type stringPool struct {
	borrow        bool
	interned      map[string]string // interned keys, nodes and errors, which have few distinct values
	freeSlots     []string          // unused strings for pointerTo to point to, allocated in batches
	slotBatchSize int               // the size of the last batch allocated for freeSlots
	arena         strings.Builder   // shared backing memory for short strings
}

// These constants limit the memory that a stringPool keeps to save allocations.
const (
	maxInternedStrings = 1 << 20
	maxSlotBatch       = 256 // the maximum number of strings that pointerTo allocates at once
)

// intern returns a shared copy of s, or s itself if t.borrow is set. It is for fields with few distinct values.
func (t *stringPool) intern(s string) string {
	if t.borrow || s == "" {
		return s
	}
	if own, ok := t.interned[s]; ok {
		return own
	}
	own := strings.Clone(s)
	if t.interned == nil {
		t.interned = map[string]string{}
	}
	if len(t.interned) < maxInternedStrings {
		t.interned[own] = own
	}
	return own
}

// copy returns a copy of b as a string. Short strings share one allocation.
func (t *stringPool) copy(b []byte) string {
	const maxShortLen, maxArenaSize = 64, 4 << 10
	if len(b) > maxShortLen {
		return string(b)
	}
	if t.arena.Cap()-t.arena.Len() < len(b) {
		grow := min(2*t.arena.Cap()+len(b), maxArenaSize)
		t.arena = strings.Builder{} // strings returned earlier keep the old buffer alive
		t.arena.Grow(grow)
	}
	start := t.arena.Len()
	t.arena.Write(b)
	return t.arena.String()[start:]
}

// pointerTo returns a pointer to a copy of s.
func (t *stringPool) pointerTo(s string) *string {
	if len(t.freeSlots) == 0 {
		t.slotBatchSize = min(2*t.slotBatchSize+2, maxSlotBatch)
		t.freeSlots = make([]string, t.slotBatchSize)
	}
	p := &t.freeSlots[0]
	t.freeSlots = t.freeSlots[1:]
	*p = s
	return p
}
