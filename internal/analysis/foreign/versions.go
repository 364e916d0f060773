package foreign

import (
	"fmt"

	"brownout/internal/history"
)

// This file handles registers whose values have versions, as in Jepsen's test of etcd. Each write creates the next
// version, and each response includes the version that was written or read. The test writes the same few values
// repeatedly, so the versions constrain the history much more than the values do.

// useVersions adds each version to its value, and turns the write of a version into a cas from the previous version. It
// does so only for keys where it is certain which value was written with which version.
func (b *builder) useVersions() {
	keys := map[string][]int{}
	for i := range b.h.Ops {
		if o := &b.h.Ops[i]; o.Client != -1 {
			keys[o.Key] = append(keys[o.Key], i)
		}
	}
	b.h.writes = map[int64]bool{}
	for _, ops := range keys {
		v := versions{b: b, ops: ops, values: map[int64]string{}, made: map[int64]bool{}, maybe: map[string][]int{}, by: map[int]int64{}}
		if v.learn() && v.assign() {
			v.rewrite()
		}
	}
}

// A keyVersions holds what is known about the versions of one key.
type versions struct {
	b      *builder
	ops    []int
	values map[int64]string // the value of each known version
	made   map[int64]bool   // the versions that an acknowledged write created
	maybe  map[string][]int // by value: the indexes of the writes with an unknown outcome
	by     map[int]int64    // by operation index: the version that a write with an unknown outcome may have created
}

// collect records the versions and values that the responses reveal. It reports false if a response lacks its version
// or if the key is deleted.
func (v *versions) learn() bool {
	for _, i := range v.ops {
		o := &v.b.h.Ops[i]
		n := v.b.version[i]
		switch {
		case o.Kind == history.Delete:
			return false // etcd restarts a key's versions after a delete
		case o.Outcome == history.Unknown && o.Kind != history.Get:
			v.maybe[*o.Value] = append(v.maybe[*o.Value], i)
		case o.Outcome != history.OK || o.Kind == history.Get && o.Result == nil:
		case n <= 0:
			return false
		case o.Kind == history.Get:
			v.values[n] = *o.Result
		default:
			v.values[n] = *o.Value
			v.made[n] = true
			if o.Kind == history.CAS && o.Expect != nil {
				v.values[n-1] = *o.Expect
			}
		}
	}
	return true
}

// assignUnknownWrites matches the observed versions with the writes of unknown outcome that may have created them. It
// reports false if the writes of one value may have created more than one of those versions.
func (v *versions) assign() bool {
	of := map[string]int64{}
	for n, value := range v.values {
		if n == 0 || v.made[n] || len(v.maybe[value]) == 0 {
			continue
		}
		if of[value] != 0 {
			return false
		}
		of[value] = n
		for _, i := range v.maybe[value] {
			v.by[i] = n
		}
	}
	return true
}

// rewrite changes the operations of the key as described for useVersions.
func (v *versions) rewrite() {
	name := func(value string, n int64) *string {
		s := fmt.Sprintf("%s (version %d)", value, n)
		return &s
	}
	for _, i := range v.ops {
		o := &v.b.h.Ops[i]
		n := v.b.version[i]
		switch {
		case o.Outcome == history.Fail || o.Kind == history.Get && o.Result == nil:
		case o.Kind == history.Get:
			o.Result = name(*o.Result, n)
		case o.Outcome == history.Unknown:
			made := fmt.Sprintf("%s (line %d, version unknown)", *o.Value, v.b.h.Lines[i])
			o.Value = &made
			if v.by[i] != 0 {
				o.Value = name(v.values[v.by[i]], v.by[i])
			}
			v.b.h.writes[o.ID] = o.Kind == history.Put
			// The version that a cas expected is unknown, so treat the cas as a put.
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
			v.b.h.writes[o.ID] = true
			o.Kind = history.CAS
			o.Swapped = true
			if n > 1 {
				o.Expect = name(before, n-1)
				o.Result = o.Expect
			}
		}
	}
}
