package txn

import (
	"cmp"
	"iter"
	"slices"
)

// A keyHistory holds every access to the list of one key. The lists that were read form a tree of versions, so a read
// takes constant space. At snapshot isolation and above, the tree is a single path.
type keyHistory struct {
	name          string
	index         int32
	accesses      []keyAccess        // the reads and appends, sorted by transaction and then by step
	versions      []listVersion      // the tree of versions; index 0 is the empty list, and a parent precedes its children
	otherChildren map[childKey]int32 // each version's children, except for its first child
}

// A keyAccess is one read or append of a key. Reads are kept only for committed transactions.
type keyAccess struct {
	value     int64 // the appended value; unused for a read
	txn, step int32
	// version is the index of the version that a read returned. For an append, it is a version that ends in the
	// appended value, or noIndex if no read returned the value.
	version  int32
	isAppend bool
}

// A listVersion is a list that was read, or a prefix of such a list. It consists of its parent's list and one more
// value.
type listVersion struct {
	value                  int64
	parent, child, sibling int32 // indexes into keyHistory.versions; 0 means no child or no sibling
	length                 int32
	write                  int32 // the index of the access that appended the value, or noIndex
	reader                 int32 // the index of a read that returned this list or an extension of it
}

// A childKey identifies a version by its parent version and by the value that it adds.
type childKey struct {
	parent int32
	value  int64
}

// internList returns the version of a list, and creates it if necessary. The read of the list must be the next access
// that is added.
func (k *keyHistory) internList(list []int64) (at int32) {
	for _, value := range list {
		next := k.versions[at].child
		if next != 0 && k.versions[next].value != value {
			next = k.otherChildren[childKey{at, value}]
		}
		if next == 0 {
			next = k.addChildVersion(at, value)
		}
		at = next
	}
	return at
}

// addChildVersion adds the version that consists of the parent's list and value, and returns its index.
func (k *keyHistory) addChildVersion(parent int32, value int64) int32 {
	at := int32(len(k.versions))
	v := listVersion{
		value: value, parent: parent, length: k.versions[parent].length + 1,
		write: noIndex, reader: int32(len(k.accesses)),
	}
	if first := k.versions[parent].child; first == 0 {
		k.versions[parent].child = at
	} else {
		if k.otherChildren == nil {
			k.otherChildren = map[childKey]int32{}
		}
		k.otherChildren[childKey{parent, value}] = at
		v.sibling = k.versions[first].sibling
		k.versions[first].sibling = at
	}
	k.versions = appendGrow(k.versions, v)
	return at
}

// walkVersions visits the versions depth first, except the empty list.
func (k *keyHistory) walkVersions(enter, leave func(*listVersion)) {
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
func (k *keyHistory) versionsBackward(at int32) iter.Seq[*listVersion] {
	return func(yield func(*listVersion) bool) {
		for v := at; v != 0 && yield(&k.versions[v]); {
			v = k.versions[v].parent
		}
	}
}

// writerTxn returns the transaction that appended a version's last value, or noIndex.
func (k *keyHistory) writerTxn(at int32) int32 {
	if w := k.versions[at].write; w != noIndex {
		return k.accesses[w].txn
	}
	return noIndex
}

// accessesByTransaction yields the key's accesses, grouped by transaction.
func (k *keyHistory) accessesByTransaction(yield func([]keyAccess) bool) {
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
func (k *keyHistory) accessesOf(txn int32) []keyAccess {
	order := func(a keyAccess, txn int32) int { return cmp.Compare(a.txn, txn) }
	from, _ := slices.BinarySearchFunc(k.accesses, txn, order)
	to, _ := slices.BinarySearchFunc(k.accesses, txn+1, order)
	return k.accesses[from:to]
}

// adjacentAppend returns the index of the same transaction's next append after access i, or of its previous append if
// direction is -1. It returns noIndex if there is no such append.
func (k *keyHistory) adjacentAppend(i, direction int32) int32 {
	for j := i + direction; j >= 0 && int(j) < len(k.accesses); j += direction {
		if k.accesses[j].txn != k.accesses[i].txn {
			break
		}
		if k.accesses[j].isAppend {
			return j
		}
	}
	return noIndex
}

func isWrite(a keyAccess) bool { return a.isAppend }

// appendGrow is like append, but grows the capacity faster. The old arrays that append leaves behind would make up most
// of a check's memory.
func appendGrow[T any](s []T, v T) []T {
	if len(s) == cap(s) {
		s = slices.Grow(s, len(s)+min(2*len(s), 16)+2)
	}
	return append(s, v)
}
