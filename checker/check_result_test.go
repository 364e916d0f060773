package checker

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/history"
)

// expiredBudget returns the limits of a check whose deadline has passed.
func expiredBudget(t *testing.T) *checkBudget {
	l := defaultBudget(t)
	l.deadline = time.Now().Add(-time.Second)
	return l
}

// canceledCheckContext returns a context that has already ended.
func canceledCheckContext(t *testing.T) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	return ctx
}

func TestZeroOrNegativeCheckOptionsGetTheirDefaults(t *testing.T) {
	defaults := Options{Budget: 2 * time.Minute, Workers: runtime.GOMAXPROCS(0), Keys: 20, Explain: 5 * time.Second}
	defaults.Engine = BothEngines
	smallest := Options{Budget: 1, Memory: 1, Workers: 1, Keys: 1, Explain: 1, Engine: Blocks}
	for given, want := range map[Options]Options{
		{}: defaults,
		{Budget: -1, Memory: -1, Workers: -1, Keys: -1, Explain: -1}: defaults,
		smallest: smallest,
	} {
		if got := given.withDefaults(); got != want {
			t.Errorf("%+v: got %+v, want %+v", given, got, want)
		}
	}
}

func TestHistoryValidationNamesTheMalformedOperation(t *testing.T) {
	// pair returns two consecutive puts of client 1, after a change to the second.
	pair := func(change func(*history.Op)) []history.Op {
		ops := newTestHistory().put("a", 0, 2).put("b", 3, 4).byClient(1, "").ops
		change(&ops[1])
		return ops
	}
	sparse := func(h *testHistory) *testHistory { return h.byClient(minSparseClient, "") }
	for _, tt := range []struct {
		name string
		ops  []history.Op
		want string
	}{
		{"key-value operation with data", pair(func(o *history.Op) { o.Data = "{}" }), "<nil>"},
		{"unknown kind without data", pair(func(o *history.Op) { o.Kind = "other" }), "<nil>"},
		{
			"duplicate ID", pair(func(o *history.Op) { o.ID = 1 }),
			"history: operation 1 (position 2): duplicate id, first used at position 1",
		},
		{
			"other workload",
			pair(func(o *history.Op) {
				o.Kind = "other"
				o.Data = "{}"
			}),
			`history: operation 2 (position 2): "other" is not a key-value operation; use the checker of its workload`,
		},
		{
			"overlap of a client with a large number",
			sparse(sparse(newTestHistory().put("a", 0, 2)).put("b", 1, 3)).ops,
			"history: operation 2 (position 2): client 1048576 called it while its operation 1 was in flight",
		},
		{
			"overlap listed in reverse, with another client between",
			newTestHistory().put("a", 2, 3).put("b", 1, 9).put("c", 0, 4).byClient(1, "").ops,
			"history: operation 1 (position 1): client 1 called it while its operation 3 was in flight",
		},
		{
			"instant operation listed after the next one",
			newTestHistory().put("a", 2, 3).put("b", 2, 2).byClient(1, "").ops, "<nil>",
		},
	} {
		if got := fmt.Sprint(Validate(tt.ops)); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
	}
}

func TestFastHistoryValidationRejectsARepeatedOperationID(t *testing.T) {
	const idsPerPage = 64 * bitmapWordsPerPage
	ids := []int64{0, 1, 2, 63, 64, 65, 128, idsPerPage, idsPerPage + 1, idsPerPage - 1, 2 * idsPerPage, 3}
	r := newFastValidator(nil)
	for _, want := range []bool{true, false} {
		for _, id := range ids {
			if got := r.accept(&history.Op{ID: id, Outcome: history.OK}); got != want {
				t.Errorf("ID %d: accepted = %t, want %t", id, got, want)
			}
		}
	}
}

// The validator's bitmap of operation IDs may have 17 pages, and one more page for each 4096 operations.
func TestHistoryValidationLimitsTheMemoryForTrackingOperationIDs(t *testing.T) {
	for ops, want := range map[int]int64{0: 17, 4095: 17, 4096: 18} {
		r := newFastValidator(nil)
		r.opCount = ops
		pages := int64(0)
		for pages < 30 && r.accept(&history.Op{ID: pages * 64 * bitmapWordsPerPage, Outcome: history.OK}) {
			pages++
		}
		if pages != want {
			t.Errorf("%d operations: %d pages, want %d", ops, pages, want)
		}
	}
}

// Validation lists the clients that call an operation at the timestamp at which their previous one returned. If the
// history is out of order, it must assume that all clients do.
func TestValidationListsClientsThatLeaveNoGapBetweenOperations(t *testing.T) {
	h := newTestHistory().get("-", 0, 1).get("-", 0, 1).get("-", 1, 2).byClient(1, "").get("-", 2, 3).byClient(2, "")
	_, got, err := new(Result).validateAndSplit(h.ops)
	if err != nil || got.allClients || !cmp.Equal(got.clients, map[int]bool{1: true}) {
		t.Errorf("in order: %+v, %v; want client 1", got, err)
	}
	slices.Reverse(h.ops)
	if _, got, err = new(Result).validateAndSplit(h.ops); err != nil || !got.allClients {
		t.Errorf("in reverse: %+v, %v; want all clients", got, err)
	}
}

func TestSplitByKeyKeepsOperationsThatMayHaveTakenEffect(t *testing.T) {
	h := newTestHistory().append("a", 0, 1).rejectedCAS("x", 0, 1).onKeyNamed("a").put("b", 2, 3).asUnknown().
		get("a", 4, 5).asUnknown().put("c", 6, 7).asFailed().get("-", 8, 9).onKeyNamed("a").get("a", 8, 9)
	var got []string
	for _, k := range splitByKey(h.ops) {
		got = append(got, fmt.Sprintf("%s: %v, %d failed, %d writes, appends %t, blind cas %t", k.key, opIDs(k.ops),
			len(k.failedOps), k.numWrites, k.hasAppends, k.hasCASWithoutResult))
	}
	want := []string{
		"a: [2 6], 0 failed, 0 writes, appends false, blind cas true",
		"k7: [1 3 7], 1 failed, 2 writes, appends true, blind cas false",
	}
	if !slices.Equal(got, want) {
		t.Errorf("keys are %q, want %q", got, want)
	}
}

func TestOperationsSortByCallThenReturnThenID(t *testing.T) {
	ops := splitByKey(newTestHistory().get("-", 1, 2).get("-", 0, 5).get("-", 0, 5).get("-", 0, 3).ops)[0].ops
	slices.Reverse(ops)
	sortOps(ops)
	if got, want := opIDs(ops), []int64{4, 2, 3, 1}; !slices.Equal(got, want) {
		t.Errorf("order is %v, want %v", got, want)
	}
}

// The combined result has the worst verdict of any key, and keeps the clearest conflicts.
func TestOverallResultHasTheWorstVerdictOfAnyKey(t *testing.T) {
	b := resultBuilder{res: Result{Verdict: OK, Engine: "blocks"}, maxConflicts: 3}
	b.add("ok", &keyResult{
		verdict: OK, withoutSearch: true, busyTime: 1, prunedWrites: 2, boundedWrites: 3, numSegments: 4,
		longestSegmentOps: 5,
	})
	want := Result{
		Verdict: OK, Engine: "blocks", Keys: 1, CPU: 1, Counts: Counts{Pruned: 2, Bounded: 3, Pieces: 4, Longest: 5},
	}
	compare := func(step string) {
		t.Helper()
		if diff := cmp.Diff(want, b.result()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", step, diff)
		}
	}
	compare("one linearizable key")

	b.add("u2", &keyResult{
		verdict: Unknown, undecidedReason: "slow", busyTime: 1, numSegments: 1, longestSegmentOps: 2,
	})
	want.Verdict = Unknown
	want.Keys = 2
	want.CPU = 2
	want.Counts.Pieces = 5
	want.Why = "1 of 2 keys undecided; key u2: slow"
	compare("an undecided key")

	b.add("u1", &keyResult{verdict: Unknown, undecidedReason: "large"})
	b.add("u3", &keyResult{verdict: Unknown, undecidedReason: "slow"})
	want.Keys = 4
	want.Why = "3 of 4 keys undecided; key u1: large"
	compare("more undecided keys")

	conflicts := []Conflict{
		{Key: "c", Label: labelLostWrite, At: 5, More: 2},
		{Key: "a", Label: labelLostWrite, At: 6},
		{Key: "d", Label: labelLostWrite, At: 6},
		{Key: "b", Label: labelStale, At: 1},
	}
	for _, i := range []int{3, 1, 2, 0} {
		b.add(conflicts[i].Key, &keyResult{verdict: Illegal, conflict: conflicts[i]})
	}
	want.Verdict = Illegal
	want.Keys = 8
	want.Why = "3 of 8 keys undecided; key u1: large"
	want.Illegal = 4
	want.Found = 6
	want.Conflicts = conflicts[:3]
	compare("illegal keys")
}

func TestChecksGiveNoResultAfterTheContextHasEnded(t *testing.T) {
	ctx := canceledCheckContext(t)
	h := newTestHistory().put("a", 0, 1).get("-", 2, 3).inFinalPhase()
	mode := func(*history.Op) string { return "all" }
	for name, run := range map[string]func() (any, error){
		"Check":             func() (any, error) { return Check(ctx, h.ops, Options{}) },
		"DurabilityContext": func() (any, error) { return DurabilityContext(ctx, h.ops) },
		"LevelsContext":     func() (any, error) { return LevelsContext(ctx, h.ops, mode) },
		"Survey.Check":      func() (any, error) { return newKeyValueWithOps(t, h).Check(ctx, Options{}) },
		"Survey.Levels":     func() (any, error) { return newKeyValueWithOps(t, h).Levels(ctx, mode) },
		"Survey.Check with an initial value": func() (any, error) {
			return newKeyValueWithOps(t, startingFrom("s")).Check(ctx, Options{})
		},
	} {
		if res, err := run(); !errors.Is(err, context.Canceled) {
			t.Errorf("%s = %+v, %v; want the context's error", name, res, err)
		}
	}
}

// twoSegments returns a history with repeated values that is cut into segments of minSegmentOps and 2 operations. Its
// last two puts write "a".
func twoSegments() *testHistory {
	return sequentialPuts(minSegmentOps).put("a", 100, 101).put("a", 102, 103)
}

func TestKeyResultReportsHowTheKeyWasDecided(t *testing.T) {
	h := newTestHistory
	withUnknownWrites := func() *testHistory {
		return h().put("u", 0, 1).asUnknown().put("v", 0, 1).asUnknown().put("w", 0, 1).asUnknown().get("u", 2, 3)
	}
	for _, tt := range []struct {
		name string
		hist *testHistory
		want keyResult
		core int // the number of operations in the counterexample
	}{
		{"unique values", withUnknownWrites(), keyResult{
			verdict: OK, withoutSearch: true, uniqueValues: true, prunedWrites: 2, boundedWrites: 1, numSegments: 1,
			longestSegmentOps: 4,
		}, 0},
		{
			"a rule explains the violation", withUnknownWrites().get("-", 4, 5),
			keyResult{verdict: Illegal, withoutSearch: true, prunedWrites: 2, boundedWrites: 1},
			3,
		},
		{
			"no rule explains a violation among unique values", unexplainedViolation(),
			keyResult{verdict: Illegal, withoutSearch: true, boundedWrites: 1, numSegments: 1, longestSegmentOps: 4},
			4,
		},
		{
			"repeated values", twoSegments(),
			keyResult{verdict: OK, withoutSearch: true, numSegments: 2, longestSegmentOps: minSegmentOps},
			0,
		},
		{
			"violation in the second segment", twoSegments().cas("a", "b", "a", 200, 203).cas("a", "b", "a", 201, 204),
			keyResult{verdict: Illegal, withoutSearch: true, numSegments: 2, longestSegmentOps: minSegmentOps},
			4,
		},
		{
			"only the first segment needs a search", h().append("", 0, 1).paddedTo(minSegmentOps + 1),
			keyResult{verdict: OK, numSegments: 2, longestSegmentOps: minSegmentOps},
			0,
		},
		{
			"empty elements need a search", h().append("", 0, 1).append("a", 2, 3).get("a", 4, 5),
			keyResult{verdict: OK, numSegments: 1, longestSegmentOps: 3},
			0,
		},
	} {
		runWithFrozenClock(t, tt.name, func(t *testing.T) {
			got := checkKeyByTimes(&splitByKey(tt.hist.ops)[0], defaultBudget(t))
			if len(got.conflict.Core) != tt.core {
				t.Errorf("%d operations in the counterexample, want %d: %s", len(got.conflict.Core), tt.core,
					got.conflict.Text)
			}
			got.conflict = Conflict{}
			if diff := cmp.Diff(tt.want, got, cmp.AllowUnexported(keyResult{})); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// unexplainedViolation returns a history with unique values that no rule of a conflictFinder explains. The read proves
// that both swaps took effect, which leaves no place for the append.
func unexplainedViolation() *testHistory {
	return newTestHistory().cas("-", "a", "-", 0, 9).cas("a", "b", "a", 9, 10).asUnknown().append("x", 25, 35).
		get("b", 51, 52)
}

func TestKeyIsUndecidedIfTheDeadlineHasPassed(t *testing.T) {
	// the empty append rules out every algorithm except porcupine's search
	h := newTestHistory().append("", 0, 1).put("a", 1, 2)
	for i := range int64(2 * minSegmentOps) {
		h.put("a", 10+2*i, 11+2*i)
	}
	got := checkKeyByTimes(keyInCallOrder(h), expiredBudget(t))
	const want = "time budget exceeded at 48 operations, up to 2 concurrent"
	if got.verdict != Unknown || got.undecidedReason != want || got.numSegments != 1 {
		t.Errorf("%s after %d segments: %s; want unknown after the first: %s", got.verdict, got.numSegments,
			got.undecidedReason, want)
	}
}

// The minimized counterexample keeps the write of every value that is read. The block engine's counterexample, which is
// reported after the deadline, starts at the operation that returned first.
func TestViolationIsNotMinimizedAfterTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestHistory().put("r", -4, 20).cas("r", "s", "r", -2, 20).cas("s", "a", "s", 0, 9).
			cas("a", "b", "a", 9, 10).asUnknown().append("x", 25, 35).get("b", 51, 52)
		shrunk := checkKeyByTimes(keyInCallOrder(h), defaultBudget(t))
		if got, want := conflictHeading(shrunk.conflict), "not linearizable [1 2 3 4 5 6] at 52"; got != want {
			t.Errorf("with time: %s, want %s", got, want)
		}
		unshrunk := checkKeyByTimes(keyInCallOrder(h), expiredBudget(t))
		if got, want := conflictHeading(unshrunk.conflict), "not linearizable [3 4 5 6] at 52"; got != want {
			t.Errorf("without time: %s, want %s", got, want)
		}
	})
}

// Two operations also overlap if one is called at the timestamp at which the other returns.
func TestMaxConcurrencyCountsOverlappingOperations(t *testing.T) {
	h := newTestHistory
	for want, hist := range []*testHistory{
		h().get("-", 0, 1).asUnknown(),
		h().put("a", 0, 1).put("b", 2, 3),
		h().put("a", 0, 2).put("b", 2, 3).put("c", 4, 5),
		h().put("a", 0, 1).asUnknown().put("b", 2, 5).put("c", 3, 4).put("d", 6, 7),
	} {
		if got := maxConcurrency(keyInCallOrder(hist).ops); got != want {
			t.Errorf("maxConcurrency = %d, want %d\n%s", got, want, formatHistory(hist.ops))
		}
	}
}

func TestHistoryValidationKeepsLargeClientIDsInAMapInsteadOfASlice(t *testing.T) {
	r := newFastValidator(nil)
	r.accept(&history.Op{ID: 1, Client: 2})
	r.accept(&history.Op{ID: 2, Client: minSparseClient})
	if len(r.lastOps) != 3 || len(r.sparseLastOps) != 1 {
		t.Errorf("%d clients in the slice and %d in the map, want 3 and 1", len(r.lastOps), len(r.sparseLastOps))
	}
}

func TestSplitByKeyAllocatesNoSpareCapacity(t *testing.T) {
	for _, k := range splitByKey(sequentialPuts(4).onKeyNamed("other").ops) {
		if cap(k.ops) != len(k.ops) {
			t.Errorf("key %s has capacity for %d operations, want %d", k.key, cap(k.ops), len(k.ops))
		}
	}
}

// A slowContext takes a second for each call of Err, so that time passes during a check with a frozen clock.
type slowContext struct{ context.Context }

func (c slowContext) Err() error {
	time.Sleep(time.Second)
	return c.Context.Err()
}

// keyOrderRecorder is a [Names] that records the order in which it first sees each key. It sleeps a second for each new
// key.
type keyOrderRecorder struct{ keys []string }

func (n *keyOrderRecorder) Name(o *Operation) string {
	if !slices.Contains(n.keys, o.Key) {
		n.keys = append(n.keys, o.Key)
		time.Sleep(time.Second)
	}
	return "operation"
}

// The result's CPU time must be the sum of the times that the keys took.
func TestKeysWithTheFewestOperationsAreCheckedFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestHistory().get("-", 0, 1).get("z", 2, 3).get("z", 0, 1).onKeyNamed("small")
		names := &keyOrderRecorder{}
		res := mustCheck(t, h.ops, Options{Workers: 1, Names: names})
		if !slices.Equal(names.keys, []string{"small", "k7"}) || res.CPU != 2*time.Second {
			t.Errorf("checked %q in %s, want the small key first, and 2s", names.keys, res.CPU)
		}
	})
}

func TestLinearizableKeyUsesNoneOfTheTimeForExplainingViolations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newCheckBudget(slowContext{t.Context()}, Options{Budget: time.Hour, Explain: time.Minute})
		got := checkKeyByTimes(keyInCallOrder(twoSegments()), l)
		if left := time.Duration(l.explainTimeLeft.Load()); got.verdict != OK || left != time.Minute {
			t.Errorf("%s with %s left for explanations, want ok and a minute", got.verdict, left)
		}
	})
}

// Each stale read contradicts another pair of versions, and there are more of them than the block engine keeps.
func TestEveryStaleReadInALongHistoryIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const stale = maxCollisions + 3
		h := newTestHistory()
		for i := range int64(stale) {
			old := fmt.Sprint("old", i)
			h.put(old, 10*i+2, 10*i+3).put(fmt.Sprint("new", i), 10*i+4, 10*i+5).get(old, 10*i+6, 10*i+7)
		}
		k := keyInCallOrder(h)
		// a harmless read, repeated to make the key long
		padding := op{Op: &history.Op{Key: k.key, Kind: history.Get, Outcome: history.OK}}
		k.ops = append(slices.Repeat([]op{padding}, maxFullExplainOps+1-len(k.ops)), k.ops...)
		got := checkKeyByTimes(k, defaultBudget(t))
		if c := got.conflict; c.More != stale-1 || len(c.Core) != 3 {
			t.Errorf("%s and %d more, want three operations and %d more", conflictHeading(c), c.More, stale-1)
		}
		if got.verdict != Illegal || got.longestSegmentOps != len(k.ops) {
			t.Errorf("%s with a segment of %d operations, want the whole key to be illegal", got.verdict,
				got.longestSegmentOps)
		}
	})
}
