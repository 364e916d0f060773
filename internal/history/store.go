package history

import (
	"cmp"
	"encoding/binary"
	"hash/maphash"
	"iter"
	"math"
	"slices"
	"strings"
)

// A Store groups the operations of a history by key, in constant memory. Each operation goes to a part chosen by the
// hash of its key, and the parts spill to a temporary file at about 25 bytes per operation. The zero value is an empty
// store.
type Store struct {
	spill spillBuffer
	root  keyPartitioner
	n     int
}

// A keyPartitioner distributes operations over parts by the hash of their keys.
type keyPartitioner struct {
	seed  maphash.Seed
	parts []*Part
	pool  stringPool
}

const (
	partsPerPartitioner = 256     // the number of parts that a keyPartitioner creates
	partBufferBytes     = 8 << 10 // the number of bytes that a part buffers before it moves them to the spillBuffer
)

// A Part holds all operations of some keys, in the history's order. Each operation is stored as a record of the binary
// spool format, preceded by its distance in the history from the part's previous operation.
type Part struct {
	spill          *spillBuffer
	n              int
	key            string // the key of the first operation
	hasSeveralKeys bool   // the part also has operations on other keys
	latestCall     int64  // the latest call time so far
	maxCallLag     int64  // the longest time by which a call precedes the call of an earlier record
	spilledExtents []extent
	tail           []byte // the records that have not been moved to the spillBuffer yet
	lastPosition   int    // the position in the history of the last operation
	delta          deltaState
}

// Add stores the next operation. It does not retain op.
func (s *Store) Add(op *Op) {
	s.root.add(&s.spill, op, s.n)
	s.n++
}

func (k *keyPartitioner) add(to *spillBuffer, op *Op, position int) {
	if k.parts == nil {
		k.seed = maphash.MakeSeed()
		k.parts = make([]*Part, partsPerPartitioner)
	}
	slot := &k.parts[maphash.String(k.seed, op.Key)%partsPerPartitioner]
	if *slot == nil {
		*slot = &Part{spill: to, key: strings.Clone(op.Key), latestCall: op.Call}
	}
	(*slot).add(op, position, &k.pool)
}

func (p *Part) add(op *Op, position int, pool *stringPool) {
	if len(p.tail) >= partBufferBytes {
		p.spilledExtents = append(p.spilledExtents, p.spill.put(p.tail))
		p.tail = p.tail[:0]
	}
	p.latestCall, p.maxCallLag = max(p.latestCall, op.Call), max(p.maxCallLag, p.latestCall-op.Call)
	was := p.delta
	p.tail = p.delta.appendRecord(binary.AppendUvarint(p.tail, uint64(position-p.lastPosition)), op)
	// Copy the strings that the delta state retains, because op's strings may point into a buffer that is reused.
	if p.delta.node != was.node {
		p.delta.node = pool.intern(op.Node)
	}
	if p.delta.phase != was.phase {
		p.delta.phase = pool.intern(op.Phase)
	}
	if p.delta.err != was.err {
		p.delta.err = strings.Clone(op.Error)
	}
	p.n++
	p.lastPosition = position
	p.hasSeveralKeys = p.hasSeveralKeys || op.Key != p.key
}

// Parts returns the operations in groups by key, the smallest group first. It splits groups until each has at most
// maxOps operations or a single key. No operation may be added afterwards.
func (s *Store) Parts(maxOps int) []*Part {
	var out []*Part
	for todo := slices.Clone(s.root.parts); len(todo) > 0; {
		p := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		switch {
		case p == nil:
		case p.n > maxOps && p.hasSeveralKeys:
			var finer keyPartitioner
			for op, position := range p.records {
				finer.add(&s.spill, op, position)
			}
			for _, p := range finer.parts {
				if p != nil {
					p.spilledExtents = append(p.spilledExtents, s.spill.put(p.tail))
					p.tail = nil
				}
			}
			todo = append(todo, finer.parts...)
		default:
			out = append(out, p)
		}
	}
	slices.SortFunc(out, func(a, b *Part) int { return cmp.Compare(a.n, b.n) })
	s.root.parts = out
	return out
}

// All returns the whole history in its order.
func (s *Store) All() []Op {
	ops := make([]Op, s.n)
	for _, p := range s.root.parts {
		if p != nil {
			for op, position := range p.records {
				ops[position] = *op
			}
		}
	}
	return ops
}

// Err returns an error if a read of the temporary file failed. The read then missed operations, so its result is
// invalid.
func (s *Store) Err() error { return s.spill.err() }

// Close releases the temporary file.
func (s *Store) Close() { _ = s.spill.close() } // Err returns the read error

// Len returns the number of operations.
func (p *Part) Len() int { return p.n }

// Key returns the key of the part's first operation.
func (p *Part) Key() string { return p.key }

// Ops yields each operation with a lower bound on the call times of all later operations. The bound is math.MaxInt64
// for the last operation. Each iteration overwrites the yielded operation, so keep a copy and not the pointer.
func (p *Part) Ops() iter.Seq2[*Op, int64] {
	return func(yield func(*Op, int64) bool) {
		horizon := int64(math.MinInt64)
		for op, position := range p.records {
			horizon = max(horizon, op.Call-p.maxCallLag)
			if position == p.lastPosition {
				horizon = math.MaxInt64
			}
			if !yield(op, horizon) {
				return
			}
		}
	}
}

// records yields each operation with its position in the history.
func (p *Part) records(yield func(*Op, int) bool) {
	var r recordDecoder
	var op Op
	position := 0
	for i := range len(p.spilledExtents) + 1 {
		r.in = p.tail
		if i < len(p.spilledExtents) {
			r.in = p.spill.get(p.spilledExtents[i])
		}
		for len(r.in) > 0 {
			position += int(r.readUvarint())
			op = Op{}
			r.next(&op)
			if !yield(&op, position) {
				return
			}
		}
	}
}
