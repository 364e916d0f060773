package checker

import (
	"slices"
	"time"

	"brownout/internal/history"
)

// maxCoreOps limits the size of Conflict.Core, the counterexample of a conflict. Without the limit, a read of a list
// with a thousand elements would pull in all their writers.
const maxCoreOps = 64

// buildConflictCore returns the counterexample for Conflict.Core: the operations with the given IDs, and the writers of
// the values that they found, up to maxCoreOps. For a cas that returned no value, it adds the writers of the expected
// value. w must be the value index of ops.
func buildConflictCore(ids []int64, ops []op, failed []*history.Op, w *valueIndex, l *checkBudget) []history.Op {
	picked := map[int]bool{}
	var todo []int
	pick := func(i int) {
		if !picked[i] && len(picked) < maxCoreOps {
			picked[i] = true
			todo = append(todo, i)
		}
	}
	for i := range ops {
		if slices.Contains(ids, ops[i].ID) {
			pick(i)
		}
	}
	for len(todo) > 0 {
		o := &ops[todo[0]]
		todo = todo[1:]
		expected := o.Expect
		if o.observesState() {
			// the cas returned the value that it found, so the writes of its expected value are not needed
			expected = nil
		}
		for _, v := range []*string{o.Result, expected} {
			for _, part := range w.parse(v).parts {
				for _, i := range w.writers[part] {
					if ops[i].Call <= o.ret || len(w.writers[part]) == 1 {
						pick(i)
					}
				}
			}
		}
	}
	out := []op{}
	for i := range picked {
		out = append(out, ops[i])
	}
	sortOps(out)
	out = dropRedundantWriters(out, ids, l)
	for _, o := range failed {
		if slices.Contains(ids, o.ID) {
			out = append(out, op{o, timeNever})
		}
	}
	sortOps(out)
	core := make([]history.Op, len(out))
	for i := range out {
		core[i] = *out[i].Op
	}
	return core
}

// dropRedundantWriters shrinks a counterexample in which several operations wrote the same value. It removes each such
// writer that is not in ids, provided that the rest is still not linearizable.
func dropRedundantWriters(counterexample []op, ids []int64, l *checkBudget) []op {
	until := time.Now().Add(50 * time.Millisecond)
	for i := len(counterexample) - 1; i >= 0; i-- {
		o := &counterexample[i]
		same := func(x op) bool { return x.Op != o.Op && x.mayWrite() && equalValues(x.Value, o.Value) }
		if slices.Contains(ids, o.ID) || !slices.ContainsFunc(counterexample, same) {
			continue
		}
		rest := slices.Delete(slices.Clone(counterexample), i, i+1)
		if d, _ := decideSegment(segment{ops: rest}, l, until); d.verdict == Illegal {
			counterexample = rest
		}
	}
	return counterexample
}
