package checker

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// In these histories, a client calls its next operation at the timestamp at which its previous operation returned.
func TestCheckKeepsClientOrderAtEqualTimestamps(t *testing.T) {
	crowd := newScript() // five clients each miss their own write, all at the same timestamp
	for i := range 5 {
		v := string(rune('a' + i))
		crowd.put(v, 0, 5).byClient(i, "").get(string(rune('a'+(i+1)%5)), 5, 5).byClient(i, "")
	}
	for _, tt := range []struct {
		name string
		h    *script
		want Verdict
		text string
	}{
		{
			"its own write is not there", newScript().put("a", 0, 5).byClient(1, "").get("-", 5, 9).byClient(1,
				""), Illegal,
			"client 1's get (op 2, 0.005000 to 0.009000 s) found absent after client 1's put (op 1, 0.000000000 to 0.005000 s) of \"a\" had been acknowledged",
		},
		{"another's may be late", newScript().put("a", 0, 5).byClient(1, "").get("-", 5, 9).byClient(2, ""), OK, ""},
		{"its own write is there", newScript().put("a", 0, 5).byClient(1, "").get("a", 5, 9).byClient(1, ""), OK, ""},
		{"a write of another at that time", newScript().put("a", 0, 5).byClient(1, "").put("b", 5, 6).byClient(2, "").get("b", 5, 9).byClient(1, ""), OK, ""},
		{"all in no time", newScript().put("a", 5, 5).byClient(1, "").put("b", 5, 5).byClient(1, "").get("a", 5, 5).byClient(1, ""), Illegal, "found \"a\" after client 1's put (op 2"},
		{"an unknown write comes last", newScript().get("-", 5, 5).byClient(1, "").put("b", 5, 5).unknown().byClient(1, "").get("b", 5, 6).byClient(2, ""), OK, ""},
		{"two that each overlook the other, one after the other", newScript().put("a", 0, 5).byClient(1, "").get("b", 5, 9).byClient(1, "").put("b", 0, 5).byClient(2, "").get("b", 5, 9).byClient(2, ""), OK, ""},
		{
			"two that cannot both be in order",
			newScript().put("a", 0, 5).byClient(1, "").get("b", 5, 5).byClient(1, "").put("b", 0,
				5).byClient(2, "").get("a", 5, 5).byClient(2, ""), Illegal, "have equal timestamps",
		},
		{"five that cannot", crowd, Illegal, "have equal timestamps"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			res := check(t, tt.h.ops, Options{})
			if res.Verdict != tt.want || referenceCheck(tt.h.ops) != (tt.want == OK) {
				t.Fatalf("Check = %s %v, want %s\n%s", res.Verdict, res.Conflicts, tt.want, dump(tt.h.ops))
			}
			if tt.text != "" && !strings.Contains(res.Conflicts[0].Text, tt.text) {
				t.Errorf("%s\nwant %s", res.Conflicts[0].Text, tt.text)
			}
		})
	}
}

// The test keeps the random histories that are linearizable by their times, but not in each client's order. Check must
// find each violation, and report a counterexample that is illegal by itself.
func TestCheckFindsViolationsOfClientOrderOnly(t *testing.T) {
	rng := rand.New(rand.NewPCG(newSeed(t), 61))
	found := 0
	for range rounds(t, 4000) {
		c := historyFamilies[rng.IntN(len(historyFamilies)-1)].c
		// make most operations start at the instant at which the previous one returns
		c.maxPause, c.maxDuration, c.clients = 0, 3, 4
		ops, ok := generate(rng, c, bugs[rng.IntN(len(bugs))])
		if !ok || !referenceCheckByTime(ops) || referenceCheck(ops) {
			continue
		}
		found++
		res := check(t, ops, Options{Workers: 1})
		if res.Verdict != Illegal {
			t.Fatalf("Check = %s\n%s", res.Verdict, dump(ops))
		}
		verifyConflicts(t, ops, res)
	}
	if found < 5 {
		t.Errorf("only %d histories were of that kind", found)
	}
}
