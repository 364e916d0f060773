package checker

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/history"
)

// checkStreamed checks ops with a Survey that has the given batchSize and maxWholeKeyOps. It leaves out porcupine, so
// that each long key goes through the sliding window.
func checkStreamed(t *testing.T, ops []history.Op, batch, whole int) (*Survey, Result) {
	t.Helper()
	s := NewSurvey()
	t.Cleanup(s.Close)
	s.batchSize, s.maxWholeKeyOps = batch, whole
	for _, op := range ops {
		s.Add(&op)
	}
	res, err := s.Check(t.Context(), Options{Engine: Blocks})
	if err != nil {
		t.Fatal(err)
	}
	res.CPU = 0
	return s, res
}

// randomHistory generates a history with a random operation mix, concurrency and share of unknown outcomes. Odd seeds
// add a bug. It returns nil if the bug applies to no operation.
func randomHistory(seed uint64, ops, keys int) []history.Op {
	rng := rand.New(rand.NewPCG(seed, 9))
	c := generatorConfig{
		ops: ops, clients: 1 + rng.IntN(6), keys: keys, maxDuration: 100, maxPause: 1 + rng.Int64N(100),
		finalReads:  true,
		withAppends: rng.IntN(2) == 0, withDeletes: rng.IntN(2) == 0, unknownRate: 0.1 * float64(rng.IntN(3)), failRate: 0.05,
	}
	b := noBug
	if seed%2 == 1 {
		b = allBugs[rng.IntN(len(allBugs))]
	}
	all, ok := generateHistory(rng, c, b)
	if !ok {
		return nil
	}
	slices.SortStableFunc(all, func(a, b history.Op) int { return int(a.Call - b.Call) })
	return all
}

func TestStreamingCheckGivesTheSameResultsAsInMemoryCheck(t *testing.T) {
	t.Parallel()
	illegal := 0
	all := func(*history.Op) string { return "all" }
	for seed := range uint64(90) {
		ops := randomHistory(seed, 300, 1+int(seed%7))
		if seed%3 == 0 {
			rand.New(rand.NewPCG(seed, 1)).Shuffle(len(ops), func(i, j int) { ops[i], ops[j] = ops[j], ops[i] })
		}
		want, err := Check(t.Context(), ops, Options{Engine: Blocks})
		if want.CPU = 0; err != nil {
			t.Fatal(err)
		}
		whole := NewSurvey()
		for i := range ops {
			whole.Add(&ops[i])
		}
		whole.durability.addAll(t.Context(), ops)
		whole.nameConflicts(want.Conflicts)
		whole.Close()
		s, got := checkStreamed(t, ops, 60, len(ops))
		levels, err := s.Levels(t.Context(), all)
		if d := cmp.Diff([]any{want, Durability(ops), Levels(ops, all)}, []any{got, s.Durability(), levels}); d != "" {
			t.Fatalf("seed %d: %v (-whole +survey):\n%s", seed, err, d)
		}
		if want.Verdict == Illegal {
			illegal++
		}
	}
	if illegal < 10 {
		t.Errorf("only %d of 90 histories were illegal", illegal)
	}
}

// swapHeavyHistory returns a correct history whose writes are nearly all cas operations. Its chains of derived values
// are therefore longer than the sliding window.
func swapHeavyHistory(rng *rand.Rand, n int) (ops []history.Op) {
	var state *string
	free := make([]int64, 6)
	for i := range int64(n) {
		at := 100 + 10*i
		o := history.Op{ID: i + 1, Key: "k", Outcome: history.OK, Client: slices.Index(free, slices.Min(free))}
		if o.Call, o.Return = max(at-rng.Int64N(30), free[o.Client]+1), at+rng.Int64N(30); o.Call > at {
			continue
		}
		switch value := ptr("v" + strconv.FormatInt(o.ID, 10)); {
		case rng.IntN(40) == 0:
			o.Kind, o.Value, state = history.Put, value, value
		case rng.IntN(2) == 0:
			o.Kind, o.Value, o.Expect, o.Result, o.Swapped, state = history.CAS, value, state, state, true, value
		default:
			o.Kind, o.Result = history.Get, state
		}
		free[o.Client], ops = o.Return, append(ops, o)
	}
	return ops
}

// perturbHistory makes one change that may or may not break a history: it changes a read's value, or adds a put that is
// never read.
func perturbHistory(rng *rand.Rand, ops []history.Op) []history.Op {
	i := rng.IntN(len(ops))
	o, near := &ops[i], &ops[max(0, i-rng.IntN(1<<rng.IntN(8)))]
	switch {
	case rng.IntN(4) == 0:
		return append(ops, history.Op{
			ID: 1 << 20, Client: 1000, Key: o.Key, Kind: history.Put, Value: ptr("w"), Outcome: history.OK,
			Call: near.Call, Return: max(near.Call, o.Return),
		})
	case o.Kind == history.Get && o.Outcome == history.OK && near.Kind != history.Append:
		o.Result = near.Value
	}
	return ops
}

// Even a tiny sliding window must give the same verdict as checking the whole key, and its conflict must consist of
// unchanged operations.
func TestSlidingWindowGivesTheSameVerdictAsCheckingTheWholeHistory(t *testing.T) {
	t.Parallel()
	illegal, slid := 0, 0
	for seed := range uint64(*windowTestSeeds) {
		rng := rand.New(rand.NewPCG(seed, 3))
		ops := swapHeavyHistory(rng, 200)
		if seed%3 != 0 {
			ops = randomHistory(seed, 200, 1)
		}
		if ops == nil {
			continue
		}
		if seed%2 == 0 {
			ops = perturbHistory(rng, ops)
		}
		slices.SortStableFunc(ops, func(a, b history.Op) int { return int(a.Call - b.Call) })
		want, err := Check(t.Context(), ops, Options{Engine: Blocks})
		if err != nil {
			t.Fatal(err)
		}
		s, got := checkStreamed(t, ops, 1+rng.IntN(12), 0)
		w := slidingWindow{minStepOps: s.batchSize, backToBack: s.validator.backToBack}
		if v := w.slide(t.Context(), s.store.Parts(1)[0]).verdict; got.Verdict != want.Verdict || v != want.Verdict {
			t.Fatalf("seed %d: verdict %s, of the window %s; want %s", seed, got.Verdict, v, want.Verdict)
		}
		if d := cmp.Diff(Durability(ops), s.Durability()); d != "" {
			t.Fatalf("seed %d: durability (-whole +survey):\n%s", seed, d)
		}
		if want.Verdict == OK {
			if len(w.ops) < len(ops)/2 {
				slid++
			}
			continue
		}
		illegal++
		c := got.Conflicts[0]
		const phantom = "no operation wrote"
		if strings.Contains(c.Text, phantom) && !strings.Contains(want.Conflicts[0].Text, phantom) {
			t.Fatalf("seed %d: %s; want %s", seed, c.Text, want.Conflicts[0].Text)
		}
		for _, o := range c.Core {
			i := slices.IndexFunc(ops, func(x history.Op) bool { return x.ID == o.ID })
			if d := cmp.Diff(ops[i], o); d != "" {
				t.Fatalf("seed %d: the conflict changed an operation:\n%s", seed, d)
			}
		}
	}
	if illegal < *windowTestSeeds/5 || slid < *windowTestSeeds/4 {
		t.Errorf("of %d histories, %d were illegal and %d left the window short", *windowTestSeeds, illegal, slid)
	}
}

var windowTestSeeds = flag.Int("window-seeds", 150, "number of histories in the test of the sliding window")

func TestDurabilityDoesNotRequireAFinalReadOfPreloadedKeys(t *testing.T) {
	put := func(id int64, key, phase string, at int64) history.Op {
		return history.Op{
			ID: id, Key: key, Kind: history.Put, Value: ptr("v"), Outcome: history.OK, Call: at, Return: at + 1,
			Phase: phase,
		}
	}
	ops := []history.Op{put(1, "a", history.Preload, -9), put(2, "b", history.Preload, -5)}
	read := history.Op{ID: 3, Key: "a", Kind: history.Get, Outcome: history.OK, Call: 7, Return: 8, Phase: finalPhase}
	kept := read
	kept.Result = ptr("v")
	for _, tt := range []struct {
		name string
		last history.Op
		want Verdict
	}{{"kept", kept, OK}, {"lost", read, Lost}, {"key written by the workload has no final read", put(3, "c", "", 7), Unknown}} {
		if s, _ := checkStreamed(t, append(ops[:2:2], tt.last), 10, 10); s.Durability().Verdict != tt.want {
			t.Errorf("%s: %+v, want %s", tt.name, s.Durability(), tt.want)
		}
	}
}

func TestLostWritesBeyondTheListLimitAreStillCounted(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	t.Parallel()
	var d durabilityCheck
	lost := make([]*op, maxListedLostWrites+7)
	for _, key := range []string{"b", "a", "c"} {
		for i := range lost {
			lost[i] = &op{Op: &history.Op{ID: int64(i), Key: key, Kind: history.Delete}}
		}
		d.recordLosses(lost, lost[0], parsedValue{}, map[int64]bool{})
	}
	if res := d.result(); len(res.Lost) != maxListedLostWrites || res.Unlisted != 2*maxListedLostWrites+21 || res.Lost[maxListedLostWrites-1].Key != "a" {
		t.Errorf("%d listed up to key %s, %d unlisted", len(res.Lost), res.Lost[len(res.Lost)-1].Key, res.Unlisted)
	}
}
