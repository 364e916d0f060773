package watch

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"brownout/checker"
	"brownout/internal/history"
)

// snapshotProblem returns the summary of a finding's first conflict, or "" if it has none.
func snapshotProblem(f checker.Finding) string {
	if f.Conflicts == nil {
		return ""
	}
	return f.Conflicts[0].Summary()
}

func TestGetMustReturnTheKeysLastWriteUpToItsRevision(t *testing.T) {
	const last = ", but the key's last write until then has revision 5"
	for _, tt := range []struct{ name, script, want string }{
		{"key was never written", "get k1 =6 k1:v1@5", ""},
		{"read precedes the first write", "put k1 v1 =7; &get k1 =6 k1:v0@3", ""},
		{"key is absent before the first write", "put k1 v1 =7; &get k1 =6", ""},
		{"key is absent after a delete", "put k1 v1 =4; delete k1 =5; get k1 =6", ""},
		{"read precedes the second write", "put k1 v1 =5; put k1 v2 =7; &get k1 =6 k1:v1@5", ""},
		{"reply lacks the revision of the write", "put k1 v1 =5; get k1 =6 k1:v1@0", ""},
		{"append has no known result", "append k1 v1 =5; get k1 =6 k1:v0v1@5", ""},
		{"timed-out put explains the value", "put k1 v1 =5; put k1 v2 =?; delete k1 =?; get k1 =6 k1:v2@6", ""},
		{"timed-out delete explains the absence", "put k1 v1 =5; delete k1 =?; put k1 v2 =?; get k1 =6", ""},
		{"value is newer than the read", "get k1 =6 k1:v1@7", "k1 = v1 of revision 7"},
		{"value is older than the last write", "put k1 v1 =5; get k1 =6 k1:v0@4", "k1 = v0 of revision 4" + last},
		{"value differs", "put k1 v1 =5; get k1 =6 k1:v2@5", "k1 = v2 of revision 5" + last},
		{"value has the revision of a delete", "delete k1 =5; get k1 =6 k1:v1@5", "k1 = v1 of revision 5" + last},
		{"value has a new revision", "put k1 v1 =5; put k1 v2 =?; get k1 =6 k1:v1@6", "k1 = v1 of revision 6" + last},
		{"delete explains no value", "put k1 v1 =5; delete k1 =?; get k1 =6 k1:v2@6", "k1 = v2 of revision 6" + last},
		{"put explains no absence", "put k1 v1 =5; put k1 v2 =?; get k1 =6", "no k1" + last},
	} {
		want := tt.want
		if want != "" {
			want = "a get at revision 6 returned " + want
		}
		if got := snapshotProblem(revisionFinding(Options{}, parseScript(tt.script))); got != want {
			t.Errorf("%s: got %q, want %q", tt.name, got, want)
		}
	}
}

func TestWrongReadIsReportedWithTheLastWriteOfItsKey(t *testing.T) {
	got := stepTexts(revisionFinding(Options{}, parseScript("put k1 v1 =5; get k1 =6")))
	if want := []string{"put k1 v1 on n1: revision 5", "get k1 on n1: revision 6, no k1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRangeReadMustReturnEveryKeyWithinItsBoundsInOrder(t *testing.T) {
	const (
		writes  = "put k1 v1 =1; put k2 v2 =2; put k3 v3 =3; put k0 v0 =4;"
		two     = "k1:v1@1 k2:v2@2"
		outside = " out of order or outside the range"
		last    = ", but the key's last write until then has revision "
	)
	for _, tt := range []struct {
		name, from, end string
		limit           int
		entries, want   string
	}{
		{"all keys from the start on", "k1", "l", 9, two + " k3:v3@3", ""},
		{"limit is reached", "k1", "l", 2, two, ""},
		{"end is exclusive", "k1", "k3", 9, two, ""},
		{"no keys and no limit", "k4", "l", 0, "", ""},
		{"last key is missing", "k1", "l", 3, two, "no k3" + last + "3"},
		{"key is missing below the limit", "k1", "l", 2, "k1:v1@1 k3:v3@3", "no k2" + last + "2"},
		{"limit is exceeded", "k1", "l", 1, two, "k2" + outside},
		{"key equals the end", "k1", "k2", 9, two, "k2" + outside},
		{"key precedes the start", "k2", "k3", 9, two, "k1" + outside},
		{"key is repeated", "k1", "k2", 9, "k1:v1@1 k1:v1@1", "k1" + outside},
	} {
		ops := parseScript(writes + "range " + tt.from + " =4 " + tt.entries)
		read := &ops[len(ops)-1]
		_, answer, err := decode(read.Data)
		if err != nil {
			t.Fatal(err)
		}
		read.Data = history.Payload(Range, Query{End: tt.end, Limit: tt.limit}.Data(), answer.Data())
		got := snapshotProblem(revisionFinding(Options{}, ops))
		if strings.TrimPrefix(got, "a range at revision 4 returned ") != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestRangeReadCheckLimitsTheKeysThatItExamines(t *testing.T) {
	var script strings.Builder
	for n := range 300 {
		fmt.Fprintf(&script, "put k%d v1 =%d;", n, n+1)
	}
	f := revisionFinding(Options{}, parseScript(script.String()+"range k0 =300"))
	if len(f.Conflicts) != 1 || 1+f.Conflicts[0].More != maxCheckedRangeKeys {
		t.Errorf("got %q, want %d omissions", f.Why, maxCheckedRangeKeys)
	}
}

func TestValueReturnedByACASIsNotCheckedAsARead(t *testing.T) {
	op := history.Op{Kind: history.CAS, Key: "k1", Result: new("v1")}
	if got := newReadResult(&op, Query{}, Answer{Revision: 5, ModRevision: 4}); got != nil {
		t.Errorf("got %+v", got)
	}
}

func TestRevisionCheckForgetsVersionsBeyondItsAgeAndCountLimits(t *testing.T) {
	for _, tt := range []struct {
		name           string
		writes         int64 // the writes have the revisions from 1 on, and all but the last one return at 0
		lastCall       int64
		oldest, stored int
	}{
		{"as many as are kept", maxKeptVersions, 0, 1, maxKeptVersions},
		{"one too many", maxKeptVersions + 1, 0, 2, maxKeptVersions},
		{"replaced as long ago as versions are kept", 3, versionRetentionNs, 1, 3},
		{"replaced longer ago", 3, versionRetentionNs + 1, 2, 2},
	} {
		r := newRevisionChecker(Options{})
		changes := []Entry{{Key: "k1"}}
		for i := range tt.writes - 1 {
			r.recordWrite(&operation{revision: i + 1, changes: changes})
		}
		r.recordWrite(&operation{revision: tt.writes, start: tt.lastCall, end: tt.lastCall, changes: changes})
		k := r.keys["k1"]
		oldest := k.versions[0].Revision
		if len(k.versions) != tt.stored || oldest != int64(tt.oldest) || k.completeFromRevision != oldest {
			t.Errorf("%d versions from %d, complete from %d; want %+v",
				len(k.versions), oldest, k.completeFromRevision, tt)
		}
	}
}

// A slow write can be recorded after the versions that followed it were dropped.
func TestReadIsNotCheckedIfVersionsOfItsKeyWereForgotten(t *testing.T) {
	for _, read := range []string{"get k1 =6", "get k1 =6 k1:v2@6"} {
		for completeFrom, want := range map[int64]checker.Verdict{5: checker.Illegal, 6: checker.OK} {
			c := newCheckerWithOps(Options{}, parseScript("put k1 v1 =5;"+read))
			c.keys["k1"].completeFromRevision = completeFrom
			if f := c.finding(); f.Verdict != want {
				t.Errorf("%s, complete from %d: got %s (%s), want %s", read, completeFrom, f.Verdict, f.Why, want)
			}
		}
	}
}
