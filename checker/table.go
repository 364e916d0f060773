package checker

import "hash/maphash"

// A versionTable is an open-addressing hash table that maps a written value to its version. It is half the size of a Go
// map, and a lookup costs one CPU cache miss.
type table struct {
	seed  maphash.Seed
	slots []uint64  // the upper 32 bits of the hash, then the version; 0 marks a free slot
	texts []*string // the written values, by version

	fetched uint64 // stores the prefetched data, so that the compiler keeps the loads
}

// lookupBatch is the number of values that are looked up together. The cost of a lookup is memory latency, and the
// loads of a batch can overlap.
const together = 128

// newVersionTable returns a table with capacity for the versions 1 to n-1.
func newTable(n int) *table {
	size := 16
	for 3*size < 4*n { // keep the table at most three quarters full
		size *= 2
	}
	return &table{seed: maphash.MakeSeed(), slots: make([]uint64, size), texts: make([]*string, 1, n)}
}

func (t *table) hash(v *string) uint64 { return maphash.String(t.seed, *v) }

// prefetchValues loads the given strings into the CPU cache. The loads are independent, so they can overlap.
func (t *table) fetchTexts(vs []*string) {
	all := byte(0)
	for _, v := range vs {
		if v != nil && *v != "" {
			all |= (*v)[0]
		}
	}
	t.fetched = uint64(all)
}

// prefetchSlots loads the slots for the given hashes into the CPU cache.
func (t *table) fetch(hashes []uint64) {
	mask := uint64(len(t.slots) - 1)
	all := uint64(0)
	for _, h := range hashes {
		all |= t.slots[h&mask]
	}
	t.fetched = all
}

// find returns the version of a value and its slot. If the value is not in the table, it returns 0 and a free slot.
func (t *table) find(v *string, hash uint64) (id int32, at uint64) {
	mask := uint64(len(t.slots) - 1)
	for at = hash & mask; t.slots[at] != 0; at = (at + 1) & mask {
		if s := t.slots[at]; s>>32 == hash>>32 {
			id = int32(uint32(s))
			if t.texts[id] == v || *t.texts[id] == *v {
				return id, at
			}
		}
	}
	return 0, at
}

// version returns the version of a value, or 0 if the value was not written.
func (t *table) version(v *string) int32 {
	id, _ := t.find(v, t.hash(v))
	return id
}

// add assigns the next version to a value and returns it. It returns 0 if the value is already in the table.
func (t *table) add(v *string, hash uint64) (id int32) {
	old, at := t.find(v, hash)
	if old != 0 {
		return 0
	}
	id = int32(len(t.texts))
	t.texts = append(t.texts, v)
	t.slots[at] = hash>>32<<32 | uint64(id)
	return id
}
