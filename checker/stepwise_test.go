package checker

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"brownout/internal/history"
)

var fiveValues = []string{"0", "1", "2", "3", "4"}

// busyRegister returns the settings for a register with five values, whose clients never pause together.
func busyRegister(ops, clients int) generatorConfig {
	return generatorConfig{ops: ops, clients: clients, keys: 1, maxDuration: 1000, maxPause: 20, alphabet: fiveValues}
}

// randomHistoryForSteps returns a history of one key that may be broken, and that is short enough for plain porcupine.
func randomHistoryForSteps(rng *rand.Rand) []history.Op {
	c := generatorConfig{
		ops:             20 + rng.IntN(60),
		clients:         1 + rng.IntN(4),
		keys:            1,
		maxDuration:     1 + rng.Int64N(30),
		maxPause:        rng.Int64N(4),
		withAppends:     rng.IntN(8) == 0,
		withDeletes:     rng.IntN(3) == 0,
		deletesToAbsent: rng.IntN(2) == 0,
		unknownRate:     0.03 * float64(rng.IntN(3)),
		failRate:        0.05,
		alphabet:        fiveValues[:2+rng.IntN(4)],
	}
	ops, isBroken := generateHistory(rng, c, allBugs[rng.IntN(len(allBugs))])
	if !isBroken || rng.IntN(3) > 0 {
		ops, _ = generateHistory(rng, c, noBug)
		for range rng.IntN(3) {
			copyRandomResult(rng, ops)
		}
	}

	hidesResults := rng.IntN(5) == 0
	for i := range ops {
		if o := &ops[i]; hidesResults && o.Kind == history.CAS && o.Outcome == history.OK && !o.Swapped {
			o.Blind = true
			o.Result = nil
		}
	}
	return ops
}

func randomStepSize(rng *rand.Rand) stepSize {
	n := 1 + rng.IntN(8)
	return stepSize{ops: n, lookahead: 1 + rng.IntN(n), spares: rng.IntN(4)}
}

// The steps are so short that many commit to a wrong order, and have to be undone.
func TestStepsGiveTheVerdictOfPlainPorcupine(t *testing.T) {
	rng := rand.New(rand.NewPCG(testSeed(t), 31))
	counts := map[Verdict]int{}
	suffixes := 0
	for range scaledRounds(t, 4000) {
		ops := randomHistoryForSteps(rng)
		budget := newHourBudget(t.Context())
		budget.steps = randomStepSize(rng)
		k := sortedKeyHistory(ops)

		d, _ := decideSegment(segment{ops: k.ops}, budget, budget.deadline)
		if want := referenceCheckByTime(ops); d.verdict == Unknown || (d.verdict == OK) != want {
			t.Fatalf("%s in steps of %+v, but linearizable = %t\n%s", d.verdict, budget.steps, want, formatHistory(ops))
		}
		counts[d.verdict]++
		if d.verdict == Illegal && d.illegal.ops[0].ID != k.ops[0].ID {
			suffixes++
		}

		res, err := Check(t.Context(), ops, Options{Engine: Porcupine, Explain: 1, steps: budget.steps})
		if want := referenceCheck(ops); err != nil || res.Verdict == Unknown || (res.Verdict == OK) != want {
			t.Fatalf("porcupine: %s, %v in steps of %+v, but linearizable in the clients' order = %t\n%s",
				res.Verdict, err, budget.steps, want, formatHistory(ops))
		}
	}

	requireBothVerdicts(t, counts)
	if suffixes*10 < counts[Illegal] {
		t.Errorf("a suffix proved %d of %d violations, want a tenth", suffixes, counts[Illegal])
	}
}

func TestEverySuffixOfACorrectHistoryIsLinearizable(t *testing.T) {
	rng := rand.New(rand.NewPCG(testSeed(t), 32))
	for range scaledRounds(t, 1000) {
		c := busyRegister(40, 2+rng.IntN(3))
		c.maxDuration = 1 + rng.Int64N(8)
		c.maxPause = 1
		c.unknownRate = 0.03
		all, _ := generateHistory(rng, c, noBug)
		ops := sortedKeyHistory(all).ops

		for before := range ops {
			if suffix := independentSuffix(ops, before); bruteForceVerdict(suffix, nil) != OK {
				t.Fatalf("operations %v are illegal\n%s", ascendingIDs(suffix.ops), formatHistory(all))
			}
		}
	}
}

func TestCommitStopsWhereAnOrderIsNoLinearization(t *testing.T) {
	p := segment{ops: newTestHistory().put("a", 0, 3).put("b", 1, 2).get("a", 4, 5).put("c", 6, 7).unscaledKey().ops}
	for _, tt := range []struct {
		name    string
		order   []int
		state   string
		pending int
	}{
		{"linearization", []int{1, 0, 2, 3}, "c", 0},
		{"read of another value", []int{0, 1, 2, 3}, "b", 2},
		{"write before an earlier read", []int{1, 0, 3, 2}, "a", 2},
		{"write applied twice", []int{0, 1, 0, 2}, "b", 2},
	} {
		var order []int64
		for _, i := range tt.order {
			order = append(order, p.ops[i].ID)
		}
		if state, pending := commit(p, order, 10); *state != tt.state || len(pending) != tt.pending {
			t.Errorf("%s: state %s and %d pending, want %s and %d", tt.name, *state, len(pending), tt.state, tt.pending)
		}
	}
}

func TestSearchesStayShortInALongSegment(t *testing.T) {
	ops, _ := generateHistory(rand.New(rand.NewPCG(1, 2)), busyRegister(10_000, 3), noBug)
	wrong := slices.IndexFunc(ops[9000:], func(o history.Op) bool { return o.Kind == history.Get }) + 9000
	for _, want := range []Verdict{OK, Illegal} {
		if want == Illegal {
			ops[wrong].Result = new("never written")
		}

		budget := newHourBudget(t.Context())
		longest := 0
		d := defaultStepSize.decide(segment{ops: sortedKeyHistory(ops).ops}, func(p segment) decision {
			longest = max(longest, len(p.ops))
			return budget.searchAsFallback(p, nil, budget.deadline)
		})
		if d.verdict != want || longest > 1000 {
			t.Errorf("%s after a search of %d operations, want %s and at most 1000", d.verdict, longest, want)
		}
	}
}

func TestWriteWithUnknownOutcomeCanTakeEffectManyStepsLater(t *testing.T) {
	h := newTestHistory().put("late", 0, 1).asUnknown()
	for i := range int64(3000) {
		h = h.put(fiveValues[i%5], 2*i+2, 2*i+3)
		if i%100 == 0 {
			h = h.asUnknown()
		}
	}
	h = h.get("late", 7000, 7001)

	longest := 0
	d := defaultStepSize.decide(segment{ops: h.unscaledKey().ops}, func(p segment) decision {
		longest = max(longest, len(p.ops))
		matcher, _ := newReadWriteMatcher(p)
		verdict, _ := matcher.decide(func() bool { return false })
		return decision{verdict: verdict, order: matcher.order}
	})
	if d.verdict != OK || longest > 1000 {
		t.Errorf("%s after a search of %d operations, want ok and at most 1000", d.verdict, longest)
	}
}

// The time for each operation should not depend on the length of the history.
func BenchmarkRegisterWithFiveValues(b *testing.B) {
	for _, n := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			ops, _ := generateHistory(rand.New(rand.NewPCG(1, 2)), busyRegister(n, 10), noBug)
			for b.Loop() {
				if res, err := Check(b.Context(), ops, Options{}); err != nil || res.Verdict != OK {
					b.Fatal(res.Verdict, res.Why, err)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*n), "ns/operation")
		})
	}
}
