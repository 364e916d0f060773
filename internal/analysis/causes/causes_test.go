package causes

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/history"
	"brownout/internal/run"
)

// [newAnalysis] compares slowWindow with baselineSpan.
var (
	baselineSpan = msSpan(0, 4000)
	slowWindow   = msSpan(4000, 6000)
	runStart     = time.Date(2026, 1, 2, 3, 4, 0, 0, time.UTC)
)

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

// newEvidenceOf returns evidence that has the operations and nothing else. A test may add events.
func newEvidenceOf(groups ...[]history.Op) *Evidence {
	ops := slices.Concat(groups...)
	slices.SortStableFunc(ops, func(a, b history.Op) int { return cmp.Compare(a.Due, b.Due) })
	events := &runEvents{starts: map[string][]int64{}, exits: map[string][]int64{}}
	return &Evidence{
		table:            history.NewTable(ops),
		events:           func() *runEvents { return events },
		valueSizes:       func() valueSizes { return nil },
		loggedActivities: func() []storeActivity { return nil },
		stackActivities:  func() []storeActivity { return nil },
	}
}

// A windowChange changes one aspect of an analyzed window.
type windowChange = func(*windowAnalysis)

// newAnalysis analyzes slowWindow in a run with the leader n1, and then applies the changes.
func newAnalysis(ops []history.Op, changes ...windowChange) *windowAnalysis {
	q := &windowAnalysis{Evidence: newEvidenceOf(ops), Window: Window{Span: slowWindow, Baseline: baselineSpan, Leader: "n1"}}
	for _, change := range changes {
		change(q)
	}
	return q
}

func withoutBaseline(q *windowAnalysis) { q.Baseline = run.Span{} }

// A triggerCase is a window and the trigger that must be found in it.
type triggerCase struct {
	name   string
	q      *windowAnalysis
	want   string // root cause, node and confidence; "" for no trigger
	detail string // a part of the result of [describeTrigger]
}

func describeTrigger(t *Trigger) string {
	text := fmt.Sprintf("%s; %d states, coverage %v, work %t, fails %t",
		strings.Join(t.Evidence, "; "), len(t.States), t.Coverage, t.AddsWork, t.FailsRequests)
	for _, s := range t.Signals {
		text += fmt.Sprintf("; %s %v to %v", s.Name, s.Before, s.Now)
	}
	return text
}

// checkTriggers checks each window's first trigger among the given root causes.
func checkTriggers(t *testing.T, cases []triggerCase, culprits ...string) {
	t.Helper()
	confidences := map[float64]string{confidenceLikely: "likely", confidencePossible: "possible"}
	for _, tt := range cases {
		var got, details string
		for _, s := range tt.q.Triggers(tt.q.Window) {
			if slices.Contains(culprits, s.Culprit) {
				got, details = s.Culprit+" "+s.Node+" "+confidences[s.Confidence], describeTrigger(s)
				break
			}
		}
		if got != tt.want || !strings.Contains(details, tt.detail) {
			t.Errorf("%s: %q with %q, want %q with %q", tt.name, got, details, tt.want, tt.detail)
		}
	}
}

func TestNothingIsFoundWithoutRecordedRunData(t *testing.T) {
	for _, e := range []*Evidence{nil, NewEvidence(fstest.MapFS{}, history.NewTable(nil))} {
		if e.Triggers(Window{Span: slowWindow}) != nil || e.HasBacklog(slowWindow) || e.RefusesRequests(slowWindow) {
			t.Error("found a trigger, a backlog or refusals")
		}
	}
}

func TestEveryRootCauseHasSuggestedActionAndCommand(t *testing.T) {
	for _, culprit := range run.Culprits {
		if r := run.RemedyFor(culprit); r.Action == "" || r.Command == "" {
			t.Errorf("%s: %+v", culprit, r)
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
