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

// intern returns a shared copy of s, or s itself if sp.borrow is set. It is for fields with few distinct values.
func (sp *stringPool) intern(s string) string {
	if sp.borrow || s == "" {
		return s
	}
	if own, ok := sp.interned[s]; ok {
		return own
	}
	own := strings.Clone(s)
	if sp.interned == nil {
		sp.interned = map[string]string{}
	}
	if len(sp.interned) < maxInternedStrings {
		sp.interned[own] = own
	}
	return own
}

// copy returns a copy of b as a string. Short strings share one allocation.
func (sp *stringPool) copy(b []byte) string {
	const maxShortLen, maxArenaSize = 64, 4 << 10
	if len(b) > maxShortLen {
		return string(b)
	}
	if sp.arena.Cap()-sp.arena.Len() < len(b) {
		grow := min(2*sp.arena.Cap()+len(b), maxArenaSize)
		sp.arena = strings.Builder{} // strings returned earlier keep the old buffer alive
		sp.arena.Grow(grow)
	}
	start := sp.arena.Len()
	sp.arena.Write(b)
	return sp.arena.String()[start:]
}

// pointerTo returns a pointer to a copy of s.
func (sp *stringPool) pointerTo(s string) *string {
	if len(sp.freeSlots) == 0 {
		sp.slotBatchSize = min(2*sp.slotBatchSize+2, maxSlotBatch)
		sp.freeSlots = make([]string, sp.slotBatchSize)
	}
	p := &sp.freeSlots[0]
	sp.freeSlots = sp.freeSlots[1:]
	*p = s
	return p
}
