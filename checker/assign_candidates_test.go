package checker

import (
	"math/rand/v2"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/history"
)

// matcherVerdict decides a segment with a readWriteMatcher that is never stopped.
func matcherVerdict(p segment) (v Verdict, applicable bool) {
	a, applicable := newReadWriteMatcher(p)
	if !applicable {
		return Unknown, false
	}
	return a.decide(func() bool { return false })
}

// compareMatcherWithBruteForce requires the matcher to decide each history correctly. Every third history loses its
// first operation, whose value becomes the initial state.
func compareMatcherWithBruteForce(t *testing.T, c generatorConfig, n int) {
	t.Helper()
	counts := map[Verdict]int{}
	for ops := range smallHistories(c, n) {
		p := segment{ops: sortedKeyHistory(ops).ops}
		if (counts[OK]+counts[Illegal])%3 == 0 && len(p.ops) > 0 {
			p = segment{p.ops[0].Value, p.ops[1:]}
		}
		want := bruteForceVerdict(p, nil)
		if got, applicable := matcherVerdict(p); got != want || !applicable {
			t.Fatalf("from %s: verdict = %s, applicable = %t, want %s\n%s", quoteValue(p.initialState), got,
				applicable, want, formatHistory(ops))
		}
		counts[want]++
	}
	requireBothVerdicts(t, counts)
}

func TestMatchingReadsToWritesAgreesWithBruteForceOnRegisters(t *testing.T) {
	compareMatcherWithBruteForce(t, generatorConfig{
		ops: 12, unknownRate: 0.15, withDeletes: true, deletesToAbsent: true, alphabet: []string{"a", "b", ""},
	}, 800)
}

func TestMatchingReadsToWritesAgreesWithBruteForceOnAppends(t *testing.T) {
	compareMatcherWithBruteForce(t, generatorConfig{
		ops: 9, unknownRate: 0.2, withAppends: true, withDeletes: true, deletesToAbsent: true,
		alphabet: []string{"a", "b", "ab"},
	}, 800)
}

func TestRejectedCASThatReturnedNoValueNeverCausesAWrongVerdict(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	counts := map[Verdict]int{}
	c := generatorConfig{ops: 8, unknownRate: 0.1, withAppends: true, alphabet: []string{"a", "b"}}
	for ops := range smallHistories(c, 600) {
		o := &ops[rng.IntN(len(ops))]
		*o = history.Op{
			ID: o.ID, Key: o.Key, Call: o.Call, Return: o.Return,
			Kind: history.CAS, Outcome: history.OK, Expect: o.Result, Value: ptr("never"), Blind: true,
		}
		p := segment{ops: sortedKeyHistory(ops).ops}
		got, _ := matcherVerdict(p)
		if want := bruteForceVerdict(p, nil); got != want && got != Unknown {
			t.Fatalf("verdict = %s, want %s\n%s", got, want, formatHistory(ops))
		}
		counts[got]++
	}
	requireBothVerdicts(t, counts)
}

// A rejected cas without a result is accepted only if it overlaps a time at which the key did not have the expected
// value. Otherwise the matcher cannot decide.
func TestRejectedCASIsAcceptedOnlyIfTheKeyCouldHoldAnotherValue(t *testing.T) {
	h := newTestHistory
	for _, tt := range []struct {
		name    string
		initial string
		hist    *testHistory
		want    Verdict
	}{
		{"absent key differs", "-", h().rejectedCAS("a", 0, 1), OK},
		{"absent key matches", "-", h().rejectedCAS("-", 0, 1), Unknown},
		{"absent key differs and is read", "-", h().get("-", 0, 1).rejectedCAS("a", 0, 1), OK},
		{"initial value differs", "b", h().rejectedCAS("a", 0, 1), OK},
		{"initial value matches", "a", h().rejectedCAS("a", 0, 1), Unknown},
		{"written value matches", "-", h().put("a", 0, 1).rejectedCAS("a", 2, 3), Unknown},
		{"cas is called with the matching write", "-", h().put("a", 2, 3).rejectedCAS("a", 2, 3), OK},
		{"other write is called at the return", "a", h().rejectedCAS("a", 0, 1).put("b", 1, 2), OK},
		{"other write is called after the return", "a", h().rejectedCAS("a", 0, 1).put("b", 2, 3), Unknown},
		{"state differs only in the middle", "a", h().rejectedCAS("a", 0, 9).put("b", 1, 2).put("a", 3, 4), OK},
		{"read changes no state", "a", h().get("a", 0, 1).rejectedCAS("a", 2, 3), Unknown},
		{"list matches", "a", h().append("b", 0, 1).get("ab", 2, 3).rejectedCAS("ab", 4, 5), Unknown},
		{"list differs from its last element", "a", h().append("b", 0, 1).rejectedCAS("b", 4, 5), OK},
		{"second cas matches", "a", h().rejectedCAS("b", 0, 1).rejectedCAS("a", 2, 3), Unknown},
		{
			"other write must wait for a later read",
			"a", h().put("b", 0, 9).rejectedCAS("a", 1, 2).get("a", 3, 4), Unknown,
		},
		{"other operations are illegal", "a", h().rejectedCAS("b", 0, 1).get("-", 2, 3), Illegal},
	} {
		got, applicable := matcherVerdict(segment{parseOptionalValue(tt.initial), tt.hist.unscaledKey().ops})
		if got != tt.want || applicable != (tt.want != Unknown) {
			t.Errorf("%s: verdict = %s, applicable = %t, want %s", tt.name, got, applicable, tt.want)
		}
	}
}

func TestWritesThatAReadMayHaveSeenAreListedMostLikelyFirst(t *testing.T) {
	h := newTestHistory
	for _, tt := range []struct {
		name string
		hist *testHistory // the last operation is the read
		want [][]int32
	}{
		{"write called at the return", h().put("a", 5, 6).put("a", 6, 7).get("a", 4, 5), [][]int32{{0}}},
		{"latest write first", h().put("a", 0, 1).put("a", 2, 3).get("a", 4, 5), [][]int32{{1}, {0}}},
		{
			"longest overlap first",
			h().put("a", 7, 20).put("a", 0, 6).put("a", 0, 9).get("a", 4, 8),
			[][]int32{{2}, {1}, {0}},
		},
		{"overwritten write", h().put("a", 0, 1).put("a", 0, 2).put("b", 2, 3).get("a", 4, 5), [][]int32{{1}}},
		{"overwrite within a long write", h().put("c", 0, 9).put("a", 0, 1).put("b", 2, 3).get("a", 4, 5), nil},
		{"overwrite returns at the call", h().put("a", 0, 1).put("b", 2, 4).get("a", 4, 5), [][]int32{{0}}},
		{
			"overwrite has an unknown outcome",
			h().put("a", 0, 1).put("b", 2, 3).asUnknown().get("a", 4, 5),
			[][]int32{{0}},
		},
		{"another value was read since", h().put("a", 0, 1).get("b", 2, 3).get("a", 4, 5), nil},
		{"swap cannot find its own value", h().cas("a", "a", "a", 0, 1), nil},
		{"rejected cas writes nothing", h().cas("x", "a", "-", 0, 1).get("a", 2, 3), nil},
		{"delete before the initial state", h().deleteLeavingAbsent(0, 1).get("-", 2, 3), [][]int32{{0}, nil}},
		{"initial state was overwritten", h().put("a", 0, 1).deleteLeavingAbsent(4, 5).get("-", 2, 3), nil},
		{
			"list on each possible base",
			h().put("a", 0, 1).append("a", 0, 2).append("b", 0, 3).deleteLeavingAbsent(0, 1).put("ab", 0, 4).
				deleteLeavingAbsent(7, 8).get("ab", 5, 6),
			[][]int32{{4}, {0, 2}, {1, 2}, {3, 1, 2}},
		},
		{"append is used once", h().append("a", 0, 1).get("aa", 2, 3), nil},
		{"append called after the return", h().append("a", 4, 5).put("a", 4, 5).get("a", 2, 3), nil},
		{"empty value is not the absent key", h().append("a", 0, 1).deleteLeavingAbsent(0, 1).get("", 2, 3), nil},
	} {
		k := tt.hist.unscaledKey()
		read := len(k.ops) - 1
		got, complete := newWriteIndex(k.ops, true, k.hasAppends).candidateSequences(int32(read), k.ops[read].Result)
		if d := cmp.Diff(tt.want, got); d != "" || !complete {
			t.Errorf("%s: complete = %t (-want +got):\n%s", tt.name, complete, d)
		}
	}
}

// The matcher does not apply if more than maxWriteSequencesPerRead sequences of writes could explain one read.
func TestMatchingReadsToWritesGivesUpIfTooManyAppendsFitARead(t *testing.T) {
	h := newTestHistory
	for _, tt := range []struct {
		name    string
		initial string
		base    *testHistory
		read    string
	}{
		{"appends to the absent key", "-", h(), "a"},
		{"appends to a put", "-", h().put("b", 0, 1), "ba"},
		{"appends after a delete", "b", h().deleteLeavingAbsent(0, 1), "a"},
	} {
		hist := tt.base.get(tt.read, 4, 5)
		for range maxWriteSequencesPerRead - 1 {
			hist.append("a", 2, 3)
		}
		for _, want := range []bool{true, false} { // at the limit, and one past it
			p := segment{parseOptionalValue(tt.initial), hist.append("a", 2, 3).unscaledKey().ops}
			if _, got := newReadWriteMatcher(p); got != want {
				t.Errorf("%s, %d operations: applicable = %t, want %t", tt.name, len(p.ops), got, want)
			}
		}
	}
}

func TestMatchingReadsToWritesGivesUpIfAnEmptyStringIsAppended(t *testing.T) {
	k := newTestHistory().append("", 0, 1).unscaledKey()
	if _, applicable := newReadWriteMatcher(segment{ops: k.ops}); applicable {
		t.Error("applicable = true, want false")
	}
}

func TestMatchingReadsToWritesGivesUpIfSATFormulaIsTooLarge(t *testing.T) {
	for literals, want := range map[int]Verdict{maxClauseLiterals: OK, maxClauseLiterals + 1: Unknown} {
		a, _ := newReadWriteMatcher(segment{ops: newTestHistory().put("a", 0, 1).get("a", 2, 3).unscaledKey().ops})
		a.solver.literalCount = literals
		if got, applicable := a.decide(func() bool { return false }); got != want || applicable != (want == OK) {
			t.Errorf("%d literals: verdict = %s, applicable = %t, want %s", literals, got, applicable, want)
		}
	}
}

func TestMatchingReadsToWritesCanResumeAfterAnInterruption(t *testing.T) {
	k := newTestHistory().put("a", 0, 1).put("a", 2, 3).get("a", 4, 5).unscaledKey()
	a, _ := newReadWriteMatcher(segment{ops: k.ops})
	for _, want := range []Verdict{Unknown, OK} {
		if got, applicable := a.decide(func() bool { return want == Unknown }); got != want || !applicable {
			t.Errorf("verdict = %s, applicable = %t, want %s and true", got, applicable, want)
		}
	}
}

// chosenAlternatives sorts its result, and leaves out writes, ignored operations and reads with only one candidate
// write.
func TestWritesMatchedToAmbiguousReadsAreListedInSortedOrder(t *testing.T) {
	hist := newTestHistory().put("a", 0, 1).put("a", 0, 1).put("b", 0, 1).get("b", 0, 1)
	for range 10 {
		hist.get("a", 0, 1)
	}
	a, _ := newReadWriteMatcher(segment{ops: hist.unscaledKey().ops})
	// The solver numbers all candidate writes in sequence: 0 for the read of b, then 1 and 2 for the first read of a, 3
	// and 4 for the second, and so on.
	a.solver.forbid([]int32{3})
	a.solver.solve(func() bool { return false })
	all := map[int32]bool{}
	for i := range a.ops {
		all[int32(i)] = true
	}
	got := a.chosenAlternatives(all, func(i int32) bool { return i == 6 })
	if d := cmp.Diff([]int32{1, 4, 7, 9, 11, 13, 15, 17, 19}, got); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

// A cas with an unknown outcome counts as a read only if some operation wrote the value that it expects.
func TestSATSolverIsAskedWhichWriteEachReadObserved(t *testing.T) {
	k := newTestHistory().put("a", 0, 1).put("b", 2, 3).put("a", 4, 5).get("a", 6, 7).put("c", 8, 9).asUnknown().
		cas("c", "d", "c", 8, 9).asUnknown().cas("x", "y", "x", 8, 9).asUnknown().unscaledKey()
	a, _ := newReadWriteMatcher(segment{ops: k.ops})
	want := []any{[]int32{3, 5}, [][][]int32{{{2}}, {{4}}}}
	if d := cmp.Diff(want, []any{a.opByQuery, a.candidateWrites}); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

// The verdict must not depend on the time limit, which has already expired in this test.
func TestReadOfAnUnwrittenValueIsAViolationEvenAfterTheDeadline(t *testing.T) {
	a, _ := newReadWriteMatcher(segment{ops: newTestHistory().put("a", 0, 1).get("b", 2, 3).unscaledKey().ops})
	if got, _ := a.decide(func() bool { return true }); got != Illegal {
		t.Errorf("verdict = %s, want illegal", got)
	}
}

// The limit maxWriteSequencesPerRead does not apply to a key without appends.
func TestReadIsMatchedToAWriteDespiteManyPutsOfItsValue(t *testing.T) {
	hist := newTestHistory().get("a", 2, 3)
	for range maxWriteSequencesPerRead + 1 {
		hist.put("a", 0, 1)
	}
	if got, _ := matcherVerdict(segment{ops: hist.unscaledKey().ops}); got != OK {
		t.Errorf("verdict = %s, want ok", got)
	}
}

func TestMatchingReadsToWritesReplacesRepeatedValuesWithUniqueOnes(t *testing.T) {
	// The matcher renames the put's value to "0000000", which is also what the rejected cas expects. That cas must
	// still be a mismatch afterwards.
	hist := newTestHistory().put("a", 0, 1).cas("0000000", "b", "a", 2, 3).cas("a", "a", "a", 4, 5).get("a", 6, 7)
	a, _ := newReadWriteMatcher(segment{ops: hist.unscaledKey().ops})
	a.solver.solve(func() bool { return false })
	want := newTestHistory().put("0000000", 0, 1).cas("?", "0000001", "0000000", 2, 3).
		cas("0000000", "0000002", "0000000", 4, 5).get("0000002", 6, 7).unscaledKey()
	want.key = ""
	if d := cmp.Diff(want, a.withUniqueValues(), cmp.AllowUnexported(op{}, keyHistory{})); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}
