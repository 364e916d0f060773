package checker

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// clientPredecessors returns, for each of n operations, the operation before it in a back-to-back run, or -1.
func clientPredecessors(n int, runs []backToBackRun) []int32 {
	before := slices.Repeat([]int32{-1}, n)
	for _, run := range runs {
		for i, later := range run.ops[1:] {
			before[later] = run.ops[i]
		}
	}
	return before
}

func TestClientOrderVerdictAgreesWithBruteForce(t *testing.T) {
	counts := map[Verdict]int{}
	for _, withAppends := range []bool{false, true} {
		for ops := range smallHistories(generatorConfig{ops: 8, unknownRate: 0.15, withAppends: withAppends}, 800) {
			for i := range ops { // a coarse clock makes most of a client's operations back-to-back
				ops[i].Call /= 6
				ops[i].Return /= 6
			}
			k := &splitByKey(ops)[0]
			runs := findBackToBackRuns(k, backToBackClients{allClients: true})
			want := bruteForceVerdict(segment{ops: k.ops}, clientPredecessors(len(k.ops), runs))
			if got, ok := decideWithClientOrder(k, runs); got != (want == OK) || !ok {
				t.Fatalf("linearizable = %t, ok = %t, want %s\n%s", got, ok, want, formatHistory(ops))
			}
			counts[want]++
		}
	}
	requireBothVerdicts(t, counts)
}

func TestFastCheckOfPerClientOrderIsUndecidedIfValuesRepeat(t *testing.T) {
	k := newTestHistory().put("a", 0, 1).put("a", 1, 2).unscaledKey()
	if linearizable, ok := decideWithClientOrder(k, nil); linearizable || ok {
		t.Errorf("linearizable = %t, ok = %t, want neither", linearizable, ok)
	}
}

func TestWritesCanBeOrderedUnlessTheirOrderingConstraintsFormACycle(t *testing.T) {
	const n = 6
	rng := rand.New(rand.NewPCG(8, 9))
	counts := map[Verdict]int{}
	for range 3000 {
		blocks := make([]blockSpan, n)
		for i := range blocks {
			at := rng.Int64N(8)
			blocks[i] = blockSpan{maxCall: at, minReturn: at - 2 + rng.Int64N(8)}
		}
		var precedes [n][n]bool
		for a := range n {
			for b := range n {
				precedes[a][b] = a != b && blocks[a].minReturn < blocks[b].maxCall
			}
		}
		successors := make([][]int32, n)
		numPredecessors := make([]int32, n)
		for range rng.IntN(5) {
			pair := rng.Perm(n)
			successors[pair[0]] = append(successors[pair[0]], int32(pair[1]))
			numPredecessors[pair[1]]++
			precedes[pair[0]][pair[1]] = true
		}
		want := OK
		for via := range n { // in the transitive closure, a block on a cycle precedes itself
			for a := range n {
				for b := range n {
					precedes[a][b] = precedes[a][b] || (precedes[a][via] && precedes[via][b])
				}
				if precedes[a][a] {
					want = Illegal
				}
			}
		}
		if got := canOrderBlocks(blocks, successors, numPredecessors); got != (want == OK) {
			t.Fatalf("blocks %+v with successors %v: got %t, want %s", blocks, successors, got, want)
		}
		counts[want]++
	}
	requireBothVerdicts(t, counts)
}

func TestClientOrderIgnoresAnUnobservedWriteWithAnUnknownOutcome(t *testing.T) {
	k := newTestHistory().put("a", 1, 1).asUnknown().get("-", 1, 1).unscaledKey()
	for _, order := range [][]int32{{0, 1}, {1, 0}} {
		if linearizable, ok := decideWithClientOrder(k, []backToBackRun{{1, order}}); !linearizable || !ok {
			t.Errorf("order %v: linearizable = %t, ok = %t, want both", order, linearizable, ok)
		}
	}
}
