package history

import (
	"encoding/binary"
	"slices"
)

// A Store holds a history by key in about 20 bytes an operation, a tenth of a slice of operations. The checker decodes
// one key at a time.
type Store struct {
	n    int
	at   map[string]int32 // place in keys
	keys []storedKey
	text texts
}

// A storedKey has a key's operations as a spool's log has them, each behind the distance of its
// place in the history to the one before.
type storedKey struct {
	name string
	at   int // before keys were sorted
	n    int
	last int // place
	delta
	full [][]byte // records, in pieces: one that grew would be copied again and again
	tail []byte
}

// maxPiece bounds the room that a key may have and not use.
const maxPiece = 32 << 10

// room makes room for one more record.
func (k *storedKey) room(op *Op) {
	need := 100 + len(op.Node) + len(op.Phase) + len(op.Error) + len(op.Data) // varints, and texts
	for _, v := range []*string{op.Value, op.Expect, op.Result} {
		if v != nil {
			need += 2 * len(*v)
		}
	}
	if cap(k.tail)-len(k.tail) >= need {
		return
	}
	if len(k.tail) > 0 {
		k.full = append(k.full, k.tail)
	}
	k.tail = make([]byte, 0, max(need, min(2*cap(k.tail), maxPiece)))
}

// Add stores the next operation and returns the index of its key. It does not retain op.
func (s *Store) Add(op *Op) (key int) {
	i, ok := s.at[op.Key]
	if !ok {
		if s.at == nil {
			s.at = map[string]int32{}
		}
		i = int32(len(s.keys))
		s.keys = append(s.keys, storedKey{name: s.text.shared(op.Key), at: len(s.keys)})
		s.at[s.keys[i].name] = i
	}
	k := &s.keys[i]
	if op.Node != k.node { // delta keeps what is new
		op.Node = s.text.shared(op.Node)
	}
	if op.Phase != k.phase {
		op.Phase = s.text.shared(op.Phase)
	}
	if op.Error != k.err {
		op.Error = s.text.shared(op.Error)
	}
	k.room(op)
	k.tail = binary.AppendUvarint(k.tail, uint64(s.n-k.last))
	name := op.Key
	op.Key = "" // it is the same for all
	k.tail = k.append(k.tail, op)
	op.Key = name
	k.last = s.n
	k.n++
	s.n++
	return int(i)
}

// Keys returns the number of keys.
func (s *Store) Keys() int { return len(s.keys) }

// Key returns the name of a key and how many operations it has.
func (s *Store) Key(i int) (name string, ops int) { return s.keys[i].name, s.keys[i].n }

// Place returns the index that key i had before [Store.Sort].
func (s *Store) Place(i int) int { return s.keys[i].at }

// Sort puts the keys into the order of their names. No operation may be added after it.
func (s *Store) Sort() {
	slices.SortFunc(s.keys, func(a, b storedKey) int {
		if a.name < b.name {
			return -1
		}
		return 1
	})
	s.at = nil
}

// Ops returns the operations of a key in the history's order.
func (s *Store) Ops(key int) []Op {
	ops := make([]Op, 0, s.keys[key].n)
	s.keys[key].each(func(int) *Op {
		ops = ops[:len(ops)+1]
		return &ops[len(ops)-1]
	})
	return ops
}

// All returns the whole history in its order.
func (s *Store) All() []Op {
	ops := make([]Op, s.n)
	for i := range s.keys {
		s.keys[i].each(func(place int) *Op { return &ops[place] })
	}
	return ops
}

// each decodes the key's operations to where at says.
func (k *storedKey) each(at func(place int) *Op) {
	var r spoolReader
	place := 0
	for i := range len(k.full) + 1 {
		if r.in = k.tail; i < len(k.full) {
			r.in = k.full[i]
		}
		for len(r.in) > 0 {
			place += int(r.uvarint())
			op := at(place)
			r.next(op) // just what Add wrote
			op.Key = k.name
		}
	}
}
