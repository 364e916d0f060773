package txn

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/checker"
)

// findWriters links each version to the append of its last value. It returns an error if a value was appended twice,
// except that the value of a failed append may be used again.
func (a *analysis) findWriters(k *keyHistory) error {
	writes := a.appendIndexBuf[:0]
	for i, w := range k.accesses {
		if w.isAppend {
			writes = append(writes, int32(i))
		}
	}
	a.appendIndexBuf = writes
	slices.SortFunc(writes, func(i, j int32) int {
		return cmp.Or(cmp.Compare(k.accesses[i].value, k.accesses[j].value), int(i-j))
	})
	distinct := writes[:0]
	for _, i := range writes {
		w := k.accesses[i]
		last := len(distinct) - 1
		switch {
		case last < 0 || k.accesses[distinct[last]].value != w.value:
			distinct = append(distinct, i)
		case a.txns[k.accesses[distinct[last]].txn].failed:
			distinct[last] = i
		case !a.txns[w.txn].failed:
			why := fmt.Sprintf("%s, and so did %s: the values of a key must be unique", a.describeAccess(k, w),
				a.txnName(k.accesses[distinct[last]].txn))
			return &checker.InvalidError{Index: int(w.txn), Op: a.txns[w.txn].id, Why: why}
		}
	}
	for at := 1; at < len(k.versions); at++ {
		i, found := slices.BinarySearchFunc(distinct, k.versions[at].value, func(i int32, value int64) int {
			return cmp.Compare(k.accesses[i].value, value)
		})
		if found {
			k.versions[at].write = distinct[i]
			k.accesses[distinct[i]].version = int32(at)
		}
	}
	return nil
}

// zeroedScratch returns a scratch slice of n zeros, which is valid until the next call.
func (a *analysis) zeroedScratch(n int) []int32 {
	a.scratchBuf = slices.Grow(a.scratchBuf[:0], n)[:n]
	clear(a.scratchBuf)
	return a.scratchBuf
}

// checkVersions checks the lists that were read. It reports whether they agree on one order of the key's appends. If
// so, the index of a version equals its length. If not, the history violates snapshot isolation.
func (a *analysis) checkVersions(k *keyHistory) (ordered bool) {
	ordered = k.otherChildren == nil
	report := func(c anomalyClass, format string, steps ...keyAccess) {
		ordered = false
		a.recordAccessAnomaly(c, k, format, steps...)
	}
	inList := a.zeroedScratch(len(k.accesses)) // for each append, how often its value occurs in the current list
	k.walkVersions(func(v *listVersion) {
		read := k.accesses[v.reader]
		if v.write == noIndex {
			ordered = false
			a.recordUnwrittenValue(k, v)
			return
		}
		w := k.accesses[v.write]
		inList[v.write]++
		switch previous := k.adjacentAppend(v.write, -1); {
		case inList[v.write] > 1:
			report(duplicateValue, "%s once, but %s, which has it twice", w, read)
		case a.txns[w.txn].failed:
			report(abortedRead, "%s and failed, but %s", w, read)
		case previous != noIndex && inList[previous] == 0:
			report(appendsOutOfOrder, "%s and then %s, but %s", k.accesses[previous], w, read)
		}
	}, func(v *listVersion) {
		if v.write != noIndex {
			inList[v.write]--
		}
	})
	return ordered
}

// checkReads compares each read with the other steps of its transaction, and with the steps of the transaction that
// appended its last value.
func (a *analysis) checkReads(k *keyHistory, ordered bool) {
	for own := range k.accessesByTransaction {
		previous := noIndex // the index of the transaction's previous read
		longest := noIndex  // the index of the transaction's longest read so far
		for i, s := range own {
			if s.isAppend {
				if longest != noIndex && k.readContains(own[longest], s, ordered) {
					a.recordAccessAnomaly(futureRead, k, "%s before %s", own[longest], s)
				}
				continue
			}
			if w := k.versions[s.version].write; w != noIndex && k.accesses[w].txn != s.txn {
				if next := k.adjacentAppend(w, 1); next != noIndex {
					a.recordAccessAnomaly(intermediateRead, k, "%s and then %s, and between the two %s", k.accesses[w],
						k.accesses[next], s)
				}
			}
			base, ok := a.withoutOwnAppends(k, s, own[previous+1:i])
			if ok && previous != noIndex && base != own[previous].version {
				a.recordAccessAnomaly(nonRepeatableRead, k, "%s, and later %s", own[previous], s)
			}
			previous = i
			if longest == noIndex || k.versions[s.version].length > k.versions[own[longest].version].length {
				longest = i
			}
		}
	}
}

// readContains reports whether a read returned the value of an append.
func (k *keyHistory) readContains(read, write keyAccess, ordered bool) bool {
	if ordered {
		return write.version != noIndex && write.version <= read.version
	}
	return k.versionContains(read.version, write.value)
}

// withoutOwnAppends returns a read's version without the transaction's own appends. If the read does not end in those
// appends, it records an anomaly and returns false.
func (a *analysis) withoutOwnAppends(k *keyHistory, read keyAccess, appends []keyAccess) (at int32, ok bool) {
	at = read.version
	for _, w := range slices.Backward(appends) {
		if at == 0 || k.versions[at].value != w.value {
			a.recordAccessAnomaly(ownWriteNotRead, k, "%s, but then %s, which does not end in its own appends", w, read)
			return 0, false
		}
		at = k.versions[at].parent
	}
	return at, true
}

// checkLostUpdates finds two transactions that read the same version and then appended. Either order of their appends
// closes a cycle with one read-write dependency, so the order need not be known.
func (a *analysis) checkLostUpdates(k *keyHistory, ordered bool) {
	// firstUpdater holds, for each version, 1 + the index of the first transaction that read it and then appended.
	firstUpdater := a.zeroedScratch(len(k.versions))
	for own := range k.accessesByTransaction {
		i := slices.IndexFunc(own, isWrite)
		if i <= 0 {
			continue
		}
		base := own[i-1].version
		if k.readContains(own[i-1], own[i], ordered) {
			continue // checkReads reports this as a future read
		}
		if firstUpdater[base] == 0 {
			firstUpdater[base] = own[i].txn + 1
			continue
		}
		other := k.accessesOf(firstUpdater[base] - 1)
		first := other[slices.IndexFunc(other, isWrite)]
		second := own[i]
		if first.version == noIndex || (second.version != noIndex && second.version < first.version) {
			first, second = second, first
		}
		cycle := []edge{{second.txn, first.txn, k.index, readWriteEdge}, {first.txn, second.txn, k.index, readWriteEdge}}
		if ordered && first.version != noIndex && second.version != noIndex {
			cycle[1].kind = writeWriteEdge
		}
		a.recordCycle(lostUpdate, cycle)
	}
}
