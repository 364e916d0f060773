package checker

import (
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"brownout/internal/history"
)

// This file has a brute-force linearizability check and a source of small histories. Together they test each of the
// checker's algorithms on its own.

// bruteForceVerdict decides a segment of at most 64 operations by trying every order. If before is not nil, operation
// before[i] must precede operation i, unless it is -1.
func bruteForceVerdict(p segment, before []int32) Verdict {
	type node struct {
		placed uint64
		state  registerState
	}
	visited := map[node]bool{}
	var canFinish func(n node) bool
	canFinish = func(n node) bool {
		if n.placed == 1<<len(p.ops)-1 {
			return true
		}
		if visited[n] {
			return false
		}
		visited[n] = true
		firstReturn := int64(timeNever)
		for i, o := range p.ops {
			if n.placed>>i&1 == 0 {
				firstReturn = min(firstReturn, o.ret)
			}
		}
		for i, o := range p.ops {
			mustWait := before != nil && before[i] >= 0 && n.placed>>before[i]&1 == 0
			if n.placed>>i&1 == 1 || o.Call > firstReturn || mustWait {
				continue
			}
			next, valid := n.state.apply(o.Op)
			if valid && canFinish(node{n.placed | 1<<i, next}) {
				return true
			}
		}
		return false
	}
	if canFinish(node{state: registerStateOf(p.initialState)}) {
		return OK
	}
	return Illegal
}

// A registerState is the content of a key. The zero value is the absent key.
type registerState struct {
	present bool
	value   string
}

func registerStateOf(v *string) registerState {
	if v == nil {
		return registerState{}
	}
	return registerState{true, *v}
}

// apply returns the state after o, and whether o can have had its recorded result in state s.
func (s registerState) apply(o *history.Op) (next registerState, valid bool) {
	switch o.Kind {
	case history.Get:
		return s, s == registerStateOf(o.Result)
	case history.Append:
		return registerState{true, s.value + *o.Value}, true
	case history.Put, history.Delete:
		return registerStateOf(o.Value), true
	}
	matches := s == registerStateOf(o.Expect)
	next = s
	if matches {
		next = registerStateOf(o.Value)
	}
	if o.Outcome == history.Unknown {
		return next, true
	}
	return next, matches == o.Swapped && (o.Blind || s == registerStateOf(o.Result))
}

// smallHistories yields n seeded histories of one key, with up to c.ops operations and many equal timestamps. Each
// starts out correct. Most then get a bug or some altered results, which may or may not break them.
func smallHistories(c generatorConfig, n int) iter.Seq[[]history.Op] {
	return func(yield func([]history.Op) bool) {
		rng := rand.New(rand.NewPCG(7, uint64(n)))
		for range n {
			varied := c
			varied.keys = 1
			varied.ops = c.ops - rng.IntN(c.ops/2)
			varied.clients = 2 + rng.IntN(4)
			varied.maxDuration = 1 + rng.Int64N(8)
			varied.maxPause = rng.Int64N(4)
			ops, ok := generateHistory(rng, varied, allBugs[rng.IntN(len(allBugs))])
			if !ok || rng.IntN(3) > 0 {
				ops, _ = generateHistory(rng, varied, noBug)
				for range rng.IntN(3) {
					copyRandomResult(rng, ops)
				}
			}
			if !yield(ops) {
				return
			}
		}
	}
}

// copyRandomResult changes the result of a random get or cas to a value that another operation found or wrote.
func copyRandomResult(rng *rand.Rand, ops []history.Op) {
	o := &ops[rng.IntN(len(ops))]
	other := &ops[rng.IntN(len(ops))]
	value := other.Result
	if other.Value != nil && rng.IntN(4) > 0 {
		value = other.Value
	}
	if o.Kind == history.CAS && (o.Swapped || o.Outcome == history.Unknown) {
		o.Expect = value
	}
	if o.Outcome == history.OK && (o.Kind == history.Get || o.Kind == history.CAS) {
		o.Result = value
	}
}

// requireBothVerdicts fails a comparison in which either verdict is too rare to have been tested.
func requireBothVerdicts(t *testing.T, counts map[Verdict]int) {
	t.Helper()
	if min(counts[OK], counts[Illegal])*20 <= counts[OK]+counts[Illegal] {
		t.Errorf("verdicts = %v, want more than 5 %% of each", counts)
	}
}

// sortedKeyHistory returns the history of the only key of ops, in call order.
func sortedKeyHistory(ops []history.Op) *keyHistory {
	k := &splitByKey(ops)[0]
	sortOps(k.ops)
	return k
}

// unscaledOps returns the operations with their times as they were written, so that adjacent times differ by 1.
func (h *testHistory) unscaledOps() []history.Op {
	ops := slices.Clone(h.ops)
	for i := range ops {
		ops[i].Call /= 1e6
		ops[i].Return /= 1e6
	}
	return ops
}

// unscaledKey returns the key history of unscaledOps, in the order in which the operations were added.
func (h *testHistory) unscaledKey() *keyHistory { return &splitByKey(h.unscaledOps())[0] }

// deleteLeavingAbsent adds a delete that writes no tombstone.
func (h *testHistory) deleteLeavingAbsent(call, ret int64) *testHistory {
	return h.add(history.Delete, call, ret, noValue)
}

func ascendingIDs(ops []op) []int64 {
	var ids []int64
	for _, o := range ops {
		ids = append(ids, o.ID)
	}
	slices.Sort(ids)
	return ids
}

func recordedIDs(ops []history.Op) []int64 {
	var ids []int64
	for _, o := range ops {
		ids = append(ids, o.ID)
	}
	return ids
}
