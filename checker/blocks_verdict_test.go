package checker

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"brownout/internal/history"
)

// verifyBlockProof checks the proof that comes with a verdict: a linearization for OK, and counterexamples otherwise.
func verifyBlockProof(t *testing.T, ops []history.Op, k *keyHistory, r blockResult) {
	t.Helper()
	if r.verdict == OK {
		if wrong := verifyLinearization(k.ops, r.linearization); wrong != "" {
			t.Fatalf("order %v: %s\n%s", r.linearization, wrong, formatHistory(ops))
		}
		return
	}
	if bruteForceVerdict(segment{ops: r.counterexample}, nil) != Illegal {
		t.Fatalf("%s: counterexample %v is linearizable\n%s", r.reason, ascendingIDs(r.counterexample),
			formatHistory(ops))
	}
	if r.reason == reasonUnwritten || r.reason == reasonInconsistent || r.reason == reasonBadExpect {
		return
	}
	// A counterexample must not owe its contradiction to a write that was left out.
	for _, proof := range [][]op{r.counterexample, r.fullCounterexample, r.relevantOps} {
		var part keyHistory
		for _, o := range proof {
			part.add(o.Op)
		}
		again := decideByBlocks(&part, false)
		if again.verdict != Illegal || again.reason == reasonUnwritten || again.reason == reasonBadExpect {
			t.Fatalf("%s: operations %v alone are %s: %s\n%s", r.reason, ascendingIDs(proof), again.verdict,
				again.reason, formatHistory(ops))
		}
	}
}

func TestUniqueValueCheckAgreesWithBruteForce(t *testing.T) {
	counts := map[Verdict]int{}
	for _, c := range []generatorConfig{
		{ops: 8, unknownRate: 0.2},
		{ops: 9, unknownRate: 0.2, withAppends: true, withDeletes: true},
		{ops: 7, unknownRate: 0.2, onlyAppends: true},
	} {
		for ops := range smallHistories(c, 500) {
			k := &splitByKey(ops)[0]
			r := decideByBlocks(k, true)
			if want := bruteForceVerdict(segment{ops: k.ops}, nil); r.verdict != want {
				t.Fatalf("verdict = %s (%s), want %s\n%s", r.verdict, r.reason, want, formatHistory(ops))
			}
			verifyBlockProof(t, ops, k, r)
			counts[r.verdict]++
		}
	}
	requireBothVerdicts(t, counts)
}

// These histories are too long for brute force and span several lookup batches. They are not in time order.
func TestLongShuffledHistoryGetsAValidLinearizationOrCounterexample(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	counts := map[Verdict]int{}
	for _, withAppends := range []bool{false, true} {
		for ops := range smallHistories(generatorConfig{ops: 300, unknownRate: 0.05, withAppends: withAppends}, 30) {
			rng.Shuffle(len(ops), func(i, j int) { ops[i], ops[j] = ops[j], ops[i] })
			k := &splitByKey(ops)[0]
			r := decideByBlocks(k, true)
			verifyBlockProof(t, ops, k, r)
			counts[r.verdict]++
		}
	}
	requireBothVerdicts(t, counts)
}

func TestLinearizationIsCorrectForTimestampsNearTheInt64Limits(t *testing.T) {
	for _, start := range []int64{math.MinInt64 + 1, math.MinInt64/2 - 4, -4, math.MaxInt64/2 - 4, math.MaxInt64 - 20} {
		ops := newTestHistory().put("c", 8, 9).put("a", 2, 3).get("-", 0, 1).put("b", 4, 5).get("b", 6, 7).unscaledOps()
		for i := range ops {
			ops[i].Call += start
			ops[i].Return += start
		}
		got := decideByBlocks(&splitByKey(ops)[0], true).linearization
		if want := []int32{2, 1, 3, 4, 0}; !slices.Equal(got, want) {
			t.Errorf("from time %d: order = %v, want %v", start, got, want)
		}
	}
}

func TestLinearizationLeavesOutUnobservedWritesWithAnUnknownOutcome(t *testing.T) {
	k := newTestHistory().append("a", 0, 1).asUnknown().put("b", 2, 3).asUnknown().append("c", 4, 5).unscaledKey()
	if got := decideByBlocks(k, true).linearization; !slices.Equal(got, []int32{2}) {
		t.Errorf("order = %v, want [2]", got)
	}
}

func TestUniqueValueCheckIgnoresTheResultOfATimedOutCAS(t *testing.T) {
	hist := newTestHistory().cas("x", "y", "x", 0, 1).asUnknown().put("a", 0, 1).append("b", 2, 3).get("ab", 4, 5)
	hist.ops[0].Result = ptr("b")
	if r := decideByBlocks(hist.unscaledKey(), false); r.verdict != OK {
		t.Errorf("verdict = %s (%s), want ok", r.verdict, r.reason)
	}
}

// The cas expects "ab", which may come from one put or from a put and an append.
func TestReadOfAnUnwrittenValueIsDetectedEvenIfAnotherValueIsAmbiguous(t *testing.T) {
	k := newTestHistory().put("ab", 0, 1).put("a", 0, 1).append("b", 0, 1).cas("ab", "c", "ab", 2, 3).asUnknown().
		get("c", 4, 5).get("x", 6, 7).unscaledKey()
	if r := decideByBlocks(k, false); r.verdict != Illegal || r.reason != reasonUnwritten {
		t.Errorf("verdict = %s (%s), want illegal (%s)", r.verdict, r.reason, reasonUnwritten)
	}
}

func TestTracingAValueBackThroughCASOperationsStopsAtAPut(t *testing.T) {
	k := newTestHistory().cas("-", "z", "-", 0, 1).put("a", 2, 3).cas("a", "b", "a", 4, 5).unscaledKey()
	e := &blockEngine{ops: k.ops}
	e.decide(k, false)
	if got := e.writersBetween(1, 3); !slices.Equal(got, []int32{2, 1}) {
		t.Errorf("writers from another chain's version to b = %v, want [2 1]", got)
	}
	if got := e.opsProvingVersion(0); len(got) > 0 {
		t.Errorf("proof of the initial version = %v, want none", got)
	}
}

func TestUniqueValueCheckDoesNotAllocateForEachOperation(t *testing.T) {
	k := newTestHistory().put("a", 0, 1).put("b", 2, 3).put("c", 4, 5).append("d", 6, 7).get("cd", 8, 9).unscaledKey()
	e := &blockEngine{ops: k.ops}
	e.decide(k, false)
	if got := testing.AllocsPerRun(10, func() { e.buildBlocks() }); got != 1 {
		t.Errorf("buildBlocks: %v allocations, want 1", got)
	}
	if got := testing.AllocsPerRun(10, func() { e.versionOf(k.ops[4].Result) }); got != 0 {
		t.Errorf("versionOf: %v allocations, want none", got)
	}
}
