package checker

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"brownout/internal/history"
)

// verifyLinearization returns the reason why order is not a linearization of ops, or "" if it is one. It is independent
// of the block engine: it applies the operations one by one to an optional string, and checks their times.
func verifyLinearization(ops []op, order []int32) string {
	state := (*string)(nil)
	same := func(a, b *string) bool { return (a == nil && b == nil) || (a != nil && b != nil && *a == *b) }
	placed := make([]bool, len(ops))
	latest := int64(-1 << 63) // the latest call time among the operations replayed so far
	for _, i := range order {
		o := ops[i]
		if placed[i] {
			return "an operation is placed twice"
		}
		placed[i] = true
		if o.Outcome == history.OK && o.Return < latest {
			return "an operation returned before an earlier one was called"
		}
		latest = max(latest, o.Call)
		switch o.Kind {
		case history.Get:
			if !same(state, o.Result) {
				return "a get found something else"
			}
		case history.Put, history.Delete:
			state = o.Value
		case history.Append:
			joined := *o.Value
			if state != nil {
				joined = *state + joined
			}
			state = &joined
		case history.CAS:
			match := same(state, o.Expect)
			if o.Outcome == history.OK && (!same(state, o.Result) || match != o.Swapped) {
				return "a cas found or did something else"
			}
			if match {
				state = o.Value
			}
		}
	}
	for i := range ops {
		if !placed[i] && ops[i].Outcome == history.OK {
			return "a completed operation is missing"
		}
	}
	return ""
}

// TestUniqueValueVerdictsAgreeWithPorcupine compares decideByBlocks with plain porcupine. It also replays every
// linearization that decideByBlocks returns, and confirms every counterexample with a search.
func TestUniqueValueVerdictsAgreeWithPorcupine(t *testing.T) {
	seed := testSeed(t)
	all := append(slices.Clone(randomHistoryConfigs),
		struct {
			name   string
			config generatorConfig
		}{"many cas operations", generatorConfig{ops: 10, clients: 5, keys: 1, maxDuration: 4, maxPause: 1, unknownRate: 0.3}},
		struct {
			name   string
			config generatorConfig
		}{"many concurrent clients with appends", generatorConfig{ops: 9, clients: 6, keys: 1, maxDuration: 10, maxPause: 1, unknownRate: 0.25, withAppends: true, withDeletes: true}},
	)
	judged := 0
	for f, fam := range all {
		t.Run(fam.name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, uint64(1000+f)))
			n, illegal, undecided, small := scaledRounds(t, 3000), 0, 0, 0
			if fam.config.ops > 100 {
				n /= 10
			}
			for range n {
				b := noBug
				if rng.IntN(5) < 3 {
					b = allBugs[rng.IntN(len(allBugs))]
				}
				ops, ok := generateHistory(rng, fam.config, b)
				if !ok {
					continue
				}
				if rng.IntN(3) == 0 {
					corruptHistory(rng, ops)
				}
				for _, k := range splitByKey(ops) {
					r := decideByBlocks(&k, true)
					if r.verdict == Unknown {
						undecided++
						continue
					}
					judged++
					want := referenceCheckByTime(opsOfKey(ops, k.key))
					if (r.verdict == OK) != want {
						t.Fatalf("blocks say %s (%s), porcupine says linearizable = %v\n%s", r.verdict, r.reason, want,
							formatHistory(opsOfKey(ops, k.key)))
					}
					if r.verdict == OK {
						if wrong := verifyLinearization(k.ops, r.linearization); wrong != "" {
							t.Fatalf("the order %v is no linearization: %s\n%s", r.linearization, wrong,
								formatHistory(opsOfKey(ops, k.key)))
						}
						continue
					}
					illegal++
					if v, why := searchLinearization(segment{ops: r.counterexample},
						newCheckBudget(t.Context(), Options{}.withDefaults())); v != Illegal {
						t.Fatalf("the core of %q is %s %s by itself: %v\n%s", r.reason, v, why, r.counterexample,
							formatHistory(opsOfKey(ops, k.key)))
					}
					if len(r.counterexample) <= 5 {
						small++
					}
				}
			}
			t.Logf("%d histories: %d keys not for blocks, %d illegal, of these %d with a core of at most 5 operations",
				n, undecided, illegal, small)
		})
	}
	if judged < min(scaledRounds(t, 10_000), 10_000) && !testing.Short() {
		t.Errorf("only %d keys were judged by blocks", judged)
	}
}

func opsOfKey(ops []history.Op, key string) (out []history.Op) {
	for _, o := range ops {
		if o.Key == key {
			out = append(out, o)
		}
	}
	return out
}

// corruptHistory changes a history in ways that no bug of the simulated register does. It gives a read another
// operation's value, or moves a call or return time.
func corruptHistory(rng *rand.Rand, ops []history.Op) {
	i, j := rng.IntN(len(ops)), rng.IntN(len(ops))
	switch a, b := &ops[i], &ops[j]; rng.IntN(4) {
	case 0:
		if a.Kind == history.Get && b.Key == a.Key && a.Outcome == history.OK &&
			(b.Kind == history.Get && b.Outcome == history.OK) {
			a.Result, b.Result = b.Result, a.Result
		}
	case 1:
		a.Call -= rng.Int64N(6)
	case 2:
		a.Return += rng.Int64N(6)
	case 3:
		if a.Kind == history.Get && a.Outcome == history.OK && b.Key == a.Key && b.Value != nil &&
			b.Kind != history.Append {
			a.Result = b.Value
		}
	}
}

func TestUniqueValueCheckIsUndecidedIfValuesDoNotIdentifyTheirWrites(t *testing.T) {
	for _, tt := range []struct {
		name string
		ops  []history.Op
		why  string
	}{
		{"value written twice", []history.Op{
			{ID: 1, Client: 1, Key: "k", Kind: history.Put, Value: ptr("a"), Outcome: history.OK, Return: 1},
			{ID: 2, Client: 2, Key: "k", Kind: history.Put, Value: ptr("a"), Outcome: history.OK, Return: 1},
		}, "written twice"},
		{"a bare delete", []history.Op{{ID: 1, Key: "k", Kind: history.Delete, Outcome: history.OK}}, "tombstone"},
		{"an empty value", []history.Op{{ID: 1, Key: "k", Kind: history.Put, Value: ptr(""), Outcome: history.OK}}, "empty"},
		{"rejected cas without a result", []history.Op{{ID: 1, Key: "k", Kind: history.CAS, Value: ptr("a"), Expect: ptr("b"), Blind: true, Outcome: history.OK}}, "did not say"},
		{"read value has two parses", []history.Op{
			{ID: 1, Client: 1, Key: "k", Kind: history.Append, Value: ptr("a"), Outcome: history.OK, Return: 1},
			{ID: 2, Client: 2, Key: "k", Kind: history.Append, Value: ptr("aa"), Outcome: history.OK, Return: 1},
			{ID: 3, Client: 3, Key: "k", Kind: history.Append, Value: ptr("aaa"), Outcome: history.OK, Return: 1},
			{ID: 4, Client: 4, Key: "k", Kind: history.Get, Result: ptr("aaaaaa"), Outcome: history.OK, Return: 1},
		}, "two ways"},
		{"read value has two parses, after a read of an unwritten value", []history.Op{
			{ID: 1, Client: 1, Key: "k", Kind: history.Append, Value: ptr("a"), Outcome: history.OK, Return: 1},
			{ID: 2, Client: 2, Key: "k", Kind: history.Append, Value: ptr("aa"), Outcome: history.OK, Return: 1},
			{ID: 3, Client: 3, Key: "k", Kind: history.Append, Value: ptr("aaa"), Outcome: history.OK, Return: 1},
			{ID: 4, Client: 4, Key: "k", Kind: history.Get, Result: ptr("b"), Outcome: history.OK, Return: 1},
			{ID: 5, Client: 5, Key: "k", Kind: history.Get, Result: ptr("aaaaaa"), Outcome: history.OK, Return: 1},
		}, "two ways"},
		{"expected value has two parses", []history.Op{
			{ID: 1, Client: 1, Key: "k", Kind: history.Append, Value: ptr("a"), Outcome: history.OK, Return: 1},
			{ID: 2, Client: 2, Key: "k", Kind: history.Append, Value: ptr("aa"), Outcome: history.OK, Return: 1},
			{ID: 3, Client: 3, Key: "k", Kind: history.Append, Value: ptr("aaa"), Outcome: history.OK, Return: 1},
			{ID: 4, Client: 4, Key: "k", Kind: history.CAS, Expect: ptr("aaaaaa"), Value: ptr("c"), Outcome: history.Unknown},
			{ID: 5, Client: 5, Key: "k", Kind: history.Get, Result: ptr("c"), Outcome: history.OK, Return: 1},
		}, "two ways"},
	} {
		if r := decideByBlocks(&splitByKey(tt.ops)[0], false); r.verdict != Unknown ||
			!strings.Contains(r.reason, tt.why) {
			t.Errorf("%s: %s %q, want it refused with %q", tt.name, r.verdict, r.reason, tt.why)
		}
	}
}

func TestWritesWithUnknownOutcomeAreCountedAsObservedOrUnobserved(t *testing.T) {
	put := func(id int64, v string, outcome history.Outcome, at int64) history.Op {
		return history.Op{ID: id, Client: int(id), Key: "k", Kind: history.Put, Value: &v, Outcome: outcome, Call: at, Return: at + 1}
	}
	get := func(id int64, v string, at int64) history.Op {
		return history.Op{ID: id, Client: int(id), Key: "k", Kind: history.Get, Result: &v, Outcome: history.OK, Call: at, Return: at + 1}
	}
	// The first write has an unknown outcome too, to check that the operation at index 0 is counted.
	ops := []history.Op{
		put(1, "a", history.Unknown, 0), put(2, "b", history.OK, 10), put(3, "c", history.Unknown, 20),
		put(4, "d", history.Unknown, 30), get(5, "d", 40),
	}
	if r := decideByBlocks(&splitByKey(ops)[0], false); r.verdict != OK || r.droppedUnknownWrites != 2 || r.appliedUnknownWrites != 1 {
		t.Errorf("%s, %d dropped, %d bounded; want ok, 2, 1", r.verdict, r.droppedUnknownWrites, r.appliedUnknownWrites)
	}
}

// Each stale read counts as one contradiction, no matter how many writes it missed.
func TestStaleReadsBeyondTheReportLimitAreCountedOnceEach(t *testing.T) {
	const n = maxCollisions + 8
	var ops []history.Op
	at := int64(0)
	add := func(kind history.Kind, v string) {
		o := history.Op{ID: at, Client: 1, Key: "k", Kind: kind, Outcome: history.OK, Call: at, Return: at + 1}
		if o.Value = &v; kind == history.Get {
			o.Value, o.Result = nil, &v
		}
		ops, at = append(ops, o), at+2
	}
	for i := range n {
		add(history.Put, fmt.Sprint("a", i))
		add(history.Put, fmt.Sprint("b", i))
		add(history.Get, fmt.Sprint("a", i))
	}
	if r := decideByBlocks(&splitByKey(ops)[0], false); r.verdict != Illegal || r.omittedContradictions != n-maxCollisions ||
		len(r.relevantOps) != 3*maxCollisions {
		t.Errorf("%d reads of old values: %s, %d operations told of, and %d contradictions more", n, r.verdict,
			len(r.relevantOps), r.omittedContradictions)
	}
	ops = nil
	add(history.Put, "a")
	for i := range n {
		add(history.Put, fmt.Sprint("b", i))
	}
	add(history.Get, "a")
	if r := decideByBlocks(&splitByKey(ops)[0], false); r.verdict != Illegal || r.omittedContradictions != 0 ||
		len(r.relevantOps) != 3 {
		t.Errorf("one read of an old value: %s, %d operations told of, and %d contradictions more", r.verdict,
			len(r.relevantOps), r.omittedContradictions)
	}
}

// If a counterexample leaves out the writes that precede an append, it must replace the append by a put of the whole
// value. Otherwise the missing writes would look like a second violation.
func TestCounterexampleReplacesAppendWithPutOfWholeValue(t *testing.T) {
	ops := []history.Op{
		{ID: 1, Client: 1, Key: "k", Kind: history.Put, Value: ptr("v1"), Outcome: history.OK, Call: 1, Return: 2},
		{ID: 2, Client: 1, Key: "k", Kind: history.Append, Value: ptr("+a2"), Outcome: history.OK, Call: 3, Return: 4},
		{ID: 3, Client: 2, Key: "k", Kind: history.Get, Result: ptr("v1+a2+a3"), Outcome: history.OK, Call: 5, Return: 6},
		{ID: 4, Client: 1, Key: "k", Kind: history.Append, Value: ptr("+a3"), Outcome: history.OK, Call: 7, Return: 8},
	}
	r := decideByBlocks(&splitByKey(ops)[0], false)
	if r.verdict != Illegal || len(r.counterexample) != 2 || r.counterexample[0].ID != 3 || r.counterexample[1].Kind != history.Put ||
		*r.counterexample[1].Value != "v1+a2+a3" {
		t.Errorf("%s, core %s", r.verdict, formatHistory(ops))
	}
	if len(r.fullCounterexample) != 4 || r.fullCounterexample[3].Kind != history.Append {
		t.Errorf("%d operations of the whole, want all 4, as they were", len(r.fullCounterexample))
	}
}

// On a key with appends, a read of the empty string must not be parsed as a read of the absent key.
func TestUniqueValueCheckDistinguishesEmptyValueFromAbsentKey(t *testing.T) {
	ops := []history.Op{
		{ID: 1, Client: 1, Key: "k", Kind: history.Append, Value: ptr("+a1"), Outcome: history.OK, Call: 5, Return: 9},
		{ID: 2, Client: 2, Key: "k", Kind: history.Get, Result: ptr(""), Outcome: history.OK, Call: 1, Return: 2},
	}
	if r := decideByBlocks(&splitByKey(ops)[0], false); r.verdict != Illegal {
		t.Errorf("an absent key read as an empty string is %s", r.verdict)
	}
	ops[1].Result = nil
	if r := decideByBlocks(&splitByKey(ops)[0], false); r.verdict != OK {
		t.Errorf("an absent key read as absent is %s", r.verdict)
	}
}
