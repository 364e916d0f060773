package watch

import (
	"slices"
	"strings"
	"testing"

	"brownout/checker"
	"brownout/internal/history"
)

// revisionFinding returns the finding "revisions" of a history.
func revisionFinding(opt Options, ops []history.Op) checker.Finding {
	return newCheckerWithOps(opt, ops).finding()
}

func TestRevisionCheckSaysWhatItCheckedOrWhatWasViolated(t *testing.T) {
	const jumps = "put k1 v1 =5; put k1 v2 =7; put k1 v3 =9"
	for _, tt := range []struct {
		name, script string
		consecutive  bool
		verdict      checker.Verdict
		why          string
	}{
		{"write and get", "put k1 v1 =1; get k1 =1 k1:v1@1", true, checker.OK, "revisions consistent (2 operations)"},
		{
			"one range read completes", "put k1 v1 =1; range k1 =1 k1:v1@1; range k1 =?", true,
			checker.OK, "revisions consistent (2 operations, 1 range reads)",
		},
		{
			"empty range read has no revision", "put k1 v1 =1; range k2", true,
			checker.OK, "revisions consistent (1 operations, 1 range reads)",
		},
		{
			"range read has keys but no revision", "put k1 v1 =1; range k1 k1:v1@1", true,
			checker.Unknown, "1 range reads returned no revision",
		},
		{"no reply", "put k1 v1 =?", true, checker.NotChecked, "nothing observed: no reply had a revision"},
		{"revisions may jump", jumps, false, checker.OK, "revisions consistent (3 operations)"},
		{
			"only the first jump is reported", jumps, true, checker.Illegal,
			"revision without a write: the revision grew from 5 to 7, " +
				"more than the acknowledged writes and the 0 with an unknown outcome explain",
		},
		{
			"revision falls", "put k1 v1 =5; get k2 =4", true,
			checker.Illegal, "revision fell: n1 returned revision 4 after n1 had returned 5",
		},
		{
			"write gets the revision of an earlier read", "get k2 =5; put k1 v1 =5", true,
			checker.Illegal, "revision reused: a write got revision 5, which another operation already had",
		},
	} {
		f := revisionFinding(Options{Consecutive: tt.consecutive}, parseScript(tt.script))
		if f.Verdict != tt.verdict || f.Why != tt.why {
			t.Errorf("%s: got %s, %q; want %s, %q", tt.name, f.Verdict, f.Why, tt.verdict, tt.why)
		}
	}
}

// An operation's revision must not be below that of an operation that returned before its call.
func TestRevisionOrderIsNotEnforcedBetweenConcurrentOperations(t *testing.T) {
	for _, tt := range []struct {
		name, script          string
		firstReturn, lastCall int64 // the second operation runs from 10 to 15
		want                  []int64
	}{
		{"first of two equal revisions is named", "put k1 v1 =5; get k2 =5; get k2 =4", 5, 20, []int64{1, 3}},
		{"slow write does not hide a later one", "put k1 v1 =5; put k2 v2 =6; get k3 =5", 99, 20, []int64{2, 3}},
		{"write in flight is named before a read", "put k1 v1 =5; get k2 =5; put k3 v2 =5", 99, 20, []int64{3, 1}},
		{"read returns as its write is called", "put k1 v1 =4; get k1 =5 k1:v2@5; put k1 v2 =5", 5, 15, nil},
		{"concurrent read is recorded late", "put k1 v1 =5; get k2 =5; get k2 =4", 5, 5, nil},
		{"concurrent write is recorded late", "get k2 =5; get k2 =5; put k1 v1 =5", 5, 5, nil},
	} {
		ops := parseScript(tt.script)
		ops[0].Return = tt.firstReturn
		ops[2].Call = tt.lastCall
		if f := revisionFinding(Options{}, ops); !slices.Equal(conflictOps(f), tt.want) {
			t.Errorf("%s: operations %v conflict (%s), want %v", tt.name, conflictOps(f), f.Why, tt.want)
		}
	}
}

func TestRevisionCheckDropsFinishedOperationsFromMemory(t *testing.T) {
	c := newCheckerWithOps(Options{}, parseScript("put k1 v1 =1; get k2 =2"))
	c.finding()
	if len(c.inFlight) != 0 || len(c.writesByRevision) != 0 || c.highestReturned.read != nil {
		t.Errorf("retained %v, %v and %v", c.inFlight, c.writesByRevision, c.highestReturned.read)
	}
}

func TestFirstMalformedPayloadIsReported(t *testing.T) {
	ops := parseScript("put k1 v1 =1; put k1 v2 =2; put k1 v3 =3")
	ops[1].Data = "{"
	ops[2].Data = "{"
	f := revisionFinding(Options{}, ops)
	if f.Verdict != checker.Unknown || !strings.HasPrefix(f.Why, "the data of operation 2 (put) is malformed: ") {
		t.Errorf("got %s: %s", f.Verdict, f.Why)
	}
}

func TestExpectedWatchEventsAreDerivedFromEachKindOfWrite(t *testing.T) {
	put := Entry{Key: "k1", Value: "v1"}
	for _, tt := range []struct {
		name   string
		op     history.Op
		query  Query
		absent bool
		want   []Entry
	}{
		{
			name: "cas swapped",
			op:   history.Op{Kind: history.CAS, Outcome: history.OK, Swapped: true}, want: []Entry{put},
		},
		{name: "cas refused", op: history.Op{Kind: history.CAS, Outcome: history.OK}},
		{name: "cas timed out", op: history.Op{Kind: history.CAS, Outcome: history.Unknown}, want: []Entry{put}},
		{name: "append", op: history.Op{Kind: history.Append}, want: []Entry{{Key: "k1"}}},
		{name: "delete of an absent key", op: history.Op{Kind: history.Delete}, absent: true},
		{name: "txn without a delete", op: history.Op{Kind: Txn}, want: []Entry{put}},
		{
			name: "txn finds no key",
			op:   history.Op{Kind: Txn}, query: Query{Delete: "k3"}, absent: true, want: []Entry{put},
		},
		{
			name: "txn puts and deletes", op: history.Op{Kind: Txn}, query: Query{Put: []string{"k2"}, Delete: "k3"},
			want: []Entry{put, {Key: "k2", Value: "v1"}, {Key: "k3", Deleted: true}},
		},
	} {
		tt.op.Value = &put.Value
		got := changesOf(&operation{key: put.Key, value: put.Value}, &tt.op, tt.query, Answer{Absent: tt.absent})
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

func TestOperationDescriptionShowsItsRevisionOrOutcome(t *testing.T) {
	for _, tt := range []struct {
		outcome  history.Outcome
		revision int64
		want     string
	}{
		{history.OK, 7, "delete k1 on n2: revision 7"},
		{history.OK, 0, "delete k1"},
		{history.Unknown, 7, "delete k1 on n2: outcome unknown"},
	} {
		op := operation{id: 3, end: 9, kind: history.Delete, key: "k1", node: "n2"}
		op.outcome = tt.outcome
		op.revision = tt.revision
		if got := op.conflictStep(); got != (checker.Step{Op: 3, At: 9, Text: tt.want}) {
			t.Errorf("got %+v, want %q", got, tt.want)
		}
	}
}
