package checker

import (
	"bytes"
	"cmp"
	"hash/maphash"
	"math"
	"slices"

	"brownout/internal/history"
)

// Most keys are registers to which clients write unique values, and that are right. Those are decided
// while the history is read, with the blocks that blocks.go explains, of which each is one write here
// and all who found its value: a write and the earliest return and latest call are all that it takes.
// What is not that simple, or not right, is judged as all other keys are.

// registers is a streaming checker for keys with only reads and unique writes.
type registers struct {
	keys []register // by their place in the store

	seed  maphash.Seed
	slots []uint64 // half a hash above a write's number from 1; 0: free
	pages [][]write
	n     int      // writes
	texts [][]byte // values

	some    [together]access // taken in together: what a lookup costs is waiting for memory
	waiting int
	scratch []byte // their values
	early   []access
	fetched uint64 // so that the compiler does not leave the loads out
}

// A register is one key.
type register struct {
	other  bool // not for this
	absent bool // found absent, latest by a call at since
	since  int64
	ops    int32 // that may have happened
	writes int32
}

// A write is one version of a key. It has no pointers, as there may be millions.
type write struct {
	call    int64
	f, s    int64 // earliest return and latest call of the write and of who found it
	key     int32
	text    uint32 // its value is in there
	size    uint32
	from    uint16
	unknown bool
	found   bool
}

// An access is a write, or a read of a value.
type access struct {
	write
	hash  uint64
	value []byte // in scratch, until it is taken in
	reads bool
}

// maxKept is how long a value may be: the store has all of them, too.
const maxKept = 64

// writesPage is how many writes are kept together: a slice that grew would be copied again and again.
const writesPage = 1 << 12

func newRegisters() *registers {
	return &registers{seed: maphash.MakeSeed(), slots: make([]uint64, 1<<10)}
}

func (r *registers) write(i int) *write { return &r.pages[i/writesPage][i%writesPage] }

// take takes the next operation in, which is of the key at a place.
func (r *registers) take(o *history.Op, key int) {
	if key == len(r.keys) {
		r.keys = append(r.keys, register{})
	}
	k := &r.keys[key]
	if o.Outcome == history.Fail || o.Outcome == history.Unknown && o.Kind == history.Get {
		return
	}
	k.ops++
	if k.other {
		return
	}
	a := access{write: write{key: int32(key), call: o.Call, f: o.Return, s: o.Call}}
	value := o.Value
	switch o.Kind {
	case history.Get:
		value, a.reads = o.Result, true
	case history.Put, history.Delete:
		if a.unknown = o.Outcome == history.Unknown; a.unknown {
			a.f = never
		}
	default:
		k.other = true
		return
	}
	switch {
	case value == nil && a.reads:
		if !k.absent || o.Call > k.since {
			k.absent, k.since = true, o.Call
		}
		return
	case value == nil || *value == "" || len(*value) > maxKept:
		k.other = true
		return
	}
	a.hash = maphash.String(r.seed, *value) + uint64(key)*0x9e3779b97f4a7c15
	start := len(r.scratch)
	r.scratch = append(r.scratch, *value...) // if it moves, the old one stays for the others
	a.value = r.scratch[start:]
	r.some[r.waiting] = a
	if r.waiting++; r.waiting == together {
		r.flush()
	}
}

// flush looks the values up that wait for it.
func (r *registers) flush() {
	for 4*(r.n+r.waiting) > 3*len(r.slots) {
		r.grow()
	}
	mask, all := uint64(len(r.slots)-1), uint64(0)
	for i := range r.some[:r.waiting] {
		all |= r.slots[r.some[i].hash&mask]
	}
	r.fetched = all
	for i := range r.some[:r.waiting] {
		a := &r.some[i]
		w, at := r.find(a)
		switch {
		case a.reads && w == nil: // written further on, or never
			a.value = slices.Clone(a.value)
			r.early = append(r.early, *a)
		case a.reads:
			r.read(w, a)
		case w != nil: // twice
			r.keys[a.key].other = true
		default:
			r.keep(a)
			if r.n%writesPage == 0 {
				r.pages = append(r.pages, make([]write, writesPage))
			}
			*r.write(r.n) = a.write
			r.n++
			r.keys[a.key].writes++
			r.slots[at] = a.hash>>32<<32 | uint64(r.n)
		}
	}
	r.waiting, r.scratch = 0, r.scratch[:0]
}

// keep notes a value for good.
func (r *registers) keep(a *access) {
	const room = 1 << 16
	last := len(r.texts) - 1
	if last < 0 || cap(r.texts[last])-len(r.texts[last]) < len(a.value) {
		r.texts = append(r.texts, make([]byte, 0, max(room, len(a.value))))
		last++
	}
	a.text, a.from, a.size = uint32(last), uint16(len(r.texts[last])), uint32(len(a.value))
	r.texts[last] = append(r.texts[last], a.value...)
}

func (r *registers) value(w *write) []byte {
	return r.texts[w.text][w.from : uint32(w.from)+w.size]
}

// find returns the write of a value, nil if there is none yet, and its place.
func (r *registers) find(a *access) (w *write, at uint64) {
	mask := uint64(len(r.slots) - 1)
	for at = a.hash & mask; r.slots[at] != 0; at = (at + 1) & mask {
		if s := r.slots[at]; s>>32 == a.hash>>32 {
			if w = r.write(int(uint32(s)) - 1); w.key == a.key && bytes.Equal(r.value(w), a.value) {
				return w, at
			}
		}
	}
	return nil, at
}

func (r *registers) grow() {
	r.slots = make([]uint64, 4*len(r.slots)) // to place all again takes longer than the room is worth
	mask := uint64(len(r.slots) - 1)
	for i := range r.n {
		w := r.write(i)
		hash := maphash.Bytes(r.seed, r.value(w)) + uint64(w.key)*0x9e3779b97f4a7c15
		at := hash & mask
		for r.slots[at] != 0 {
			at = (at + 1) & mask
		}
		r.slots[at] = hash>>32<<32 | uint64(i+1)
	}
}

// read notes that a found what w wrote.
func (r *registers) read(w *write, a *access) {
	if a.f < w.call { // before it was called
		r.keys[w.key].other = true
	}
	w.f, w.s, w.found = min(w.f, a.f), max(w.s, a.s), true
}

// decide returns the answers for the keys that are certainly right; others have none.
func (r *registers) decide() []*answer {
	r.flush()
	for i := range r.early {
		a := &r.early[i]
		if w, _ := r.find(a); w != nil {
			r.read(w, a)
		} else {
			r.keys[a.key].other = true
		}
	}
	r.slots, r.early = nil, nil
	starts, n := make([]int, len(r.keys)), 0
	for i := range r.keys {
		starts[i] = n
		n += int(r.keys[i].writes) + 1
	}
	ends := slices.Clone(starts)
	stretches := make([]stretch, n)
	out := make([]*answer, len(r.keys))
	for i := range r.keys {
		k := &r.keys[i]
		if k.other {
			continue
		}
		out[i] = &answer{verdict: OK, blocks: true, pieces: 1, longest: int(k.ops)}
		if k.absent {
			stretches[ends[i]] = stretch{math.MinInt64, k.since}
			ends[i]++
		}
	}
	for i := range r.n {
		w := r.write(i)
		a := out[w.key]
		switch {
		case a == nil:
			continue
		case w.unknown && !w.found:
			a.pruned++
			continue
		case w.unknown:
			a.bounded++
		}
		stretches[ends[w.key]] = stretch{w.f, w.s}
		ends[w.key]++
	}
	for i := range out {
		if out[i] != nil && !inTurn(stretches[starts[i]:ends[i]]) {
			out[i] = nil
		}
	}
	return out
}

// A stretch is a block: the earliest return and the latest call of its operations.
type stretch struct{ f, s int64 }

// inTurn reports whether no two blocks must each precede the other: those that last from f to s do not
// overlap, and none of the others is within one of them.
func inTurn(blocks []stretch) bool {
	lasting := make([]stretch, 0, len(blocks))
	moves := 0
	for _, b := range blocks {
		if b.f >= b.s {
			continue
		}
		i := len(lasting)
		lasting = append(lasting, b)
		for ; i > 0 && lasting[i-1].f > b.f && moves < 64*len(blocks); i-- { // they are nearly in order
			lasting[i] = lasting[i-1]
			moves++
		}
		lasting[i] = b
	}
	byFirst := func(a, b stretch) int { return cmp.Compare(a.f, b.f) }
	if !slices.IsSortedFunc(lasting, byFirst) {
		slices.SortFunc(lasting, byFirst)
	}
	for i := 1; i < len(lasting); i++ {
		if lasting[i].f < lasting[i-1].s {
			return false
		}
	}
	near := 0
	for _, b := range blocks {
		if b.f < b.s {
			continue
		}
		// The first that lasts from b.s on or later, near that of the block before.
		low, high := near, near
		for step := 1; low > 0 && lasting[low-1].f >= b.s; step *= 2 {
			low = max(low-step, 0)
		}
		for step := 1; high < len(lasting) && lasting[high].f < b.s; step *= 2 {
			high = min(high+step, len(lasting))
		}
		near, _ = slices.BinarySearchFunc(lasting[low:high], b.s, func(a stretch, s int64) int { return cmp.Compare(a.f, s) })
		near += low
		if near > 0 && b.f < lasting[near-1].s {
			return false
		}
	}
	return true
}
