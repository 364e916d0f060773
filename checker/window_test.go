package checker

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/history"
)

// storedPart returns the operations of one key as a part of a store.
func storedPart(t *testing.T, ops []history.Op) *history.Part {
	var s history.Store
	t.Cleanup(s.Close)
	for i := range ops {
		s.Add(&ops[i])
	}
	return s.Parts(1)[0]
}

// compareWindowWithWholeKey requires a tiny window to give the result of the block engine on the whole key, and an
// excerpt that still shows the violation. It returns the verdict.
func compareWindowWithWholeKey(t *testing.T, ops []history.Op, step int) Verdict {
	t.Helper()
	slices.SortStableFunc(ops, func(a, b history.Op) int { return int(a.Call - b.Call) })
	k := &splitByKey(ops)[0]
	whole := decideByBlocks(k, false)
	part := storedPart(t, ops)
	w := slidingWindow{minStepOps: step}
	got := w.slide(t.Context(), part)
	if got.verdict != whole.verdict {
		t.Fatalf("step %d: verdict = %s, want %s\n%s", step, got.verdict, whole.verdict, formatHistory(ops))
	}
	if got.verdict == Illegal {
		// If the start of a chain of cas operations has left the window, the excerpt may not show the violation. A
		// Survey then checks the whole key instead.
		v := decideByBlocks(w.buildExcerpt(part).keyHist, false).verdict
		if v != Illegal && len(w.chainMinReturn) == 0 {
			t.Fatalf("step %d: the excerpt is %s, want illegal\n%s", step, v, formatHistory(ops))
		}
		return Illegal
	}
	want := keyResult{
		verdict: OK, withoutSearch: true, uniqueValues: true, numSegments: 1, longestSegmentOps: len(k.ops),
		prunedWrites: whole.droppedUnknownWrites, boundedWrites: whole.appliedUnknownWrites,
	}
	if got, want := fmt.Sprintf("%+v", got), fmt.Sprintf("%+v", want); got != want {
		t.Fatalf("step %d: result = %s, want %s\n%s", step, got, want, formatHistory(ops))
	}
	return OK
}

func TestIncrementalCheckAgreesWithFullCheckOnMixedOperations(t *testing.T) {
	counts := map[Verdict]int{}
	c := generatorConfig{ops: 30, unknownRate: 0.1, failRate: 0.05, withAppends: true, withDeletes: true}
	for ops := range smallHistories(c, 300) {
		counts[compareWindowWithWholeKey(t, ops, 1+len(ops)%3)]++
	}
	requireBothVerdicts(t, counts)
}

func TestIncrementalCheckAgreesWithFullCheckOnCASChains(t *testing.T) {
	rng := rand.New(rand.NewPCG(10, 11))
	counts := map[Verdict]int{}
	for range 200 {
		counts[compareWindowWithWholeKey(t, perturbHistory(rng, swapHeavyHistory(rng, 30)), 1+rng.IntN(3))]++
	}
	requireBothVerdicts(t, counts)
}

func TestIncrementalCheckIsUndecidedIfCancelledOrIfValuesRepeat(t *testing.T) {
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	repeated := newTestHistory().put("a", 0, 1).put("a", 0, 1).put("b", 2, 3).put("c", 4, 5).put("d", 6, 7)
	w := slidingWindow{minStepOps: 2}
	got := w.slide(t.Context(), storedPart(t, repeated.unscaledOps()))
	if got.verdict != Unknown || got.withoutSearch {
		t.Errorf("repeated value: result = %+v, want only the verdict unknown", got)
	}
	if got := w.slide(cancelled, storedPart(t, newTestHistory().put("a", 0, 1).ops)); got.verdict != Unknown {
		t.Errorf("cancelled: verdict = %s, want unknown", got.verdict)
	}
}

func TestIncrementalCheckEnforcesPerClientOrderAtEqualTimestamps(t *testing.T) {
	for found, want := range map[string]Verdict{"-": Illegal, "b": OK} {
		ops := newTestHistory().put("a", 0, 1).get(found, 1, 2).put("b", 0, 2).unscaledOps()
		ops[1].Client = ops[0].Client
		w := slidingWindow{minStepOps: 10, backToBack: backToBackClients{allClients: true}}
		if got := w.slide(t.Context(), storedPart(t, ops)).verdict; got != want {
			t.Errorf("client finds %s after its put: verdict = %s, want %s", found, got, want)
		}
	}
}

// Unobserved writes with an unknown outcome stay in the window. It grows by 2 operations or by half, whichever is more,
// so it is checked at 2, 4, 6, 9, 13 and 19 operations.
func TestIncrementalCheckStopsSoonAfterAViolation(t *testing.T) {
	for wrongRead, want := range map[int64]int{1: 4, 5: 9, 10: 19} {
		hist := newTestHistory()
		for i := int64(1); i <= 30; i++ {
			if i == wrongRead {
				hist.get("unwritten", 2*i, 2*i+1)
			} else {
				hist.put(fmt.Sprint(i), 2*i, 2*i+1).asUnknown()
			}
		}
		w := slidingWindow{minStepOps: 2}
		got := w.slide(t.Context(), storedPart(t, hist.unscaledOps())).verdict
		if got != Illegal || len(w.ops) != want {
			t.Errorf("wrong read %d: %s with %d operations, want illegal with %d", wrongRead, got, len(w.ops), want)
		}
	}
}

func TestIncrementalCheckDefersReadsThatMayOverlapWritesNotYetLoaded(t *testing.T) {
	ops := newTestHistory().put("a", 0, 20).get("a", 1, 9).cas("a", "b", "a", 3, 10).get("a", 2, 10).
		append("c", 4, 5).unscaledOps()
	w := slidingWindow{ops: slices.Clone(ops), horizon: 10}
	k, held := w.decidableOps()
	openSwap := ops[2]
	openSwap.Outcome = history.Unknown
	openSwap.Result = nil
	openSwap.Swapped = false
	want := &keyHistory{
		key: "k7", numWrites: 3, hasAppends: true,
		ops: []op{{&ops[0], 20}, {&ops[1], 9}, {&openSwap, timeNever}, {&ops[4], 5}},
	}
	if d := cmp.Diff([]any{want, int64(2), ops}, []any{k, held, w.ops}, cmp.AllowUnexported(op{}, *k)); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

func TestIncrementalCheckExaminesDeferredReadsWhenTheHistoryEnds(t *testing.T) {
	ops := newTestHistory().get("unwritten", 0, 1).unscaledOps()
	ops[0].Return = timeNever
	w := slidingWindow{minStepOps: 2}
	if got := w.slide(t.Context(), storedPart(t, ops)).verdict; got != Illegal {
		t.Errorf("verdict = %s, want illegal", got)
	}
}

func TestIncrementalCheckDropsOverwrittenValuesFromMemory(t *testing.T) {
	// Operations that are not loaded yet are called at time 20 or later. The put of "anchor", which overwrites the
	// earlier versions, is called at 10.
	h := newTestHistory
	anchored := func(s *testHistory) *testHistory { return s.put("anchor", 10, 19) }
	for _, tt := range []struct {
		name    string
		hist    *testHistory
		kept    []int64
		chains  map[int64]int64 // for each cas that became a put, the earliest return in its chain
		unknown int
	}{
		{name: "put returns before the anchor", hist: anchored(h().put("a", 0, 9)), kept: []int64{2}},
		{name: "put returns as the anchor is called", hist: anchored(h().put("a", 0, 10)), kept: []int64{1, 2}},
		{
			name: "read proves that the put was early",
			hist: anchored(h().get("a", 2, 9).put("a", 0, 15)), kept: []int64{3},
		},
		{
			name: "read is called before the anchor",
			hist: anchored(h().put("a", 0, 1).get("a", 9, 15)), kept: []int64{3},
		},
		{
			name: "read is called with the anchor", hist: anchored(h().put("a", 0, 1).get("a", 2, 3).get("a", 10, 15)),
			kept: []int64{1, 2, 3, 4},
		},
		{name: "absent key is read", hist: anchored(h().get("-", 0, 9)), kept: []int64{2}},
		{name: "unobserved append returns before the anchor", hist: anchored(h().append("a", 0, 9)), kept: []int64{2}},
		{name: "unobserved append returns later", hist: anchored(h().append("a", 0, 10)), kept: []int64{1, 2}},
		{name: "unknown write is unobserved", hist: anchored(h().put("a", 0, 1).asUnknown()), kept: []int64{1, 2}},
		{
			name: "unknown write is observed", hist: anchored(h().put("a", 0, 1).asUnknown().get("a", 2, 3)),
			kept: []int64{3}, unknown: 1,
		},
		{name: "whole chain is early", hist: anchored(h().put("a", 0, 1).cas("a", "b", "a", 2, 9)), kept: []int64{3}},
		{
			name: "last swap of a chain returns as the anchor is called",
			hist: anchored(h().put("a", 0, 8).cas("a", "b", "a", 2, 3).cas("b", "c", "b", 4, 10)),
			kept: []int64{2, 3, 4}, chains: map[int64]int64{2: 3},
		},
		{
			name: "anchor ends a chain",
			hist: h().cas("b", "c", "b", 4, 5).put("a", 0, 1).cas("a", "b", "a", 2, 3).cas("c", "d", "c", 10, 19),
			kept: []int64{1, 4}, chains: map[int64]int64{1: 1},
		},
		{
			name: "chain starts at the absent key", hist: h().cas("-", "a", "-", 2, 3).cas("a", "b", "a", 10, 19),
			kept: []int64{1, 2}, chains: map[int64]int64{1: minTime},
		},
		{
			name: "chain cannot be cut at an append",
			hist: h().put("a", 0, 1).append("b", 2, 3).cas("ab", "c", "ab", 10, 19), kept: []int64{1, 2, 3},
		},
		{
			name: "write that returns at the horizon is no anchor",
			hist: h().put("a", 0, 1).put("b", 10, 20), kept: []int64{1, 2},
		},
		{
			name: "unknown write is no anchor",
			hist: h().put("a", 0, 1).put("b", 10, 19).asUnknown(), kept: []int64{1, 2},
		},
		{name: "append is no anchor", hist: h().put("a", 0, 1).append("b", 10, 19), kept: []int64{1, 2}},
		{name: "read is no anchor", hist: h().put("a", 0, 1).put("b", 0, 1).get("b", 10, 19), kept: []int64{1, 2, 3}},
		{
			name: "write that overlaps a held read is no anchor",
			hist: anchored(h().put("a", 0, 1).get("a", 5, 20)), kept: []int64{1, 2, 3},
		},
	} {
		w := slidingWindow{ops: tt.hist.unscaledOps(), horizon: 20, chainMinReturn: map[int64]int64{}}
		k, held := w.decidableOps()
		e := &blockEngine{ops: k.ops}
		verdict := e.decide(k, false).verdict
		unknown := w.advance(e, held)
		if tt.chains == nil {
			tt.chains = map[int64]int64{}
		}
		got := []any{verdict, recordedIDs(w.ops), w.chainMinReturn, unknown}
		if d := cmp.Diff([]any{OK, tt.kept, tt.chains, tt.unknown}, got); d != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, d)
		}
	}
}

func TestIncrementalCheckKeepsFewOperationsOfALongCASChainInMemory(t *testing.T) {
	hist := newTestHistory().put("0", 0, 1)
	for i := range int64(50) {
		old := fmt.Sprint(i)
		hist.cas(old, fmt.Sprint(i+1), old, 2*i+2, 2*i+3)
	}
	w := slidingWindow{minStepOps: 2}
	verdict := w.slide(t.Context(), storedPart(t, hist.unscaledOps())).verdict
	if verdict != OK || len(w.ops) > 6 || w.writes.numAcked != 51 {
		t.Fatalf("%s with %d operations left of %d writes, want ok with at most 6 of 51", verdict, len(w.ops),
			w.writes.numAcked)
	}
	if d := cmp.Diff(map[int64]int64{w.ops[0].ID: 1}, w.chainMinReturn); d != "" {
		t.Errorf("earliest returns of chains (-want +got):\n%s", d)
	}
}

// The excerpt includes such a write only if an operation in the sliding window read its value.
func TestCounterexampleIncludesWritesThatWereAlreadyDroppedFromMemory(t *testing.T) {
	const lastRemoval = 10
	h := newTestHistory
	for _, tt := range []struct {
		name   string
		hist   *testHistory
		window []int64
		want   []string // the ID, the kind and the return time of each distant write
		failed []int64
	}{
		{"value is written inside", h().put("a", 0, 1).put("a", 2, 3).get("a", 20, 21), []int64{2, 3}, nil, nil},
		{
			"value is written outside",
			h().put("b", 0, 1).put("a", 2, 3).get("a", 4, 5).get("a", 20, 21),
			[]int64{4},
			[]string{"2 put 3"},
			nil,
		},
		{
			"list is written on both sides",
			h().put("b", 0, 1).put("a", 2, 3).append("b", 4, 5).append("x", 4, 5).
				append("c", 20, 21).get("abc", 22, 23),
			[]int64{5, 6},
			[]string{"2 put 3", "3 append 5"},
			nil,
		},
		{"swap becomes a put", h().cas("-", "a", "-", 0, 1).get("a", 20, 21), []int64{2}, []string{"1 put 1"}, nil},
		{
			"observed cas with an unknown outcome expects the value",
			h().put("a", 0, 1).cas("a", "b", "a", 20, 21).asUnknown().get("b", 22, 23),
			[]int64{2, 3},
			[]string{"1 put 1"},
			nil,
		},
		{
			"unobserved cas with an unknown outcome is dropped",
			h().put("a", 0, 1).cas("a", "b", "a", 20, 21).asUnknown(),
			[]int64{2},
			nil, nil,
		},
		{
			"failed and rejected writes",
			h().put("a", 0, 1).asFailed().cas("x", "a", "-", 2, 3).get("a", 20, 21),
			[]int64{3},
			nil,
			[]int64{1, 2},
		},
		{
			"unknown write left before the last removal",
			h().put("a", 9, 30).asUnknown().get("a", 20, 21),
			[]int64{2},
			[]string{"1 put 9"},
			nil,
		},
		{
			"unknown write is called at the last removal",
			h().put("a", 10, 11).asUnknown().get("a", 20, 21),
			[]int64{2},
			[]string{"1 put never"},
			nil,
		},
		{
			"unknown write is still in the window",
			h().put("a", 0, 1).append("b", 2, 3).asUnknown().get("ab", 20, 21),
			[]int64{2, 3},
			[]string{"1 put 1", "2 append never"},
			nil,
		},
	} {
		ops := tt.hist.unscaledOps()
		w := slidingWindow{horizon: timeNever, lastRemovalTime: lastRemoval}
		for _, id := range tt.window {
			w.ops = append(w.ops, ops[id-1])
		}
		e := w.buildExcerpt(storedPart(t, ops))
		var distant []string
		for _, o := range e.keyHist.ops[len(e.keyHist.ops)-len(e.distantWrites):] {
			ret := fmt.Sprint(o.ret)
			if o.ret == timeNever {
				ret = "never"
			}
			distant = append(distant, fmt.Sprintf("%d %s %s", o.ID, o.Kind, ret))
		}
		var failed []int64
		for _, o := range e.keyHist.failedOps {
			failed = append(failed, o.ID)
		}
		if d := cmp.Diff([]any{tt.want, tt.failed, 0}, []any{distant, failed, e.omittedOps}); d != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, d)
		}
	}
}

func TestCounterexampleReloadsOnlyALimitedNumberOfOldWrites(t *testing.T) {
	const n = maxValuesOutsideWindow
	hist := newTestHistory()
	for i := range int64(n) {
		hist.get(fmt.Sprint("unwritten ", i), i, i)
	}
	ops := hist.get("unwritten 0", 20, 21).get("x", 22, 23).cas("y", "z", "y", 24, 25).unscaledOps()
	w := slidingWindow{ops: ops, horizon: timeNever}
	e := w.buildExcerpt(storedPart(t, ops))
	var last []string
	for _, o := range e.keyHist.ops[n:] {
		last = append(last, fmt.Sprintf("%d %s", o.ID, o.Kind))
	}
	// Beyond the limit, the read of x is dropped and the cas that expects y becomes a put. Both still count as
	// conflicts.
	result := e.explain(newHourBudget(t.Context()), backToBackClients{})
	want := []any{[]string{"17 get", "19 put"}, 2, Illegal, len(ops) - 1}
	if d := cmp.Diff(want, []any{last, e.omittedOps, result.verdict, result.conflict.More}); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

// A cas that was converted to a put for the check must be reported as the recorded cas.
func TestCASThatWasCheckedAsAPutIsStillReportedAsACAS(t *testing.T) {
	h := newTestHistory
	for _, hist := range []*testHistory{
		h().cas("-", "a", "-", 0, 1).put("b", 12, 13).get("a", 14, 15),
		h().cas("-", "a", "-", 0, 1).asUnknown().put("b", 12, 13).get("a", 14, 15),
	} {
		ops := hist.unscaledOps()
		w := slidingWindow{ops: slices.Clone(ops[1:]), horizon: timeNever, lastRemovalTime: 12}
		e := w.buildExcerpt(storedPart(t, ops))
		got := e.keyHist.ops[len(e.keyHist.ops)-1]
		if d := cmp.Diff(ops[0], restoreSwap(*got.Op)); d != "" {
			t.Errorf("restored swap (-want +got):\n%s", d)
		}
		if ops[0].Outcome == history.Unknown {
			continue
		}
		result := e.explain(newHourBudget(t.Context()), backToBackClients{})
		if d := cmp.Diff(ops, result.conflict.Core); d != "" {
			t.Errorf("core (-want +got):\n%s", d)
		}
	}
}

// The two puts are back-to-back operations of one client, which must not be reported as a violation of the client's
// order.
func TestIncrementalCheckIsUndecidedIfAClientWritesAValueTwice(t *testing.T) {
	ops := newTestHistory().put("a", 0, 1).put("a", 1, 2).unscaledOps()
	ops[1].Client = ops[0].Client
	w := slidingWindow{minStepOps: 10, backToBack: backToBackClients{allClients: true}}
	if got := w.slide(t.Context(), storedPart(t, ops)).verdict; got != Unknown {
		t.Errorf("verdict = %s, want unknown", got)
	}
}

// The window has converted the cas to a put, so the write of its expected value is not needed.
func TestCounterexampleDoesNotReloadTheStartOfAnAlreadyCheckedCASChain(t *testing.T) {
	ops := newTestHistory().put("a", 0, 1).cas("a", "b", "a", 2, 3).unscaledOps()
	w := slidingWindow{ops: slices.Clone(ops[1:]), horizon: timeNever}
	relaxToPut(&w.ops[0])
	want := violationExcerpt{keyHist: &keyHistory{key: "k7", ops: []op{{&w.ops[0], 3}}, numWrites: 1}}
	got := w.buildExcerpt(storedPart(t, ops))
	if d := cmp.Diff(want, got, cmp.AllowUnexported(want, keyHistory{}, op{})); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

func TestIncrementalCheckRecordsWhenItLastDroppedOverwrittenValues(t *testing.T) {
	// Versions are last removed after the third put is loaded. The second put, called at 2, is then the latest write
	// that is known to overwrite earlier versions.
	ops := newTestHistory().put("a", 0, 1).put("b", 2, 3).put("c", 4, 5).put("d", 6, 7).unscaledOps()
	w := slidingWindow{minStepOps: 3}
	w.slide(t.Context(), storedPart(t, ops))
	if got := recordedIDs(w.ops); w.lastRemovalTime != 2 || !slices.Equal(got, []int64{2, 3, 4}) {
		t.Errorf("last removal at %d leaves %v, want 2 and [2 3 4]", w.lastRemovalTime, got)
	}
}
