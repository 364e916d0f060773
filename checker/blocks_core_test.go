package checker

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/history"
)

// These are the reasons that the block engine gives for an Illegal verdict.
const (
	reasonUnwritten     = "found a value that no operation wrote"
	reasonInconsistent  = "a swap contradicts itself"
	reasonBadExpect     = "found what a swap cannot have written"
	reasonTwoSuccessors = "two writes follow the same version"
	reasonChainOrder    = "one returned before what it was made of, or found, was called"
	reasonCycle         = "writes are made of each other"
	reasonCollision     = "two versions would each have to precede the other"
)

func TestUniqueValueCheckNamesTheOperationsThatProveAViolation(t *testing.T) {
	h := newTestHistory
	for _, tt := range []struct {
		name    string
		hist    *testHistory
		reason  string
		want    []int64
		earlier []int64 // the IDs of the earlier writes that fullCounterexample has in addition to want
	}{
		{
			"first of two unwritten values",
			h().put("a", 0, 1).get("x", 2, 3).get("y", 4, 5), reasonUnwritten,
			[]int64{2},
			nil,
		},
		{"unwritten value with appends", h().append("a", 0, 1).get("ax", 2, 3), reasonUnwritten, []int64{2}, nil},
		{
			"element found twice in one value",
			h().put("z", 0, 1).append("a", 0, 1).append("b", 0, 1).get("aab", 2, 3),
			reasonUnwritten,
			[]int64{2, 3, 4},
			nil,
		},
		{
			"element found at the start, then after another",
			h().get("bc", 2, 3).append("b", 0, 1).append("c", 0, 1).append("d", 0, 1).get("db", 2, 3),
			reasonUnwritten,
			[]int64{1, 2, 3, 4, 5},
			nil,
		},
		{
			"element found after another, then at the start",
			h().put("z", 0, 1).append("b", 0, 1).append("c", 0, 1).get("cb", 2, 3).get("b", 2, 3),
			reasonUnwritten,
			[]int64{2, 3, 4, 5},
			nil,
		},
		{
			"read that agrees on the common prefix is left out",
			h().put("a", 0, 1).append("b", 0, 1).append("c", 0, 1).append("d", 0, 1).
				get("ab", 2, 3).get("abcd", 2, 3).get("abd", 2, 3),
			reasonUnwritten,
			[]int64{1, 2, 3, 4, 6, 7},
			nil,
		},
		{
			"first of two misplaced elements",
			h().get("b", 2, 3).get("c", 2, 3).append("b", 0, 1).append("c", 0, 1).append("x", 0, 1).get("xbc", 2, 3),
			reasonUnwritten,
			[]int64{1, 3, 4, 5, 6},
			nil,
		},
		{
			"duplicated element before a misplaced one",
			h().append("b", 0, 1).append("c", 0, 1).get("c", 2, 3).get("bbc", 2, 3),
			reasonUnwritten,
			[]int64{1, 2, 3, 4},
			nil,
		},
		{
			"misplaced element after the value of a swap",
			h().put("a", 0, 1).cas("a", "b", "a", 2, 3).append("c", 4, 5).get("c", 6, 7).get("bc", 6, 7),
			reasonUnwritten,
			[]int64{2, 3, 4, 5},
			nil,
		},
		{
			"observed cas expected an unwritten value",
			h().put("a", 0, 1).cas("x", "b", "x", 2, 3).asUnknown().get("b", 4, 5),
			reasonBadExpect,
			[]int64{2, 3},
			nil,
		},
		{
			"observed cas expected a misplaced element",
			h().put("a", 0, 1).append("b", 0, 1).get("ab", 2, 3).cas("b", "c", "b", 2, 3).asUnknown().get("c", 4, 5),
			reasonBadExpect,
			[]int64{4, 5},
			nil,
		},
		{
			"three swaps of one value",
			h().put("z", 0, 1).cas("z", "a", "z", 2, 3).
				cas("a", "b", "a", 4, 5).cas("a", "c", "a", 4, 5).cas("a", "d", "a", 4, 5),
			reasonTwoSuccessors,
			[]int64{2, 3, 4},
			[]int64{1},
		},
		{
			"two swaps of the absent value",
			h().put("z", 8, 9).cas("-", "a", "-", 0, 1).cas("-", "b", "-", 0, 1),
			reasonTwoSuccessors,
			[]int64{2, 3},
			nil,
		},
		{
			"acknowledged swap needs no successor as proof",
			h().put("a", 0, 1).cas("a", "b", "a", 2, 3).cas("b", "d", "b", 4, 5).cas("a", "c", "a", 2, 3),
			reasonTwoSuccessors,
			[]int64{1, 2, 4},
			nil,
		},
		{
			"unknown swap is proved by its successor",
			h().cas("b", "d", "b", 4, 5).put("a", 0, 1).cas("a", "b", "a", 2, 3).asUnknown().cas("a", "c", "a", 2, 3),
			reasonTwoSuccessors,
			[]int64{1, 2, 3, 4},
			nil,
		},
		{
			"unknown swap is proved by its earliest read",
			h().get("b", 4, 5).get("b", 4, 5).get("b", 4, 6).
				put("a", 0, 1).cas("a", "b", "a", 2, 3).asUnknown().cas("a", "c", "a", 2, 3),
			reasonTwoSuccessors,
			[]int64{1, 4, 5, 6},
			nil,
		},
		{
			"appends are proved by their successors",
			h().append("a", 0, 1).append("b", 0, 1).append("c", 0, 1).get("ab", 2, 3).get("c", 2, 3),
			reasonTwoSuccessors,
			[]int64{1, 2, 3, 4, 5},
			nil,
		},
		{
			"read before its write",
			h().put("z", 0, 1).get("a", 2, 3).put("a", 4, 5), reasonChainOrder,
			[]int64{2, 3},
			nil,
		},
		{
			"swap before the write it found",
			h().cas("a", "b", "a", 0, 1).put("a", 2, 3), reasonChainOrder,
			[]int64{1, 2},
			nil,
		},
		{
			"read of a value that two swaps had replaced",
			h().put("z", 0, 1).cas("z", "a", "z", 2, 3).cas("a", "b", "a", 4, 9).cas("b", "c", "b", 4, 5).
				get("a", 6, 7).get("a", 6, 7).cas("c", "d", "c", 10, 11),
			reasonChainOrder,
			[]int64{2, 3, 4, 5},
			[]int64{1},
		},
		{
			"absent key read after a swap",
			h().cas("-", "a", "-", 0, 9).cas("a", "b", "a", 0, 1).get("-", 2, 3),
			reasonChainOrder,
			[]int64{1, 2, 3},
			nil,
		},
		{
			"three swaps in a cycle",
			h().put("z", 0, 1).cas("a", "b", "a", 0, 1).cas("b", "c", "b", 0, 1).cas("c", "a", "c", 0, 1),
			reasonCycle,
			[]int64{2, 3, 4},
			nil,
		},
		{"stale read", h().put("a", 0, 1).put("b", 2, 3).get("a", 4, 5), reasonCollision, []int64{1, 2, 3}, nil},
		{
			"stale read is listed before an earlier read",
			h().get("a", 6, 7).put("a", 0, 1).get("a", 2, 3).put("b", 4, 5),
			reasonCollision,
			[]int64{1, 2, 4},
			nil,
		},
		{"absent key read after a put", h().get("-", 2, 3).put("a", 0, 1), reasonCollision, []int64{1, 2}, nil},
		{"missed append", h().append("b", 2, 3).put("a", 0, 1).get("a", 4, 5), reasonCollision, []int64{1, 2, 3}, nil},
		{
			"stale read at the end of swaps from the absent value",
			h().cas("-", "a", "-", 0, 1).cas("a", "b", "a", 2, 3).put("c", 4, 5).get("b", 6, 7),
			reasonCollision,
			[]int64{1, 2, 3, 4},
			nil,
		},
		{
			"stale read in the middle of a chain",
			h().cas("z", "a", "z", 0, 1).put("z", 0, 9).cas("a", "b", "a", 2, 3).cas("b", "c", "b", 2, 3).
				cas("c", "d", "c", 2, 9).put("x", 4, 5).get("c", 6, 7),
			reasonCollision,
			[]int64{1, 3, 4, 6, 7},
			[]int64{2},
		},
		{
			"missed chain whose last swap returned first",
			h().put("a", 0, 1).put("w", 2, 9).cas("w", "x", "w", 3, 9).cas("x", "y", "x", 2, 8).
				cas("y", "z", "y", 2, 4).get("a", 6, 7),
			reasonCollision,
			[]int64{1, 3, 4, 5, 6},
			[]int64{2},
		},
		{
			"missed chain whose operations have equal times",
			h().put("a", 0, 1).put("x", 2, 3).cas("x", "y", "x", 2, 3).get("a", 4, 5),
			reasonCollision,
			[]int64{1, 2, 4},
			nil,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := decideByBlocks(tt.hist.unscaledKey(), false)
			full := slices.Sorted(slices.Values(slices.Concat(tt.want, tt.earlier)))
			want := []any{Illegal, tt.reason, tt.want, full, full}
			got := []any{
				r.verdict, r.reason, ascendingIDs(r.counterexample), ascendingIDs(r.fullCounterexample),
				ascendingIDs(r.relevantOps),
			}
			if d := cmp.Diff(want, got); d != "" {
				t.Errorf("(-want +got):\n%s", d)
			}
		})
	}
}

// A successful cas becomes a put if the counterexample leaves out the write of the value that the cas replaced.
func TestCASBecomesAPutIfTheCounterexampleOmitsThePrecedingWrite(t *testing.T) {
	k := newTestHistory().put("a", 0, 1).cas("a", "b", "a", 4, 5).get("b", 2, 3).unscaledKey()
	put := history.Op{
		ID: 2, Client: 2, Key: "k7", Node: "n2", Kind: history.Put, Value: ptr("b"), Outcome: history.OK,
		Call: 4, Return: 5,
	}
	want := []op{k.ops[2], {&put, 5}}
	if d := cmp.Diff(want, decideByBlocks(k, false).counterexample, cmp.AllowUnexported(op{})); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

func TestValueAfterAnAppendIncludesTheEarlierAppends(t *testing.T) {
	k := newTestHistory().append("a", 0, 1).append("b", 2, 3).get("ab", 4, 5).unscaledKey()
	e := &blockEngine{ops: k.ops}
	e.decide(k, false)
	if got := *e.fullValue(2); got != "ab" {
		t.Errorf("fullValue = %q, want ab", got)
	}
}

// The history is one long chain of cas operations, each of which replaces the value of the previous one.
func TestCounterexampleSizeIsLimited(t *testing.T) {
	for _, tt := range []struct{ ops, wantRelevant int }{
		{maxRelevantOps - 1, maxRelevantOps - 1},
		{maxRelevantOps, 0},
	} {
		// The final get returns the newest value before the cas that writes this value is called.
		hist := newTestHistory().put("0", 2, 3)
		for i := range tt.ops - 2 {
			old := fmt.Sprint(i)
			hist.cas(old, fmt.Sprint(i+1), old, 2, 3)
		}
		hist.ops[tt.ops-2].Call = 3e6
		r := decideByBlocks(hist.get(fmt.Sprint(tt.ops-2), 0, 1).unscaledKey(), false)
		got := []int{len(r.counterexample), len(r.fullCounterexample), len(r.relevantOps)}
		if want := []int{2, maxCounterexampleOps, tt.wantRelevant}; !slices.Equal(got, want) {
			t.Errorf("%d operations: sizes = %v, want %v", tt.ops, got, want)
		}
	}
}

// Each read returns before its value is written. The violations beyond maxCollisions are counted but not listed.
func TestReadsFromTheFutureBeyondTheReportLimitAreStillCounted(t *testing.T) {
	hist := newTestHistory()
	for i := range int64(maxCollisions + 3) {
		hist.get(fmt.Sprint(i), 4*i, 4*i+1).put(fmt.Sprint(i), 4*i+2, 4*i+3)
	}
	r := decideByBlocks(hist.unscaledKey(), false)
	got := []any{ascendingIDs(r.counterexample), len(r.relevantOps), r.omittedContradictions}
	if d := cmp.Diff([]any{[]int64{1, 2}, 2 * maxCollisions, 3}, got); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

// A block (a write with its reads and derived versions) is reported in at most one contradiction.
func TestWriteIsReportedInAtMostOneViolation(t *testing.T) {
	h := newTestHistory
	for _, tt := range []struct {
		name string
		hist *testHistory
		want []int64
	}{
		{
			"read from the future, then a stale read",
			h().get("a", 0, 1).put("a", 2, 3).put("b", 4, 5).put("c", 6, 7).get("b", 8, 9),
			[]int64{1, 2, 3, 4, 5},
		},
		{
			"read from the future of a value that is then swapped, and a stale read",
			h().get("a", 0, 1).put("a", 2, 3).cas("a", "z", "a", 2, 3).put("b", 4, 5).put("c", 6, 7).get("b", 8, 9),
			[]int64{1, 2, 4, 5, 6},
		},
		{
			"block that collides with an earlier and a later block",
			h().put("a", 0, 1).put("b", 2, 3).get("a", 4, 5).put("c", 6, 7).get("b", 8, 9),
			[]int64{1, 2, 3, 5},
		},
	} {
		r := decideByBlocks(tt.hist.unscaledKey(), false)
		if got := ascendingIDs(r.relevantOps); !slices.Equal(got, tt.want) {
			t.Errorf("%s: relevant operations = %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestUniqueValueCheckCanListEveryViolationWithItsOperations(t *testing.T) {
	h := newTestHistory
	for _, tt := range []struct {
		name                      string
		hist                      *testHistory
		contradictions, misplaced [][]int32 // sets of operation indexes
	}{
		{
			name: "two stale reads",
			hist: h().put("a", 0, 1).put("b", 2, 3).get("a", 4, 5).
				put("c", 6, 7).put("d", 8, 9).get("c", 10, 11),
			contradictions: [][]int32{{0, 1, 2}, {3, 4, 5}},
		},
		{
			name: "three swaps of one value",
			hist: h().put("a", 0, 1).
				cas("a", "b", "a", 2, 3).cas("a", "c", "a", 2, 3).cas("a", "d", "a", 2, 3),
			contradictions: [][]int32{{0, 1, 2}, {0, 1, 3}},
		},
		{
			name:      "element found in two positions",
			hist:      h().put("a", 0, 1).append("b", 0, 1).get("ab", 2, 3).get("b", 2, 3),
			misplaced: [][]int32{{2, 3}},
		},
		{
			name: "element expected in another position",
			hist: h().put("a", 0, 1).append("b", 0, 1).get("ab", 2, 3).
				cas("b", "c", "b", 2, 3).asUnknown().get("c", 4, 5),
			misplaced: [][]int32{{1, 2, 3, 4}},
		},
		{
			name: "element expected in two positions",
			hist: h().put("a", 0, 1).append("b", 0, 1).cas("ab", "c", "ab", 2, 3).asUnknown().
				cas("b", "d", "b", 2, 3).asUnknown().get("c", 4, 5).get("d", 4, 5).get("a", 0, 1),
			misplaced: [][]int32{{2, 3, 4, 5}},
		},
		{
			name:           "unwritten value expected",
			hist:           h().cas("x", "c", "x", 2, 3).asUnknown().get("c", 4, 5),
			contradictions: [][]int32{{0, 1}},
		},
	} {
		members := func(sets []map[int32]bool) (out [][]int32) {
			for _, set := range sets {
				out = append(out, slices.Sorted(maps.Keys(set)))
			}
			return out
		}
		k := tt.hist.unscaledKey()
		e := &blockEngine{ops: k.ops, collectAll: true}
		verdict := e.decide(k, false).verdict
		got := []any{verdict, members(e.contradictions), members(e.misplacedElementOps)}
		if d := cmp.Diff([]any{Illegal, tt.contradictions, tt.misplaced}, got); d != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, d)
		}
	}
}

// lacksPredecessor must be true only for an operation that modified a value whose write is not in the given set.
func TestCounterexampleIsIncompleteIfItLacksTheWriteThatACASReplaced(t *testing.T) {
	k := newTestHistory().cas("-", "a", "-", 0, 1).cas("a", "b", "a", 2, 3).get("b", 4, 5).put("c", 6, 7).unscaledKey()
	e := &blockEngine{ops: k.ops}
	e.decide(k, false)
	for _, tt := range []struct {
		name          string
		op            int32
		contradiction map[int32]bool
		want          bool
	}{
		{"swap without the write it found", 1, nil, true},
		{"swap with the write it found", 1, map[int32]bool{0: true}, false},
		{"swap of the absent value", 0, nil, false},
		{"read", 2, nil, false},
		{"put", 3, nil, false},
	} {
		if got := e.lacksPredecessor(tt.op, tt.contradiction); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}

// A read needs its write. An append or a write with an unknown outcome needs a read that proves that it took effect.
func TestCounterexampleAddsOnlyNecessaryOperations(t *testing.T) {
	h := newTestHistory
	for _, tt := range []struct {
		name string
		hist *testHistory
		op   int32
		want []int32
	}{
		{"read needs its write", h().put("a", 0, 1).get("a", 2, 3), 1, []int32{0, 1}},
		{"read of an unwritten value", h().put("a", 0, 1).get("x", 2, 3), 1, []int32{1}},
		{"acknowledged put", h().put("a", 0, 1).get("a", 2, 3), 0, []int32{0}},
		{"acknowledged swap", h().cas("-", "a", "-", 0, 1).get("a", 2, 3), 0, []int32{0}},
		{"unknown put needs a read", h().put("a", 0, 1).asUnknown().get("a", 2, 3), 0, []int32{0, 1}},
		{"append needs a read", h().append("a", 0, 1).get("a", 2, 3), 0, []int32{0, 1}},
	} {
		k := tt.hist.unscaledKey()
		e := &blockEngine{ops: k.ops}
		e.decide(k, false)
		if got := slices.Sorted(maps.Keys(e.withSupportingOps([]int32{tt.op}, 0))); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestTimedOutCASDependsOnTheWritesOfItsExpectedValue(t *testing.T) {
	k := newTestHistory().put("a", 0, 1).append("b", 2, 3).cas("ab", "c", "ab", 4, 5).asUnknown().unscaledKey()
	e := &blockEngine{ops: k.ops}
	e.decide(k, false)
	if got, other := e.writersOfFoundValue(2); !slices.Equal(got, []int32{2, 0, 1}) || other != -1 {
		t.Errorf("got %v and %d, want [2 0 1] and -1", got, other)
	}
}

// Pairs of contradicting blocks count as one contradiction if they have a block in common.
func TestViolationsThatShareAWriteAreCountedAsOne(t *testing.T) {
	k := newTestHistory().put("a", 0, 1).put("b", 2, 3).put("c", 4, 5).put("d", 6, 7).unscaledKey()
	e := &blockEngine{ops: k.ops}
	e.decide(k, false)
	blocks := e.buildBlocks()
	e.recordCollision(blocks[0], blocks[1])
	e.recordCollision(blocks[0], blocks[2])
	e.recordCollision(blocks[3], blocks[1])
	if e.numCollisions != 1 {
		t.Errorf("%d collisions, want 1", e.numCollisions)
	}
}
