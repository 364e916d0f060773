package txn

// checkDivergentReads reports the places at which two reads of a key share a prefix and then differ.
//
// A store may buffer appends until the commit. A transaction then reads its own appends at the end of the list, while
// the commit installs them at a later position, which no read has to show. Read committed allows this kind of lost
// update, but no other fork.
func (a *analysis) checkDivergentReads(k *keyHistory) {
	if k.otherChildren == nil {
		return
	}
	// installed marks the versions that a read returned, after removing the reader's own uncommitted appends from the
	// end of the list.
	installed := make([]bool, len(k.versions))
	for _, read := range k.accesses {
		if read.isAppend {
			continue
		}
		at := read.version
		for k.writerTxn(at) == read.txn && k.accesses[k.versions[at].write].step < read.step {
			at = k.versions[at].parent
		}
		for ; at != 0 && !installed[at]; at = k.versions[at].parent {
			installed[at] = true
		}
	}
	for _, parent := range k.versions {
		var first *listVersion // the first child version that a read saw installed in the store
		for at := parent.child; at != 0; at = k.versions[at].sibling {
			v := &k.versions[at]
			switch {
			case !installed[at]:
				// Count the appending transaction as evidence for the check, because its read could have shown the
				// other append.
				a.txns[k.writerTxn(at)].hasDependency = true
				other := parent.child
				if other == at {
					other = v.sibling
				}
				if other != 0 {
					a.recordDivergentReads(lostBufferedAppend, k, v, &k.versions[other])
				}
			case first != nil:
				a.recordDivergentReads(incompatibleReads, k, first, v)
			default:
				first = v
			}
		}
	}
}
