package checker

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"brownout/internal/history"
)

// sequentialHistory returns n operations on one key: puts, each followed by a get of its value. The get after operation
// staleReadAt finds an old value instead.
func sequentialHistory(n, staleReadAt int) []history.Op {
	h := newTestHistory()
	for i := 0; i < n; i += 2 {
		found := fmt.Sprint(i)
		if i == staleReadAt {
			found = "2"
		}
		at := int64(2 * i)
		h = h.put(fmt.Sprint(i), at, at+1).get(found, at+2, at+3)
	}
	return h.ops
}

// hardHistory returns concurrent puts and a read that fits none of them. porcupine would try every subset of the puts.
func hardHistory() []history.Op {
	h := newTestHistory()
	for i := range 40 {
		h = h.put(fmt.Sprint(i), 0, 1)
	}
	return h.get("-", 2, 3).ops
}

func TestEachEngineAloneAndBothTogetherMatchTheReference(t *testing.T) {
	config := generatorConfig{
		ops:         120,
		clients:     3,
		keys:        1,
		maxDuration: 4, // many timestamps are equal, so the order of each client matters
		maxPause:    6,
		withAppends: true,
		withDeletes: true,
		unknownRate: 0.02,
		failRate:    0.02,
	}
	engines := map[Engine]CheckedBy{BothEngines: {1, 1}, Porcupine: {1, 0}, Blocks: {0, 1}}
	bugs := append([]injectedBug{noBug, noBug, noBug, noBug}, allBugs...)

	verdicts := map[Verdict]int{}
	for seed := range 140 {
		ops, applies := generateHistory(rand.New(rand.NewPCG(uint64(seed), 1)), config, bugs[seed%len(bugs)])
		if !applies {
			continue
		}
		want := Illegal
		if referenceCheck(ops) {
			want = OK
		}
		verdicts[want]++

		for engine, checkedBy := range engines {
			res := mustCheck(t, ops, Options{Engine: engine})
			if res.Verdict != want || res.CheckedBy != checkedBy || (res.Engine == "blocks") != (engine == Blocks) {
				t.Fatalf("seed %d, %s: %s by %s %+v, want %s: %s", seed, engine, res.Verdict, res.Engine, res.CheckedBy, want, res.Why)
			}
		}
	}
	requireBothVerdicts(t, verdicts)
}

func TestAKeyThatOneEngineCannotDecide(t *testing.T) {
	emptyAppend := newTestHistory().append("a", 0, 1).append("", 2, 3).get("a", 4, 5).ops
	for _, tt := range []struct {
		name      string
		ops       []history.Op
		opt       Options
		verdict   Verdict
		checkedBy CheckedBy
		engine    string
		why       string
	}{
		{"is decided by the block engine", hardHistory(), Options{}, Illegal, CheckedBy{Blocks: 1}, "blocks", ""},
		{"is undecided by porcupine alone", hardHistory(), Options{Engine: Porcupine, Budget: 1}, Unknown, CheckedBy{}, "porcupine", "time budget"},
		{"is undecided by blocks alone", emptyAppend, Options{Engine: Blocks}, Unknown, CheckedBy{}, "blocks", "block engine alone"},
	} {
		res := mustCheck(t, tt.ops, tt.opt)
		if res.Verdict != tt.verdict || res.CheckedBy != tt.checkedBy || res.Engine != tt.engine || !strings.Contains(res.Why, tt.why) {
			t.Errorf("%s: %s by %s %+v: %s", tt.name, res.Verdict, res.Engine, res.CheckedBy, res.Why)
		}
	}
}

func TestAllKeysSharePorcupinesBudget(t *testing.T) {
	easy, hard := &splitByKey(sequentialHistory(10, -1))[0], &splitByKey(hardHistory())[0]
	for _, tt := range []struct {
		name string
		work int64
		keys []*keyHistory
		want []Verdict
	}{
		{"too little for a key", 10*workPerOp - 1, []*keyHistory{easy}, []Verdict{Unknown}},
		{"enough for one key", 20 * workPerOp, []*keyHistory{easy, easy}, []Verdict{OK, Unknown}},
		{"a hard key takes the rest", 100_000, []*keyHistory{easy, hard, easy}, []Verdict{OK, Unknown, Unknown}},
		{"a hard key gets only a part", maxCrossCheckWork, []*keyHistory{hard, easy}, []Verdict{Unknown, OK}},
	} {
		c := newCrossCheck(t.Context(), Options{}.withDefaults(), backToBackClients{})
		c.workLeft = tt.work

		var got []Verdict
		for _, k := range tt.keys {
			got = append(got, c.askPorcupine(k).verdict)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestQuickSearchStopsAtItsMemoryLimit(t *testing.T) {
	h := newTestHistory()
	for i := range 10 {
		h = h.append(strings.Repeat(fmt.Sprint(i), 2000), 0, 1)
	}
	budget := newHourBudget(t.Context())
	limits := searchMonitor{budget: budget, deadline: budget.deadline, maxWork: maxCrossCheckWork}

	s := newSearch(segment{ops: h.get("-", 2, 3).unscaledKey().ops}, nil, limits)
	if verdict := s.decide().verdict; verdict != Unknown || s.values.appendedBytes > 2*maxQuickSearchBytes {
		t.Errorf("%s with %d MiB of states, want unknown at about 64 MiB", verdict, s.values.appendedBytes>>20)
	}
}

func TestPorcupineChecksALongKeyOnlyIfItMayBeLoaded(t *testing.T) {
	for _, tt := range []struct {
		maxWholeKeyOps int
		engine         Engine
		want           CheckedBy
	}{{100, BothEngines, CheckedBy{1, 1}}, {99, BothEngines, CheckedBy{0, 1}}, {99, Porcupine, CheckedBy{1, 0}}} {
		s := NewSurvey()
		t.Cleanup(s.Close)
		s.batchSize, s.maxWholeKeyOps = 20, tt.maxWholeKeyOps
		for _, o := range sequentialHistory(100, -1) {
			s.Add(&o)
		}

		if res, err := s.Check(t.Context(), Options{Engine: tt.engine}); err != nil || res.Verdict != OK || res.CheckedBy != tt.want {
			t.Errorf("%+v: %s by %+v, %v", tt, res.Verdict, res.CheckedBy, err)
		}
	}
}

// Each row gives the verdicts of porcupine and of the block engine on some keys, as a defective engine would.
func TestOppositeVerdictsOfTheEnginesNeitherPassNorAccuse(t *testing.T) {
	type verdicts struct{ porcupine, blocks Verdict }
	ops := newTestHistory().put("a", 0, 1).put("b", 2, 3).asFailed().get("a", 4, 5).ops
	k := &splitByKey(ops)[0]

	for _, tt := range []struct {
		name          string
		keys          []verdicts
		want          Verdict
		disagreements int
	}{
		{"only porcupine accuses", []verdicts{{Illegal, OK}}, Unknown, 1},
		{"only blocks accuses", []verdicts{{OK, Illegal}}, Unknown, 1},
		{"an unconfirmed violation of another key", []verdicts{{OK, Illegal}, {Unknown, Illegal}}, Unknown, 1},
		{"a confirmed violation of another key", []verdicts{{OK, Illegal}, {Illegal, Illegal}, {Unknown, Illegal}}, Illegal, 1},
		{"many keys", slices.Repeat([]verdicts{{OK, Illegal}}, 5), Unknown, 3},
		{"only porcupine decides, for the store", []verdicts{{OK, Unknown}}, OK, 0},
		{"only porcupine decides, against it", []verdicts{{Illegal, Unknown}}, Illegal, 0},
	} {
		opt := Options{}.withDefaults()
		c, all := newCrossCheck(t.Context(), opt, backToBackClients{}), newResultBuilder(Result{Verdict: OK}, opt)
		for _, v := range tt.keys {
			searched := porcupineResult{verdict: v.porcupine, illegal: segment{ops: k.ops}}
			all.add(k.key, new(c.reconcile(k, searched, keyResult{verdict: v.blocks, withoutSearch: true})))
		}

		res := all.result()
		hasConflicts := len(res.Conflicts)+res.Found > 0
		if res.Verdict != tt.want || len(res.Disagreements) != tt.disagreements || hasConflicts != (tt.want == Illegal) {
			t.Errorf("%s: %+v, want %s with %d disagreements", tt.name, res, tt.want, tt.disagreements)
		}
		for _, got := range res.Disagreements {
			want := Disagreement{k.key, tt.keys[0].porcupine, tt.keys[0].blocks, ops}
			if !reflect.DeepEqual(got, want) || res.Why != want.String() {
				t.Errorf("%s: %s (%s) with %d operations, want %s", tt.name, got, res.Why, len(got.Ops), want)
			}
		}
	}
}

func TestExcerptOfAViolationIsAHistoryWithOnlyThatViolation(t *testing.T) {
	// The leading read shifts the segments, so that each later one starts with a read of its initial state.
	first := history.Op{ID: 1000, Client: 1000, Kind: history.Get, Outcome: history.OK, Call: -2, Return: -1}
	ops := sequentialHistory(4*minSegmentOps, 100)
	first.Key = ops[0].Key

	conflict := mustCheck(t, append(ops, first), Options{Engine: Porcupine}).Conflicts[0]
	if conflict.Label != labelStale || len(conflict.Excerpt) != minSegmentOps+1 {
		t.Fatalf("%s with an excerpt of %d operations", conflict.Label, len(conflict.Excerpt))
	}

	isStaleRead := func(o history.Op) bool { return o.ID == ops[101].ID }
	with := mustCheck(t, conflict.Excerpt, Options{}).Verdict
	without := mustCheck(t, slices.DeleteFunc(conflict.Excerpt, isStaleRead), Options{}).Verdict
	if with != Illegal || without != OK {
		t.Errorf("the excerpt is %s with the stale read, and %s without it", with, without)
	}
}
