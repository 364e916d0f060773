package checker

import (
	"strings"
	"testing"
)

// ruleViolations holds a history with exactly one conflict for each rule that can report many.
var ruleViolations = []struct {
	name string
	rule func(*conflictFinder)
	hist *testHistory
}{
	{
		"aborted writes", (*conflictFinder).findImpossibleValues,
		newTestHistory().put("a", 0, 1).asFailed().get("a", 2, 3),
	},
	{"future reads", (*conflictFinder).findFutureReads, newTestHistory().get("a", 0, 1).put("a", 2, 3)},
	{
		"appends in two places", (*conflictFinder).findAppendsInTwoPlaces,
		newTestHistory().put("x", 0, 9).append("a", 1, 9).get("a", 2, 3).get("xa", 4, 5),
	},
	{
		"double successors", (*conflictFinder).findDoubleSuccessors,
		newTestHistory().cas("-", "a", "-", 0, 5).cas("-", "b", "-", 1, 6),
	},
	{
		"replaced versions", (*conflictFinder).findReadsOfReplacedVersions,
		newTestHistory().cas("-", "a", "-", 0, 1).get("-", 2, 3),
	},
	{"conflicting pairs", (*conflictFinder).findConflictingPairs, newTestHistory().put("a", 0, 1).get("-", 2, 3)},
}

func TestViolationsBeyondTheReportLimitAreCountedButNotDescribed(t *testing.T) {
	for _, tt := range ruleViolations {
		for omitted, before := range []int{maxDescribedConflicts - 1, maxDescribedConflicts} {
			f := finderWithVersions(tt.hist)
			f.conflicts = make([]Conflict, before)
			tt.rule(f)
			if len(f.conflicts) != maxDescribedConflicts || f.omittedConflicts != omitted {
				t.Errorf("%s after %d conflicts: %d described and %d omitted, want %d omitted", tt.name, before,
					len(f.conflicts), f.omittedConflicts, omitted)
			}
		}
	}
}

func TestSearchForViolationsStopsAtItsDeadline(t *testing.T) {
	check := func(name string, rule func(*conflictFinder), h *testHistory) {
		f := finderWithVersions(h)
		f.timedOut = true
		rule(f)
		if len(f.conflicts) > 0 {
			t.Errorf("%s: found %+v after the time had run out", name, f.conflicts)
		}
	}
	for _, tt := range ruleViolations {
		check(tt.name, tt.rule, tt.hist)
	}
	f := finderWithVersions(newTestHistory().get("-", 0, 1))
	f.timedOut = true
	f.buildVersions()
	if reads := f.versionByWriter[nil].ops; len(reads) > 0 {
		t.Errorf("%d reads were assigned to a version after the time had run out", len(reads))
	}
	check("missing writes", (*conflictFinder).findMissingWrites,
		newTestHistory().append("a", 0, 1).append("b", 2, 3).get("a", 4, 5))
}

// The finder checks the deadline once every 64 calls, and stays timed out afterwards.
func TestSearchForViolationsChecksItsDeadlinePeriodically(t *testing.T) {
	polls := 0
	f := conflictFinder{shouldStop: func() bool {
		polls++
		return polls == 2
	}}
	for call := 1; call <= 200; call++ {
		if got := f.outOfTime(); got != (call >= 128) {
			t.Fatalf("call %d: outOfTime = %t, want true from the second poll on", call, got)
		}
	}
}

func TestViolationsAreRankedBySeverityThenTimeThenOperationCount(t *testing.T) {
	h := newTestHistory
	stale := func() *testHistory { return h().put("a", 0, 1).put("b", 2, 3).get("a", 4, 5).get("b", 6, 7) }
	manyFutureReads := h().put("a", 900, 901)
	for i := range int64(maxDescribedConflicts + 3) {
		manyFutureReads.get("a", i, 800)
	}
	ignoredExpectation := h().cas("x", "b", "-", 8, 9).get("z", 0, 1)
	ignoredExpectation.ops[0].Swapped = true
	for _, tt := range []struct {
		name   string
		hist   *testHistory
		isLock bool
		want   string
		more   int
	}{
		{"wrong data before an earlier stale read", stale().get("z", 8, 9), false, "phantom value [5] at 9", 1},
		{"earliest", h().get("y", 0, 9).get("z", 1, 2), false, "phantom value [2] at 2", 1},
		{
			"smallest", h().put("a", 0, 1).asFailed().get("a", 2, 5).get("z", 3, 5), false,
			"phantom value [3] at 5", 1,
		},
		{"omitted conflicts count", manyFutureReads, false, "read from the future [2 1] at 900", 202},
		{"inconsistent cas hides other rules", ignoredExpectation, false, "cas ignored its expectation [1] at 9", 0},
		{"inconsistent cas hides the lock rule", ignoredExpectation, true, "cas ignored its expectation [1] at 9", 0},
		{
			"lock rule hides the rule for repeated values",
			startingFrom("free").acquire(1, 0, 1).release(1, 2, 3).acquire(2, 4, 5).acquire(3, 6, 7), true,
			"lock held twice [4 5] at 7", 0,
		},
		{
			"lock falls back to the rule for repeated values",
			startingFrom("free").acquire(1, 0, 1).release(1, 2, 3).acquire(2, 4, 5).get("free", 6, 7), true,
			"stale read [3 4 5] at 7, 5 missed 4", 0,
		},
		{
			"repeated values add to other conflicts",
			h().put("a", 0, 1).put("a", 2, 3).put("b", 4, 5).get("a", 6, 7).get("z", 8, 9), false,
			"phantom value [5] at 9", 1,
		},
	} {
		k := keyInCallOrder(tt.hist)
		never := func() bool { return false }
		format := messageFormatter{isLock: tt.isLock}
		c, ok := findBestConflict(k, k.ops, newValueIndex(k.ops), format, stopPoint{}, never)
		if got := conflictHeading(c); !ok || got != tt.want || c.More != tt.more {
			t.Errorf("%s: %s and %d more, want %s and %d more", tt.name, got, c.More, tt.want, tt.more)
		}
	}
}

func TestViolationMessageStartsWithTheKeyUnlessTheKeyIsEmpty(t *testing.T) {
	for key, want := range map[string]string{"k": "k: get#1 found", "": "get#1 found"} {
		h := newTestHistory().get("z", 0, 1)
		h.ops[0].Key = key
		c := mustCheck(t, h.ops, Options{}).Conflicts[0]
		if got := h.withTinyNames(c.Text); !strings.HasPrefix(got, want) || c.Key != key {
			t.Errorf("key %q: conflict on %q with text %q, want it to start with %q", key, c.Key, got, want)
		}
	}
}

// The proof is the first read to return the write's value, or a value derived from it.
func TestReadProvesThatATimedOutWriteTookEffect(t *testing.T) {
	unknown := func() *testHistory { return newTestHistory().put("a", 0, 1).asUnknown() }
	for _, tt := range []struct {
		name string
		hist *testHistory
		want int64 // the ID of the operation that proves write 1, or 0
	}{
		{"acknowledged write", newTestHistory().put("a", 0, 1).get("a", 0, 1), 1},
		{"read that returns first", unknown().get("a", 2, 9).get("a", 3, 4), 3},
		{"read is called before the write", unknown().get("a", -1, 4), 2},
		{"read of another value at the same time", unknown().put("b", 1, 4).get("b", 2, 4).get("a", 3, 4), 4},
		{"read of a list", unknown().append("b", 1, 2).get("ab", 3, 4), 3},
		{
			"read at the end of two swaps",
			unknown().cas("a", "b", "a", 1, 2).asUnknown().cas("b", "c", "b", 1, 2).asUnknown().get("c", 3, 4), 4,
		},
		{
			"swaps in a cycle lead elsewhere",
			unknown().cas("c", "b", "c", 1, 2).asUnknown().cas("b", "c", "b", 1, 2).asUnknown().get("c", 2, 4).
				get("a", 3, 4), 5,
		},
		{"read returns before the write is called", unknown().get("a", -2, -1), 0},
	} {
		f := finderWithVersions(tt.hist)
		if got := f.opProvingWrite(f.opWithID(1)); got != f.opWithID(tt.want) {
			t.Errorf("%s: proven by %+v, want operation %d", tt.name, got, tt.want)
		}
	}
}

// No read returns "a", but the read of "b" shows that a cas found "a" and replaced it.
func TestReadingTheValueOfACASProvesTheWriteThatItReplaced(t *testing.T) {
	h := newTestHistory().put("a", 0, 1).asUnknown().cas("a", "b", "a", 1, 2).asUnknown().get("b", 3, 4)
	f := finderWithVersions(h)
	if got := f.opProvingVersionBefore(f.versionByWriter[f.opWithID(1)], 9e6); got.ID != 3 {
		t.Errorf("proven by operation %d, want the read", got.ID)
	}
}

// The read of "c" proves that the CAS from "b" to "c" took effect, and so did the put of "b". But that read returned
// before the put was called.
func TestUnacknowledgedWriteIsNotDescribedAsAcknowledged(t *testing.T) {
	h := newTestHistory().put("a", 2, 3).put("b", 5, 6).asUnknown().get("a", 8, 9).
		get("c", 0, 1).cas("b", "c", "b", 0, 1).asUnknown()
	f := finderWithVersions(h)
	f.reportConflictingPair(f.versionByWriter[f.opWithID(1)], f.versionByWriter[f.opWithID(2)])
	c := f.conflicts[0]
	text, _, _ := strings.Cut(h.withTinyNames(c.Text), ";")
	const want = `stale read [1 2 3] at 9: get#3 found "a" at least 3ms after put#2 of "b" had taken effect, ` +
		"as a read shows"
	if got := conflictHeading(c) + ": " + text; got != want {
		t.Errorf("%s\nwant %s", got, want)
	}
}

// withStrayResult gives the last operation an unknown outcome, together with a result that it cannot have returned.
func (h *testHistory) withStrayResult(v string) *testHistory {
	h.asUnknown().ops[len(h.ops)-1].Result = &v
	return h
}

func TestResultOfAnOperationWithUnknownOutcomeIsNeverAViolation(t *testing.T) {
	h := newTestHistory
	checkRuleHeadings(t, (*conflictFinder).findInconsistentCAS, []ruleCase{
		{"cas", h().cas("a", "b", "a", 0, 1).withStrayResult("a").put("a", 0, 1).get("b", 2, 3), nil},
	})
	checkRuleHeadings(t, (*conflictFinder).findFutureReads, []ruleCase{
		{"future value", h().put("u", 0, 1).withStrayResult("a").get("u", 1, 2).put("a", 3, 4), nil},
	})
	checkRuleHeadings(t, (*conflictFinder).findMissingWrites, []ruleCase{
		{"old list", h().append("a", 0, 1).append("b", 2, 3).put("u", 4, 5).withStrayResult("a").get("u", 6, 7), nil},
	})
	f := finderWithVersions(h().put("a", 0, 1).asUnknown().put("u", 1, 4).withStrayResult("a").get("a", 3, 4).
		get("u", 5, 6))
	if got := f.opProvingWrite(f.opWithID(1)); got.ID != 3 {
		t.Errorf("the write is proven by operation %d, want the read", got.ID)
	}
}
