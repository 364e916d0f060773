package txn

import (
	"slices"
	"testing"
)

func TestIdenticalListsAreStoredOnce(t *testing.T) {
	a := analyzeScript(t, "x=1,2 | x=3 | x=4 | x=1,5 | x=3 | x=4 | x=1,2 | x=1 | x=")
	k := a.keys[0]
	var versions []int32
	var lists []string
	for _, read := range k.accesses {
		versions = append(versions, read.version)
		lists = append(lists, a.formatList(k, read.version))
	}
	if want := []int32{2, 3, 4, 5, 3, 4, 2, 1, 0}; !slices.Equal(versions, want) {
		t.Errorf("versions %v, want %v", versions, want)
	}
	want := []string{"[1 2]", "[3]", "[4]", "[1 5]", "[3]", "[4]", "[1 2]", "[1]", "[]"}
	if !slices.Equal(lists, want) {
		t.Errorf("lists %q, want %q", lists, want)
	}
}

func TestTreeOfListVersionsIsTraversedDepthFirst(t *testing.T) {
	k := analyzeScript(t, "x=1,2 | x=3 | x=4 | x=1,5").keys[0]
	var got []int64 // a negative value stands for leaving the version
	enter := func(v *listVersion) { got = append(got, v.value) }
	leave := func(v *listVersion) { got = append(got, -v.value) }
	k.walkVersions(enter, leave)
	if want := []int64{1, 2, -2, 5, -5, -1, 4, -4, 3, -3}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestReadsAndAppendsOfAKeyAreGroupedByTransaction(t *testing.T) {
	k := analyzeScript(t, "x+1 x=1 x+2 | y+1 | x= | x+3 x+4 | x= | x=").keys[0]
	var sizes []int
	for own := range k.accessesByTransaction {
		if own[0].txn == 4 {
			break
		}
		sizes = append(sizes, len(own))
		if got := k.accessesOf(own[0].txn); !slices.Equal(got, own) {
			t.Errorf("accessesOf returns %v, want %v", got, own)
		}
	}
	if want := []int{3, 1, 2}; !slices.Equal(sizes, want) {
		t.Errorf("groups of %v accesses, want %v", sizes, want)
	}
}

func TestPreviousAndNextAppendOfTheSameTransactionAreFound(t *testing.T) {
	k := analyzeScript(t, "x+1 x=1 x+2 | x+3 x+4").keys[0]
	for _, tt := range []struct{ access, previous, next int32 }{
		{0, noIndex, 2},
		{2, 0, noIndex},
		{3, noIndex, 4},
		{4, 3, noIndex},
	} {
		previous := k.adjacentAppend(tt.access, -1)
		next := k.adjacentAppend(tt.access, 1)
		if previous != tt.previous || next != tt.next {
			t.Errorf("got %d and %d, want %+v", previous, next, tt)
		}
	}
}

func TestAppendingToAFullSliceAtLeastDoublesItsCapacity(t *testing.T) {
	var all []int
	for i := range 5000 {
		before := cap(all)
		all = appendGrow(all, i)
		if i < before && cap(all) != before {
			t.Fatalf("the slice grew at length %d, below its capacity of %d", i, before)
		}
		if i == before && cap(all) < 2*before+2 {
			t.Fatalf("the capacity grew from %d to %d", before, cap(all))
		}
	}
}
