package checker

import "hash/maphash"

// A versionTable is an open-addressing hash table that maps a written value to its version. It is half the size of a Go
// map, and a lookup costs one CPU cache miss.
type versionTable struct {
	seed   maphash.Seed
	slots  []uint64  // each slot holds the upper 32 bits of the hash, then the version; 0 marks a free slot
	values []*string // the written values, by version

	prefetchSink uint64 // stores the prefetched data, so that the compiler keeps the loads
}

// lookupBatchSize is the number of values that are looked up together. The cost of a lookup is memory latency, and the
// loads of a batch can overlap.
const lookupBatchSize = 128

// newVersionTable returns a table with capacity for the versions 1 to n-1.
func newVersionTable(n int) *versionTable {
	size := 16
	for 3*size < 4*n { // keep the table at most three quarters full
		size *= 2
	}
	return &versionTable{seed: maphash.MakeSeed(), slots: make([]uint64, size), values: make([]*string, 1, n)}
}

func (t *versionTable) hash(v *string) uint64 { return maphash.String(t.seed, *v) }

// prefetchValues loads the given strings into the CPU cache. The loads are independent, so they can overlap.
func (t *versionTable) prefetchValues(vs []*string) {
	all := byte(0)
	for _, v := range vs {
		if v != nil && *v != "" {
			all |= (*v)[0]
		}
	}
	t.prefetchSink = uint64(all)
}

// prefetchSlots loads the slots for the given hashes into the CPU cache.
func (t *versionTable) prefetchSlots(hashes []uint64) {
	mask := uint64(len(t.slots) - 1)
	all := uint64(0)
	for _, h := range hashes {
		all |= t.slots[h&mask]
	}
	t.prefetchSink = all
}

// find returns the version of a value and its slot. If the value is not in the table, it returns 0 and a free slot.
func (t *versionTable) find(v *string, hash uint64) (id int32, at uint64) {
	mask := uint64(len(t.slots) - 1)
	for at = hash & mask; t.slots[at] != 0; at = (at + 1) & mask {
		if s := t.slots[at]; s>>32 == hash>>32 {
			id = int32(uint32(s))
			if t.values[id] == v || *t.values[id] == *v {
				return id, at
			}
		}
	}
	return 0, at
}

// version returns the version of a value, or 0 if the value was not written.
func (t *versionTable) version(v *string) int32 {
	id, _ := t.find(v, t.hash(v))
	return id
}

// add assigns the next version to a value and returns it. It returns 0 if the value is already in the table.
func (t *versionTable) add(v *string, hash uint64) (id int32) {
	old, at := t.find(v, hash)
	if old != 0 {
		return 0
	}
	id = int32(len(t.values))
	t.values = append(t.values, v)
	t.slots[at] = hash>>32<<32 | uint64(id)
	return id
}
