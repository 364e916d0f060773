package txn

// checkForks explains the lists of a key that continue in different ways.
//
// A store may buffer appends until the commit. A transaction then reads its own at the end of a list, and the commit
// installs them at another position, which no read need show. Read committed allows that lost update, but no other
// fork.
func (a *analysis) checkForks(k *key) {
	if k.forks == nil {
		return
	}
	shared := make([]bool, len(k.versions)) // it was read, other than as the reader's own latest appends
	for _, read := range k.accesses {
		if read.write {
			continue
		}
		at := read.version
		for k.writer(at) == read.txn && k.accesses[k.versions[at].write].step < read.step {
			at = k.versions[at].parent
		}
		for ; at != 0 && !shared[at]; at = k.versions[at].parent {
			shared[at] = true
		}
	}
	for _, parent := range k.versions {
		var first *version // that no buffer explains
		for at := parent.child; at != 0; at = k.versions[at].sibling {
			v := &k.versions[at]
			switch {
			case !shared[at]:
				a.txns[k.writer(at)].depends = true // its read could have shown the other append
				other := parent.child
				if other == at {
					other = v.sibling
				}
				if other != 0 {
					a.noteFork(movedAppend, k, v, &k.versions[other])
				}
			case first != nil:
				a.noteFork(incompatible, k, first, v)
			default:
				first = v
			}
		}
	}
}
