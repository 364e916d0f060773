package checker

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

// bySameClient gives the last operation to the client of the operation before it.
func (h *testHistory) bySameClient() *testHistory {
	return h.byClient(h.ops[len(h.ops)-2].Client, "")
}

// withRepeatedValue adds two puts of "z", so that the values are not unique. They run from 10 to 13 ms.
func (h *testHistory) withRepeatedValue() *testHistory { return h.put("z", 10, 11).put("z", 12, 13) }

// paddedTo adds puts of unique values, starting at 20 ms, until the history has n operations.
func (h *testHistory) paddedTo(n int64) *testHistory {
	for i := int64(len(h.ops)); i < n; i++ {
		h.put(fmt.Sprint("p", i), 20+2*i, 21+2*i)
	}
	return h
}

// A tick outside the clock's range is returned unchanged.
func TestTieBreakingTimestampsAreConvertedBackToRecordedTimes(t *testing.T) {
	c := &fineClock{times: []int64{50, 70}, ticksPerTimestamp: 3}
	for tick, want := range map[int64]int64{-1: -1, 0: 50, 2: 50, 3: 70, 5: 70, 6: 6} {
		if got := c.historyTime(tick); got != want {
			t.Errorf("tick %d is time %d, want %d", tick, got, want)
		}
	}
}

// They are returned only if their order can affect the verdict.
func TestOperationCalledAtTheInstantItsPredecessorReturnsIsDetected(t *testing.T) {
	h := newTestHistory
	put := func() *testHistory { return h().put("a", 0, 5) }
	for _, tt := range []struct {
		name string
		hist *testHistory
		want string // each run's time in ms, and the indexes of its operations
	}{
		{"read of another value", put().get("-", 5, 6).bySameClient(), "5:[0 1] "},
		{"read of the written value", put().get("a", 5, 6).bySameClient(), ""},
		{"pause", put().get("-", 6, 7).bySameClient(), ""},
		{"another client", put().get("-", 5, 6), ""},
		{"swap of the written value", put().cas("a", "b", "a", 5, 6).bySameClient(), "5:[0 1] "},
		{"rejection without a result", h().get("-", 0, 5).rejectedCAS("x", 5, 6).bySameClient(), "5:[0 1] "},
		{"read after such a rejection", h().rejectedCAS("x", 0, 5).get("-", 5, 6).bySameClient(), "5:[0 1] "},
		{"read of the appended element", h().append("a", 0, 5).get("a", 5, 6).bySameClient(), "5:[0 1] "},
		{"unknown outcome ends a run", put().asUnknown().get("-", 5, 6).bySameClient(), ""},
		{"three at one time", put().put("b", 5, 5).bySameClient().get("b", 5, 6).bySameClient(), "5:[0 1 2] "},
		{"three at two times", put().put("b", 5, 6).bySameClient().get("b", 6, 7).bySameClient(), "5:[0 1] 6:[1 2] "},
		{
			"listed in reverse",
			h().get("-", 5, 6).put("b", 5, 5).bySameClient().put("a", 0, 5).bySameClient(), "5:[2 1 0] ",
		},
		{"unknown outcome is listed first", h().put("a", 5, 5).asUnknown().get("-", 5, 5).bySameClient(), "5:[1 0] "},
		{
			"three clients",
			put().put("b", 0, 5).put("c", 0, 3).get("-", 3, 4).bySameClient().get("-", 5, 6).byClient(2, "").
				get("-", 5, 6).byClient(1, ""),
			"3:[2 3] 5:[0 5] 5:[1 4] ",
		},
	} {
		got := ""
		for _, r := range findBackToBackRuns(&splitByKey(tt.hist.ops)[0], backToBackClients{allClients: true}) {
			got += fmt.Sprintf("%d:%v ", r.timestamp/1e6, r.ops)
		}
		if got != tt.want {
			t.Errorf("%s: runs %q, want %q", tt.name, got, tt.want)
		}
	}
}

// All other operations with the same timestamp must stay concurrent.
func TestTiesBetweenAClientsTimestampsAreBrokenInProgramOrder(t *testing.T) {
	h := newTestHistory().put("a", 0, 5).put("b", 5, 5).put("c", 5, 9).put("u", 5, 5).asUnknown().
		put("f", 7, 9).asFailed()
	fine, clock := convertToFineClock(keyInCallOrder(h), []backToBackRun{{5e6, []int32{0, 1, 3}}})
	// The finer clock divides each of the timestamps 0, 5, 7 and 9 ms into three ticks.
	got := map[int64][3]int64{}
	for _, o := range fine.ops {
		got[o.ID] = [3]int64{o.Call, o.Return, o.ret}
	}
	for _, o := range fine.failedOps {
		got[o.ID] = [3]int64{o.Call, o.Return}
	}
	want := map[int64][3]int64{1: {0, 3, 3}, 2: {4, 4, 4}, 3: {5, 11, 11}, 4: {3, 5, timeNever}, 5: {6, 11}}
	if !cmp.Equal(got, want) || !slices.Equal(clock.times, []int64{0, 5e6, 7e6, 9e6}) {
		t.Errorf("calls, returns and bounds are %v on the times %v, want %v", got, clock.times, want)
	}
}

func TestClientOrderViolationsAreReportedWithTheRecordedTimes(t *testing.T) {
	h := newTestHistory
	// readEachOthersWrite returns a history of two clients, each of which writes a value and then immediately reads the
	// other client's value.
	readEachOthersWrite := func() *testHistory {
		return h().put("a", 1, 5).get("b", 5, 5).bySameClient().put("b", 1, 5).get("a", 5, 6).bySameClient()
	}
	// addCorrectClient adds a client whose two reads are consistent with a put of "a" from 1 to 5 ms.
	addCorrectClient := func(hist *testHistory) *testHistory { return hist.get("-", 1, 5).get("a", 5, 9).bySameClient() }
	missesOwnPut := func(hist *testHistory) *testHistory { return hist.put("a", 1, 5).get("-", 5, 6).bySameClient() }
	for _, tt := range []struct {
		name          string
		hist          *testHistory
		want          string // the heading of the conflict; "" if the history is linearizable
		withoutSearch bool
	}{
		{"one client", missesOwnPut(h()), "stale read [1 2] at 6, 2 missed 1", true},
		{"second client at a time", missesOwnPut(addCorrectClient(h())), "stale read [3 4] at 6, 4 missed 3", true},
		{
			"third client, after a run at an earlier time",
			missesOwnPut(addCorrectClient(addCorrectClient(h().get("-", -2, -1).get("-", -1, 0).bySameClient()))),
			"stale read [7 8] at 6, 8 missed 7", true,
		},
		{
			"value of a failed put", h().put("f", 0, 1).asFailed().put("a", 1, 5).get("f", 5, 6).bySameClient(),
			"aborted write observed [1 3] at 6", true,
		},
		{"two clients", readEachOthersWrite(), "not linearizable [1 3 2 4] at 6", true},
		{"two clients and repeated values", readEachOthersWrite().withRepeatedValue(), "not linearizable [1 3 2 4] at 6", false},
		{
			"long key with repeated values", readEachOthersWrite().withRepeatedValue().paddedTo(1002),
			"not linearizable [1 3 2 4] at 6", false,
		},
		{
			"long key with unique values",
			readEachOthersWrite().paddedTo(1002), "not linearizable [1 3 2 4] at 6", true,
		},
		{
			"three clients whose orders are compatible",
			h().put("a", 1, 5).get("a", 5, 6).bySameClient().get("-", 1, 5).get("-", 5, 6).bySameClient().
				put("b", 1, 5).put("c", 5, 9).bySameClient().withRepeatedValue(), "", false,
		},
	} {
		runWithFrozenClock(t, tt.name, func(t *testing.T) {
			got := checkKey(&splitByKey(tt.hist.ops)[0], defaultBudget(t), backToBackClients{allClients: true})
			if (got.verdict == OK) != (tt.want == "") || got.withoutSearch != tt.withoutSearch {
				t.Fatalf("%s, without search = %t: %s", got.verdict, got.withoutSearch, got.conflict.Text)
			}
			if tt.want == "" {
				return
			}
			if heading := conflictHeading(got.conflict); heading != tt.want {
				t.Errorf("%s, want %s", heading, tt.want)
			}
			if len(got.conflict.Core) != len(got.conflict.Ops) {
				t.Errorf("the counterexample has %d operations, want those of %s", len(got.conflict.Core), tt.want)
			}
			for _, o := range got.conflict.Core {
				if diff := cmp.Diff(tt.hist.ops[o.ID-1], o); diff != "" {
					t.Errorf("the counterexample changed an operation (-want +got):\n%s", diff)
				}
			}
		})
	}
}

func TestClientOrderCheckIsUndecidedAfterTheDeadline(t *testing.T) {
	// the empty append rules out every algorithm except porcupine's search
	h := newTestHistory().append("", 0, 5).get("-", 5, 6).bySameClient()
	got := checkKey(keyInCallOrder(h), expiredBudget(t), backToBackClients{allClients: true})
	if got.verdict != Unknown {
		t.Errorf("%s, want unknown", got.verdict)
	}
}

// The violation must disappear if the checked subset lacks the second of the client's two back-to-back operations.
func TestPerClientOrderViolationDisappearsWithoutTheClientsSecondOperation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestHistory
		for name, hist := range map[string]*testHistory{
			"unique values":   h().put("a", 0, 5).get("-", 5, 6).get("-", 5, 7),
			"appends":         h().append("a", 0, 5).get("-", 5, 6).get("-", 5, 7).append("b", 8, 9).get("ab", 9, 9),
			"repeated values": h().put("a", 0, 5).get("-", 5, 6).get("-", 5, 7).put("a", 8, 9),
			"blind cas":       h().put("a", 0, 5).rejectedCAS("a", 5, 6).get("-", 5, 7).rejectedCAS("x", 8, 9),
		} {
			all := keyInCallOrder(hist).ops
			runs := []backToBackRun{{5e6, []int32{0, 1}}}
			l := defaultBudget(t)
			if !l.violatesClientOrder(all, runs, segment{ops: all}) {
				t.Errorf("%s: no violation although a client missed its own write", name)
			}
			if l.violatesClientOrder(all, runs, segment{ops: slices.Delete(slices.Clone(all), 1, 2)}) {
				t.Errorf("%s: a violation without the client's second operation", name)
			}
		}
	})
}

func TestClientOrderViolationIsNotMinimizedAfterTheDeadline(t *testing.T) {
	h := newTestHistory().put("a", 0, 5).get("-", 5, 6).bySameClient().put("u", 7, 8).asUnknown()
	k := keyInCallOrder(h)
	c := expiredBudget(t).clientOrderConflict(k, []backToBackRun{{5e6, []int32{0, 1}}}, segment{ops: k.ops})
	if got, want := conflictHeading(c), "not linearizable [1 2 3] at 6"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	if !strings.HasPrefix(c.Text, "k7: some operations have equal timestamps") {
		t.Errorf("the text does not explain the conflict: %s", c.Text)
	}
}

// The deadline is 200 ms from now, or the end of the time budget if that is earlier.
func TestOptionalSearchIsLimitedTo200Milliseconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		for budget, want := range map[time.Duration]time.Duration{199 * ms: 199 * ms, 201 * ms: 200 * ms} {
			if got := time.Until(newCheckBudget(t.Context(), Options{Budget: budget}).shortDeadline()); got != want {
				t.Errorf("with a budget of %s: %s, want %s", budget, got, want)
			}
		}
	})
}

func TestClientOrderCheckAcceptsCorrectHistories(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestHistory
		runs := []backToBackRun{{5e6, []int32{1, 2}}}
		all := keyInCallOrder(h().put("a", 0, 5).get("-", 1, 5).get("-", 5, 6)).ops
		if defaultBudget(t).violatesClientOrder(all, runs, segment{ops: []op{all[0], all[2]}}) {
			t.Error("a violation without the client's first operation")
		}
		all = keyInCallOrder(h().put("a", 0, 1).put("b", 2, 5).rejectedCAS("a", 5, 6).get("b", 7, 8)).ops
		if defaultBudget(t).violatesClientOrder(all, runs, segment{ops: all}) {
			t.Error("a violation although the client's cas was rightly rejected")
		}
	})
}

// The time budget has expired, so a search could not decide.
func TestClientOrderCheckNeedsNoSearchIfValuesAreUnique(t *testing.T) {
	all := keyInCallOrder(newTestHistory().put("a", 0, 5).get("-", 5, 6)).ops
	if !expiredBudget(t).violatesClientOrder(all, []backToBackRun{{5e6, []int32{0, 1}}}, segment{ops: all}) {
		t.Error("no violation although a client missed its own write")
	}
}

// The deadline has passed, so the counterexample cannot be minimized.
func TestClientOrderViolationListsALimitedNumberOfOperations(t *testing.T) {
	h := newTestHistory().put("a", 0, 5).get("-", 5, 6).bySameClient().paddedTo(maxCounterexampleOps + 1)
	k := keyInCallOrder(h)
	c := expiredBudget(t).clientOrderConflict(k, []backToBackRun{{5e6, []int32{0, 1}}}, segment{ops: k.ops})
	if len(c.Ops) != maxCounterexampleOps {
		t.Errorf("%d operations, want %d", len(c.Ops), maxCounterexampleOps)
	}
}

func TestClientOrderVerdictsAgreeWithPorcupineInAnyInputOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(testSeed(t), 73))
		config := generatorConfig{ops: 8, clients: 3, keys: 1, maxDuration: 3, alphabet: []string{"a", "b", "c"}}
		for range 200 {
			ops, _ := generateHistory(rng, config, staleRead)
			// Interleave the clients differently. Each client's operations keep their order.
			slices.SortStableFunc(ops, func(a, b Operation) int { return b.Client - a.Client })
			if res := mustCheck(t, ops, Options{Workers: 1}); (res.Verdict == OK) != referenceCheck(ops) {
				t.Fatalf("Check = %s, but porcupine disagrees\n%s", res.Verdict, formatHistory(ops))
			}
		}
	})
}

// The block engine cannot check a cas that was rejected without a result, so the search must decide.
func TestClientOrderCheckDetectsAWronglyRejectedCAS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := keyInCallOrder(newTestHistory().rejectedCAS("-", 0, 5).put("a", 5, 6).get("a", 7, 8)).ops
		if !defaultBudget(t).violatesClientOrder(all, []backToBackRun{{5e6, []int32{0, 1}}}, segment{ops: all}) {
			t.Error("no violation although the key was absent until the client's own put")
		}
	})
}

func TestClientOrdersAreSearchedFromTheStateOfALateSegment(t *testing.T) {
	for secondRead, want := range map[string]Verdict{"a": Illegal, "b": OK} {
		h := newTestHistory()
		for i := range int64(30 * minSegmentOps) {
			h.put("z", 2*i, 2*i+1)
		}
		h.get("z", 5000, 5001)
		h.put("a", 5001, 5005).get("b", 5005, 5006).bySameClient()
		h.put("b", 5001, 5005).get(secondRead, 5005, 5006).bySameClient()
		h.get("z", 5001, 5005).get("z", 5005, 5006).bySameClient() // this fails on one clock for all clients

		runWithFrozenClock(t, secondRead, func(t *testing.T) {
			got := checkKey(keyInCallOrder(h), defaultBudget(t), backToBackClients{allClients: true})
			if got.verdict != want || (want == Illegal && len(got.conflict.Ops) != 4) {
				t.Errorf("%s with operations %v, want %s", got.verdict, got.conflict.Ops, want)
			}
		})
	}
}

func TestSearchForClientOrdersThatGivesUpIsUndecided(t *testing.T) {
	h := newTestHistory().put("a", 1, 5).get("b", 5, 6).bySameClient().put("b", 1, 5).get("a", 5, 6).bySameClient()
	for range 16 {
		h.put("z", 0, 9)
	}

	k := keyInCallOrder(h)
	runs := findBackToBackRuns(k, backToBackClients{allClients: true})
	got := expiredBudget(t).searchClientOrders(k, runs, keyResult{verdict: OK})
	if got.verdict != Unknown || !strings.Contains(got.undecidedReason, "equal timestamps") {
		t.Errorf("%s (%s), want unknown", got.verdict, got.undecidedReason)
	}
}
