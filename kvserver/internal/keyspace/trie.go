package keyspace

import (
	"hash/maphash"
	"iter"
	"math/bits"
	"slices"
	"sync/atomic"
)

// A Trie is a Map whose readers take no lock: they read the last published state, which is immutable. It is a hash
// array mapped trie (Bagwell 2001). The writer copies the nodes on the path to a key at most once per batch of entries.
// Nodes created since the last Publish are not yet visible to readers, so the writer changes them in place.
type Trie struct {
	seed      maphash.Seed
	published atomic.Pointer[trieState]
	working   trieState // the writer's state, which the next Publish makes visible
	batch     uint64    // number of the current batch of writes, from 1; Publish increments it
}

// A trieState is one version of a Trie's contents.
type trieState struct {
	seed     maphash.Seed
	root     *trieNode // nil if the trie is empty
	keyCount int
}

// trieBitsPerLevel is the number of bits of a key's hash that each level of the trie consumes.
const trieBitsPerLevel = 5

// A trieNode is an inner node of a Trie. It has one slot for each bit that is set in bitmap, in bit order.
type trieNode struct {
	batch  uint64 // the value of Trie.batch when the node was created
	bitmap uint32
	slots  []trieSlot
}

// A trieSlot holds either a leaf or a child node.
type trieSlot struct {
	leaf *trieLeaf
	node *trieNode
}

// A trieLeaf holds one key and its value. It is immutable.
type trieLeaf struct {
	hash       uint64
	key, value string
	next       *trieLeaf // the next leaf whose key has the same hash, or nil
}

func NewTrie(seed maphash.Seed) *Trie {
	t := &Trie{seed: seed, working: trieState{seed: seed}}
	t.Publish()
	return t
}

func (t *Trie) Get(key []byte) (string, bool) { return t.working.Get(key) }
func (t *Trie) Size() int                     { return t.working.keyCount }
func (t *Trie) Reader() Reader                { return t.published.Load() }
func (t *Trie) Empty() Map                    { return NewTrie(t.seed) }
func (t *Trie) Place([]byte) uint8            { return 0 }
func (t *Trie) Done()                         {}
func (t *Trie) Freeze() Snapshot              { return t.published.Load() }

func (t *Trie) Publish() {
	state := t.working
	t.published.Store(&state)
	t.batch++
}

func (t *Trie) Replace(with Map) {
	w := with.(*Trie)
	t.working = w.working
	t.batch = max(t.batch, w.batch) + 1 // use a new batch number, so that no node of w is changed in place
	t.Publish()
}

func (t *Trie) Set(key []byte, value string) {
	leaf := &trieLeaf{hash: maphash.Bytes(t.seed, key), key: string(key), value: value}
	if t.working.root == nil {
		t.working.root = &trieNode{batch: t.batch}
	}
	var added bool
	t.working.root, added = t.put(t.working.root, leaf, 0)
	if added {
		t.working.keyCount++
	}
}

func (t *Trie) Delete(key []byte) bool {
	if _, found := t.Get(key); !found {
		return false
	}
	t.working.root = t.remove(t.working.root, key, maphash.Bytes(t.seed, key), 0)
	t.working.keyCount--
	return true
}

// slotFor returns the bit of n.bitmap that stands for hash at the level given by shift, and the index of that bit's
// slot.
func (n *trieNode) slotFor(hash uint64, shift uint) (bit uint32, at int) {
	bit = 1 << (hash >> shift & (1<<trieBitsPerLevel - 1))
	return bit, bits.OnesCount32(n.bitmap & (bit - 1))
}

// writableNode returns n if n was created in the current batch, and a copy of n otherwise.
func (t *Trie) writableNode(n *trieNode) *trieNode {
	if n.batch == t.batch {
		return n
	}
	return &trieNode{batch: t.batch, bitmap: n.bitmap, slots: slices.Clone(n.slots)}
}

// put inserts leaf below n, replacing any leaf with the same key, and returns the updated node. added reports whether
// the key is new.
func (t *Trie) put(n *trieNode, leaf *trieLeaf, shift uint) (_ *trieNode, added bool) {
	bit, at := n.slotFor(leaf.hash, shift)
	n = t.writableNode(n)
	if n.bitmap&bit == 0 {
		n.bitmap |= bit
		n.slots = slices.Insert(n.slots, at, trieSlot{leaf: leaf})
		return n, true
	}
	s := &n.slots[at]
	switch {
	case s.node != nil:
		s.node, added = t.put(s.node, leaf, shift+trieBitsPerLevel)
	case s.leaf.hash == leaf.hash:
		rest, found := s.leaf.without(leaf.key)
		leaf.next = rest
		added = !found
		s.leaf = leaf
	default: // the hashes differ, so move both leaves into a new child node
		child := &trieNode{batch: t.batch}
		child, _ = t.put(child, s.leaf, shift+trieBitsPerLevel)
		child, added = t.put(child, leaf, shift+trieBitsPerLevel)
		*s = trieSlot{node: child}
	}
	return n, added
}

// without returns the list of leaves that starts at l, minus the leaf for key. found reports whether key was in the
// list.
func (l *trieLeaf) without(key string) (rest *trieLeaf, found bool) {
	switch {
	case l == nil:
		return nil, false
	case l.key == key:
		return l.next, true
	}
	tail, found := l.next.without(key)
	if !found {
		return l, false
	}
	return &trieLeaf{hash: l.hash, key: l.key, value: l.value, next: tail}, true
}

// remove deletes key below n and returns the updated node, or nil if the node becomes empty. The key must exist.
func (t *Trie) remove(n *trieNode, key []byte, hash uint64, shift uint) *trieNode {
	bit, at := n.slotFor(hash, shift)
	n = t.writableNode(n)
	s := &n.slots[at]
	if s.node != nil {
		s.node = t.remove(s.node, key, hash, shift+trieBitsPerLevel)
	} else {
		s.leaf, _ = s.leaf.without(string(key))
	}
	if *s == (trieSlot{}) {
		n.bitmap &^= bit
		n.slots = slices.Delete(n.slots, at, at+1)
	}
	if n.bitmap == 0 {
		return nil
	}
	return n
}

func (s *trieState) Size() int { return s.keyCount }
func (s *trieState) Release()  {}

func (s *trieState) Get(key []byte) (string, bool) {
	hash := maphash.Bytes(s.seed, key)
	shift := uint(0)
	for n := s.root; n != nil; shift += trieBitsPerLevel {
		bit, at := n.slotFor(hash, shift)
		if n.bitmap&bit == 0 {
			break
		}
		for l := n.slots[at].leaf; l != nil; l = l.next {
			if l.hash == hash && l.key == string(key) {
				return l.value, true
			}
		}
		n = n.slots[at].node
	}
	return "", false
}

func (s *trieState) All() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) { s.root.forEach(yield) }
}

func (n *trieNode) forEach(yield func(string, string) bool) bool {
	if n == nil {
		return true
	}
	for _, s := range n.slots {
		if s.node != nil && !s.node.forEach(yield) {
			return false
		}
		for l := s.leaf; l != nil; l = l.next {
			if !yield(l.key, l.value) {
				return false
			}
		}
	}
	return true
}
