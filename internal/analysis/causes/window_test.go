package causes

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"slices"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

// This file has the helpers that build a window by hand, and the tests of the functions that all detectors share.

// slowWindow is the period that [newAnalysis] examines. It follows baselineSpan.
var slowWindow = msSpan(4000, 6000)

func msSpan(from, to int64) run.Span {
	return run.Span{Start: from * millisecond, End: to * millisecond}
}

// evenlySpacedOps returns n successful operations on n1 that are due at equal intervals during s.
func evenlySpacedOps(
	kind history.Kind, n int64, s run.Span, latency int64, changes ...func(*history.Op),
) (ops []history.Op) {
	for i := range n {
		due := s.Start + i*s.Length()/n
		op := history.Op{Kind: kind, Outcome: history.OK, Node: "n1", Due: due, Call: due, Return: due + latency}
		for _, change := range changes {
			change(&op)
		}
		ops = append(ops, op)
	}
	return ops
}

func failedWith(text string) func(*history.Op) {
	return func(op *history.Op) {
		op.Outcome = history.Fail
		op.Error = text
	}
}

// newEvidenceOf returns evidence that has the operations and nothing else. A test may add events and metrics.
func newEvidenceOf(groups ...[]history.Op) *Evidence {
	ops := slices.Concat(groups...)
	slices.SortStableFunc(ops, func(a, b history.Op) int { return cmp.Compare(a.Due, b.Due) })
	events := &runEvents{starts: map[string][]int64{}, exits: map[string][]int64{}}
	metrics := &nodeMetrics{counters: map[string][]*counter{}}
	return &Evidence{
		table:            history.NewTable(ops),
		events:           func() *runEvents { return events },
		metrics:          func() *nodeMetrics { return metrics },
		valueSizes:       func() valueSizes { return nil },
		loggedActivities: func() []storeActivity { return nil },
		stackActivities:  func() []storeActivity { return nil },
	}
}

// A windowChange changes one aspect of an analyzed window.
type windowChange = func(*windowAnalysis)

// newAnalysis analyzes slowWindow in a run with the leader n1, and then applies the changes.
func newAnalysis(ops []history.Op, changes ...windowChange) *windowAnalysis {
	q := newEvidenceOf(ops).analyzeWindow(Window{Span: slowWindow, Baseline: []run.Span{baselineSpan}, Leader: "n1"})
	return applyChanges(q, changes...)
}

func applyChanges(q *windowAnalysis, changes ...windowChange) *windowAnalysis {
	for _, change := range changes {
		change(q)
	}
	return q
}

func withoutBaseline(q *windowAnalysis) {
	q.Baseline = nil
	*q = *q.analyzeWindow(q.Window)
}

// withSuspect makes a slow resource of n1 the only suspect.
func withSuspect(culprit string, share float64) windowChange {
	return func(q *windowAnalysis) { q.Suspects = []run.Suspect{{Culprit: culprit, Node: "n1", Share: &share}} }
}

// linearCounter returns a counter that passes through the totals at 0 s, 4 s, 5 s and 6 s.
func linearCounter(totals ...float64) *counter {
	return &counter{times: []int64{0, 4 * second, 5 * second, 6 * second}, totals: totals, total: totals[3]}
}

type detector = func(*windowAnalysis) *run.Suspect

// A detectionCase is a window and the suspect that a detector must find in it.
type detectionCase struct {
	name string
	q    *windowAnalysis
	want string // expected root cause, node and confidence; "" for no suspect
	line string // if not empty, a line that the evidence must have
}

func checkDetections(t *testing.T, detect detector, cases []detectionCase) {
	t.Helper()
	for _, tt := range cases {
		got := ""
		var evidence []string
		if s := detect(tt.q); s != nil {
			confidence := map[float64]string{confidenceLikely: "likely", confidencePossible: "possible"}[s.Confidence]
			got = fmt.Sprint(s.Culprit, " ", s.Node, " ", confidence)
			evidence = s.Evidence
		}
		if got != tt.want || (tt.line != "" && !slices.Contains(evidence, tt.line)) {
			t.Errorf("%s: %q with %q, want %q with %q", tt.name, got, evidence, tt.want, tt.line)
		}
	}
}

// checkSuspects compares suspects, and prints them as JSON so that their shares are visible.
func checkSuspects[T *run.Suspect | []run.Suspect](t *testing.T, name string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		gotJSON, _ := json.Marshal(got)
		wantJSON, _ := json.Marshal(want)
		t.Errorf("%s:\n got %s\nwant %s", name, gotJSON, wantJSON)
	}
}

// overridingCauses lists the slow resources that take precedence over a detector's cause. The key is the share of the
// slowdown that such a resource must explain.
type overridingCauses map[float64][][]string

// checkPrecedence checks that the detector finds its cause in q, unless a slow resource that is listed in overrides
// explains the required share of the slowdown.
func checkPrecedence(t *testing.T, detect detector, q *windowAnalysis, overrides overridingCauses) {
	t.Helper()
	for _, culprit := range run.Culprits {
		threshold := math.Inf(1)
		for share, groups := range overrides {
			if slices.Contains(slices.Concat(groups...), culprit) {
				threshold = min(threshold, share)
			}
		}
		if threshold <= 1 && detect(applyChanges(q, withSuspect(culprit, threshold))) != nil {
			t.Errorf("%s with a share of %v does not take precedence", culprit, threshold)
		}
		if below := min(threshold-0.001, 1); below > 0 && detect(applyChanges(q, withSuspect(culprit, below))) == nil {
			t.Errorf("%s with a share of %v takes precedence", culprit, below)
		}
	}
}

// A span contains its start but not its end. It touches another span at either end.
func TestTimeSpanIncludesItsStartButNotItsEnd(t *testing.T) {
	s := run.Span{Start: 10, End: 20}
	if s.Contains(9) || !s.Contains(10) || s.Contains(20) {
		t.Errorf("%v is not half-open", s)
	}
	for _, tt := range []struct {
		other   run.Span
		touches bool
		overlap int64
	}{
		{run.Span{Start: 0, End: 9}, false, 0},
		{run.Span{Start: 0, End: 10}, true, 0},
		{run.Span{Start: 15, End: 30}, true, 5},
		{run.Span{Start: 20, End: 30}, true, 0},
		{run.Span{Start: 21, End: 30}, false, 0},
	} {
		if s.Touches(tt.other) != tt.touches || s.Overlap(tt.other) != tt.overlap {
			t.Errorf("%v: touches %v, overlap %d", tt.other, s.Touches(tt.other), s.Overlap(tt.other))
		}
	}
}

// At most 30 s are taken from either side of the slowdown.
func TestBaselineIsTakenFromBeforeTheSlowdownRatherThanAfter(t *testing.T) {
	window := msSpan(100_000, 110_000)
	later := msSpan(110_000, 200_000)
	for _, tt := range []struct {
		name           string
		baseline, want []run.Span
	}{
		{"cut at the window", []run.Span{msSpan(0, 105_000)}, []run.Span{msSpan(70_000, 100_000)}},
		{"inside the window", []run.Span{msSpan(100_000, 105_000)}, nil},
		{
			"several periods",
			[]run.Span{msSpan(0, 1000), msSpan(2000, 50_000), msSpan(80_000, 90_000)},
			[]run.Span{msSpan(80_000, 90_000), msSpan(30_000, 50_000)},
		},
		{"half a second suffices", []run.Span{msSpan(0, 500), later}, []run.Span{msSpan(0, 500)}},
		{
			"too short",
			[]run.Span{msSpan(0, 499), later, msSpan(300_000, 301_000)},
			[]run.Span{msSpan(0, 499), msSpan(110_000, 140_000)},
		},
		{"only a short later period", []run.Span{msSpan(120_000, 121_000)}, []run.Span{msSpan(120_000, 121_000)}},
	} {
		if got := nearestBaseline(tt.baseline, window); !slices.Equal(got, tt.want) {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestBaselineNeedsTenOperationsAndNoBacklog(t *testing.T) {
	for _, tt := range []struct {
		name   string
		ops    []history.Op
		usable bool
	}{
		{"ten operations", evenlySpacedOps(history.Get, 10, baselineSpan, 1), true},
		{"nine operations", evenlySpacedOps(history.Get, 9, baselineSpan, 1), false},
		{"too long ago", evenlySpacedOps(history.Get, 10, msSpan(-40_000, -30_000), 1), false},
		{"nothing is served", evenlySpacedOps(history.Get, 10, baselineSpan, 5*second), false},
	} {
		w := Window{Span: slowWindow, Baseline: []run.Span{msSpan(-40_000, 4000)}}
		if got := newEvidenceOf(tt.ops).analyzeWindow(w).baselineLoad != nil; got != tt.usable {
			t.Errorf("%s: usable is %v", tt.name, got)
		}
	}
}

// The suspect must explain half of the slowdown, or half of all measured waiting time.
func TestDetectsWhetherMainCauseOfSlowdownIsOutsideAGivenNode(t *testing.T) {
	for _, tt := range []struct {
		name    string
		suspect run.Suspect
		lead    float64
		want    bool
	}{
		{"half of the slowdown", run.Suspect{Node: "n2", Share: new(0.5)}, 0, true},
		{"less than half", run.Suspect{Node: "n2", Share: new(0.49)}, 0.49, false},
		{"half of the waiting time", run.Suspect{Node: "n2", Share: new(0.1)}, 0.5, true},
		{"no share", run.Suspect{Node: "n2"}, 0, true},
		{"the same node", run.Suspect{Node: "n1"}, 0, false},
		{"shared by all nodes", run.Suspect{Node: "n2", Shared: true}, 0, false},
	} {
		tt.suspect.Culprit = run.CulpritDisk
		q := windowAnalysis{Window: Window{Suspects: []run.Suspect{tt.suspect, {}}, TopSuspectWaitShare: tt.lead}}
		if got := q.topSuspectIsOnOtherNode("n1"); got != tt.want {
			t.Errorf("%s: on another node is %v", tt.name, got)
		}
	}
}

// If no request was served, the suspect names the leader. Its share is clamped between 0 and 1.
func TestRootCauseIsAttributedToTheNodeThatServedTheRequests(t *testing.T) {
	want := &run.Suspect{Culprit: "a", Node: "n1", Confidence: 0.5, Onset: 4e9, End: 6e9, Share: new(0.0)}
	checkSuspects(t, "nothing was served", newAnalysis(nil).newSuspect("a", 0.5, -1), want)
	want.Node = "n2"
	want.Share = new(1.0)
	q := newAnalysis(evenlySpacedOps(history.Get, 1, slowWindow, 1, func(op *history.Op) { op.Node = "n2" }))
	checkSuspects(t, "n2 served", q.newSuspect("a", 0.5, 2), want)
}

func TestRootCauseReplacesCPUAndDiskInDiagnosisButNodePauseRemains(t *testing.T) {
	suspects := []run.Suspect{{Culprit: run.CulpritCPU}, {Culprit: run.CulpritPause}, {Culprit: run.CulpritDisk}}
	w := Window{Span: slowWindow, Suspects: suspects}
	explain := func(operations int64) []run.Suspect {
		e := newEvidenceOf(evenlySpacedOps(history.Put, operations, slowWindow, millisecond))
		e.events().valueSize = 1 << 20
		return e.Explain(w)
	}
	got := explain(10)
	if len(got) != 2 || got[0].Culprit != run.CulpritLargeValues || got[1].Culprit != run.CulpritPause {
		t.Errorf("%+v, want large values and the pause", got)
	}
	checkSuspects(t, "too few operations", explain(9), suspects)
}

func TestNoRootCauseIsAddedWithoutRecordedRunData(t *testing.T) {
	var e *Evidence
	suspects := []run.Suspect{{Culprit: run.CulpritCPU}}
	checkSuspects(t, "Explain", e.Explain(Window{Span: slowWindow, Suspects: suspects}), suspects)
	offered, served := e.Rates(slowWindow)
	if offered != 0 || served != 0 || e.HasBacklog(slowWindow) || e.RefusalPeriods() != nil ||
		e.LeaderHandovers() != nil {
		t.Error("nil evidence has a load, refusals or handovers")
	}
}

// The kill must have started the slowdown, or taken down a node whose outage is suspected.
func TestOOMKillIsReportedAsCause(t *testing.T) {
	disk := run.Suspect{Culprit: run.CulpritDisk, Node: "n2"}
	otherNodeDown := run.Suspect{Culprit: run.CulpritDown, Node: "n1"}
	down := run.Suspect{
		Culprit: run.CulpritDown, Node: "n2", Onset: 7, Evidence: []string{"was down"}, Remedy: "restart",
	}
	pressure := down
	pressure.Culprit = run.CulpritMemory
	killed := func(onset, end int64, evidence ...string) run.Suspect {
		return run.Suspect{
			Culprit: run.CulpritMemory, Node: "n2", Confidence: confidenceLikely, Onset: onset, End: end,
			Evidence: append([]string{"n2: killed"}, evidence...),
		}.WithRemedy()
	}
	type suspects = []run.Suspect
	for _, tt := range []struct {
		name           string
		window         run.Span
		suspects, want suspects
	}{
		{"a second before the window", msSpan(6000, 9000), suspects{disk}, suspects{killed(5e9, 9e9), disk}},
		{"earlier", msSpan(6001, 9000), suspects{down}, suspects{down}},
		{"in the first second", msSpan(4001, 9000), nil, suspects{killed(5e9, 9e9)}},
		{"later, without an effect", msSpan(4000, 9000), suspects{disk, otherNodeDown}, suspects{disk, otherNodeDown}},
		{
			"later, and the node was down", msSpan(2000, 4001),
			suspects{disk, down},
			suspects{killed(7, 0, "was down"), disk},
		},
		{"later, after memory pressure", msSpan(2000, 9000), suspects{pressure}, suspects{killed(7, 0, "was down")}},
		{"a second after the window", msSpan(2000, 4000), suspects{down}, suspects{down}},
		{"an empty window", msSpan(5000, 5000), nil, nil},
	} {
		e := newEvidenceOf()
		e.events().oomKills = []run.Event{{T: 0, Node: "n3"}, {T: 5 * second, Node: "n2", Text: "killed"}}
		checkSuspects(t, tt.name, e.Explain(Window{Span: tt.window, Suspects: tt.suspects}), tt.want)
	}
}
