package history

import "strings"

// A stringPool allocates the strings of decoded operations. The zero value copies them. If borrow is set, the strings
// point into the input instead, which suits readers that are done with an operation before the input is reused.
type texts struct {
	lend bool
	seen map[string]string // interned keys, nodes and errors, which have few distinct values
	free []string          // unused slots for pointerTo, allocated in batches
	some int               // the size of the last batch of slots
	room strings.Builder   // shared backing memory for short strings
}

// These constants limit the memory that a stringPool keeps to save allocations.
const (
	maxShared = 1 << 20
	strides   = 256 // the maximum number of slots allocated at once
)

// intern returns a shared copy of s, or s itself if strings are borrowed. It is for fields with few distinct values.
func (t *texts) shared(s string) string {
	if t.lend || s == "" {
		return s
	}
	if own, ok := t.seen[s]; ok {
		return own
	}
	own := strings.Clone(s)
	if t.seen == nil {
		t.seen = map[string]string{}
	}
	if len(t.seen) < maxShared {
		t.seen[own] = own
	}
	return own
}

// copy returns a copy of b as a string. Short strings share one allocation.
func (t *texts) copy(b []byte) string {
	const most, room = 64, 4 << 10
	if len(b) > most {
		return string(b)
	}
	if t.room.Cap()-t.room.Len() < len(b) {
		grow := min(2*t.room.Cap()+len(b), room)
		t.room = strings.Builder{} // strings returned earlier keep the old buffer alive
		t.room.Grow(grow)
	}
	start := t.room.Len()
	t.room.Write(b)
	return t.room.String()[start:]
}

// pointerTo returns a pointer to a copy of s.
func (t *texts) keep(s string) *string {
	if len(t.free) == 0 {
		t.some = min(2*t.some+2, strides)
		t.free = make([]string, t.some)
	}
	p := &t.free[0]
	t.free = t.free[1:]
	*p = s
	return p
}
