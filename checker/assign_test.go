package checker

import (
	"math/rand/v2"
	"testing"

	"brownout/internal/history"
)

// repeatedValueConfigs configure random histories that write only a few distinct values.
var repeatedValueConfigs = []struct {
	name   string
	config generatorConfig
}{
	{"registers", generatorConfig{ops: 12, clients: 5, keys: 1, maxDuration: 9, maxPause: 2, unknownRate: 0.1, failRate: 0.05, alphabet: []string{"a", "b", "c", ""}}},
	{"mostly the same value", generatorConfig{ops: 12, clients: 4, keys: 1, maxDuration: 6, maxPause: 2, unknownRate: 0.2, withDeletes: true, alphabet: []string{"a", "a", "a", "b", "c", "d"}}},
	{"bare deletes", generatorConfig{ops: 12, clients: 5, keys: 1, maxDuration: 8, maxPause: 2, unknownRate: 0.15, withDeletes: true, deletesToAbsent: true, alphabet: []string{"a", "b", "c"}}},
	{"appends", generatorConfig{ops: 10, clients: 4, keys: 1, maxDuration: 6, maxPause: 2, unknownRate: 0.15, withAppends: true, withDeletes: true, deletesToAbsent: true, alphabet: []string{"a", "b", "ab", "c"}}},
	{"appends of unambiguous elements", generatorConfig{ops: 10, clients: 4, keys: 1, maxDuration: 8, maxPause: 2, unknownRate: 0.15, withAppends: true, withDeletes: true, alphabet: []string{"1,", "2,", "3,", "4,", "5,", "6,"}}},
}

// hideCASResults removes the value that was found from about half of the rejected cas operations.
func hideCASResults(rng *rand.Rand, ops []history.Op) {
	for i := range ops {
		if o := &ops[i]; o.Kind == history.CAS && o.Outcome == history.OK && !o.Swapped && !equalValues(o.Expect, o.Result) &&
			rng.IntN(2) == 0 {
			o.Blind, o.Result = true, nil
		}
	}
}

// A readWriteMatcher must give the same verdict as plain porcupine on histories whose values repeat.
func TestRepeatedValueVerdictsAgreeWithPorcupine(t *testing.T) {
	seed := testSeed(t)
	neverStop := func() bool { return false }
	for f, fam := range repeatedValueConfigs {
		t.Run(fam.name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, uint64(2000+f)))
			judged, illegal, undecided := 0, 0, 0
			for range scaledRounds(t, 3000) {
				b := noBug
				if rng.IntN(5) < 3 {
					b = allBugs[rng.IntN(len(allBugs))]
				}
				ops, ok := generateHistory(rng, fam.config, b)
				if !ok {
					continue
				}
				if rng.IntN(3) == 0 {
					corruptHistory(rng, ops)
				}
				if rng.IntN(3) == 0 {
					hideCASResults(rng, ops)
				}
				k := splitByKey(ops)[0]
				a, applicable := newReadWriteMatcher(segment{ops: k.ops})
				got := Unknown
				if applicable {
					got, _ = a.decide(neverStop)
				}
				if got == Unknown {
					undecided++
					continue
				}
				judged++
				if want := referenceCheckByTime(ops); (got == OK) != want {
					t.Fatalf("blocks say %s, porcupine says linearizable = %v\n%s", got, want, formatHistory(ops))
				}
				if got == Illegal {
					illegal++
				}
			}
			t.Logf("%d judged, %d illegal; %d not judged", judged, illegal, undecided)
			if illegal*20 < judged || judged == 0 {
				t.Errorf("only %d of %d were illegal", illegal, judged)
			}
		})
	}
}

// A client's retry can write a value twice. With this many concurrent operations porcupine's search does not finish, so
// the block engine has to decide.
func TestCheckDecidesDuplicateValuesFromManyClientsWithoutSearching(t *testing.T) {
	rng := rand.New(rand.NewPCG(testSeed(t), 41))
	c := generatorConfig{ops: 300, clients: 30, keys: 1, maxDuration: 1000, maxPause: 20}
	for n := range 20 {
		ops, _ := generateHistory(rng, c, noBug)
		var written []int
		for i := range ops {
			if ops[i].Kind == history.Put {
				written = append(written, i)
			}
		}
		for range 1 + n%5 { // make up to five values occur twice
			duplicateValue(ops, written[rng.IntN(len(written))], written[rng.IntN(len(written))])
		}
		if res := mustCheck(t, ops, Options{Engine: Blocks}); res.Verdict != OK || res.Engine != "blocks" {
			t.Fatalf("%s by %s: %s %v\n%s", res.Verdict, res.Engine, res.Why, res.Conflicts, formatHistory(ops))
		}
		late := history.Op{ID: 1000, Client: 1000, Key: "k0", Kind: history.Get, Outcome: history.OK, Call: 1 << 40, Return: 1 << 40}
		if res := mustCheck(t, append(ops, late), Options{Engine: Blocks}); res.Verdict != Illegal || res.Engine != "blocks" {
			t.Fatalf("with an absent key at the end: %s by %s: %s\n%s", res.Verdict, res.Engine, res.Why, formatHistory(ops))
		}
	}
}

// duplicateValue replaces the value of write j with the value of write i, also in every operation that found or
// expected the replaced value.
func duplicateValue(ops []history.Op, i, j int) {
	from, to := *ops[j].Value, ops[i].Value
	for n := range ops {
		for _, v := range []**string{&ops[n].Value, &ops[n].Expect, &ops[n].Result} {
			if *v != nil && **v == from {
				*v = to
			}
		}
		if o := &ops[n]; o.Kind == history.CAS && !o.Swapped && o.Outcome == history.OK && equalValues(o.Expect, o.Result) {
			o.Expect = ptr("another") // the cas was rejected, so its expected and found values must still differ
		}
	}
}

// The histories have only appends and reads, with few distinct elements.
func TestAppendOnlyHistoryVerdictsAgreeWithPorcupine(t *testing.T) {
	rng := rand.New(rand.NewPCG(testSeed(t), 51))
	verdicts := map[Verdict]int{}
	for range scaledRounds(t, 6000) {
		c := generatorConfig{ops: 4 + rng.IntN(9), clients: 2 + rng.IntN(4), keys: 1, maxDuration: 1 + rng.Int64N(12), maxPause: 3, unknownRate: 0.15, onlyAppends: true, alphabet: []string{"1,", "2,", "3,", "4,"}[:1+rng.IntN(4)]}
		ops, ok := generateHistory(rng, c, append(allBugs, noBug, noBug, noBug, noBug)[rng.IntN(len(allBugs)+4)])
		if !ok {
			continue
		}
		if rng.IntN(4) == 0 {
			corruptHistory(rng, ops)
		}
		p := segment{ops: splitByKey(ops)[0].ops}
		sortOps(p.ops)
		if rng.IntN(2) == 0 {
			p.ops, _, _, _ = pruneUnknownWrites(p.ops)
		}
		got := decideAppendOnly(p)
		verdicts[got]++
		if want := referenceCheckByTime(ops); got == Unknown || (got == OK) != want {
			t.Fatalf("list says %s, porcupine says linearizable = %v\n%s", got, want, formatHistory(ops))
		}
		if got != OK {
			continue
		}
		for _, q := range splitIntoSegments(p.ops, 2) { // a segment after the first can start from a non-empty list
			if v := decideAppendOnly(q); v != OK {
				t.Fatalf("a part of it is %s, from %s\n%s", v, quoteValue(q.initialState), formatHistory(ops))
			}
		}
	}
	if verdicts[OK] < scaledRounds(t, 2000) || verdicts[Illegal] < scaledRounds(t, 500) {
		t.Errorf("lopsided: %v", verdicts)
	}
}
