package watch

import (
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/checker"
	"brownout/checker/internal/anomaly"
	"brownout/internal/history"
	"brownout/internal/history/payload"
)

const second = int64(time.Second)

// A laggingWatch is a watch that received revision 1 at 2 s, and never received revision 2. The writes of those
// revisions were called at 1 s and at 3 s.
type laggingWatch struct {
	*openWatch
	checker *watchChecker
}

func newLaggingWatch() laggingWatch {
	w := &openWatch{node: "n1", role: payload.RoleLive, startRevision: 1, nextRevision: 2, advancedAt: 2 * second}
	c := &watchChecker{
		opt: Options{AllCuts: true}, watches: []*openWatch{w}, targetRevision: 2,
		changeLog: []keyChange{
			{Entry: Entry{Key: "k1", Revision: 1}, write: &operation{start: second}},
			{Entry: Entry{Key: "k1", Revision: 2}, write: &operation{start: 3 * second}},
		},
	}
	return laggingWatch{w, c}
}

func (l laggingWatch) pending() *keyChange { return &l.checker.changeLog[1] }

func (l laggingWatch) finding() checker.Finding {
	return l.checker.watchAnomalies.Finding(anomaly.Check{N: 1, UndecidedReason: l.checker.undecidedReason})
}

func requestAt(at int64) anomaly.LatestRequest {
	return anomaly.NewLatestRequest(&history.Op{Call: at, Return: at})
}

// This applies only to a history without a marker, which is a write after the end of the workload.
func TestCheckIsUndecidedIfAClientReopenedAWatchThatStoppedDelivering(t *testing.T) {
	for _, tt := range []struct {
		name string
		edit func(laggingWatch)
		want checker.Verdict
	}{
		{"silent for exactly three seconds", func(laggingWatch) {}, checker.Unknown},
		{"slow watcher", func(l laggingWatch) { l.role = payload.RoleSlow }, checker.Unknown},
		{"silent for less", func(l laggingWatch) { l.lastIdleRequest.Sent-- }, checker.OK},
		{"watcher resumes by design", func(l laggingWatch) { l.role = payload.RoleResuming }, checker.OK},
		{"watch was not replaced", func(l laggingWatch) { l.wasReplaced = false }, checker.OK},
		{"faults were not recorded", func(l laggingWatch) { l.checker.opt.AllCuts = false }, checker.OK},
		{"there is a marker", func(l laggingWatch) { l.checker.markerWrite = &operation{} }, checker.OK},
		{"watch already has an anomaly", func(l laggingWatch) { l.hasAnomaly = true }, checker.OK},
		{"watch has every event", func(l laggingWatch) { l.nextRevision = 3 }, checker.OK},
		{"next event is beyond the target", func(l laggingWatch) { l.checker.targetRevision = 1 }, checker.OK},
		{"next event has another prefix", func(l laggingWatch) { l.prefix = "k2" }, checker.OK},
	} {
		l := newLaggingWatch()
		l.wasReplaced = true
		l.lastIdleRequest = requestAt(5 * second)
		tt.edit(l)
		l.checker.checkSilence(l.openWatch)
		if f := l.finding(); f.Verdict != tt.want {
			t.Errorf("%s: got %s (%s), want %s", tt.name, f.Verdict, f.Why, tt.want)
		}
	}
}

// The fault must affect the watch's node, and must not end before the connection was last known to work.
func TestWatchMayDeliverNothingAfterANetworkFaultOnItsNode(t *testing.T) {
	for _, tt := range []struct {
		name, cutNode, watchNode string
		start, next, cutEnd      int64
		want                     bool
	}{
		{"ends as the last delivered write is called", "n1", "n1", 1, 2, second, true},
		{"ends before that", "n1", "n1", 1, 2, second - 1, false},
		{"watch starts after the first write", "n1", "n1", 2, 2, 0, true},
		{"watch starts at the first write and receives nothing", "n1", "n1", 1, 1, 0, true},
		{"affects another node", "n2", "n1", 1, 2, second, false},
		{"affects all nodes", "", "n1", 1, 2, second, true},
		{"node of the watch is unknown", "n2", "", 1, 2, second, true},
	} {
		l := newLaggingWatch()
		l.node = tt.watchNode
		l.startRevision = tt.start
		l.nextRevision = tt.next
		l.checker.opt.Cuts = []Cut{{Span: checker.Span{End: tt.cutEnd}, Node: tt.cutNode}}
		if got := l.checker.findExplainingFault(l.openWatch, l.pending()); (got != nil) != tt.want {
			t.Errorf("%s: got %+v", tt.name, got)
		}
	}
}

// The proof is that the same node delivered the missing event, or a later one, to another watch well before the fault.
func TestWatchStallThatPrecedesAFaultIsDetected(t *testing.T) {
	// The tolerance is 3 s: one second, and the watch's longest pause.
	for _, tt := range []struct {
		name, node                    string
		revision, receivedAt, faultAt int64
		want                          bool
	}{
		{"other watch received the event in time", "n1", 2, 4 * second, 7*second + 1, true},
		{"other watch received a later event", "n1", 3, 4 * second, 7*second + 1, true},
		{"other watch received it just too late", "n1", 2, 4 * second, 7 * second, false},
		{"other watch received only an earlier event", "n1", 1, 4 * second, 9 * second, false},
		{"other watch is on another node", "n2", 2, 4 * second, 9 * second, false},
		{"watch advanced well before the fault", "n1", 2, second, 5*second + 1, true},
		{"watch advanced within the tolerance", "n1", 2, second, 5 * second, false},
	} {
		l := newLaggingWatch()
		l.longestPause = 2 * second
		response := pollResponse{returnedAt: tt.receivedAt, events: []Entry{{Revision: tt.revision}}}
		l.checker.watches = append(l.checker.watches, &openWatch{node: tt.node, responses: []pollResponse{response}})
		if got := l.checker.stalledBefore(l.openWatch, l.pending(), tt.faultAt); got != tt.want {
			t.Errorf("%s: got %t", tt.name, got)
		}
	}
}

// The stall is a violation only if a watch that was opened after the final write (the marker) stays silent for
// StallTimeout.
func TestWatcherThatMissesTheFinalWriteHasStalled(t *testing.T) {
	const markerEnd = 4 * second
	const stalledAt = markerEnd + int64(payload.StallTimeout)
	for _, tt := range []struct {
		name                  string
		role                  payload.Role
		calledAt, lastRequest int64
		want                  checker.Verdict
	}{
		{"opened after the marker", payload.RoleLive, markerEnd + 1, stalledAt, checker.Illegal},
		{"opened as the marker returned", payload.RoleLive, markerEnd, stalledAt, checker.Unknown},
		{"waited too briefly", payload.RoleLive, markerEnd + 1, stalledAt - 1, checker.Unknown},
		{"watcher of the past waited", payload.RolePast, markerEnd, stalledAt, checker.Unknown},
		{"watcher of the past did not wait", payload.RolePast, markerEnd, stalledAt - 1, checker.OK},
		{"watcher of the future did not wait", payload.RoleFuture, markerEnd, stalledAt - 1, checker.OK},
	} {
		l := newLaggingWatch()
		l.calledAt = tt.calledAt
		l.checker.markerWrite = &operation{end: markerEnd}
		l.checker.checkReachedTarget(&watcher{
			role: tt.role, watches: l.checker.watches, lastRequest: requestAt(tt.lastRequest),
		})
		if f := l.finding(); f.Verdict != tt.want {
			t.Errorf("%s: got %s (%s), want %s", tt.name, f.Verdict, f.Why, tt.want)
		}
	}
}

// A new watch counts as progress only if it starts beyond the revision that the previous watch had reached.
func TestReopeningAWatchDoesNotCountAsProgress(t *testing.T) {
	first := &openWatch{openedAt: 10, startRevision: 1, nextRevision: 5, advancedAt: 20}
	for _, tt := range []struct {
		name    string
		watches []*openWatch
		want    int64
	}{
		{"only watch never advanced", []*openWatch{{openedAt: 10}}, 10},
		{"only watch advanced", []*openWatch{first}, 20},
		{"next watch resumes", []*openWatch{first, {openedAt: 30, startRevision: 5}}, 20},
		{"next watch starts ahead", []*openWatch{first, {openedAt: 30, startRevision: 6}}, 30},
	} {
		if got := (&watcher{watches: tt.watches}).lastProgressTime(); got != tt.want {
			t.Errorf("%s: got %d, want %d", tt.name, got, tt.want)
		}
	}
}

func TestStallReportListsTheLastEventAndTheMissedWrites(t *testing.T) {
	const script = "watch 1; put k1 v1 =1; poll; poll k1:v1@1; put k1 v2 =2; final put k9 v3 =3; later poll"
	f := watchFinding(t, faultFreeOptions, parseTimedScript(script))
	const why = "stalled watch: a live watch on n1 from revision 1 stopped at revision 1 " +
		"and was silent for 43s from 4s on, without an error"
	steps := []string{
		"client 0 received put k1 v1 at revision 1",
		"put k1 v2 on n1: revision 2",
		"put k9 v3 on n1: revision 3",
		"n1: client 0 still received no event",
	}
	if f.Why != why || !slices.Equal(stepTexts(f), steps) {
		t.Errorf("\n got %q, %q\nwant %q, %q", f.Why, stepTexts(f), why, steps)
	}
}

func TestLaggingWatcherReportsWhyItsWatchWasClosed(t *testing.T) {
	ops := parseTimedScript("watch 1; put k1 v1 =1; poll k1:v1@1; put k1 v2 =2; poll")
	ops[4].Data = `{"reply":{"closed":"no leader"}}`
	f := watchFinding(t, faultFreeOptions, ops)
	const want = "stopped at revision 1 of 2, and its watcher's requests made no progress for 2s; " +
		"the last one failed with: no leader"
	if f.Verdict != checker.Unknown || !strings.HasSuffix(f.Why, want) {
		t.Errorf("got %s, %q; want it to end in %q", f.Verdict, f.Why, want)
	}
}
