package checker

import (
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
)

// In these histories, a client calls its next operation at the timestamp at which its previous operation returned.
func TestCheckEnforcesEachClientsOperationOrderAtEqualTimestamps(t *testing.T) {
	fiveClients := newTestHistory() // five clients each miss their own write, all at the same timestamp
	for i := range 5 {
		v := string(rune('a' + i))
		fiveClients.put(v, 0, 5).byClient(i, "").get(string(rune('a'+(i+1)%5)), 5, 5).byClient(i, "")
	}
	for _, tt := range []struct {
		name string
		hist *testHistory
		want Verdict
		text string
	}{
		{
			"client misses its own write at the same timestamp", newTestHistory().put("a", 0, 5).byClient(1, "").get("-", 5, 9).byClient(1,
				""), Illegal,
			"client 1's get (op 2, 0.005000 to 0.009000 s) found absent after client 1's put (op 1, 0.000000000 to 0.005000 s) of \"a\" had been acknowledged",
		},
		{"client may miss another client's write at the same timestamp", newTestHistory().put("a", 0, 5).byClient(1, "").get("-", 5, 9).byClient(2, ""), OK, ""},
		{"client reads its own write", newTestHistory().put("a", 0, 5).byClient(1, "").get("a", 5, 9).byClient(1, ""), OK, ""},
		{"client reads another client's concurrent write", newTestHistory().put("a", 0, 5).byClient(1, "").put("b", 5, 6).byClient(2, "").get("b", 5, 9).byClient(1, ""), OK, ""},
		{"all operations have the same timestamp", newTestHistory().put("a", 5, 5).byClient(1, "").put("b", 5, 5).byClient(1, "").get("a", 5, 5).byClient(1, ""), Illegal, "found \"a\" after client 1's put (op 2"},
		{"write with unknown outcome is ordered last", newTestHistory().get("-", 5, 5).byClient(1, "").put("b", 5, 5).asUnknown().byClient(1, "").get("b", 5, 6).byClient(2, ""), OK, ""},
		{"two clients read the same one of their concurrent writes", newTestHistory().put("a", 0, 5).byClient(1, "").get("b", 5, 9).byClient(1, "").put("b", 0, 5).byClient(2, "").get("b", 5, 9).byClient(2, ""), OK, ""},
		{
			"two clients each read the other's write",
			newTestHistory().put("a", 0, 5).byClient(1, "").get("b", 5, 5).byClient(1, "").put("b", 0,
				5).byClient(2, "").get("a", 5, 5).byClient(2, ""), Illegal, "have equal timestamps",
		},
		{"five clients each read the next client's write", fiveClients, Illegal, "have equal timestamps"},
	} {
		runWithFrozenClock(t, tt.name, func(t *testing.T) {
			res := mustCheck(t, tt.hist.ops, Options{})
			if res.Verdict != tt.want || referenceCheck(tt.hist.ops) != (tt.want == OK) {
				t.Fatalf("Check = %s %v, want %s\n%s", res.Verdict, res.Conflicts, tt.want, formatHistory(tt.hist.ops))
			}
			if tt.text != "" && !strings.Contains(res.Conflicts[0].Text, tt.text) {
				t.Errorf("%s\nwant %s", res.Conflicts[0].Text, tt.text)
			}
		})
	}
}

// The test keeps the random histories that are linearizable by their times, but not in each client's order. Check must
// find each violation, and report a counterexample that is illegal by itself.
func TestCheckRejectsHistoriesThatViolateOnlyPerClientOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(testSeed(t), 61))
		found := 0
		for range scaledRounds(t, 4000) {
			c := randomHistoryConfigs[rng.IntN(len(randomHistoryConfigs)-1)].config
			// make most operations start at the instant at which the previous one returns
			c.maxPause, c.maxDuration, c.clients = 0, 3, 4
			ops, ok := generateHistory(rng, c, allBugs[rng.IntN(len(allBugs))])
			if !ok || !referenceCheckByTime(ops) || referenceCheck(ops) {
				continue
			}
			found++
			res := mustCheck(t, ops, Options{Workers: 1})
			if res.Verdict != Illegal {
				t.Fatalf("Check = %s\n%s", res.Verdict, formatHistory(ops))
			}
			verifyConflicts(t, ops, res)
		}
		if found < 5 {
			t.Errorf("only %d histories were of that kind", found)
		}
	})
}
