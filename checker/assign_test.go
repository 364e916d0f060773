package checker

import (
	"math/rand/v2"
	"testing"

	"brownout/internal/history"
)

// repeatedValueConfigs configure random histories that write only a few distinct values.
var repeatedValueFamilies = []struct {
	name string
	c    genConfig
}{
	{"registers", genConfig{ops: 12, clients: 5, keys: 1, maxDuration: 9, maxPause: 2, unknown: 0.1, fail: 0.05, alphabet: []string{"a", "b", "c", ""}}},
	{"one value mostly", genConfig{ops: 12, clients: 4, keys: 1, maxDuration: 6, maxPause: 2, unknown: 0.2, deletes: true, alphabet: []string{"a", "a", "a", "b", "c", "d"}}},
	{"bare deletes", genConfig{ops: 12, clients: 5, keys: 1, maxDuration: 8, maxPause: 2, unknown: 0.15, deletes: true, bareDeletes: true, alphabet: []string{"a", "b", "c"}}},
	{"appends", genConfig{ops: 10, clients: 4, keys: 1, maxDuration: 6, maxPause: 2, unknown: 0.15, appends: true, deletes: true, bareDeletes: true, alphabet: []string{"a", "b", "ab", "c"}}},
	{"appends that can be told apart", genConfig{ops: 10, clients: 4, keys: 1, maxDuration: 8, maxPause: 2, unknown: 0.15, appends: true, deletes: true, alphabet: []string{"1,", "2,", "3,", "4,", "5,", "6,"}}},
}

// hideCASResults removes the value that was found from about half of the rejected cas operations.
func hideCASResults(rng *rand.Rand, ops []history.Op) {
	for i := range ops {
		if o := &ops[i]; o.Kind == history.CAS && o.Outcome == history.OK && !o.Swapped && !equal(o.Expect, o.Result) &&
			rng.IntN(2) == 0 {
			o.Blind, o.Result = true, nil
		}
	}
}

// A readWriteMatcher must give the same verdict as plain porcupine on histories whose values repeat.
func TestAssignmentsAgreeWithPorcupine(t *testing.T) {
	seed := newSeed(t)
	never := func() bool { return false }
	for f, fam := range repeatedValueFamilies {
		t.Run(fam.name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, uint64(2000+f)))
			judged, illegal, undecided := 0, 0, 0
			for range rounds(t, 3000) {
				b := noBug
				if rng.IntN(5) < 3 {
					b = bugs[rng.IntN(len(bugs))]
				}
				ops, ok := generate(rng, fam.c, b)
				if !ok {
					continue
				}
				if rng.IntN(3) == 0 {
					scramble(rng, ops)
				}
				if rng.IntN(3) == 0 {
					hideCASResults(rng, ops)
				}
				k := splitByKey(ops)[0]
				a, applicable := newAssignment(segment{ops: k.ops})
				got := Unknown
				if applicable {
					got, _ = a.decide(never)
				}
				if got == Unknown {
					undecided++
					continue
				}
				judged++
				if want := referenceCheckByTime(ops); (got == OK) != want {
					t.Fatalf("blocks say %s, porcupine says linearizable = %v\n%s", got, want, dump(ops))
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
func TestBlockEngineDecidesDuplicateValuesWithManyClients(t *testing.T) {
	rng := rand.New(rand.NewPCG(newSeed(t), 41))
	c := genConfig{ops: 300, clients: 30, keys: 1, maxDuration: 1000, maxPause: 20}
	for n := range 20 {
		ops, _ := generate(rng, c, noBug)
		var written []int
		for i := range ops {
			if ops[i].Kind == history.Put {
				written = append(written, i)
			}
		}
		for range 1 + n%5 { // make up to five values occur twice
			duplicateValue(ops, written[rng.IntN(len(written))], written[rng.IntN(len(written))])
		}
		if res := check(t, ops, Options{}); res.Verdict != OK || res.Engine != "blocks" {
			t.Fatalf("%s by %s: %s %v\n%s", res.Verdict, res.Engine, res.Why, res.Conflicts, dump(ops))
		}
		late := history.Op{ID: 1000, Client: 1000, Key: "k0", Kind: history.Get, Outcome: history.OK, Call: 1 << 40, Return: 1 << 40}
		if res := check(t, append(ops, late), Options{}); res.Verdict != Illegal || res.Engine != "blocks" {
			t.Fatalf("with an absent key at the end: %s by %s: %s\n%s", res.Verdict, res.Engine, res.Why, dump(ops))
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
		if o := &ops[n]; o.Kind == history.CAS && !o.Swapped && o.Outcome == history.OK && equal(o.Expect, o.Result) {
			o.Expect = ptr("another") // the cas was rejected, so its expected and found values must still differ
		}
	}
}

// The histories have only appends and reads, with few distinct elements.
func TestAppendOnlyVerdictsAgreeWithPorcupine(t *testing.T) {
	rng := rand.New(rand.NewPCG(newSeed(t), 51))
	verdicts := map[Verdict]int{}
	for range rounds(t, 6000) {
		c := genConfig{ops: 4 + rng.IntN(9), clients: 2 + rng.IntN(4), keys: 1, maxDuration: 1 + rng.Int64N(12), maxPause: 3, unknown: 0.15, onlyAppends: true, alphabet: []string{"1,", "2,", "3,", "4,"}[:1+rng.IntN(4)]}
		ops, ok := generate(rng, c, append(bugs, noBug, noBug, noBug, noBug)[rng.IntN(len(bugs)+4)])
		if !ok {
			continue
		}
		if rng.IntN(4) == 0 {
			scramble(rng, ops)
		}
		p := segment{ops: splitByKey(ops)[0].ops}
		sortOps(p.ops)
		if rng.IntN(2) == 0 {
			p.ops, _, _, _ = pruneUnknownWrites(p.ops)
		}
		got := decideAppendOnly(p)
		verdicts[got]++
		if want := referenceCheckByTime(ops); got == Unknown || (got == OK) != want {
			t.Fatalf("list says %s, porcupine says linearizable = %v\n%s", got, want, dump(ops))
		}
		if got != OK {
			continue
		}
		for _, q := range cutIntoSegments(p.ops, 2) { // a segment after the first can start from a non-empty list
			if v := decideAppendOnly(q); v != OK {
				t.Fatalf("a part of it is %s, from %s\n%s", v, quoteValue(q.init), dump(ops))
			}
		}
	}
	if verdicts[OK] < 200 || verdicts[Illegal] < 50 {
		t.Errorf("lopsided: %v", verdicts)
	}
}
