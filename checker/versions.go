package checker

import (
	"math"
	"slices"

	"brownout/internal/history"
)

// A keyVersion is one version of a key, as a [conflictFinder] sees it: the state from one write to the next. In any
// linearization it is a single time interval that starts with its write. minReturnOp is the version's operation with
// the earliest return, and maxCallOp is the operation with the latest call. The version was current at least from that
// return to that call.
//
// (These versions are the zones of Gibbons and Korach 1997 and of Golab, Li and Shah 2011, except that a version is
// identified by its write instead of its value.)
type keyVersion struct {
	writer                 *op // the write that created the version; nil for the initial version
	minReturnOp, maxCallOp *op // nil for an initial version that no read observed
	minReturn, maxCall     int64
	ops                    []*op       // the write and all reads of the version
	successors             []*op       // the writes that are known to follow this version directly
	successorProof         map[*op]*op // for each successor, the read that proves that it follows; a cas needs no proof
}

func (v *keyVersion) add(o *op) {
	if o.ret < v.minReturn || (v.minReturnOp == nil && v.minReturn != math.MinInt64) {
		v.minReturn = o.ret
		v.minReturnOp = o
	}
	if o.Call > v.maxCall || v.maxCallOp == nil {
		v.maxCall = o.Call
		v.maxCallOp = o
	}
	v.ops = append(v.ops, o)
}

// firstCalledAfter returns the version's first operation that was called after t, ignoring except. It returns nil if
// there is none.
func (v *keyVersion) firstCalledAfter(t int64, except *op) *op {
	var first *op
	for _, o := range v.ops {
		if o != except && o.Call > t && (first == nil || o.Call < first.Call) {
			first = o
		}
	}
	return first
}

// buildVersions creates a keyVersion for each write, and records each version's readers and direct successors.
func (f *conflictFinder) buildVersions() {
	add := func(b *keyVersion) {
		f.versionByWriter[b.writer] = b
		f.versions = append(f.versions, b)
	}
	if !f.values.hasDeleteToAbsent { // absence is a unique version only if no delete makes the key absent again
		add(&keyVersion{minReturn: math.MinInt64, maxCall: math.MinInt64})
	}
	for i := range f.ops {
		if o := &f.ops[i]; o.mayWrite() && o.ret != timeNever {
			add(&keyVersion{writer: o, minReturn: timeNever, maxCall: math.MinInt64})
		}
	}
	parsed := map[string]bool{}
	for i := range f.ops {
		o := &f.ops[i]
		if f.outOfTime() {
			return
		}
		if o.observesState() {
			if b := f.versionOfValue(o.Result); b != nil {
				b.add(o)
			}
			f.linkAppends(o, parsed)
		}
		if o.Kind == history.CAS && o.mayWrite() && o.ret != timeNever {
			if b := f.versionOfValue(o.Expect); b != nil {
				b.successors = append(b.successors, o)
			}
		}
	}
	for _, b := range f.versions { // add the writers last, so that a read is cited if its times tie with the write's
		if b.writer != nil {
			b.add(b.writer)
		}
	}
}

// linkAppends records which append follows which version, according to the value that reader found. done holds the
// values that were already processed.
func (f *conflictFinder) linkAppends(reader *op, done map[string]bool) {
	found := reader.Result
	if found == nil || len(f.values.appendedElements) == 0 || done[*found] {
		return
	}
	done[*found] = true
	p := f.values.parse(found)
	if p.parseCount != 1 {
		return
	}
	at := f.versionByWriter[nil]
	for n, v := range p.parts {
		i, only := f.values.soleWriter(v)
		if !only {
			return
		}
		o := &f.ops[i]
		if (n > 0 || !p.hasBase) && at != nil && !slices.Contains(at.successors, o) {
			at.successors = append(at.successors, o)
			if at.successorProof == nil {
				at.successorProof = map[*op]*op{}
			}
			at.successorProof[o] = reader
		}
		at = f.versionByWriter[o]
		if at == nil {
			return
		}
	}
}
