package checker

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// newHourBudget returns a budget whose time and memory do not run out during a test.
func newHourBudget(ctx context.Context) *checkBudget {
	return newCheckBudget(ctx, Options{Budget: time.Hour, Explain: time.Hour, Memory: 1 << 40})
}

// A countdownContext is cancelled once its error has been polled a number of times.
type countdownContext struct {
	context.Context
	pollsLeft int
}

func (c *countdownContext) Err() error {
	if c.pollsLeft == 0 {
		return context.Canceled
	}
	c.pollsLeft--
	return nil
}

// hardIllegalSegment returns n concurrent puts and a read of an unwritten value. A search tries all subsets of the
// puts before it fails.
func hardIllegalSegment(n int) segment {
	hist := newTestHistory()
	for i := range n {
		hist.put(fmt.Sprint(i), 0, 1)
	}
	return segment{ops: hist.get("unwritten", 2, 3).unscaledKey().ops}
}

func TestSearchAgreesWithBruteForce(t *testing.T) {
	rng := rand.New(rand.NewPCG(12, 13))
	budget := newHourBudget(t.Context())
	counts := map[Verdict]int{}
	c := generatorConfig{
		ops: 7, unknownRate: 0.2, withAppends: true, withDeletes: true, deletesToAbsent: true,
		alphabet: []string{"a", "b", ""},
	}
	for ops := range smallHistories(c, 400) {
		hideCASResults(rng, ops)
		p := segment{ops: sortedKeyHistory(ops).ops}
		if rng.IntN(4) == 0 {
			p.initialState = ptr("a")
		}
		want := bruteForceVerdict(p, nil)
		if got, why := searchLinearization(p, budget); got != want || why != "" {
			t.Fatalf("from %s: verdict = %s %q, want %s\n%s", quoteValue(p.initialState), got, why, want,
				formatHistory(ops))
		}
		counts[want]++
	}
	requireBothVerdicts(t, counts)
}

func TestRegisterModelAcceptsOnlyCASResultsThatFitTheCurrentValue(t *testing.T) {
	const state, other, written = 1, 2, 3
	for _, tt := range []struct {
		name string
		cas  modelOp
		next int32 // -1 if the cas is invalid
	}{
		{"swaps a match", modelOp{expect: state, found: state, swapped: true}, written},
		{"swaps a mismatch", modelOp{expect: other, found: state, swapped: true}, -1},
		{"swaps, but found another value", modelOp{expect: state, found: other, swapped: true}, -1},
		{"rejects a mismatch", modelOp{expect: other, found: state}, state},
		{"rejects a match", modelOp{expect: state, found: state}, -1},
		{"rejects, but found another value", modelOp{expect: other, found: written}, -1},
		{"rejects a mismatch without a result", modelOp{expect: other, rejectedWithoutResult: true}, state},
		{"rejects a match without a result", modelOp{expect: state, rejectedWithoutResult: true}, -1},
		{"unknown outcome on a match", modelOp{expect: state, outcomeUnknown: true}, written},
		{"unknown outcome on a mismatch", modelOp{expect: other, outcomeUnknown: true}, state},
	} {
		tt.cas.kind = KindCAS
		tt.cas.value = written
		valid, next := newValueInterner().apply(state, &tt.cas)
		if !valid {
			next = -1
		}
		if next != tt.next {
			t.Errorf("%s: next state = %d, want %d", tt.name, next, tt.next)
		}
	}
}

func TestSearchWithOrderingConstraintsAgreesWithBruteForce(t *testing.T) {
	rng := rand.New(rand.NewPCG(14, 15))
	budget := newHourBudget(t.Context())
	counts := map[Verdict]int{}
	for ops := range smallHistories(generatorConfig{ops: 16, alphabet: []string{"a", "b"}}, 200) {
		k := sortedKeyHistory(ops)
		before := slices.Repeat([]int32{-1}, len(k.ops))
		// often more than 8 operations are predecessors, so the search's bit set needs several bytes
		for i := 1; i < len(before); i++ {
			if rng.IntN(8) > 0 {
				before[i] = int32(max(i-1-rng.IntN(2), 0))
			}
		}
		want := bruteForceVerdict(segment{ops: k.ops}, before)
		if got := searchOrderedLinearization(segment{ops: k.ops}, before, budget, budget.deadline); got != want {
			t.Fatalf("predecessors %v: verdict = %s, want %s\n%s", before, got, want, formatHistory(ops))
		}
		counts[want]++
	}
	requireBothVerdicts(t, counts)
}

func TestLinearizationSearchRespectsARequiredOrderOfConcurrentOperations(t *testing.T) {
	ops := newTestHistory().put("a", 0, 1).get("-", 0, 1).unscaledKey().ops
	budget := newHourBudget(t.Context())
	for _, tt := range []struct {
		before []int32
		want   Verdict
	}{{[]int32{-1, -1}, OK}, {[]int32{1, -1}, OK}, {[]int32{-1, 0}, Illegal}} {
		if got := searchOrderedLinearization(segment{ops: ops}, tt.before, budget, budget.deadline); got != tt.want {
			t.Errorf("predecessors %v: verdict = %s, want %s", tt.before, got, tt.want)
		}
	}
}

func TestInterruptedSearchIsUndecided(t *testing.T) {
	p := hardIllegalSegment(10)
	budget := newHourBudget(&countdownContext{t.Context(), 1})
	if got, why := searchLinearization(p, budget); got != Unknown || why != "interrupted" {
		t.Errorf("search: verdict = %s %q, want unknown and interrupted", got, why)
	}
	unordered := slices.Repeat([]int32{-1}, len(p.ops))
	if got := searchOrderedLinearization(segment{ops: p.ops}, unordered, budget, budget.deadline); got != Unknown {
		t.Errorf("ordered search: verdict = %s, want unknown", got)
	}
}

func TestCancelledSearchOfALinearizableHistoryReturnsUnknown(t *testing.T) {
	p := hardIllegalSegment(10)
	// The read finds the value of the put that is called first, so that put must be linearized last. The search first
	// tries every order that starts with that put, and all of them fail.
	p.ops[0].Call = -1
	p.ops[10].Result = ptr("0")
	if got, _ := searchLinearization(p, newHourBudget(&countdownContext{t.Context(), 1})); got != Unknown {
		t.Errorf("verdict = %s, want unknown", got)
	}
}

// Eight puts have 40320 orders, but only 256 subsets. The search polls the context every 1024 steps.
func TestSearchVisitsEachStateOnce(t *testing.T) {
	budget := newHourBudget(&countdownContext{t.Context(), 10})
	if got, why := searchLinearization(hardIllegalSegment(8), budget); got != Illegal {
		t.Errorf("verdict = %s %q, want illegal", got, why)
	}
}

func TestResultOfAppendingTheSameTwoValuesIsCached(t *testing.T) {
	values := newValueInterner()
	a, b := values.id(ptr("a")), values.id(ptr("b"))
	if got, want := values.append(a, b), values.id(ptr("ab")); got != want {
		t.Errorf("ID = %d, want %d", got, want)
	}
	if got := testing.AllocsPerRun(10, func() { values.append(a, b) }); got != 0 {
		t.Errorf("%v allocations for a known pair, want none", got)
	}
}

// newZeroMemoryBudget returns a budget whose memory limit every heap exceeds.
func newZeroMemoryBudget(ctx context.Context) *checkBudget {
	budget := newHourBudget(ctx)
	budget.baseHeapBytes = 0
	budget.memoryLimit = func() memoryAllowance { return memoryAllowance{} }
	return budget
}

func TestSearchThatRunsOutOfMemoryIsUndecided(t *testing.T) {
	p := hardIllegalSegment(14)
	// the empty append leaves only porcupine's search
	p.ops = append(p.ops, newTestHistory().append("", 4, 5).unscaledKey().ops...)
	budget := newZeroMemoryBudget(t.Context())
	got, _ := decideSegment(p, budget, budget.deadline)
	if want := "out of memory (limit 0 MB)"; got.verdict != Unknown || got.why != want {
		t.Errorf("verdict = %s %q, want unknown and %q", got.verdict, got.why, want)
	}
}

func TestSearchWithOrderingConstraintsIsUndecidedWhenOutOfMemory(t *testing.T) {
	budget := newZeroMemoryBudget(t.Context())
	p := hardIllegalSegment(14)
	unordered := slices.Repeat([]int32{-1}, len(p.ops))
	if got := searchOrderedLinearization(segment{ops: p.ops}, unordered, budget, budget.deadline); got != Unknown {
		t.Errorf("verdict = %s, want unknown", got)
	}
}

func TestLinearizationSearchChecksTimeAndMemoryEvery1024Steps(t *testing.T) {
	const kibibyteEntries = heapCheckThresholdBytes >> 10
	cancelled := &countdownContext{t.Context(), 0}
	later := time.Now().Add(time.Hour)
	for _, tt := range []struct {
		name     string
		budget   *checkBudget
		deadline time.Time
		entries  uint64
		want     string
	}{
		{"cancelled", newHourBudget(cancelled), later, 0, "interrupted"},
		{"past the deadline", newHourBudget(t.Context()), time.Time{}, 0, "time budget exceeded"},
		{"large cache within the memory limit", newHourBudget(t.Context()), later, kibibyteEntries + 1, ""},
		{"cache is too small to be measured", newZeroMemoryBudget(t.Context()), later, kibibyteEntries, ""},
		{"large cache", newZeroMemoryBudget(t.Context()), later, kibibyteEntries + 1, "out of memory (limit 0 MB)"},
	} {
		w := &searchMonitor{
			budget: tt.budget, deadline: tt.deadline, cacheEntries: tt.entries, cacheEntryBytes: 1 << 10,
		}
		for step := 1; step <= 1025; step++ {
			if got, want := w.shouldStop(), step >= 1024 && tt.want != ""; got != want {
				t.Fatalf("%s: step %d: shouldStop = %t, want %t", tt.name, step, got, want)
			}
		}
		if w.stopReason != tt.want {
			t.Errorf("%s: reason = %q, want %q", tt.name, w.stopReason, tt.want)
		}
	}
}

func TestLinearizationSearchRunsGCOnceBeforeReportingOutOfMemory(t *testing.T) {
	const limit = 8 << 20
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	runtime.GC()
	w := &searchMonitor{budget: newCheckBudget(t.Context(), Options{Memory: limit})}
	if w.exceedsMemoryLimit() || w.ranGC {
		t.Errorf("no allocation: limit exceeded or ranGC = %t, want neither", w.ranGC)
	}
	for i, want := range []bool{false, true} {
		runtime.KeepAlive(make([]byte, 2*limit))
		if got := w.exceedsMemoryLimit(); got != want {
			t.Errorf("garbage %d: exceeded = %t, want %t", i+1, got, want)
		}
	}
}

func TestTimeBudgetEndsOnCancellationOrAtItsDeadline(t *testing.T) {
	for name, tt := range map[string]struct {
		budget *checkBudget
		want   bool
	}{
		"time is left": {newHourBudget(t.Context()), false},
		"cancelled":    {newHourBudget(&countdownContext{t.Context(), 0}), true},
		"expired":      {newCheckBudget(t.Context(), Options{Budget: -time.Hour}), true},
	} {
		if got := tt.budget.exhausted(); got != tt.want {
			t.Errorf("%s: exhausted = %t, want %t", name, got, tt.want)
		}
	}
}

// A slowPollContext makes each of its first polls take some time on the fake clock of package synctest.
type slowPollContext struct {
	context.Context
	slowPolls int
	pollTime  time.Duration
}

func (c *slowPollContext) Err() error {
	if c.slowPolls > 0 {
		c.slowPolls--
		time.Sleep(c.pollTime)
	}
	return nil
}

// The time that the rules take is deducted from the budget for explanations only if the key is not linearizable.
func TestSearchForViolationsStaysWithinTheCheckAndExplanationTimeLimits(t *testing.T) {
	const spent, plenty = time.Second, time.Hour
	for _, tt := range []struct {
		name, read          string
		knownIllegal        bool
		budget, explainTime time.Duration
		found               bool
		charged             time.Duration
	}{
		{"no conflict", "99", false, plenty, plenty, false, 0},
		{"no conflict in an illegal key", "99", true, plenty, plenty, false, spent},
		{"conflict", "unwritten", false, plenty, plenty, true, spent},
		{"just enough time", "unwritten", false, spent, spent, true, spent},
		{"deadline passes", "unwritten", false, spent - 1, plenty, false, 0},
		{"explanation time runs out", "unwritten", false, plenty, spent - 1, false, 0},
	} {
		hist := newTestHistory()
		for i := range int64(100) { // more operations than the rules examine before they first poll the clock
			hist.put(fmt.Sprint(i), 2*i, 2*i+1)
		}
		k := hist.get(tt.read, 300, 301).unscaledKey()
		synctest.Test(t, func(t *testing.T) {
			ctx := &slowPollContext{t.Context(), 1, spent}
			budget := newCheckBudget(ctx, Options{Budget: tt.budget, Explain: tt.explainTime})
			_, found := budget.explainByRules(k, k.ops, newValueIndex(k.ops), tt.knownIllegal)
			charged := tt.explainTime - time.Duration(budget.explainTimeLeft.Load())
			if found != tt.found || charged != tt.charged {
				t.Errorf("%s: found = %t, charged %v, want %t and %v", tt.name, found, charged, tt.found, tt.charged)
			}
		})
	}
}

// decideSegment gives time slices in turn to a readWriteMatcher and to porcupine's search. The first time slice lasts
// 50 ms, and the second 200 ms. Both algorithms poll the context as they start.
func TestCheckAlternatesBetweenTheSATSolverAndPorcupine(t *testing.T) {
	p := segment{ops: newTestHistory().put("a", 0, 1).put("a", 2, 3).get("a", 4, 5).unscaledKey().ops}
	for _, tt := range []struct {
		name      string
		slowPolls int
		timeLimit time.Duration
		want      Verdict
		searched  bool
	}{
		{"matcher decides", 0, time.Hour, OK, false},
		{"matcher uses up its slice", 1, time.Hour, OK, true},
		{"both use up their first slices", 100, time.Hour, OK, false},
		{"time limit ends the search's slice", 1, 55 * time.Millisecond, Unknown, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			budget := newHourBudget(&slowPollContext{t.Context(), tt.slowPolls, 60 * time.Millisecond})
			got, searched := decideSegment(p, budget, time.Now().Add(tt.timeLimit))
			if got.verdict != tt.want || searched != tt.searched {
				t.Errorf("%s: %s, searched = %t, want %s and %t", tt.name, got.verdict, searched, tt.want, tt.searched)
			}
		})
	}
}

// The verdict must not depend on the deadline, which has already passed.
func TestAppendOnlyHistoryIsDecidedWithoutASearch(t *testing.T) {
	p := segment{ops: newTestHistory().append("a", 0, 1).append("a", 2, 3).get("aa", 4, 5).unscaledKey().ops}
	if got, searched := decideSegment(p, newHourBudget(t.Context()), time.Time{}); got.verdict != OK || searched {
		t.Errorf("%s, searched = %t, want ok without a search", got.verdict, searched)
	}
}

func TestCheckFallsBackToPorcupineSearch(t *testing.T) {
	h := newTestHistory
	for _, tt := range []struct {
		name string
		hist *testHistory
		want Verdict
	}{
		{"empty append, legal", h().put("a", 0, 1).append("", 2, 3).get("a", 4, 5), OK},
		{"empty append, illegal", h().put("a", 0, 1).append("", 2, 3).get("", 4, 5), Illegal},
		{"matching cas rejected without a result", h().put("a", 0, 1).rejectedCAS("a", 2, 3), Illegal},
	} {
		budget := newHourBudget(t.Context())
		got, searched := decideSegment(segment{ops: tt.hist.unscaledKey().ops}, budget, budget.deadline)
		if got.verdict != tt.want || got.why != "" || !searched {
			t.Errorf("%s: %+v, searched = %t, want %s from the search", tt.name, got, searched, tt.want)
		}
	}
}

func TestSearchReturnsUnknownAfterItsDeadlineOrCancellation(t *testing.T) {
	p := segment{ops: newTestHistory().put("a", 0, 1).put("a", 2, 3).get("a", 4, 5).unscaledKey().ops}
	for name, tt := range map[string]struct {
		budget *checkBudget
		until  time.Time
	}{
		"expired":   {newHourBudget(t.Context()), time.Time{}},
		"cancelled": {newHourBudget(&countdownContext{t.Context(), 0}), time.Now().Add(time.Hour)},
	} {
		got, searched := decideSegment(p, tt.budget, tt.until)
		if got.verdict != Unknown || got.why != "time budget exceeded" || !searched {
			t.Errorf("%s: %s %q, searched = %t, want unknown for lack of time", name, got.verdict, got.why, searched)
		}
	}
}

func searchLinearization(p segment, budget *checkBudget) (Verdict, string) {
	d := budget.searchAsFallback(p, nil, budget.deadline)
	return d.verdict, d.why
}

func searchOrderedLinearization(p segment, before []int32, budget *checkBudget, until time.Time) Verdict {
	order := clientOrder{}
	for i, predecessor := range before {
		if predecessor >= 0 {
			order[p.ops[i].ID] = p.ops[predecessor].ID
		}
	}
	return budget.searchAsFallback(p, order, until).verdict
}
