package historyformat

import (
	"fmt"

	"brownout/internal/history"
)

// This file handles registers whose values have versions, as in Jepsen's test of etcd. Each write creates the next
// version, and each response includes the version that was written or read. The test writes the same few values
// repeatedly, so the versions constrain the history much more than the values do.

// applyVersions makes each version a part of its value, and turns the write of a version into a compare-and-swap from
// the previous version. It does so only for keys where it is certain which value was written with which version.
func (b *historyBuilder) applyVersions() {
	keys := map[string][]int{}
	for i, o := range b.ops.recent {
		if o.Client != -1 {
			keys[o.Key] = append(keys[o.Key], i)
		}
	}
	b.h.wasWrite = map[int64]bool{}
	for _, ops := range keys {
		v := keyVersions{
			b: b, opIndexes: ops, values: map[int64]string{}, acknowledged: map[int64]bool{},
			unknownWrites: map[string][]int{}, assignedVersion: map[int]int64{},
		}
		if v.collectVersions() && v.assignUnknownWrites() {
			v.rewriteOps()
		}
	}
}

// A keyVersions holds what is known about the versions of one key.
type keyVersions struct {
	b               *historyBuilder
	opIndexes       []int
	values          map[int64]string // the value of each known version
	acknowledged    map[int64]bool   // the versions that an acknowledged write created
	unknownWrites   map[string][]int // by value: the indexes of the writes with an unknown outcome
	assignedVersion map[int]int64    // by operation index: the version that a write with an unknown outcome may have created
}

// collectVersions records the versions and values that the responses reveal. It reports false if a response lacks its
// version or if the key is deleted.
func (v *keyVersions) collectVersions() bool {
	for _, i := range v.opIndexes {
		o := v.b.ops.recent[i]
		n := v.b.opVersions[i]
		switch {
		case o.Kind == history.Delete:
			return false // etcd restarts a key's versions after a delete
		case o.Outcome == history.Unknown && o.Kind != history.Get:
			v.unknownWrites[*o.Value] = append(v.unknownWrites[*o.Value], i)
		case o.Outcome != history.OK || (o.Kind == history.Get && o.Result == nil):
		case n <= 0:
			return false
		case o.Kind == history.Get:
			v.values[n] = *o.Result
		default:
			v.values[n] = *o.Value
			v.acknowledged[n] = true
			if o.Kind == history.CAS && o.Expect != nil {
				v.values[n-1] = *o.Expect
			}
		}
	}
	return true
}

// assignUnknownWrites matches the observed versions with the writes of unknown outcome that may have created them. It
// reports false if the writes of one value may have created more than one of those versions.
func (v *keyVersions) assignUnknownWrites() bool {
	versionByValue := map[string]int64{}
	for n, value := range v.values {
		if n == 0 || v.acknowledged[n] || len(v.unknownWrites[value]) == 0 {
			continue
		}
		if versionByValue[value] != 0 {
			return false
		}
		versionByValue[value] = n
		for _, i := range v.unknownWrites[value] {
			v.assignedVersion[i] = n
		}
	}
	return true
}

// rewriteOps changes the operations of the key as described for applyVersions.
func (v *keyVersions) rewriteOps() {
	name := func(value string, n int64) *string {
		s := fmt.Sprintf("%s (version %d)", value, n)
		return &s
	}
	for _, i := range v.opIndexes {
		o := v.b.ops.recent[i]
		n := v.b.opVersions[i]
		switch {
		case o.Outcome == history.Fail || (o.Kind == history.Get && o.Result == nil):
		case o.Kind == history.Get:
			o.Result = name(*o.Result, n)
		case o.Outcome == history.Unknown:
			made := fmt.Sprintf("%s (line %d, version unknown)", *o.Value, v.b.h.Lines[i])
			o.Value = &made
			if v.assignedVersion[i] != 0 {
				o.Value = name(v.values[v.assignedVersion[i]], v.assignedVersion[i])
			}
			v.b.h.wasWrite[o.ID] = o.Kind == history.Put
			// A cas with an unknown outcome does not show which version it expected, so treat it as a put.
			o.Kind = history.Put
			o.Expect = nil
		case o.Kind == history.CAS:
			o.Value = name(*o.Value, n)
			if o.Expect != nil {
				o.Expect = name(*o.Expect, n-1)
			}
			o.Result = o.Expect
		default:
			o.Value = name(*o.Value, n)
			before, known := v.values[n-1]
			if !known && n > 1 {
				continue
			}
			v.b.h.wasWrite[o.ID] = true
			o.Kind = history.CAS
			o.Swapped = true
			if n > 1 {
				o.Expect = name(before, n-1)
				o.Result = o.Expect
			}
		}
	}
}
