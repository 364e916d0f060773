package watch

import (
	"fmt"
	"math"
	"slices"
	"testing"
)

func TestWatchEventsAreExpectedOnlyForAcknowledgedOrObservedWrites(t *testing.T) {
	for _, tt := range []struct {
		name, script string
		want         []string // each change with the IDs of its write and of its proof
	}{
		{"acknowledged writes are sorted", "put k1 v1 =3; &delete k2 =2", []string{
			"delete k2 at revision 2 by 2", "put k1 v1 at revision 3 by 1",
		}},
		{"revision is reused", "put k1 v1 =2; put k2 v2 =2", []string{"put k1 v1 at revision 2 by 1"}},
		{"read returns no revision", "put k1 v1 =?; get k1 k1:v1@0", nil},
		{"read returns the revision", "put k1 v1 =?; get k1 k1:v1@2", []string{
			"put k1 v1 at revision 2 by 1, shown by 2",
		}},
		{"event is preferred to a read", "put k1 v1 =?; get k1 k1:v1@2; watch 1; poll k1:v1@2", []string{
			"put k1 v1 at revision 2 by 1, shown by 4",
		}},
		{"put event does not prove a delete", "delete k1 =?; put k1 v1 =?; watch 1; poll k1:v1@2", []string{
			"put k1 v1 at revision 2 by 2, shown by 4",
		}},
		{
			"delete events match the timed-out deletes in call order",
			"delete k1 =!; delete k1 =5; put k1 v1 =?; delete k1 =?; delete k1 =?; watch 6; poll k1@6 k1@7",
			[]string{
				"delete k1 at revision 5 by 2",
				"delete k1 at revision 6 by 4, shown by 7",
				"delete k1 at revision 7 by 5, shown by 7",
			},
		},
		{"acknowledged transaction needs no proof", "txn k1 v1 =2; watch 1; poll k1/b@2", []string{
			"put k1 v1 at revision 2 by 1", "put k1/a v1 at revision 2 by 1", "delete k1/b at revision 2 by 1",
		}},
		{"put of a transaction does not prove its delete", "txn k1 v1 =?; watch 1; poll k1:v1@2 k1/a:v1@2", []string{
			"put k1 v1 at revision 2 by 1, shown by 3", "put k1/a v1 at revision 2 by 1, shown by 3",
		}},
		{"transaction deletes nothing", "txn k1 v1 =? absent; watch 1; poll k1:v1@2", []string{
			"put k1 v1 at revision 2 by 1, shown by 3", "put k1/a v1 at revision 2 by 1, shown by 3",
		}},
		{
			"delete of a transaction arrives first, and at two watches",
			"txn k1 v1 =?; watch 1; poll k1/b@2 k1:v1@2; watch1 1; poll1 k1:v1@2 k1/b@2",
			[]string{
				"put k1 v1 at revision 2 by 1, shown by 3",
				"put k1/a v1 at revision 2 by 1, shown by 3",
				"delete k1/b at revision 2 by 1, shown by 3",
			},
		},
		{"read identifies the transaction of a delete", "txn k1 v1 =?; get k1 k1:v1@2; watch 1; poll k1/b@2", []string{
			"put k1 v1 at revision 2 by 1, shown by 2",
			"put k1/a v1 at revision 2 by 1, shown by 2",
			"delete k1/b at revision 2 by 1, shown by 4",
		}},
	} {
		var got []string
		for _, ch := range newCheckerWithOps(Options{}, parseScript(tt.script)).buildChangeLog() {
			text := fmt.Sprintf("%s by %d", describeEvent(ch.Entry), ch.write.id)
			if ch.proofStep != nil {
				text += fmt.Sprintf(", shown by %d", ch.proofStep.Op)
			}
			got = append(got, text)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s:\n got %q\nwant %q", tt.name, got, tt.want)
		}
	}
}

func TestEachWriteIsLinkedToTheNextWriteOfItsKey(t *testing.T) {
	// The write of revision 4 is called at 10, before the write of revision 3.
	ops := parseScript("put k1 v1 =1; put k1 v4 =4; &put k1 v3 =3; put k2 v5 =5")
	var got [][2]int64
	for _, ch := range newCheckerWithOps(Options{}, ops).buildChangeLog() {
		got = append(got, [2]int64{ch.nextRevision, ch.supersededAt})
	}
	never := [2]int64{math.MaxInt64, math.MaxInt64}
	if want := [][2]int64{{3, 10}, {4, 10}, never, never}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestPhantomEventSaysWhyNoWriteExplainsIt(t *testing.T) {
	const (
		taken  = ", but that revision belongs to another write"
		unsent = ", but no client sent such a write"
	)
	for _, tt := range []struct{ name, write, event, want string }{
		{"other key at a known revision", "put k1 v1 =2", "k2:v1@2", "put k2 v1 at revision 2" + taken},
		{"delete at the revision of an append", "append k1 v1 =2", "k1@2", "delete k1 at revision 2" + taken},
		{"value of another key", "put k1 v1 =?", "k2:v1@2", "put k2 v1 at revision 2" + unsent},
		{"second event of one delete", "delete k1 =2", "k1@3", "delete k1 at revision 3" + unsent},
		{"write failed", "put k1 v1 =!", "k1:v1@2", "put k1 v1 at revision 2, but that write failed"},
		{"other revision", "put k1 v1 =2", "k1:v1@3", "put k1 v1 at revision 3, but that write has revision 2"},
	} {
		f := watchFinding(t, Options{}, parseScript(tt.write+"; watch 2; poll "+tt.event))
		if want := "phantom event: " + watchDescription + "received " + tt.want; f.Why != want || len(f.Conflicts) != 1 {
			t.Errorf("%s: got %q and %d conflicts, want only %q", tt.name, f.Why, len(f.Conflicts), want)
		}
	}
}

func TestPhantomEventOfOneWatchDoesNotStopTheCheckOfAnother(t *testing.T) {
	ops := parseScript(threeWrites + "poll k1:v7@9; watch1 2; poll1 k2:v2@3")
	_, labels := checkWatches(t, New(Options{}), ops)
	if want := []string{"phantom event", "missing event at the start"}; !slices.Equal(labels, want) {
		t.Errorf("anomalies %q, want %q", labels, want)
	}
}
