package watch

import (
	"math"
	"slices"
	"testing"

	"brownout/checker"
	"brownout/internal/history"
)

func TestRevisionRangesOfAllWatchesOnAKeyAreMerged(t *testing.T) {
	c := watchChecker{watches: []*openWatch{
		{prefix: "a", startRevision: 20, nextRevision: 30},
		{prefix: "a", startRevision: 5, nextRevision: 10},
		{prefix: "", startRevision: 1, nextRevision: 5},
		{prefix: "a", startRevision: 22, nextRevision: 25},
		{prefix: "a", startRevision: 40, nextRevision: 40}, // this watch has passed no revision
		{prefix: "b", startRevision: 30, nextRevision: 50},
		{prefix: "a", startRevision: 10, nextRevision: 20, coalesces: true},
	}}
	for _, tt := range []struct {
		key        string
		coalescing bool
		want       revisionRanges
	}{
		{"a1", false, revisionRanges{{1, 10}, {20, 30}}},
		{"a1", true, revisionRanges{{1, 30}}},
		{"b1", true, revisionRanges{{1, 5}, {30, 50}}},
	} {
		if got := c.watchedRevisions(tt.key, tt.coalescing); !slices.Equal(got, tt.want) {
			t.Errorf("%s, coalescing %t: got %v, want %v", tt.key, tt.coalescing, got, tt.want)
		}
	}
}

// containsAllBetween excludes both bounds, and requires a single range to contain all revisions between them.
func TestRevisionsCountAsCoveredOnlyIfOneRangeContainsThemAll(t *testing.T) {
	all := revisionRanges{{1, 4}, {6, 9}}
	for _, tt := range []struct {
		low, high int64
		want      bool
	}{
		{0, 4, true},
		{0, 5, false},
		{5, 9, true},
		{4, 9, false},
		{2, 4, true},
		{3, 5, false},
		{8, 12, false},
	} {
		if got := all.containsAllBetween(tt.low, tt.high); got != tt.want {
			t.Errorf("between %d and %d: got %t", tt.low, tt.high, got)
		}
	}
	if got := all.rangesAbove(3); !slices.Equal(got, all[1:]) {
		t.Errorf("ranges above 3: got %v, want %v", got, all[1:])
	}
}

// A read that finds a key absent is ignored unless it has a revision, or is an up-to-date final read.
func TestValuesAndDeletionsSeenByReadsAreRecorded(t *testing.T) {
	first := Entry{Key: "k1", Value: "v1", Revision: 2}
	absent := []Entry{{Key: "k1", Deleted: true}}
	for script, want := range map[string][]Entry{
		"get k1 =3 k1:v1@2":           {first},
		"range k1 =3 k1:v1@2 k2:v2@3": {first, {Key: "k2", Value: "v2", Revision: 3}},
		"get k1 =3 stale":             absent,
		"final get k1":                absent,
		"final get k1 stale":          nil,
		"get k1":                      nil,
		"final get k1 =?":             nil,
	} {
		var got []Entry
		for _, s := range newCheckerWithOps(Options{}, parseTimedScript(script)).observations {
			got = append(got, s.Entry)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %+v, want %+v", script, got, want)
		}
	}
}

func TestFailedWritesCannotExplainRevisionGaps(t *testing.T) {
	c := finishedChecker(t, parseScript("put k1 v1 =1; put k1 v2 =2; put k2 v3 =!; put k3 v4 =?; put k1 v5 =5"))
	if want := (revisionRanges{{3, 5}, {6, math.MaxInt64}}); !slices.Equal(c.revisionGaps, want) {
		t.Errorf("gaps %v, want %v", c.revisionGaps, want)
	}
	if len(c.unknownRevisionWrites) != 1 || len(c.unknownRevisionWrites["k3"]) != 1 {
		t.Errorf("writes %v, want only that of k3", c.unknownRevisionWrites)
	}
}

// A watch may skip an event only if a later write of the same key can have been applied by then.
func TestCoalescingWatchMaySkipOnlyOverwrittenEvents(t *testing.T) {
	// The watch skips the event of k1 at revision 1. No acknowledged write has revision 3, so the timed-out write may
	// have it. The writes are called at 0, 10, 20 and 30.
	const (
		acknowledged = "put k1 v1 =1; put k2 v2 =2; put k3 v3 =?; put k1 v4 =4"
		earlyTimeout = "put k1 v1 =1; put k1 v3 =?; put k2 v2 =2; put k1 v4 =4"
		lateTimeout  = "put k1 v1 =1; put k2 v2 =2; put k1 v3 =?; put k1 v4 =4"
		lastChange   = "put k1 v1 =1; put k1 v3 =?; put k2 v2 =2; put k2 v4 =4"
		// Here the write of revision 5 is called before the key's next change.
		reordered = "put k1 v1 =1; put k1 v3 =?; put k2 v5 =5; put k1 v4 =4"
	)
	for _, tt := range []struct {
		name, script            string
		revision, at, lastEvent int64
		want                    bool
	}{
		{"next write was called", acknowledged, 2, 30, 2, true},
		{"next write was not called yet", acknowledged, 2, 29, 2, false},
		{"timed-out write was called", lateTimeout, 2, 20, 2, true},
		{"timed-out write was not called yet", lateTimeout, 2, 19, 2, false},
		{"write below the unused revision was called", earlyTimeout, 2, 20, 4, true},
		{"write below the unused revision was not called yet", earlyTimeout, 2, 19, 4, false},
		{"next unused revision follows the key's next change", reordered, 3, 29, 3, false},
		{"watch has passed every revision", lastChange, math.MaxInt64 - 1, 99, 4, false},
		{"watch ends below the unused revision", lastChange, 2, 20, 2, true},
		{"watch later passes the unused revision", lastChange, 2, 20, 4, false},
	} {
		c := finishedChecker(t, parseScript(tt.script))
		w := &openWatch{coalesces: true, lastEventRevision: tt.lastEvent}
		if got := c.mayHaveCoalesced(w, &c.changeLog[0], tt.revision, tt.at); got != tt.want {
			t.Errorf("%s: got %t", tt.name, got)
		}
	}
}

// The store's revisions are consecutive, so the timed-out write must have revision 2.
func TestSkippedRevisionIsAMissingEvent(t *testing.T) {
	const writes = "put k1 v1 =1; put k1 v2 =?; put k2 v3 =3;"
	for _, tt := range []struct {
		name, script string
		ops          []int64 // the operations of all conflicts
	}{
		{"later event passes it", writes + "watch 1; poll k1:v1@1; poll; poll k2:v3@3", []int64{6, 7}},
		{"first response passes it", writes + "watch 1; poll k1:v1@1 k2:v3@3", []int64{4, 5}},
		{"progress reaches it", writes + "watch 1; poll k1:v1@1; poll progress:2", []int64{5, 6}},
		{"prefix matches the timed-out write", writes + "watch k1 1; poll k1:v1@1; poll progress:3", []int64{5, 6}},
		{"prefix does not match it", writes + "watch k2 1; poll k2:v3@3", nil},
		{"watch stops before it", writes + "watch 1; poll k1:v1@1", nil},
		{"another program wrote it", writes + "watch 1; poll k1:v1@1 other:v7@2 k2:v3@3", nil},
		{
			"only the earlier duplicate is reported",
			writes + "watch 1; poll k1:v1@1 k2:v3@3; poll k2:v3@3",
			[]int64{5, 6},
		},
		{"no write timed out", "put k1 v1 =1; watch 1; poll k1:v1@1; poll progress:2", nil},
		{"no revision is known", "put k1 v1 =?; watch 1; poll progress:2", nil},
	} {
		if f := watchFinding(t, faultFreeOptions, parseScript(tt.script)); !slices.Equal(conflictOps(f), tt.ops) {
			t.Errorf("%s: operations %v conflict (%s), want %v", tt.name, conflictOps(f), f.Why, tt.ops)
		}
	}
}

// A read shows that the write was applied. Its event is missing if the watches have passed every revision that the
// write can have.
func TestMissingEventOfATimedOutWriteIsDetected(t *testing.T) {
	const (
		plain      = "watch 1; put k1 v1 =1; poll k1:v1@1;"
		coalescing = "watch 1 coalesces; put k1 v1 =1; poll k1:v1@1;"
		read       = "put k1 v2 =?; get k1 k1:v2@0;"
		otherKey   = "put k2 v3 =3; poll k2:v3@3"
		sameKey    = "put k1 v3 =3; poll k1:v3@3"
	)
	putSteps := []string{"put k1 v2 on n1: outcome unknown", "get k1, k1 = v2"}
	deleteSteps := []string{"delete k1 on n1: outcome unknown", "get k1 on n1: revision 2, k1 = absent"}
	for _, tt := range []struct {
		name, script, missing string
		steps                 []string
	}{
		{
			"put is read twice",
			plain + read + "get k1 k1:v2@0;" + otherKey, "put of k1 between revisions 1 and 3", putSteps,
		},
		{"coalescing watch may be waiting for a later write", coalescing + read + otherKey, "", nil},
		{
			"coalescing watch lacks the final value", coalescing + read + "final get k1 k1:v2@0;" + otherKey,
			"put of k1 between revisions 1 and 3", putSteps,
		},
		{"coalescing watch has a later value", coalescing + "put k1 v2 =?; final get k1 k1:v2@0;" + sameKey, "", nil},
		{
			"key is written again after the read", plain + "delete k1 =?; get k1 =2;" + sameKey,
			"delete of k1 between revisions 1 and 3", deleteSteps,
		},
		{
			"delete is bounded only by the put that it removed",
			plain + "put k2 v2 =2; delete k1 =?; get k1 =2; put k2 v3 =3; poll k2:v2@2 k2:v3@3",
			"delete of k1 between revisions 1 and 3", deleteSteps,
		},
		{
			"logged delete at the read's revision explains it",
			plain + "delete k1 =?; delete k1 =2; get k1 =2; poll k1@2;" + otherKey, "", nil,
		},
	} {
		f := watchFinding(t, Options{}, parseTimedScript(tt.script))
		ok := f.Verdict == checker.OK
		if tt.missing != "" {
			ok = f.Why == "missing event: no watch received a "+tt.missing+", but a read shows that it was applied"
		}
		if !ok || !slices.Equal(stepTexts(f), tt.steps) {
			t.Errorf("%s: got %s, %q, %q; want %q, %q", tt.name, f.Verdict, f.Why, stepTexts(f), tt.missing, tt.steps)
		}
	}
}

// A timed-out write explains a read only if no change with a known revision does.
func TestReadIsMatchedToATimedOutWriteOnlyIfNoOtherWriteFits(t *testing.T) {
	value := func(v string) Entry { return Entry{Key: "k1", Value: v} }
	absent := Entry{Key: "k1", Deleted: true}
	logged := func(e Entry, outcome history.Outcome, end int64) []*keyChange {
		return []*keyChange{{Entry: e, write: &operation{outcome: outcome, end: end}}}
	}
	earlierPut := logged(value("v1"), history.OK, 19)
	c := watchChecker{unknownRevisionWrites: map[string][]*operation{"k1": {
		{id: 1, start: 10, changes: []Entry{value("v2")}},
		{id: 2, start: 10, changes: []Entry{absent}},
		{id: 3, start: 30, changes: []Entry{value("v3")}},
		{id: 4, start: 31, changes: []Entry{value("v4")}},
	}}}
	for _, tt := range []struct {
		name     string
		seen     Entry // the read runs from 20 to 30
		revision int64
		changes  []*keyChange
		want     int64
	}{
		{"value of a timed-out put", value("v2"), 0, earlierPut, 1},
		{"value is also in the log", value("v2"), 0, logged(value("v2"), history.OK, 19), 0},
		{"put is called as the read returns", value("v3"), 0, nil, 3},
		{"put is called after the read", value("v4"), 0, nil, 0},
		{"absent after a put", absent, 0, earlierPut, 2},
		{"absent after an append", absent, 0, logged(value(""), history.OK, 19), 2},
		{"absent without any put", absent, 0, nil, 0},
		{"absent after a delete", absent, 0, logged(absent, history.OK, 19), 0},
		{"put returns as the read is called", absent, 0, logged(value("v1"), history.OK, 20), 0},
		{"put timed out, and may follow the read", absent, 0, logged(value("v1"), history.Unknown, 19), 0},
		{"revision of the read follows the put", absent, 5, logged(value("v1"), history.Unknown, 19), 2},
	} {
		s := keyObservation{tt.seen, &operation{start: 20, end: 30, revision: tt.revision}}
		var got int64
		if w := c.unloggedWriteFor(s, tt.changes); w != nil {
			got = w.id
		}
		if got != tt.want {
			t.Errorf("%s: write %d, want %d", tt.name, got, tt.want)
		}
	}
}

// The bounds come from the acknowledged writes before the write and after the read that observed it, and from that
// read's revision.
func TestRevisionOfATimedOutWriteIsBoundedByTheSurroundingOperations(t *testing.T) {
	c := watchChecker{changeLog: []keyChange{
		{write: &operation{revision: 2, outcome: history.OK, start: 0, end: 10}},
		{write: &operation{revision: 4, outcome: history.Unknown, start: 1, end: 2}},
		{write: &operation{revision: 8, outcome: history.OK, start: 50, end: 60}},
	}}
	for _, tt := range []struct {
		name                             string
		writeCall, readEnd, readRevision int64
		low, high                        int64
	}{
		{"between two acknowledged writes", 11, 49, 0, 2, 8},
		{"concurrent with both", 10, 50, 0, 0, math.MaxInt64},
		{"read has a lower revision", 11, 49, 5, 2, 6},
		{"read has the only upper bound", 11, 50, 9, 2, 10},
	} {
		read := &operation{end: tt.readEnd, revision: tt.readRevision}
		low, high := c.revisionBounds(&operation{start: tt.writeCall}, read)
		if low != tt.low || high != tt.high {
			t.Errorf("%s: between %d and %d, want %d and %d", tt.name, low, high, tt.low, tt.high)
		}
	}
}
