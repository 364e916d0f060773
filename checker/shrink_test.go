package checker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/history"
)

func opIDs(ops []op) (ids []int64) {
	for i := range ops {
		ids = append(ids, ops[i].ID)
	}
	return ids
}

// Removing a write must remove the operations that depend on it, and no others.
func TestRemovingAWriteAlsoRemovesTheOperationsThatDependOnIt(t *testing.T) {
	for _, tt := range []struct {
		name     string
		hist     *testHistory
		from, to int
		left     []int64
	}{
		{"a read", newTestHistory().put("a", 0, 1).get("a", 2, 3).get("a", 4, 5), 1, 2, []int64{1, 3}},
		{"write and its reader", newTestHistory().put("a", 0, 1).get("a", 2, 3).put("b", 4, 5).get("b", 6, 7), 0, 1, []int64{3, 4}},
		{"all operations", newTestHistory().put("a", 0, 1).get("a", 2, 3), 0, 2, nil},
		{"no operations", newTestHistory().put("a", 0, 1).get("a", 2, 3), 1, 1, []int64{1, 2}},
		{"write, the cas that replaced it, and the reader of the cas", newTestHistory().put("a", 0, 1).cas("a", "b", "a", 2, 3).get("b", 4, 5).put("c", 6, 7), 0, 1, []int64{4}},
		{"write and a cas with unknown outcome that expects it", newTestHistory().put("a", 0, 1).cas("a", "b", "a", 2, 3).asUnknown().put("c", 6, 7), 0, 1, []int64{3}},
		{"write and a rejected cas that expected it", newTestHistory().put("a", 0, 1).put("c", 2, 3).cas("a", "b", "c", 4, 5).get("c", 6, 7), 0, 1, []int64{2, 4}},
		{"append and its reader", newTestHistory().put("v1", 0, 1).append("+a2", 2, 3).get("v1+a2", 4, 5).get("v1", 2, 3), 1, 2, []int64{1, 4}},
		{"put and the reader of an append on top of it", newTestHistory().put("v1", 0, 1).append("+a2", 2, 3).get("v1+a2", 4, 5), 0, 1, []int64{2}},
		{"one of two writes of a value, and its reader", newTestHistory().put("a", 0, 1).put("a", 2, 3).get("a", 4, 5), 0, 1, []int64{2}},
		{"one of two writes of a value, and another write with its reader", newTestHistory().put("a", 0, 1).put("a", 2, 3).put("b", 4, 5).get("b", 6, 7), 1, 3, []int64{1}},
		{"delete without a tombstone is kept", newTestHistory().put("a", 0, 1).add(history.Delete, 2, 3, noValue).get("-", 4, 5), 1, 2, []int64{1, 2, 3}},
		{"writes are kept if a value is empty", newTestHistory().put("", 0, 1).put("a", 2, 3).get("a", 4, 5), 1, 2, []int64{1, 2, 3}},
		{"reader of a removed cas value is removed despite a second writer", newTestHistory().put("a", 0, 1).cas("a", "b", "a", 2, 3).put("b", 4, 5).get("b", 6, 7), 0, 1, []int64{3}},
		{"rejected cas without a result is removed with any write", newTestHistory().put("a", 0, 1).put("b", 2, 3).rejectedCAS("q", 4, 5).get("b", 6, 7), 0, 1, []int64{2, 4}},
		{"rejected cas without a result is kept if no write is removed", newTestHistory().put("a", 0, 1).get("a", 2, 3).rejectedCAS("q", 4, 5), 1, 2, []int64{1, 3}},
	} {
		k := splitByKey(tt.hist.ops)[0]
		if got := opIDs(removeWithDependents(k.ops, tt.from, tt.to, newValueIndex(k.ops))); !slices.Equal(got,
			tt.left) {
			t.Errorf("%s: %v are left, want %v", tt.name, got, tt.left)
		}
	}
}

// This test runs minimize with fake predicates that require specific operation IDs.
func TestShrinkingKeepsOnlyTheOperationsNeededForTheViolation(t *testing.T) {
	all := func(ids ...int64) func([]int64) bool {
		return func(have []int64) bool {
			return !slices.ContainsFunc(ids, func(id int64) bool { return !slices.Contains(have, id) })
		}
	}
	for _, tt := range []struct {
		name    string
		n       int64
		illegal func(have []int64) bool
		want    []int64
	}{
		{"only the first operation is required", 40, all(1), []int64{1}},
		{"the last", 40, all(40), []int64{40}},
		{"three distant operations are required", 41, all(3, 20, 41), []int64{3, 20, 41}},
		{"all", 7, all(1, 2, 3, 4, 5, 6, 7), []int64{1, 2, 3, 4, 5, 6, 7}},
		{"operations can be removed only from the end", 20, func(have []int64) bool {
			return len(have) > 0 && have[0] == 1 && have[len(have)-1] == int64(len(have))
		}, []int64{1}},
		{"single operation", 1, all(1), []int64{1}},
	} {
		h := newTestHistory()
		for i := range tt.n {
			h.get("-", tt.n-i, tt.n+10) // call times descend as the IDs ascend
		}
		ops, asked := splitByKey(h.ops)[0].ops, 0
		got := minimizeOps(ops, newValueIndex(ops), func(rest []op) bool {
			asked++
			return tt.illegal(opIDs(rest))
		}, func() bool { return false })
		want := slices.Clone(tt.want)
		slices.Reverse(want) // minimize sorts its result by call time
		if !slices.Equal(opIDs(got), want) {
			t.Errorf("%s: %v are left, want %v", tt.name, opIDs(got), want)
		}
		if asked > 200 {
			t.Errorf("%s: %d questions for %d operations", tt.name, asked, tt.n)
		}
	}
}

// Two operations wrote the value that a stale read found. The writer that the conflict does not name must be dropped,
// whether it is the first or the second.
func TestShrinkingDropsRedundantWritesOfTheSameValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ops := splitByKey(newTestHistory().put("a", 0, 1).put("a", 2, 3).put("b", 4, 5).get("a", 6, 7).ops)[0].ops
		for _, named := range []int64{1, 2} {
			got := opIDs(dropRedundantWriters(slices.Clone(ops), []int64{named, 4},
				newCheckBudget(t.Context(), Options{Budget: time.Minute, Memory: 1 << 40})))
			if want := []int64{named, 3, 4}; !slices.Equal(got, want) {
				t.Errorf("of a core that names %d are left %v, want %v", named, got, want)
			}
		}
	})
}

// A write that is in flight at the end of the prefix gets an unknown outcome, and a read in flight is dropped. The
// times in this test are in ms.
func TestTruncatingAHistoryDropsPendingReadsAndMarksPendingWritesUnknown(t *testing.T) {
	ops := splitByKey(newTestHistory().put("a", 0, 5).get("a", 1, 9).put("b", 2, 9).cas("a", "c", "a", 3, 9).cas("x", "d", "a", 4, 9).
		put("e", 4, 6).asUnknown().put("f", 9, 12).get("a", 4, 5).append("g", 5, 9).cas("a", "h", "a", 5,
		7).asUnknown().ops)[0].ops
	for _, tt := range []struct {
		at   int64
		want map[int64]history.Outcome
	}{
		{-1, nil},
		{4, map[int64]history.Outcome{1: history.Unknown, 3: history.Unknown, 4: history.Unknown, 6: history.Unknown}},
		{5, map[int64]history.Outcome{1: history.OK, 3: history.Unknown, 4: history.Unknown, 6: history.Unknown, 8: history.OK, 9: history.Unknown, 10: history.Unknown}},
		{8, map[int64]history.Outcome{1: history.OK, 3: history.Unknown, 4: history.Unknown, 6: history.Unknown, 8: history.OK, 9: history.Unknown, 10: history.Unknown}},
		{9, map[int64]history.Outcome{1: history.OK, 2: history.OK, 3: history.OK, 4: history.OK, 5: history.OK, 6: history.Unknown, 7: history.Unknown, 8: history.OK, 9: history.OK, 10: history.Unknown}},
	} {
		got := historyPrefixAt(ops, tt.at*1e6)
		if len(got) != len(tt.want) {
			t.Errorf("at %d ms: %v are known, want %v", tt.at, opIDs(got), tt.want)
		}
		for i := range got {
			o := &got[i]
			if want, there := tt.want[o.ID]; !there || o.Outcome != want {
				t.Errorf("at %d ms: operation %d is %v, want %v", tt.at, o.ID, o.Outcome, want)
			}
			if open := o.Outcome == history.Unknown; open && (o.Result != nil || o.Swapped || o.ret != timeNever) {
				t.Errorf("at %d ms: operation %d is open and has %s, swapped %t, until %d", tt.at, o.ID,
					quoteValue(o.Result), o.Swapped, o.ret)
			}
		}
	}
}

func TestShortestNonLinearizablePrefixEndsAtTheFirstViolation(t *testing.T) {
	ops := splitByKey(newTestHistory().put("a", 0, 1).put("b", 2, 3).get("b", 4, 5).get("a", 6, 7).get("b", 8, 9).put("u", 8, 9).asUnknown().ops)[0].ops
	from := func(n int64) func([]op) bool {
		return func(some []op) bool { return slices.Contains(opIDs(some), n) }
	}
	for _, tt := range []struct {
		name    string
		illegal func([]op) bool
		want    []int64
		at      int64
	}{
		{"illegal from the first return", func([]op) bool { return true }, []int64{1}, 1},
		{"illegal from the fourth operation", from(4), []int64{1, 2, 3, 4}, 7},
		{"illegal only at the last return", from(5), []int64{1, 2, 3, 4, 5, 6}, 9},
		{"no prefix is proven illegal", func([]op) bool { return false }, []int64{1, 2, 3, 4, 5, 6}, 9},
	} {
		if got, at := shortestIllegalPrefix(ops, tt.illegal); !slices.Equal(opIDs(got), tt.want) || at != tt.at*1e6 {
			t.Errorf("%s: %v until %d ns, want %v until %d ms", tt.name, opIDs(got), at, tt.want, tt.at)
		}
	}
}

// Even with no time for explanations, Check must return a verdict, with the operations of an unshrunk counterexample.
func TestCheckReturnsAVerdictEvenIfTheExplanationTimesOut(t *testing.T) {
	h, list := newTestHistory(), ""
	for i := range int64(400) {
		v := fmt.Sprintf("+%d", i)
		h.append(v, 10*i, 10*i+5)
		list += v
	}
	h.get(strings.Replace(list, "+5+6+", "+6+5+", 1), 5000, 5001)
	for _, opt := range []Options{{Explain: 1}, {Budget: 1}} {
		res := mustCheck(t, h.ops, opt)
		if res.Verdict != Illegal || len(res.Conflicts) != 1 || len(res.Conflicts[0].Ops) == 0 ||
			!strings.Contains(res.Conflicts[0].Text, "client ") {
			t.Errorf("%+v: %s (%s) %+v", opt, res.Verdict, res.Why, res.Conflicts)
		}
	}
}

func TestOperationIsPrintedWithItsWrittenExpectedAndReturnedValues(t *testing.T) {
	for _, tt := range []struct {
		hist *testHistory
		want string
	}{
		{newTestHistory().put("a", 0, 1), ` "a"`},
		{newTestHistory().get("a", 0, 1), ` found "a"`},
		{newTestHistory().get("-", 0, 1), " found " + quoteValue(nil)},
		{newTestHistory().get("a", 0, 1).asUnknown(), ""},
		{newTestHistory().cas("a", "b", "a", 0, 1), ` "a"→"b" found "a"`},
		{newTestHistory().cas("a", "b", "c", 0, 1), ` "a"→"b" found "c", not swapped`},
		{newTestHistory().cas("a", "b", "c", 0, 1).asUnknown(), ` "a"→"b"`},
		{newTestHistory().add(history.Delete, 0, 1, noValue), ""},
	} {
		o := op{&tt.hist.ops[0], timeNever}
		name := messageFormatter{}.opName(&o)
		if got := (messageFormatter{}).describeOp(&o); got != name+tt.want {
			t.Errorf("told: %q, want %q", got, name+tt.want)
		}
	}
}

// A violation that only a search can prove must be reported with few operations. If many remain, the text only names
// the read that found an impossible value.
func TestShrunkCounterexampleMessageListsFewOperations(t *testing.T) {
	few := newTestHistory().put("a", 0, 1).put("a", 2, 3).put("b", 4, 5).put("b", 6, 7)
	for i := range int64(20) {
		few.get("b", 10+2*i, 11+2*i)
	}
	few.get("a", 60, 61)
	many := newTestHistory() // 4 concurrent puts of "a" cannot explain 5 reads of "a" that each follow a put of "b"
	for range 4 {
		many.put("a", 0, 100)
	}
	for i := range int64(5) {
		many.put("b", 1+8*i, 2+8*i).get("a", 3+8*i, 4+8*i)
	}
	for _, tt := range []struct {
		name        string
		hist        *testHistory
		ops, listed int
	}{{"few", few, 4, 4}, {"many", many, 13, 0}} {
		runWithFrozenClock(t, tt.name, func(t *testing.T) {
			k := keyInCallOrder(tt.hist)
			got, done := shrinkCounterexample(k, segment{ops: k.ops}, defaultBudget(t))
			if !done || len(got.Ops) != tt.ops {
				t.Errorf("operations %v, done %t; want %d operations", got.Ops, done, tt.ops)
			}
			_, list, diagnosed := strings.Cut(got.Text, `found "a", but the only possible value was "b"`)
			if !diagnosed || strings.Count(list, "client ") != tt.listed {
				t.Errorf("want a diagnosis and %d listed operations: %s", tt.listed, got.Text)
			}
		})
	}
}

// A counterexample starts from the key's initial value, unless a delete may have removed that value or the segment has
// its own start state.
func TestCounterexampleReportsTheInitialState(t *testing.T) {
	for _, tt := range []struct {
		name          string
		hist          *testHistory
		segment, want string // the state at the start of the segment, and the state to report
	}{
		{"no initial value", newTestHistory().put("a", 0, 1).byClient(0, ""), "-", "-"},
		{"initial value", startingFrom("s"), "-", "s"},
		{"later segment", startingFrom("s"), "a", "a"},
		{"delete", startingFrom("s").deleteToAbsent(0, 1), "-", "-"},
	} {
		got := keyInCallOrder(tt.hist).initialState(parseOptionalValue(tt.segment))
		if !equalValues(got, parseOptionalValue(tt.want)) {
			t.Errorf("%s: %s, want %s", tt.name, quoteValue(got), tt.want)
		}
	}
}

func TestCounterexampleThatWasNotShrunkListsItsOperationsAsRecorded(t *testing.T) {
	h := newTestHistory().cas("-", "a", "-", 0, 5).get("-", 2, 3).put("u", 4, 9).asUnknown()
	k := keyInCallOrder(h)
	relaxed := slices.Clone(k.ops)
	relaxed[0].Op = new(h.ops[0])
	relaxToPut(relaxed[0].Op)
	c := defaultBudget(t).unshrunkConflict(k, blockResult{counterexample: relaxed})
	want := "not linearizable [1 2 3] at 5: k7: starting from absent, no order of these operations explains " +
		`their results: cas#1 absent→"a" found absent; get#2 found absent; put#3 "u"`
	if got := conflictHeading(c) + ": " + h.withTinyNames(c.Text); got != want {
		t.Errorf("%s\nwant %s", got, want)
	}
}

// slowNames is a [Names] that sleeps for a second on each call.
type slowNames struct{}

func (slowNames) Name(*Operation) string {
	time.Sleep(time.Second)
	return "operation"
}

func TestShrinkingCountsTowardTheTimeLimitForExplainingViolations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := keyInCallOrder(newTestHistory().append("a", 0, 1).get("-", 2, 3))
		l := newCheckBudget(t.Context(), Options{Names: slowNames{}, Explain: time.Minute}.withDefaults())
		_, done := shrinkCounterexample(k, segment{ops: k.ops}, l)
		// slowNames takes 2 s for the two operations, which exceeds the limit of 1 s for one counterexample.
		if left := time.Duration(l.explainTimeLeft.Load()); left != 58*time.Second || done {
			t.Errorf("%s left, done = %t; want 58s, and not done", left, done)
		}
	})
}

func TestCounterexampleIsNotShrunkAfterTheDeadline(t *testing.T) {
	k := keyInCallOrder(newTestHistory().append("a", 0, 1).get("-", 2, 3).get("a", 4, 5))
	c, done := shrinkCounterexample(k, segment{ops: k.ops}, expiredBudget(t))
	if got, want := conflictHeading(c), "not linearizable [1 2 3] at 5"; got != want || done {
		t.Errorf("%s, done = %t; want %s, and not done", got, done, want)
	}
}

// The dependent operations come before the write in call order.
func TestRemovingAWriteAlsoRemovesOperationsThatDependOnItIndirectly(t *testing.T) {
	ops := keyInCallOrder(newTestHistory().get("b", 0, 9).cas("a", "b", "a", 1, 9).put("a", 2, 3).put("c", 4, 5)).ops
	if got := opIDs(removeWithDependents(ops, 2, 3, newValueIndex(ops))); !slices.Equal(got, []int64{4}) {
		t.Errorf("%v are left, want only the unrelated put", got)
	}
}

func TestHistoryIsTruncatedByReturnTimeNotByCallTime(t *testing.T) {
	ops := keyInCallOrder(newTestHistory().get("-", 0, 9).get("-", 1, 2)).ops
	if got, at := shortestIllegalPrefix(ops, func([]op) bool { return true }); at != 2e6 || len(got) != 1 {
		t.Errorf("%v until %d ns, want the second read until 2 ms", opIDs(got), at)
	}
}

// The read bounds the return time of the put, but lies outside the prefix, so the put must become unbounded again.
func TestTruncatedHistoryForgetsThatALaterReadConfirmedAWrite(t *testing.T) {
	ops := finderWithVersions(newTestHistory().put("a", 0, 1).asUnknown().get("a", 5, 6)).ops
	if got := historyPrefixAt(ops, 3e6); len(got) != 1 || got[0].ret != timeNever {
		t.Errorf("%+v, want only the put, without a bound", got)
	}
}
