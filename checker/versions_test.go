package checker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// summarizeVersion names the operations of a version by their IDs, with 0 for none. "then 2 by 3" means that write 2
// directly follows the version, as read 3 proves.
func summarizeVersion(b *keyVersion) string {
	id := func(o *op) int64 {
		if o == nil {
			return 0
		}
		return o.ID
	}
	parts := []string{fmt.Sprintf("write %d: first %d, last %d", id(b.writer), id(b.minReturnOp), id(b.maxCallOp))}
	for _, o := range b.successors {
		parts = append(parts, fmt.Sprintf("then %d by %d", o.ID, id(b.successorProof[o])))
	}
	return strings.Join(parts, ", ")
}

// Each version records its operation with the earliest return, its operation with the latest call, and the writes that
// directly follow it.
func TestEachWriteIsLinkedToItsReadsAndToTheWritesThatFollowIt(t *testing.T) {
	h := newTestHistory
	const unreadAbsent = "write 0: first 0, last 0"
	for _, tt := range []struct {
		name string
		hist *testHistory
		want []string
	}{
		{"absent key is read", h().get("-", 0, 1).get("-", 2, 3), []string{"write 0: first 0, last 2"}},
		{
			"delete makes absence ambiguous",
			h().deleteToAbsent(0, 1).get("-", 2, 3),
			[]string{"write 1: first 1, last 1"},
		},
		{
			"read ties with the write",
			h().put("a", 0, 1).get("a", 0, 1),
			[]string{unreadAbsent, "write 1: first 2, last 2"},
		},
		{
			"read follows the write",
			h().put("a", 0, 1).get("a", 2, 3),
			[]string{unreadAbsent, "write 1: first 1, last 2"},
		},
		{
			"value has two writers", h().put("a", 0, 1).put("a", 2, 3).get("a", 4, 5),
			[]string{unreadAbsent, "write 1: first 1, last 1", "write 2: first 2, last 2"},
		},
		{
			"swaps that may not have happened",
			h().cas("-", "a", "-", 0, 1).asUnknown().cas("-", "a", "-", 0, 1).asUnknown().get("a", 2, 3),
			[]string{unreadAbsent},
		},
		{
			"swap and rejected cas", h().cas("-", "a", "-", 0, 1).cas("-", "b", "a", 2, 3),
			[]string{"write 0: first 0, last 1, then 1 by 0", "write 1: first 1, last 2"},
		},
		{
			"appends to a base",
			h().put("x", 0, 1).append("a", 2, 3).get("xa", 4, 5).append("b", 6, 7).get("xab", 8, 9),
			[]string{
				unreadAbsent, "write 1: first 1, last 1, then 2 by 3", "write 2: first 2, last 3, then 4 by 5",
				"write 4: first 4, last 5",
			},
		},
		{
			"append after a delete", h().deleteToAbsent(0, 1).append("a", 2, 3).get("a", 4, 5),
			[]string{"write 1: first 1, last 1", "write 2: first 2, last 3"},
		},
		{
			"list has two parses", h().append("a", 0, 1).append("aa", 0, 2).get("aa", 4, 5),
			[]string{unreadAbsent, "write 1: first 1, last 1", "write 2: first 2, last 2"},
		},
		{
			"first element has two writers", h().append("a", 0, 1).append("a", 0, 2).append("b", 0, 3).get("ab", 4, 5),
			[]string{unreadAbsent, "write 1: first 1, last 1", "write 2: first 2, last 2", "write 3: first 3, last 4"},
		},
	} {
		var got []string
		for _, b := range finderWithVersions(tt.hist).versions {
			got = append(got, summarizeVersion(b))
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestFirstOperationOnAValueAfterAGivenTimeIsFound(t *testing.T) {
	f := finderWithVersions(newTestHistory().put("a", 1, 2).get("a", 3, 4).get("a", 3, 5).get("a", 6, 7))
	b := f.versionByWriter[f.opWithID(1)]
	for _, tt := range []struct{ afterMs, except, want int64 }{{0, 0, 1}, {1, 0, 2}, {1, 2, 3}, {3, 0, 4}, {6, 0, 0}} {
		if got := b.firstCalledAfter(tt.afterMs*1e6, f.opWithID(tt.except)); got != f.opWithID(tt.want) {
			t.Errorf("%+v: got %+v", tt, got)
		}
	}
}
