package txn

import (
	"cmp"
	"iter"
	"slices"
)

// A keyHistory holds every access to the list of one key. The lists that were read form a tree of versions, so a read
// takes constant space. At snapshot isolation and above, the tree is a single path.
type key struct {
	name     string
	index    int32
	accesses []access       // the reads and appends, sorted by transaction and then by step
	versions []version      // the tree of versions; index 0 is the empty list, and a parent precedes its children
	forks    map[fork]int32 // each version's children, except for its first child
}

// A keyAccess is one read or append of a key. Reads are kept only for committed transactions.
type access struct {
	value     int64 // the appended value; unused for a read
	txn, step int32
	// version is the index of the version that a read returned. For an append, it is a version that ends in the
	// appended value, or noIndex if no read returned the value.
	version int32
	write   bool
}

// A listVersion is a list that was read, or a prefix of such a list. It consists of its parent's list and one more
// value.
type version struct {
	value                  int64
	parent, child, sibling int32 // indexes into keyHistory.versions; 0 means no child or no sibling
	length                 int32
	write                  int32 // the index of the access that appended the value, or noIndex
	reader                 int32 // the index of a read that returned this list or an extension of it
}

// A childKey identifies a version by its parent version and by the value that it adds.
type fork struct {
	parent int32
	value  int64
}

// intern returns the version of a list, and creates it if necessary. The read of the list must be the next access that
// is added.
func (k *key) intern(list []int64) (at int32) {
	for _, value := range list {
		next := k.versions[at].child
		if next != 0 && k.versions[next].value != value {
			next = k.forks[fork{at, value}]
		}
		if next == 0 {
			next = k.extend(at, value)
		}
		at = next
	}
	return at
}

// addChildVersion adds the version that consists of the parent's list and value, and returns its index.
func (k *key) extend(parent int32, value int64) int32 {
	at := int32(len(k.versions))
	v := version{
		value: value, parent: parent, length: k.versions[parent].length + 1,
		write: none, reader: int32(len(k.accesses)),
	}
	if first := k.versions[parent].child; first == 0 {
		k.versions[parent].child = at
	} else {
		if k.forks == nil {
			k.forks = map[fork]int32{}
		}
		k.forks[fork{parent, value}] = at
		v.sibling = k.versions[first].sibling
		k.versions[first].sibling = at
	}
	k.versions = appendGrow(k.versions, v)
	return at
}

// walkVersions visits the versions depth first, except the empty list.
func (k *key) walk(enter, leave func(*version)) {
	for at := k.versions[0].child; at != 0; {
		enter(&k.versions[at])
		next := k.versions[at].child
		for next == 0 && at != 0 {
			leave(&k.versions[at])
			next = k.versions[at].sibling
			at = k.versions[at].parent
		}
		at = next
	}
}

// versionsBackward yields the version with index at and then its ancestors, except the empty list.
func (k *key) backwards(at int32) iter.Seq[*version] {
	return func(yield func(*version) bool) {
		for v := at; v != 0 && yield(&k.versions[v]); {
			v = k.versions[v].parent
		}
	}
}

// writerTxn returns the transaction that appended a version's last value, or noIndex.
func (k *key) writer(at int32) int32 {
	if w := k.versions[at].write; w != none {
		return k.accesses[w].txn
	}
	return none
}

// accessesByTransaction yields the key's accesses, grouped by transaction.
func (k *key) byTransaction(yield func([]access) bool) {
	for rest := k.accesses; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].txn == rest[0].txn {
			n++
		}
		if !yield(rest[:n]) {
			return
		}
		rest = rest[n:]
	}
}

// accessesOf returns the accesses of one transaction.
func (k *key) accessesOf(txn int32) []access {
	order := func(a access, txn int32) int { return cmp.Compare(a.txn, txn) }
	from, _ := slices.BinarySearchFunc(k.accesses, txn, order)
	to, _ := slices.BinarySearchFunc(k.accesses, txn+1, order)
	return k.accesses[from:to]
}

// adjacentAppend returns the index of the same transaction's next append after access i, or of its previous append if
// direction is -1. It returns noIndex if there is no such append.
func (k *key) adjacentAppend(i, direction int32) int32 {
	for j := i + direction; j >= 0 && int(j) < len(k.accesses); j += direction {
		if k.accesses[j].txn != k.accesses[i].txn {
			break
		}
		if k.accesses[j].write {
			return j
		}
	}
	return none
}

func isWrite(a access) bool { return a.write }

// appendGrow is like append, but grows the capacity faster. The old arrays that append leaves behind would make up most
// of a check's memory.
func appendGrow[T any](s []T, v T) []T {
	if len(s) == cap(s) {
		s = slices.Grow(s, len(s)+min(2*len(s), 16)+2)
	}
	return append(s, v)
}
