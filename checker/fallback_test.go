package checker

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// runWithFrozenClock runs a subtest with a clock that advances only when the test sleeps, so that no deadline of the
// checker can pass because the host stalls.
func runWithFrozenClock(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

// defaultBudget returns the limits of a check with default options.
func defaultBudget(t *testing.T) *checkBudget {
	return newCheckBudget(t.Context(), Options{}.withDefaults())
}

// sequentialPuts returns a history of n puts that do not overlap, of the values v0, v1 and so on. It ends before 2n ms.
func sequentialPuts(n int64) *testHistory {
	h := newTestHistory()
	for i := range n {
		h.put(fmt.Sprint("v", i), 2*i, 2*i+1)
	}
	return h
}

// Each history becomes illegal at 99 ms.
func TestWrongReadIsReportedWithTheValuesThatItCouldHaveReturned(t *testing.T) {
	h := newTestHistory
	overwritten := func() *testHistory { return h().put("a", 0, 1).put("b", 2, 3) }
	none := diagnosis{label: "not linearizable"}
	const onlyB = `, but the only possible value was "b"`
	for _, tt := range []struct {
		name string
		hist *testHistory
		want diagnosis
	}{
		{"old value", overwritten().get("a", 4, 99), diagnosis{labelStale, `get#3 found "a"` + onlyB}},
		{"unwritten value", overwritten().get("z", 4, 99), diagnosis{none.label, `get#3 found "z"` + onlyB}},
		{"swap", overwritten().cas("a", "c", "a", 4, 99), diagnosis{"lost update", `cas#3 found "a"` + onlyB}},
		{
			"two possible values", overwritten().put("c", 2, 3).get("a", 4, 99),
			diagnosis{labelStale, `get#4 found "a"` + onlyB + ` or "c"`},
		},
		{
			"correct read returns at the same time",
			h().cas("-", "a", "-", 0, 1).get("a", 2, 99).cas("-", "b", "-", 3, 99),
			diagnosis{"lost update", `cas#3 found absent, but the only possible value was "a"`},
		},
		{
			"write returns at the same time", overwritten().put("b", 3, 99).get("a", 4, 99),
			diagnosis{labelStale, `get#4 found "a"` + onlyB},
		},
		{
			"rejected cas", overwritten().rejectedCAS("b", 4, 99),
			diagnosis{"cas refused a match", `cas#3 was rejected, but the key must have held the expected value, "b"`},
		},
		{
			"swap that another swap needs to fail",
			h().cas("-", "a", "-", 0, 99).get("-", 1, 2).cas("-", "b", "-", 3, 4),
			diagnosis{"lost update", "cas#1 and cas#3 each found absent and replaced it, " +
				"but the key cannot have held it for all of them"},
		},
		{"two wrong reads return together", overwritten().get("a", 4, 99).get("a", 5, 99), none},
		{"the last operation is a put", overwritten().put("c", 4, 99), none},
		{"the last read is possible", overwritten().get("b", 4, 99), none},
		{"the last rejection is possible", overwritten().rejectedCAS("a", 4, 99), none},
		{"wrong read returned earlier", overwritten().get("a", 4, 98), none},
		{"appends", h().append("a", 0, 1).get("-", 4, 99), none},
		{
			"as many values as can be tried", sequentialPuts(maxCandidateValues-1).get("v0", 98, 99),
			diagnosis{labelStale, `get#16 found "v0", but the only possible value was "v14"`},
		},
		{"too many values", sequentialPuts(maxCandidateValues).get("v0", 98, 99), none},
	} {
		runWithFrozenClock(t, tt.name, func(t *testing.T) {
			got := defaultBudget(t).diagnose(nil, keyInCallOrder(tt.hist).ops, 99e6)
			got.text = tt.hist.withTinyNames(got.text)
			if got != tt.want {
				t.Errorf("%q, want %q", got, tt.want)
			}
		})
	}
}

func TestCauseOfAViolationIsNotSoughtAfterTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ops := keyInCallOrder(newTestHistory().put("a", 0, 1).get("-", 2, 3)).ops
		l := defaultBudget(t)
		for left, want := range []string{"not linearizable", labelStale} {
			l.explainTimeLeft.Store(int64(left))
			if got := l.diagnose(nil, ops, 3e6); got.label != want {
				t.Errorf("with %d ns left: %q, want %q", left, got.label, want)
			}
		}
		// With repeated values, each candidate value needs a search, but the deadline for those searches has passed.
		ops = keyInCallOrder(newTestHistory().put("a", 0, 1).put("a", 0, 1).rejectedCAS("x", 1, 2).get("-", 2, 3)).ops
		if got, responsible := l.diagnoseOp(nil, ops, 3, time.Now().Add(-time.Second)); responsible {
			t.Errorf("after the deadline: %q, want no diagnosis", got)
		}
	})
}

// The message names them only if there are between 2 and maxOpsPerSentence.
func TestLostUpdateMessageNamesTheCompetingCASOperations(t *testing.T) {
	for swaps, want := range map[int]string{
		1:                     "",
		2:                     "cas#4 and cas#5",
		maxOpsPerSentence:     "cas#4, cas#5, cas#6, cas#7, cas#8, cas#9, cas#10 and cas#11",
		maxOpsPerSentence + 1: "",
	} {
		h := newTestHistory().get("a", 0, 1).cas("x", "b", "a", 0, 1).cas("c", "b", "c", 0, 1)
		for range swaps {
			h.cas("a", "b", "a", 2, 3)
		}
		ops := keyInCallOrder(h).ops
		g := defaultBudget(t).diagnoseCompetingSwaps(&ops[3], ops)
		names, _, _ := strings.Cut(h.withTinyNames(g.text), " each found")
		if names != want || g.label != "lost update" {
			t.Errorf("%d swaps: %q, want a lost update that names %q", swaps, g, want)
		}
	}
}

func TestValuesThatAReadCouldReturnAreListedWithoutDuplicates(t *testing.T) {
	h := newTestHistory().put("a", 0, 1).cas("x", "y", "a", 2, 3).put("a", 4, 5).deleteToAbsent(6, 7).put("s", 8, 9)
	var got []string
	for _, v := range candidateValues(ptr("s"), keyInCallOrder(h).ops) {
		got = append(got, quoteValue(v))
	}
	if want := `"s" "a" absent`; strings.Join(got, " ") != want {
		t.Errorf("candidates are %s, want %s", got, want)
	}
	if n := len(candidateValues(nil, keyInCallOrder(sequentialPuts(40)).ops)); n != maxCandidateValues+1 {
		t.Errorf("%d candidates among 40 values, want one more than the limit", n)
	}
	if got := candidateValues(nil, keyInCallOrder(h.append("b", 10, 11)).ops); got != nil {
		t.Errorf("%d candidates despite an append, want none", len(got))
	}
}

func TestCounterexampleTextListsAtMostEightOperations(t *testing.T) {
	const (
		noOrder = ", no order of these operations explains their results: "
		eight   = `put#1 "v0"; put#2 "v1"; put#3 "v2"; put#4 "v3"; put#5 "v4"; put#6 "v5"; put#7 "v6"; put#8 "v7"`
	)
	for _, tt := range []struct {
		name, key, diagnosed string
		hist                 *testHistory
		want                 string
	}{
		{"no key", "", "", sequentialPuts(1), `starting from "i"` + noOrder + `put#1 "v0"`},
		{
			"initial state",
			"k", "", startingFrom("s").get("a", 0, 1), `k: starting from "s"` + noOrder + `get#2 found "a"`,
		},
		{
			"client 0", "k", "", sequentialPuts(1).byClient(0, ""), `k: starting from "i"` + noOrder + `put#1 "v0"`,
		},
		{"eight with a diagnosis", "k", "why", sequentialPuts(8), `k: why: starting from "i"` + noOrder + eight},
		{"nine with a diagnosis", "k", "why", sequentialPuts(9), "k: why"},
		{"nine", "k", "", sequentialPuts(9), `k: starting from "i"` + noOrder + eight + "; and 1 more"},
	} {
		ops := keyInCallOrder(tt.hist).ops
		text := defaultBudget(t).describeCounterexample(tt.key, ptr("i"), diagnosis{text: tt.diagnosed}, ops)
		if got := tt.hist.withTinyNames(text); got != tt.want {
			t.Errorf("%s: %s\nwant %s", tt.name, got, tt.want)
		}
	}
}
