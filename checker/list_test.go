package checker

import (
	"math/rand/v2"
	"testing"
)

func TestAppendOnlyKeyIsDecidedFromItsLongestList(t *testing.T) {
	h := newTestHistory
	refusedMatch := h().cas("-", "a", "-", 0, 1)
	refusedMatch.ops[0].Swapped = false
	for _, tt := range []struct {
		name    string
		initial string // "-" if the key starts absent
		hist    *testHistory
		want    Verdict
	}{
		{"put", "-", h().put("a", 0, 1), Unknown},
		{"cas without a result", "-", h().rejectedCAS("a", 0, 1), Unknown},
		{"empty element", "-", h().append("", 0, 1), Unknown},
		{"two parses", "-", h().append("a", 0, 1).append("aa", 0, 1).get("aa", 2, 3), Unknown},
		{"list is shorter than the initial value", "xy", h().get("x", 0, 1), Unknown},
		{"list starts with another value", "x", h().append("a", 0, 1).get("ya", 2, 3), Unknown},
		{"cas refuses a match", "-", refusedMatch, Illegal},
		{"cas refuses a mismatch", "-", h().append("a", 0, 1).cas("x", "y", "a", 2, 3), OK},
		{"no reads", "x", h().append("a", 0, 1), OK},
		{"initial value", "x", h().get("x", 0, 1), OK},
		{"empty initial value", "", h().get("", 0, 1), OK},
		{"element follows the initial value", "x", h().get("x", 0, 1).append("ab", 2, 3).get("xab", 4, 5), OK},
		{"absent despite an initial value", "x", h().get("-", 0, 1), Illegal},
		{"empty instead of absent", "-", h().get("", 0, 1), Illegal},
		{"unwritten element", "-", h().append("a", 0, 1).get("z", 0, 1), Illegal},
		{"part of an element", "-", h().append("ab", 0, 9).get("a", 1, 2).get("ab", 3, 4), Illegal},
		{"lists diverge", "-", h().append("a", 0, 9).append("b", 0, 9).get("a", 1, 2).get("b", 1, 2), Illegal},
		{"element appears twice", "-", h().append("a", 0, 1).get("aa", 2, 3), Illegal},
		{"read is called as the append returns", "-", h().append("a", 0, 2).get("-", 2, 3), OK},
		{"read is called after the append returned", "-", h().append("a", 0, 1).get("-", 2, 3), Illegal},
		{"append that returned first goes first", "-", h().append("a", 0, 9).append("a", 1, 2).get("a", 3, 4), OK},
	} {
		p := segment{parseOptionalValue(tt.initial), keyInCallOrder(tt.hist).ops}
		if got := decideAppendOnly(p); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
	}
}

func TestAppendOnlyVerdictsAgreeWithPorcupineWhenElementsRepeat(t *testing.T) {
	rng := rand.New(rand.NewPCG(testSeed(t), 71))
	config := generatorConfig{
		ops: 8, clients: 3, keys: 1, maxDuration: 6, maxPause: 3, unknownRate: 0.15, onlyAppends: true,
		alphabet: []string{"a", "bc"},
	}
	for range 300 {
		bug := []injectedBug{noBug, staleRead, loseWrite, applyTwice, applyBeforeCall}[rng.IntN(5)]
		ops, ok := generateHistory(rng, config, bug)
		if !ok {
			continue
		}
		want := Illegal
		if referenceCheckByTime(ops) {
			want = OK
		}
		if got := decideAppendOnly(segment{ops: keyInCallOrder(&testHistory{ops}).ops}); got != want {
			t.Fatalf("%s, want %s\n%s", got, want, formatHistory(ops))
		}
	}
}
