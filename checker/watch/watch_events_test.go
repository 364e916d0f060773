package watch

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"brownout/checker"
	"brownout/internal/history"
)

const (
	// threeWrites is a script that makes three writes, with the revisions 2 to 4, and then opens a watch from revision
	// 2.
	threeWrites      = "put k1 v1 =2; put k2 v2 =3; delete k1 =4; watch 2;"
	watchDescription = "a live watch on n1 from revision 2 "
)

// newCheckerWithOps returns a checker that has received the operations, but has not been asked for its findings.
func newCheckerWithOps(opt Options, ops []history.Op) *watchChecker {
	c := New(opt).(*watchChecker)
	for i := range ops {
		c.Add(&ops[i])
	}
	return c
}

// finishedChecker returns a checker that has checked the operations.
func finishedChecker(t *testing.T, ops []history.Op) *watchChecker {
	t.Helper()
	c := New(Options{}).(*watchChecker)
	checkWatches(t, c, ops)
	return c
}

// watchFinding returns the finding "watch" of a history.
func watchFinding(t *testing.T, opt Options, ops []history.Op) checker.Finding {
	t.Helper()
	report, _ := checkWatches(t, New(opt), ops)
	return report[1]
}

// stepTexts returns the texts of the steps of all conflicts.
func stepTexts(f checker.Finding) (all []string) {
	for _, c := range f.Conflicts {
		for _, s := range c.Steps {
			all = append(all, s.Text)
		}
	}
	return all
}

// conflictOps returns the IDs of the operations of all conflicts.
func conflictOps(f checker.Finding) (all []int64) {
	for _, c := range f.Conflicts {
		all = append(all, c.Ops...)
	}
	return all
}

func TestFirstAnomalyOfAWatchIsReportedWithTheWritesAndEventsInvolved(t *testing.T) {
	const (
		opened      = "client 0 opened a watch on n1 from revision 2"
		firstWrite  = "put k1 v1 on n1: revision 2"
		secondWrite = "put k2 v2 on n1: revision 3"
		firstEvent  = "client 0 received put k1 v1 at revision 2"
		secondEvent = "client 0 received put k2 v2 at revision 3"
		twoEvents   = "client 0 received 2 events of revisions 2 to 3"
	)
	for _, tt := range []struct {
		name, script, label, text string
		steps                     []string
	}{
		{
			"event is skipped", threeWrites + "poll k1:v1@2; poll k1@4; poll k1@4",
			"missing event", "never received put k2 v2 at revision 3",
			[]string{secondWrite, firstEvent, "client 0 received delete k1 at revision 4"},
		},
		{
			"progress skips an event, and later events arrive", threeWrites + "poll progress:2; poll k2:v2@3",
			"missing event at the start", "never received put k1 v1 at revision 2",
			[]string{firstWrite, opened, "client 0 received progress 2"},
		},
		{
			"progress skips an event, and no event arrives", threeWrites + "poll progress:3; poll progress:4",
			"early progress", "was notified of progress 3 before it had received put k1 v1 at revision 2",
			[]string{firstWrite, opened, "client 0 received progress 3"},
		},
		{
			"events of a response are swapped", threeWrites + "poll k1:v1@2 k1@4 k2:v2@3",
			"event out of order", "received put k2 v2 at revision 3 after revision 4",
			[]string{secondWrite, opened, "client 0 received 3 events of revisions 2 to 3"},
		},
		{
			"coalesced event arrives after all", threeWrites + "watch 2 coalesces; poll k2:v2@3; poll k1:v1@2",
			"event out of order", "received put k1 v1 at revision 2 after revision 3",
			[]string{secondEvent, firstEvent},
		},
		{
			"transaction arrives in parts", "txn k1 v1 =2 absent; watch 2; poll k1:v1@2; poll k1/a:v1@2",
			"split revision", "received revision 2 in two responses",
			[]string{"txn k1 v1 on n1: revision 2", opened, firstEvent, "client 0 received put k1/a v1 at revision 2"},
		},
		{
			"event is repeated", threeWrites + "poll k1:v1@2; poll k2:v2@3; poll k1:v1@2",
			"duplicate event", "received put k1 v1 at revision 2 twice",
			[]string{firstEvent, secondEvent, firstEvent},
		},
		{
			"event is older than the watch", "put k1 v1 =1; watch 2; poll k1:v1@1",
			"event before the start", "received put k1 v1 at revision 1",
			[]string{opened, "client 0 received put k1 v1 at revision 1"},
		},
		{
			"progress is below the last event", threeWrites + "poll k1:v1@2 k2:v2@3; poll progress:2",
			"progress went back", "was notified of progress 2 when it needed revision 4 next",
			[]string{twoEvents, "client 0 received progress 2"},
		},
		{
			"compaction removes only delivered events",
			threeWrites + "poll k1:v1@2 k2:v2@3; compact =4; poll compacted:4",
			"false compaction", "was cancelled by a compaction at revision 4, but it needed only revisions from 4 on",
			[]string{twoEvents, "client 0 received compacted at revision 4"},
		},
	} {
		f := watchFinding(t, faultFreeOptions, parseScript(tt.script))
		want := tt.label + ": " + watchDescription + tt.text
		if f.Verdict != checker.Illegal || f.Why != want || !slices.Equal(stepTexts(f), tt.steps) {
			t.Errorf("%s:\n got %s, %q, %q\nwant %q, %q", tt.name, f.Verdict, f.Why, stepTexts(f), want, tt.steps)
		}
	}
}

// One response has an event of revision 3 between two events of revision 2.
func TestInterleavedRevisionsAreReportedAsOutOfOrder(t *testing.T) {
	ops := parseScript("txn k1 v1 =2 absent; put k2 v2 =3; watch 2; poll k1:v1@2 k2:v2@3 k1/a:v1@2")
	found, labels := checkWatches(t, New(Options{}), ops)
	if !slices.Equal(labels, []string{"event out of order"}) {
		t.Errorf("anomalies %q", labels)
	}
	if text := fmt.Sprint(found); !strings.Contains(text, "at revision 2 after another revision") {
		t.Errorf("findings %s", text)
	}
}

func TestCompactionMustHaveBeenRequestedBeforeAWatchReportsIt(t *testing.T) {
	const unrequested = "no client had requested that compaction"
	for _, tt := range []struct {
		name, script  string // the first compaction is called at 10
		soleCompactor bool
		returnedAt    int64
		want          string
	}{
		{"requested at the time of the response", "get k1; compact =3; compact =3", true, 10, ""},
		{"requested after the response", "get k1; compact =3", true, 9, unrequested},
		{"another revision was requested", "get k1; compact =2", true, 50, unrequested},
		{"request failed", "get k1; compact =3 =!", true, 50, unrequested},
		{"request timed out", "get k1; compact =?", true, 10, ""},
		{"request timed out after the response", "get k1; compact =?", true, 9, unrequested},
		{"another program may compact", "get k1", false, 50, ""},
	} {
		c := newCheckerWithOps(Options{SoleCompactor: tt.soleCompactor}, parseScript(tt.script))
		r := pollResponse{returnedAt: tt.returnedAt, compactedRevision: 3}
		if got := c.falseCompactionReason(&r, 2); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestEventsOnKeysOutsideTheWorkloadAreNotCounted(t *testing.T) {
	const marked = "put k1 v1 =1; final put k9 v2 =2;"
	for _, tt := range []struct {
		name, script string
		verdict      checker.Verdict
		n            int
		why          string
	}{
		{
			"another program writes too", marked + "watch 1; poll k1:v1@1 k9:v2@2 other:v7@3",
			checker.OK, 2, "2 events in order and complete (1 watches)",
		},
		{
			"key is not named like those of the workload", "put key v1 =1; watch 1; poll key:v1@1",
			checker.OK, 1,
			"1 events in order and complete (1 watches); " +
				"no marker was written after the load, so a stall may be unseen",
		},
		{
			"watch receives nothing", marked + "watch 1; poll",
			checker.NotChecked, 0, "nothing observed: 1 watches received no event",
		},
		{"no watch opens", marked + "watch 1 =!", checker.Unknown, 0, "client 0 could open no watch"},
	} {
		f := watchFinding(t, Options{}, parseTimedScript(tt.script))
		if f.Verdict != tt.verdict || f.Evidence.N != tt.n || f.Why != tt.why {
			t.Errorf("%s: got %s, %d, %q; want %s, %d, %q",
				tt.name, f.Verdict, f.Evidence.N, f.Why, tt.verdict, tt.n, tt.why)
		}
	}
}

func TestWorkloadWithoutWatchersGetsOnlyTheRevisionCheck(t *testing.T) {
	c := New(Options{Unwatched: true}).(*watchChecker)
	got, _ := checkWatches(t, c, parseScript("put k1 v1 =1; get k1 =1 k1:v1@1"))
	want := []checker.Finding{{
		Name: "revisions", Main: true, Verdict: checker.OK, Why: "revisions consistent (2 operations)",
		Evidence: checker.Evidence{N: 2, Unit: "replies with a revision"},
	}}
	if !reflect.DeepEqual(got, want) || c.observations != nil {
		t.Errorf("got %+v and %d stored reads, want %+v and none", got, len(c.observations), want)
	}
}

// A final write that returned no revision does not count.
func TestFirstAcknowledgedWriteAfterTheWorkloadMarksItsEnd(t *testing.T) {
	ops := parseTimedScript("put k1 v1 =1; final put k9 v2 =2 =?; final put k9 v3;" +
		"final put k9 v4 =4; final put k9 v5 =5")
	if got := newCheckerWithOps(Options{}, ops).markerWrite; got == nil || got.id != 4 {
		t.Errorf("got %+v, want operation 4", got)
	}
}

// Watchers must reach the revision of the first write after the workload has ended, or else that of the last write.
func TestWatchersMustReachTheRevisionAtWhichTheWorkloadEnded(t *testing.T) {
	for _, tt := range []struct {
		name, script string
		want         int64
	}{
		{"no final write", "put k1 v1 =2; &put k1 v2 =1", 2},
		{"only a final write", "final put k9 v1 =2", 2},
		{"second final write is read", "put k1 v1 =1; final put k9 v2 =2; final put k9 v3 =3; get k9 k9:v3@3", 2},
		{"read shows the revision of a timed-out write", "put k1 v1 =1; put k1 v2 =?; get k1 k1:v2@2", 2},
		{"read shows a value that was never written", "put k1 v1 =1; get k1 k1:v7@2", 1},
	} {
		if got := finishedChecker(t, parseTimedScript(tt.script)).targetRevision; got != tt.want {
			t.Errorf("%s: revision %d, want %d", tt.name, got, tt.want)
		}
	}
}

func TestPollsAfterTheEndOfAWatchAreIgnored(t *testing.T) {
	for _, tt := range []struct {
		name, request string
		reply         history.Data
		events        int
	}{
		{"empty response keeps the watch open", "poll", "", 1},
		{"poll failed", "poll =!", "", 0},
		{"watch was cancelled by a compaction", "poll compacted:3", "", 0},
		{"store closed the watch", "poll", `{"reply":{"closed":"no leader"}}`, 0},
		{"next watch was refused", "watch 1 =!", "", 0},
	} {
		ops := parseScript("watch 1;" + tt.request + "; poll k1:v1@1")
		if tt.reply != "" {
			ops[1].Data = tt.reply
		}
		if got := newCheckerWithOps(Options{}, ops).countEvents(); got != tt.events {
			t.Errorf("%s: %d events, want %d", tt.name, got, tt.events)
		}
	}
}

func TestLatestRevisionAndLongestPauseOfAWatchAreRecorded(t *testing.T) {
	const load = "watch 1; put k1 v1 =1; later poll k1:v1@1; put k1 v2 =2; poll k1:v2@2;"
	for _, tt := range []struct {
		name, script      string
		next              int64
		advancedAt, pause time.Duration
	}{
		{"empty response", "watch 0; poll", 0, 0, 0},
		{"events", load + "poll", 3, 45*time.Second + 1, 42 * time.Second},
		{"progress repeats the position", load + "poll progress:2", 3, 45*time.Second + 1, 42 * time.Second},
		{"progress advances", load + "poll progress:3; poll progress:4", 5, 47*time.Second + 1, 42 * time.Second},
	} {
		w := finishedChecker(t, parseTimedScript(tt.script)).watches[0]
		if w.nextRevision != tt.next || w.advancedAt != int64(tt.advancedAt) || w.longestPause != int64(tt.pause) {
			t.Errorf("got %d, %d, %d; want %+v", w.nextRevision, w.advancedAt, w.longestPause, tt)
		}
	}
}

func TestValueOfADeleteEventIsIgnored(t *testing.T) {
	ops := parseScript("delete k1 =2; watch 2; poll")
	ops[2].Data = `{"reply":{"events":[{"key":"k1","value":"old","revision":2,"deleted":true}]}}`
	if f := watchFinding(t, Options{}, ops); f.Verdict != checker.OK {
		t.Errorf("got %s: %s", f.Verdict, f.Why)
	}
}

func TestEventThatSeveralWatchesReceiveIsMatchedWithItsWriteOnce(t *testing.T) {
	const txnEvents = "k1:v1@2 k1/a:v1@2 k1/b@2"
	ops := parseScript("watch 2; poll " + txnEvents + " k2:v2@3; watch1 2; poll1 " + txnEvents + "; poll1 k2:v2@3")
	if got := len(newCheckerWithOps(Options{}, ops).distinctEvents); got != 4 {
		t.Errorf("%d distinct events, want 4", got)
	}
}

func TestDecodedEventsStayIntactWhenTheInputBufferIsOverwritten(t *testing.T) {
	ops := parseScript("watch 2; poll k1:v1@2")
	buffer := []byte(ops[1].Data)
	ops[1].Data = history.Data(unsafe.String(&buffer[0], len(buffer)))
	c := newCheckerWithOps(Options{}, ops)
	clear(buffer)
	want := []Entry{{Key: "k1", Value: "v1", Revision: 2}}
	if got := c.watches[0].responses[0].events; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestAppendingDoublesASlicesCapacityOnlyIfItIsFull(t *testing.T) {
	const n = 4096
	if got := cap(appendDoubling(make([]int, n), 1)); got < 2*n {
		t.Errorf("a full slice grew to %d, want at least %d", got, 2*n)
	}
	if got := cap(appendDoubling(make([]int, n-1, n), 1)); got != n {
		t.Errorf("a slice with capacity left grew to %d", got)
	}
}
