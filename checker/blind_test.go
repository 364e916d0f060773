package checker

import (
	"math/rand/v2"
	"testing"

	"brownout/internal/history"
)

// In histories from other tools, a rejected cas may report only that it did not find the expected value. Check must
// give the same verdict for such histories as porcupine's search on the unreduced history.
func TestCheckAgreesWithPorcupineWhenRejectedCASReturnsNoValue(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 7))
	verdicts := map[Verdict]int{}
	n := scaledRounds(t, 20_000)
	for range n {
		ops := randomHistoryWithRejectedCAS(rng)
		res := mustCheck(t, ops, Options{})
		k := splitByKey(ops)[0]
		want, _ := searchLinearization(segment{ops: k.ops}, newCheckBudget(t.Context(), Options{}.withDefaults()))
		if res.Verdict != want {
			t.Fatalf("Check = %s %v, the search says %s: %+v", res.Verdict, res.Conflicts, want, ops)
		}
		verdicts[want]++
	}
	if verdicts[OK] < n/20 || verdicts[Illegal] < n/20 {
		t.Errorf("the histories are lopsided: %v", verdicts)
	}
}

// randomHistoryWithRejectedCAS generates a few operations on one key with random results, so that many histories are
// not linearizable. Its rejected cas operations do not return the value that they found.
func randomHistoryWithRejectedCAS(rng *rand.Rand) []history.Op {
	unique := rng.IntN(2) == 0
	value := func(i int) *string {
		if unique {
			return ptr(string(rune('a' + i)))
		}
		return ptr(string(rune('a' + rng.IntN(3))))
	}
	anyValue := func() *string {
		if n := rng.IntN(6); n > 0 {
			return ptr(string(rune('a' + n - 1)))
		}
		return nil
	}
	n := 2 + rng.IntN(6)
	ops := make([]history.Op, n)
	for i := range ops {
		call := int64(rng.IntN(12))
		o := history.Op{ID: int64(i + 1), Client: i, Key: "k", Outcome: history.OK, Call: call, Return: call + int64(rng.IntN(4))}
		switch rng.IntN(5) {
		case 0, 1:
			o.Kind, o.Value = history.Put, value(i)
		case 2:
			o.Kind, o.Result = history.Get, anyValue()
		case 3:
			o.Kind, o.Expect, o.Value = history.CAS, anyValue(), value(i)
			o.Swapped, o.Result = true, o.Expect
		case 4:
			o.Kind, o.Expect, o.Value, o.Blind = history.CAS, anyValue(), value(i), true
		}
		if rng.IntN(5) == 0 && o.Kind != history.Get {
			o.Outcome, o.Blind, o.Swapped, o.Result = history.Unknown, false, false, nil
		}
		ops[i] = o
	}
	return ops
}
