package checker

import (
	"encoding/json"
	"fmt"
	"html"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"brownout/internal/history"
)

// A testHistory builds a history for a test, with times in ms. By default, every operation has its own client.
type testHistory struct{ ops []history.Op }

func (h *testHistory) add(kind history.Kind, call, ret int64, set func(*history.Op)) *testHistory {
	id := int64(len(h.ops) + 1)
	o := history.Op{ID: id, Client: int(id), Key: "k7", Kind: kind, Outcome: history.OK, Call: call * 1e6, Return: ret * 1e6, Node: fmt.Sprintf("n%d", id)}
	set(&o)
	h.ops = append(h.ops, o)
	return h
}

func (h *testHistory) put(v string, call, ret int64) *testHistory {
	return h.add(history.Put, call, ret, func(o *history.Op) { o.Value = &v })
}

// del adds a delete that writes the tombstone v.
func (h *testHistory) del(v string, call, ret int64) *testHistory {
	return h.add(history.Delete, call, ret, func(o *history.Op) { o.Value = &v })
}

func (h *testHistory) append(v string, call, ret int64) *testHistory {
	return h.add(history.Append, call, ret, func(o *history.Op) { o.Value = &v })
}

// get adds a read that found v. The value "-" stands for an absent key.
func (h *testHistory) get(v string, call, ret int64) *testHistory {
	return h.add(history.Get, call, ret, func(o *history.Op) { o.Result = parseOptionalValue(v) })
}

// noValue is the setter to pass to testHistory.add for an operation without a value.
func noValue(*history.Op) {}

// parseOptionalValue returns nil, which stands for an absent key, if v is "-". Otherwise it returns a pointer to v.
func parseOptionalValue(v string) *string {
	if v == "-" {
		return nil
	}
	return &v
}

func (h *testHistory) cas(expect, v, found string, call, ret int64) *testHistory {
	return h.add(history.CAS, call, ret, func(o *history.Op) {
		o.Expect, o.Value, o.Result = parseOptionalValue(expect), &v, parseOptionalValue(found)
		o.Swapped = expect == found
	})
}

// rejectedCAS adds a cas that was rejected and did not return the value it found.
func (h *testHistory) rejectedCAS(expect string, call, ret int64) *testHistory {
	return h.add(history.CAS, call, ret, func(o *history.Op) {
		o.Expect, o.Value, o.Blind = parseOptionalValue(expect), parseOptionalValue("never"), true
	})
}

// asUnknown gives the last operation an unknown outcome.
func (h *testHistory) asUnknown() *testHistory {
	o := &h.ops[len(h.ops)-1]
	o.Outcome, o.Result, o.Swapped = history.Unknown, nil, false
	return h
}

// asFailed marks the last operation as having certainly failed.
func (h *testHistory) asFailed() *testHistory {
	h.asUnknown().ops[len(h.ops)-1].Outcome = history.Fail
	return h
}

func (h *testHistory) onNode(node string) *testHistory {
	h.ops[len(h.ops)-1].Node = node
	return h
}

// inFinalPhase moves the last operation to the phase of the final reads.
func (h *testHistory) inFinalPhase() *testHistory {
	h.ops[len(h.ops)-1].Phase = "final"
	return h
}

func newTestHistory() *testHistory { return &testHistory{} }

var conflictCases = []struct {
	name  string
	hist  *testHistory
	label string
	ops   []int64
	text  string
}{
	{
		"read of an overwritten value", newTestHistory().put("a", 0, 1).put("b", 2, 3).get("a", 10, 11).get("b", 12,
			13),
		"stale read",
		[]int64{1, 2, 3},
		`client 3's get (op 3, n3, 0.010000 to 0.011000 s) found "a" at least 7ms after client 2's put (op 2, n2, 0.002000 to 0.003000 s) of "b" had been acknowledged`,
	},
	{
		"read of an overwritten value after both values were read",
		newTestHistory().put("a", 0, 2).get("a", 0, 1).put("b", 3, 5).get("b", 3, 4).get("a", 10, 11).get("b", 12, 13),
		"stale read",
		[]int64{1, 3, 5},
		`found "a" at least 5ms after client 3's put`,
	},
	{
		"acknowledged write is never read", newTestHistory().put("a", 0, 1).put("b", 2, 3).get("a", 10,
			11).inFinalPhase(),
		"lost acknowledged write",
		[]int64{1, 2, 3},
		`of "b" had been acknowledged`,
	},
	{
		"a first write that is lost", newTestHistory().put("a", 0, 1).get("-", 5, 6).inFinalPhase(),
		"lost acknowledged write",
		[]int64{1, 2},
		"found absent",
	},
	{
		"history ends at the read that misses a write", newTestHistory().put("a", 0, 1).put("b", 2, 3).get("a", 5, 6),
		"stale read",
		[]int64{1, 2, 3},
		`of "b" had been acknowledged`,
	},
	{
		"reads alternate between two concurrent writes",
		newTestHistory().put("a", 0, 9).put("b", 0, 9).get("a", 1, 2).get("b", 3, 4).get("a", 5, 6),
		"non-monotonic read",
		[]int64{1, 2, 3, 4, 5},
		`found "a" at least 1ms after client 4's get (op 4, n4, 0.003000 to 0.004000 s) had found "b"`,
	},
	{
		"write with unknown outcome is read and then disappears",
		newTestHistory().put("a", 0, 1).put("b", 2, 3).asUnknown().get("b", 4, 5).get("a", 8, 9),
		"non-monotonic read",
		[]int64{1, 2, 3, 4},
		`had found "b"`,
	},
	{
		"read of an unwritten value", newTestHistory().put("a", 0, 1).get("z", 2, 3),
		"phantom value",
		[]int64{2},
		`found "z", which no operation wrote`,
	},
	{
		"read of the value of a failed put", newTestHistory().put("a", 0, 1).put("b", 2, 3).asFailed().get("b", 4,
			5),
		"aborted write observed",
		[]int64{2, 3},
		`found "b", the value of client 2's put`,
	},
	{
		"read of the element of a failed append",
		newTestHistory().append("a,", 0, 1).append("b,", 2, 3).asFailed().get("a,b,", 4, 5),
		"aborted write observed",
		[]int64{2, 3},
		`found "b,"`,
	},
	{
		"an append applied twice", newTestHistory().append("a,", 0, 1).append("b,", 2, 3).get("a,b,b,", 4, 5),
		"double apply",
		[]int64{2, 3},
		`found "b," twice`,
	},
	{
		"an append that is missing", newTestHistory().append("a,", 0, 1).append("b,", 2, 3).append("c,", 4,
			5).get("a,c,", 6,
			7),
		"lost append",
		[]int64{2, 4},
		`which lacks "b,"`,
	},
	{
		"two cas operations replace the same value", newTestHistory().put("a", 0, 1).cas("a", "b", "a", 2, 9).cas("a",
			"c", "a", 3, 8),
		"lost update",
		[]int64{1, 2, 3},
		`both took effect on the same version, "a" of operation 1`,
	},
	{
		"cas succeeds on an overwritten value", newTestHistory().put("a", 0, 1).put("b", 2, 3).cas("a",
			"c", "a", 5, 6),
		"lost update",
		[]int64{1, 2, 3},
		`found "a" at least 2ms after`,
	},
	{
		"appends in two orders", newTestHistory().put("x", 0, 1).append("a,", 2, 9).append("b,", 2, 9).get("xa,b,", 3,
			20).get("xb,a,", 3, 20),
		"diverging appends",
		[]int64{1, 2, 3, 4, 5},
		"both took effect on the same version",
	},
	{
		"append is missing from one read but present in a later read",
		newTestHistory().append("a,", 0, 1).append("b,", 2, 3).get("a,",
			4, 5).get("a,b,", 6, 7),
		"stale read",
		[]int64{2, 3},
		`found "a,"`,
	},
	{
		"append is applied to a version that lacks the previous append",
		newTestHistory().put("x", 0, 1).append("a,", 2, 3).append("b,", 4, 5).get("xb,", 6, 7),
		"lost append",
		[]int64{2, 4},
		`which lacks "a,"`,
	},
	{
		"cas succeeds on a value that an earlier cas replaced", newTestHistory().put("a", 0, 1).cas("a", "b", "a",
			2, 3).cas("a",
			"c", "a", 4, 5),
		"lost acknowledged write",
		[]int64{1, 2, 3},
		"both took effect on the same version",
	},
	{
		"write missing from the final read is lost even if an earlier read was stale",
		newTestHistory().put("a", 0, 1).put("b", 2, 3).get("a", 4, 5).get("b", 6, 7).get("a", 8, 9).inFinalPhase(),
		"lost acknowledged write",
		[]int64{1, 2, 3},
		`of "b" had been acknowledged`,
	},
	{
		"old value on a node that may not have applied the delete yet",
		newTestHistory().put("a", 0, 1).del("x", 2, 3).onNode("n1").get("a", 4, 5).onNode("n2").put("c", 6, 7).get("c",
			8,
			9),
		"stale read",
		[]int64{1, 2, 3},
		`found "a"`,
	},
	{
		"old value on a node that had already returned the tombstone",
		newTestHistory().put("a", 0, 1).del("x", 2, 3).get("x", 3, 4).onNode("n2").get("a", 5, 6).onNode("n2").put("c",
			7,
			8).get("c", 9, 10),
		"resurrected value",
		nil,
		`found "a"`,
	},
	{
		"stale read after two concurrent writes", newTestHistory().put("a", 0, 9).put("b", 0, 8).get("b", 10,
			11).get("a", 12, 13).append("+c", 14, 15).get("a+c", 16, 17).get("b", 18, 19),
		"stale read",
		nil,
		`found "a"`,
	},
	{
		"a read before its write", newTestHistory().get("a", 0, 1).put("a", 2, 3),
		"read from the future",
		[]int64{1, 2},
		"before it was written",
	},
	{"a swap on a mismatch", newTestHistory().put("a", 0, 1).add(history.CAS, 2, 3, func(o *history.Op) {
		o.Expect, o.Value, o.Result, o.Swapped = ptr("z"), ptr("b"), ptr("a"), true
	}), "cas ignored its expectation", []int64{2}, `swapped although it found "a" and expected "z"`},
	{"no swap on a match", newTestHistory().put("a", 0, 1).add(history.CAS, 2, 3, func(o *history.Op) {
		o.Expect, o.Value, o.Result = ptr("a"), ptr("b"), ptr("a")
	}), "cas refused a match", []int64{2}, `did not swap although it found what it expected, "a"`},
	{
		"read of a value that a cas replaced", newTestHistory().put("a", 0, 9).cas("a", "b", "a", 1, 2).get("a", 3,
			4).get("b", 5,
			6),
		"stale read",
		[]int64{1, 2, 3},
		"directly replaced that version",
	},
	{
		"value written twice is read after being overwritten",
		newTestHistory().put("a", 0, 1).put("a", 2, 3).put("b", 4, 5).get("a", 6,
			7).get("b", 8, 9),
		"stale read",
		[]int64{2, 3, 4},
		`of "b" had been acknowledged; the 2 operations that had written "a" by then all returned before that operation was called, the last, op 2, at 0.003000 s`,
	},
	{
		"value written twice is read and the overwriting value never is",
		newTestHistory().put("a", 0, 1).put("a", 2, 3).put("b", 4, 5).get("a", 6, 7).get("a", 8, 9).inFinalPhase(),
		"lost acknowledged write",
		[]int64{2, 3, 4},
		`of "b" had been acknowledged`,
	},
	{
		"a value that was written again later", newTestHistory().put("a", 0, 1).put("b", 2, 3).get("a", 4, 5).put("a",
			6, 7),
		"stale read",
		[]int64{1, 2, 3},
		`only op 1 had written "a" by then`,
	},
	{
		"cas succeeds on an overwritten value that was written twice",
		newTestHistory().put("a", 0, 1).put("a", 2, 3).put("b", 4, 5).cas("a",
			"c", "a", 6, 7),
		"lost update",
		[]int64{2, 3, 4},
		`found "a" at least 1ms after`,
	},
	{
		"value written twice is read after a newer value was read",
		newTestHistory().put("a", 0, 1).put("a", 2, 3).put("b", 2, 20).get("b", 5, 6).get("a", 7, 8),
		"non-monotonic read",
		[]int64{2, 4, 5},
		`at least 1ms after client 4's get (op 4, n4, 0.005000 to 0.006000 s) had found "b"`,
	},
	{
		"value written twice is read after a cas expecting it was rejected",
		newTestHistory().put("a", 0, 1).put("a", 2, 3).put("b", 2, 20).rejectedCAS("a", 5, 6).get("a", 7, 8),
		"stale read",
		[]int64{2, 4, 5},
		`had been rejected because the value was not "a"`,
	},
	{
		"read returns before both writes of its value", newTestHistory().get("a", 0, 1).put("a", 2, 3).put("a", 4, 5),
		"read from the future",
		[]int64{1, 2},
		"before it was written, first by client 2's put",
	},
	{
		"an absent key after a deletion and a write",
		newTestHistory().put("a", 0, 1).add(history.Delete, 2, 3, noValue).put("b", 4, 5).get("-", 6, 7).get("b", 8, 9),
		"stale read",
		[]int64{2, 3, 4},
		"only op 2 had deleted the key by then",
	},
	{
		"an absent key after a write, deleted later", newTestHistory().put("a", 0, 1).get("-", 2, 3).add(history.Delete,
			4,
			5, noValue),
		"stale read",
		[]int64{1, 2},
		"no operation had deleted the key by then",
	},
	{
		"a value that came back after a deletion", newTestHistory().put("a", 0, 1).add(history.Delete, 2, 3,
			noValue).get("-", 4, 5).onNode("n2").get("a", 6, 7).onNode("n2"),
		"resurrected value",
		[]int64{1, 2, 4},
		`found "a" at least 3ms after client 2's delete (op 2, n2, 0.002000 to 0.003000 s) had been acknowledged`,
	},
	{
		"deleted value is read once and then absent again",
		newTestHistory().put("a", 0, 1).add(history.Delete, 2, 3, noValue).get("-", 4, 5).onNode("n2").get("a", 6,
			7).onNode("n2").get("-", 8, 9).onNode("n2"),
		"stale read",
		[]int64{1, 2, 4},
		`found "a"`,
	},
	{
		"read of the value of a rejected cas", newTestHistory().put("a", 0, 1).cas("z", "b", "a", 2, 3).get("b", 4, 5),
		"aborted write observed",
		[]int64{2, 3},
		"which was reported as not swapped",
	},
	{
		"two reads find appends to an absent key in different orders",
		newTestHistory().append("+1", 0, 9).append("+2", 0, 9).get("+1+2", 10,
			11).get("+2+1", 12, 13),
		"diverging appends",
		[]int64{1, 2, 3, 4},
		`both took effect on the same version, the absent key: client 3's get (op 3, n3, 0.010000 to 0.011000 s) found "+1+2", but client 4's get (op 4, n4, 0.012000 to 0.013000 s) found "+2+1"`,
	},
	{
		"append is read both before and after a put",
		newTestHistory().append("a", 28, 44).put("c", 31, 56).get("ca", 41,
			54).get("a", 50, 57),
		"append in two places",
		[]int64{1, 2, 3, 4},
		`client 3's get (op 3, n3, 0.041000 to 0.054000 s) found "ca", where it follows "c" of operation 2, and client 4's get (op 4, n4, 0.050000 to 0.057000 s) found "a", where it follows the absent key`,
	},
	{
		"append is read alone and later on top of a newer put",
		newTestHistory().append("+2", 20, 40).get("+2", 21, 22).put("v1", 35, 45).get("v1+2", 50, 60),
		"append in two places",
		[]int64{1, 2, 3, 4},
		`of "+2" ran once`,
	},
	{
		"two cas operations replace a value that was written twice",
		newTestHistory().put("a", 0, 1).put("a", 2, 3).cas("a", "b", "a", 4,
			6).cas("a", "b", "a", 4, 7),
		"lost update",
		[]int64{1, 2, 3, 4},
		`client 3's cas (op 3, n3, 0.004000 to 0.006000 s) and client 4's cas (op 4, n4, 0.004000 to 0.007000 s) each found "a" and replaced it, but the key cannot have held it for all of them`,
	},
	{
		"element appended twice is read twice and then once",
		newTestHistory().append("5,", 0, 1).append("5,", 2, 3).get("5,5,", 4, 5).get("5,", 6, 7),
		"stale read",
		[]int64{1, 2, 4},
		`client 4's get (op 4, n4, 0.006000 to 0.007000 s) found "5,", which has "5," once, although it had been appended twice before, the last time by client 2's append`,
	},
	{
		"element added twice is only ever read once", newTestHistory().append("5,", 0, 1).append("5,", 2, 3).get("5,",
			6, 7),
		"lost append",
		[]int64{1, 2, 3},
		`had been appended twice before`,
	},
	{
		"read of an unwritten value on a key with an empty value", newTestHistory().put("", 0, 1).get("z", 2, 3),
		"phantom value",
		[]int64{2},
		`found "z", which no operation wrote`,
	},
	{
		"correct read returns at the same time as a wrong cas",
		newTestHistory().put("a", 0, 1).put("a", 2, 3).cas("a", "b", "a", 4, 6).get("b", 4, 9).cas("a", "b", "a", 4, 9),
		"lost update",
		nil,
		`each found "a" and replaced it`,
	},
	{
		"append is ordered before an earlier completed append", newTestHistory().append("a,", 0, 1).append("b,", 2,
			3).get("b,a,", 4, 5),
		"reordered appends",
		[]int64{1, 2, 3},
		`where "b," of client 2's append`,
	},
	{
		"stale read that only a search can prove",
		newTestHistory().put("a", 0, 1).put("b", 2, 3).cas("c", "a", "c", 4, 5).asUnknown().get("a", 6, 7),
		"stale read", nil, `client 4's get (op 4, n4, 0.006000 to 0.007000 s) found "a", but the only possible value was "b": starting from absent, no order of these operations explains their results`,
	},
	{
		"lost update that only a search can prove",
		newTestHistory().put("a", 0, 1).put("b", 2, 3).cas("c", "a", "c", 4, 5).asUnknown().cas("a", "d", "a", 6, 7),
		"lost update", nil, `found "a", but the only possible value was "b"`,
	},
	{
		"cas is rejected although the key held the expected value", newTestHistory().put("a", 0, 1).put("a", 2,
			3).rejectedCAS("a", 4, 5),
		"cas refused a match", nil, `was rejected, but the key must have held the expected value, "a"`,
	},
}

func TestEachKindOfViolationIsNamedAndExplained(t *testing.T) {
	for _, tt := range conflictCases {
		runWithFrozenClock(t, tt.name, func(t *testing.T) {
			res := mustCheck(t, tt.hist.ops, Options{})
			if res.Verdict != Illegal || len(res.Conflicts) != 1 {
				t.Fatalf("Check = %s, %d conflicts; want one illegal key\n%s", res.Verdict, len(res.Conflicts),
					formatHistory(tt.hist.ops))
			}
			if referenceCheck(tt.hist.ops) {
				t.Fatal("porcupine takes it for linearizable")
			}
			c := res.Conflicts[0]
			if len(c.Arrows) == 1 || (strings.Contains(c.Text, "lacks") && len(c.Arrows) != 2) ||
				(strings.Contains(c.Text, "both took effect") && len(c.Arrows) != 2) {
				t.Errorf("arrows = %q", c.Arrows)
			}
			if c.Label != tt.label || (tt.ops != nil && !slices.Equal(c.Ops, tt.ops)) ||
				!strings.Contains(c.Text, tt.text) {
				t.Errorf("conflict = %s %v\n%s\nwant %s %v with %q", c.Label, c.Ops, c.Text, tt.label, tt.ops, tt.text)
			}
		})
	}
}

// This test checks with plain porcupine that the operations that a conflict names are not linearizable by themselves.
// It skips the cases with appends, because the state after an append depends on all earlier writes.
// TestCounterexamplesAreNotLinearizableByThemselves covers those cases.
func TestOperationsListedInAViolationAreNotLinearizableByThemselves(t *testing.T) {
	for _, tt := range conflictCases {
		if strings.Contains(tt.name, "append") {
			continue
		}
		runWithFrozenClock(t, tt.name, func(t *testing.T) {
			res := mustCheck(t, tt.hist.ops, Options{})
			var core []history.Op
			for _, o := range tt.hist.ops {
				if slices.Contains(res.Conflicts[0].Ops, o.ID) {
					core = append(core, o)
				}
			}
			if referenceCheck(core) {
				t.Errorf("the core alone is linearizable:\n%s", formatHistory(core))
			}
		})
	}
}

func TestCheckCountsAllViolationsOnAKeyAndReportsTheEarliest(t *testing.T) {
	h := newTestHistory().put("a", 0, 1).put("b", 2, 3)
	for i := range int64(30) {
		h.get("z", 10+10*i, 11+10*i)
	}
	res := mustCheck(t, h.ops, Options{})
	if res.Illegal != 1 || res.Found != 30 || res.Conflicts[0].More != 29 || res.Conflicts[0].At != 11e6 {
		t.Errorf("illegal %d, found %d, more %d, at %d; want 1, 30, 29, the first", res.Illegal, res.Found,
			res.Conflicts[0].More, res.Conflicts[0].At)
	}
}

// The key has four conflicts: three reads of a value that a cas had replaced, and one read of an overwritten value.
func TestCheckCountsAllViolationsOnAKeyWithManyOperations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestHistory()
		for i := range int64(maxFullExplainOps) {
			v := fmt.Sprint("v", i)
			h.put(v, 10*i, 10*i+1)
			if i == 100 || i == 200 || i == 300 {
				h.cas(v, v+"x", v, 10*i+2, 10*i+3).get(v, 10*i+5, 10*i+6)
			}
		}
		h.get("v7", 20*maxFullExplainOps, 20*maxFullExplainOps+1)
		res := mustCheck(t, h.ops, Options{})
		if res.Found != 4 || res.Conflicts[0].Key != "k7" {
			t.Errorf("%d conflicts, want 4: %+v", res.Found, res.Conflicts)
		}
	})
}

// For a long key, the explanation uses only the operations near the read of a value that was never written. The
// rejected cas that tried to write the value may be far away, and must still be found. The history has one rejected cas
// for each read.
func TestCheckIdentifiesReadOfARejectedWriteInALongHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestHistory().put("v", 0, 1)
		for i := range int64(maxFullExplainOps) {
			h.cas("other", fmt.Sprint("c", i), "v", 10*i+2, 10*i+3)
		}
		for i := range int64(maxFullExplainOps) {
			h.get(fmt.Sprint("c", i), 10*(maxFullExplainOps+i), 10*(maxFullExplainOps+i)+1)
		}
		res := mustCheck(t, h.ops, Options{})
		if res.Verdict != Illegal || res.Conflicts[0].Label != "aborted write observed" {
			t.Errorf("%s: %+v", res.Verdict, res.Conflicts)
		}
	})
}

func TestNumberOfKeysWhoseViolationsAreListedCanBeLimited(t *testing.T) {
	var ops []history.Op
	for i := range int64(30) {
		ops = append(ops, history.Op{ID: i, Client: int(i), Key: fmt.Sprint("k", i), Kind: history.Get, Outcome: history.OK, Result: ptr("z"), Call: 100 - i, Return: 100 - i})
	}
	res := mustCheck(t, ops, Options{Keys: 4})
	if res.Illegal != 30 || res.Found != 30 || len(res.Conflicts) != 4 || res.Conflicts[0].At != 71 {
		t.Errorf("illegal %d, found %d, listed %d, first at %d; want 30, 30, 4, 71", res.Illegal, res.Found,
			len(res.Conflicts), res.Conflicts[0].At)
	}
}

func TestViolationFoundBySearchIsShrunkToASmallCounterexample(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The values repeat, and a cas with an unknown outcome could have written "a" if its expected value had ever
		// existed. No rule of conflictFinder explains this conflict, so it must be found by the search and then shrunk.
		h := newTestHistory().cas("z", "a", "z", 0, 1).asUnknown()
		for i := range int64(60) {
			h.put([]string{"a", "b", "c"}[i%3], 10*i, 10*i+15)
		}
		h.get("a", 2000, 2001)
		for i := range int64(10) {
			h.put("c", 3000+i, 3001+i)
		}
		res := mustCheck(t, h.ops, Options{})
		if res.Verdict != Illegal || !strings.Contains(res.Conflicts[0].Text, `only possible value was "b" or "c"`) {
			t.Fatalf("Check = %s %+v", res.Verdict, res.Conflicts)
		}
		if c := res.Conflicts[0]; c.At != 2001e6 || len(c.Ops) > 23 {
			t.Errorf("%d operations, known at %d; want the read, who wrote what it found, and another, at its return",
				len(c.Ops), c.At)
		}
	})
}

// The counterexample (Core) of every conflict must be illegal by itself, according to porcupine's search too.
func TestCounterexamplesAreNotLinearizableByThemselves(t *testing.T) {
	for _, tt := range conflictCases {
		runWithFrozenClock(t, tt.name, func(t *testing.T) {
			res := mustCheck(t, tt.hist.ops, Options{})
			if len(res.Conflicts) == 0 {
				t.Fatal("no conflict")
			}
			c := res.Conflicts[0]
			for _, id := range c.Ops {
				if !slices.ContainsFunc(c.Core, func(o history.Op) bool { return o.ID == id }) {
					t.Errorf("operation %d is not in the core", id)
				}
			}
			// The counterexample must contain a writer of each value that it reads.
			for _, o := range c.Core {
				wrote := func(w history.Op) bool {
					return o.Result != nil && w.Value != nil && w.Outcome != history.Fail && *o.Result == *w.Value
				}
				if slices.ContainsFunc(tt.hist.ops, wrote) && !slices.ContainsFunc(c.Core, wrote) {
					t.Errorf("operation %d found %s, and none of those who wrote that is in the core", o.ID, *o.Result)
				}
			}
			k := splitByKey(c.Core)[0]
			if v, _ := searchLinearization(segment{ops: k.ops},
				newCheckBudget(t.Context(), Options{}.withDefaults())); v != Illegal {
				t.Errorf("the core of %q is %s by itself: %+v", c.Text, v, c.Core)
			}
			var page strings.Builder
			if err := Visualize(c.Core, []Mark{{Row: "f1", Start: c.Core[0].Call, End: c.At, Text: "net.partition"}},
				&page); err != nil || !strings.Contains(page.String(), "net.partition") ||
				!strings.Contains(page.String(), fmt.Sprintf("\"client %d\"", c.Core[0].Client)) ||
				strings.Count(page.String(), "clientNames") != 3 {
				t.Errorf("Visualize: %v, %d bytes", err, page.Len())
			}
		})
	}
}

// The counterexample (Core) must be minimal regardless of which method found the conflict, of the history's length, and
// of how many operations wrote the same value.
func TestCounterexamplesContainNoUnneededOperations(t *testing.T) {
	long := newTestHistory()
	for i := range int64(maxFullExplainOps) {
		long.put(fmt.Sprint("v", i), 2*i, 2*i+1)
	}
	long.get("v7", 3*maxFullExplainOps, 3*maxFullExplainOps+1)
	same := newTestHistory().put("b", 0, 1)
	for i := range int64(5) {
		same.put("a", 10+i, 20)
	}
	same.cas("a", "c", "a", 30, 31)
	same.ops[len(same.ops)-1].Swapped = false
	at := newTestHistory().put("a", 5, 6).put("a", 50, 51).cas("a", "c", "a", 3, 5)
	at.ops[2].Swapped = false
	later := newTestHistory().put("a", 10, 11).cas("a", "c", "a", 3, 5)
	later.ops[1].Swapped = false
	itself := newTestHistory().put("a", 0, 1).cas("a", "a", "a", 3, 5)
	itself.ops[1].Swapped = false
	for _, tt := range []struct {
		name string
		hist *testHistory
		want int
	}{
		{"rejected cas whose new value equals its expected value", itself, 2},
		{"found value is written as the cas returns and again later", at, 2},
		{"a value that was written later", later, 2},
		{"a long history", long, 3},
		{"violation that needs a search", newTestHistory().cas("-", "a", "-", 0, 9).cas("a", "b", "a", 9, 10).asUnknown().append("x", 25, 35).get("b", 51, 52), 4},
		{"value written by five clients", same, 2},
		{"rejected cas finds an overwritten value", newTestHistory().put("a", 0, 1).put("b", 2, 3).put("c", 4, 5).cas("c", "d", "a", 6, 7), 3},
	} {
		runWithFrozenClock(t, tt.name, func(t *testing.T) {
			res := mustCheck(t, tt.hist.ops, Options{})
			if len(res.Conflicts) != 1 || len(res.Conflicts[0].Core) != tt.want {
				t.Fatalf("conflicts %+v, want one with a core of %d", res.Conflicts, tt.want)
			}
			if again := mustCheck(t, res.Conflicts[0].Core, Options{}); again.Verdict != Illegal {
				t.Errorf("the core is %s by itself: %+v", again.Verdict, res.Conflicts[0].Core)
			}
		})
	}
}

// The visualization must show each operation's kind, node, values and outcome, including failed operations and those
// with an unknown outcome.
func TestVisualizeLabelsEachOperation(t *testing.T) {
	ops := newTestHistory().put("a", 0, 1).get("a", 2, 3).cas("a", "b", "a", 4, 5).put("c", 4, 6).asUnknown().get("b",
		7,
		8).get("x", 7, 9).asUnknown().ops
	ops[1].Node = ""
	failed := ops[3]
	failed.ID, failed.Outcome = 7, history.Fail
	var page strings.Builder
	if err := Visualize(append(ops, failed), []Mark{{"f1", 1e6, 2e6, "net.delay"}}, &page); err != nil {
		t.Fatal(err)
	}
	_, data, _ := strings.Cut(page.String(), "const data = ")
	var got struct {
		Partitions []struct {
			History []struct {
				Description, OriginalEnd string
			}
			PartialLinearizations [][]struct{ StateDescription string }
		}
		Annotations []struct{ Description string }
	}
	if err := json.NewDecoder(strings.NewReader(data)).Decode(&got); err != nil || len(got.Partitions) != 1 {
		t.Fatalf("%v; %d keys", err, len(got.Partitions))
	}
	var texts []string
	for _, o := range got.Partitions[0].History {
		texts = append(texts, o.Description+" until "+o.OriginalEnd)
	}
	texts = append(texts, "and")
	for _, a := range got.Annotations {
		texts = append(texts, a.Description)
	}
	for _, order := range got.Partitions[0].PartialLinearizations {
		texts = append(texts, "order")
		for _, s := range order {
			texts = append(texts, html.UnescapeString(s.StateDescription))
		}
	}
	want := []string{
		`1: put@n1 "a" until 1000000`, `2: get found "a" until 3000000`, `3: cas@n3 "a"→"b" found "a" until 5000000`,
		`5: get@n5 found "b" until 8000000`,
		// A write with an unknown outcome that no read observed is not part of the search.
		"and", `4: put@n4 "c" (unknown)`, `7: put@n4 "c" (failed)`, `6: get@n6 (unknown)`, "net.delay",
		"order", `"a"`, `"a"`, `"b"`, `"b"`,
	}
	if !slices.Equal(texts, want) {
		t.Errorf("picture\n%s\nwant\n%s", strings.Join(texts, "\n"), strings.Join(want, "\n"))
	}
}

func TestVisualizeTerminatesWithManyConcurrentAppends(t *testing.T) {
	h := newTestHistory()
	for i := range 60 {
		h.append(fmt.Sprintf("+%02d", i), 0, 100)
	}
	h.get("+03+05+01", 200, 201)
	var page strings.Builder
	if err := Visualize(h.ops, nil, &page); err != nil || page.Len() == 0 {
		t.Errorf("Visualize: %v, %d bytes", err, page.Len())
	}
}

// The key is deleted, and two concurrent writes follow. The write that the search tries first has to be linearized
// last. The visualization must show the absent state and the valid order.
func TestVisualizeShowsAValidLinearization(t *testing.T) {
	absent := newTestHistory().put("x", 0, 1)
	absent.ops[0].Kind, absent.ops[0].Value = history.Delete, nil
	h := absent.put("a", 10, 20).put("b", 10, 20).get("a", 30, 31)
	var page strings.Builder
	if err := Visualize(h.ops, nil, &page); err != nil {
		t.Fatal(err)
	}
	last := `"StateDescription":"\u0026#34;a\u0026#34;"` // "a" escaped as HTML, then as JSON
	if !strings.Contains(page.String(), `"StateDescription":"absent"`) || strings.Count(page.String(), last) < 2 {
		_, data, _ := strings.Cut(page.String(), "const data")
		t.Errorf("the picture lacks a state: %.600s", data)
	}
}
