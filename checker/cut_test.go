package checker

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"brownout/internal/history"
)

// This test splits short histories at every allowed point. A history must be linearizable if and only if each of its
// segments is, starting from the segment's initial state.
func TestCheckingAHistoryInSeparatePartsPreservesTheVerdict(t *testing.T) {
	rng := rand.New(rand.NewPCG(testSeed(t), 11))
	n, cuts, illegal, ties := scaledRounds(t, 6000), 0, 0, 0
	for i := range n {
		c := generatorConfig{ops: 4 + rng.IntN(9), clients: 1 + rng.IntN(3), keys: 1, maxDuration: 1 + rng.Int64N(4), maxPause: rng.Int64N(5), unknownRate: 0.02, failRate: 0.05, withAppends: rng.IntN(3) > 0, withDeletes: rng.IntN(3) == 0, deletesToAbsent: rng.IntN(2) == 0}
		if rng.IntN(2) == 0 {
			c.alphabet = []string{"a", "b", "ab"}
		}
		b := noBug
		if i%2 == 1 {
			b = allBugs[rng.IntN(len(allBugs))]
		}
		all, ok := generateHistory(rng, c, b)
		if !ok {
			continue
		}
		var ops []op
		for i := range all {
			o := &all[i]
			if o.Outcome == history.Fail || (o.Outcome == history.Unknown && o.Kind == history.Get) {
				continue
			}
			ret := o.Return
			if o.Outcome == history.Unknown {
				ret = timeNever
			}
			ops = append(ops, op{o, ret})
		}
		sortOps(ops)
		segments := splitIntoSegments(ops, 1)
		cuts += len(segments) - 1
		linearizable, covered := true, 0
		for _, p := range segments {
			covered += len(p.ops)
			if !isSegmentLinearizable(p) {
				linearizable = false
			}
		}
		if covered != len(ops) {
			t.Fatalf("%d of %d operations are in pieces\n%s", covered, len(ops), formatHistory(all))
		}
		if want := referenceCheck(all); linearizable != want {
			t.Fatalf("the whole is linearizable: %t, its %d pieces: %t\n%s", want, len(segments), linearizable, formatHistory(all))
		}
		if !linearizable {
			illegal++
		}
		for i := 1; i < len(ops); i++ { // ops is empty if all operations failed
			if ops[i-1].ret == ops[i].Call {
				ties++
			}
		}
	}
	if cuts < n/2 || illegal < n/20 || ties < n/10 {
		t.Errorf("%d histories: %d cuts, %d illegal, %d ties: too few to show anything", n, cuts, illegal, ties)
	}
}

// After two concurrent writes, a rejected cas that returned no value does not reveal which write was the last.
func TestHistoryIsNotSplitAfterRejectedCASThatReturnedNoValue(t *testing.T) {
	ops := splitByKey(newTestHistory().put("a", 0, 5).put("b", 0, 5).rejectedCAS("q", 6, 7).get("b", 8, 9).get("b", 10, 11).ops)[0].ops
	if segments := splitIntoSegments(ops, 1); len(segments) != 2 || segments[1].initialState == nil || *segments[1].initialState != "b" ||
		len(segments[1].ops) != 1 {
		t.Errorf("cut into %d pieces: %+v; want a cut after the first get alone", len(segments), segments)
	}
}

// isSegmentLinearizable checks a segment with plain porcupine. A synthetic put before the segment sets its initial
// state.
func isSegmentLinearizable(p segment) bool {
	var ops []history.Op
	if p.initialState != nil {
		first := slices.MinFunc(p.ops, func(a, b op) int { return int(a.Call - b.Call) }).Call
		ops = append(ops, history.Op{ID: -1, Client: -1, Key: p.ops[0].Key, Kind: history.Put, Value: p.initialState, Outcome: history.OK, Call: first - 2, Return: first - 1})
	}
	for _, o := range p.ops {
		ops = append(ops, *o.Op)
	}
	return referenceCheck(ops)
}

func TestHistoryIsNotSplitIntoPartsBelowTheMinimumSize(t *testing.T) {
	var ops []op
	for i := range int64(10) {
		v := fmt.Sprint("v", i)
		ops = append(ops, op{&history.Op{ID: i, Key: "k", Kind: history.Put, Value: &v, Outcome: history.OK, Call: 10 * i, Return: 10*i + 5}, 10*i + 5})
	}
	for minOps, want := range map[int]string{1: "1 1 1 1 1 1 1 1 1 1", 3: "3 3 3 1", 5: "5 5", 10: "10", 11: "10"} {
		got := ""
		for _, p := range splitIntoSegments(ops, minOps) {
			got += fmt.Sprint(len(p.ops), " ")
		}
		if got != want+" " {
			t.Errorf("pieces of at least %d: %s, want %s", minOps, got, want)
		}
	}
	if len(splitIntoSegments(nil, 1)) != 0 {
		t.Error("nothing has a piece")
	}
}

// Either of two concurrent writes may be the last. A later read reveals the state, so the history can be split there.
func TestHistoryIsSplitAfterAReadThatFollowsConcurrentWrites(t *testing.T) {
	at := func(id int64, kind history.Kind, v string, call, ret int64) op {
		o := &history.Op{ID: id, Client: int(id), Key: "k", Kind: kind, Outcome: history.OK, Call: call, Return: ret}
		if kind == history.Get {
			o.Result = &v
		} else {
			o.Value = &v
		}
		return op{o, ret}
	}
	ops := []op{at(1, history.Put, "a", 0, 10), at(2, history.Put, "b", 5, 15), at(3, history.Get, "a", 20, 30), at(4, history.Get, "a", 40, 50)}
	segments := splitIntoSegments(ops, 1)
	if len(segments) != 2 || len(segments[0].ops) != 3 || segments[1].initialState == nil || *segments[1].initialState != "a" {
		t.Errorf("%+v", segments)
	}
	ops[2].Call = 15 // the read may then be concurrent with the second write
	if segments := splitIntoSegments(ops, 1); len(segments) != 1 {
		t.Errorf("cut after a read beside a write: %+v", segments)
	}
}

func TestHistoryIsSplitOnlyWhereTheStateIsKnown(t *testing.T) {
	h := newTestHistory
	concurrent := func() *testHistory { return h().put("a", 0, 1).put("b", 1, 2) }
	for _, tt := range []struct {
		name string
		hist *testHistory
		want string // the state at time 20, or "" if the history is not split there
	}{
		{"read of the absent key", h().get("-", 0, 1), "absent"},
		{"put", h().put("a", 0, 19), `"a"`},
		{"put that returns at the split", h().put("a", 0, 20).get("a", 1, 2), ""},
		{"put with an unknown outcome", h().put("a", 0, 1).asUnknown().get("a", 2, 3), ""},
		{"read that overlaps the put", h().put("a", 0, 3).get("-", 1, 2), `"a"`},
		{"wrong read of a known state", h().put("a", 0, 1).get("b", 2, 3), `"a"`},
		{"appends from the start", h().append("a", -5, -4).append("b", -3, -2), `"ab"`},
		{"concurrent puts", concurrent(), ""},
		{"put within a long put", h().put("a", 0, 9).put("b", 1, 2).put("c", 3, 4), ""},
		{"delete after concurrent puts", concurrent().deleteLeavingAbsent(3, 4), "absent"},
		{"append after concurrent puts", concurrent().append("c", 3, 4), ""},
		{"append after the revealing read", concurrent().get("a", 3, 4).append("c", 5, 6), `"ac"`},
		{"append overlaps the revealing read", concurrent().get("ac", 3, 5).append("c", 5, 6), ""},
		{"put overlaps the revealing read", concurrent().get("a", 3, 9).put("c", 4, 5).append("d", 6, 7), `"cd"`},
	} {
		segments := splitIntoSegments(tt.hist.get("-", 20, 21).unscaledKey().ops, 1)
		got := ""
		if last := segments[len(segments)-1]; len(last.ops) == 1 {
			got = quoteValue(last.initialState)
		}
		if got != tt.want {
			t.Errorf("%s: state = %s, want %s", tt.name, got, tt.want)
		}
	}
}
