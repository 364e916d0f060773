package foreign

import (
	"fmt"

	"brownout/internal/history"
)

// Registers whose values have versions, as in Jepsen's test of etcd: each write makes the next
// version, and answers say which one was made or found. As the same few values are written again
// and again, the versions tell much more than the values do.

// useVersions makes versions parts of the values, and a write of a version a swap of the one
// before, for each key of which it is certain which values had been written with which version.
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

// versions are those of one key.
type versions struct {
	b      *builder
	ops    []int
	values map[int64]string // by version
	made   map[int64]bool   // versions whose write was answered
	maybe  map[string][]int // writes of unknown outcome, by their value
	by     map[int]int64    // the version that such a write may have made
}

// learn collects what answers tell; it reports false if one lacks its version.
func (v *versions) learn() bool {
	for _, i := range v.ops {
		o := &v.b.h.Ops[i]
		n := v.b.version[i]
		switch {
		case o.Kind == history.Delete:
			return false // etcd counts anew after it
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

// assign finds the writes without an answer that made the versions which were found. It reports
// false if one value may have been written as several of them.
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
			// which version a cas expected is not known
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
