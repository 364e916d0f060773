package search

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"brownout/internal/analysis/judge"
	"brownout/internal/quantity"
	"brownout/internal/report/summary"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// A Timeline is what happened in a search's run up to its failure. The report stores it, because a merged or copied
// report may lack the run's directory. Its times are nanoseconds of run time.
type Timeline struct {
	run.Span
	FailedAt int64 `json:"failed_ns"`
	// FoundAfterLoad is set if the failure has no time of its own. FailedAt is then the end of the load.
	FoundAfterLoad bool            `json:"after_load,omitempty"`
	Entries        []TimelineEntry `json:"entries,omitempty"`
	Omitted        int             `json:"omitted,omitempty"` // number of faults and actions that Entries lacks
}

// A TimelineEntry is a fault, an action, or a period in which a node was the leader or was down.
type TimelineEntry struct {
	run.Span
	Type   string   `json:"type"`  // faultEntry, actionEntry or stateEntry
	Kind   string   `json:"kind"`  // the kind of fault or action, "leader" or "down"
	Nodes  []string `json:"nodes"` // names of nodes or links; see [run.ParseSite]
	Params string   `json:"params,omitempty"`
}

// Values of [TimelineEntry.Type].
const (
	faultEntry  = "fault"
	actionEntry = "action"
	stateEntry  = "state"
)

const (
	// maxTimelineFaults is the number of faults and actions that a timeline reaches back. A run can have hundreds.
	maxTimelineFaults = 10
	// timelineMargin is the time that is shown before the first fault and after the failure.
	timelineMargin = int64(time.Second)
)

// NewTimeline returns the timeline of a run that failed at o.At, or nil if the run has no events.
func NewTimeline(events []run.Event, o Outcome) *Timeline {
	if len(events) == 0 {
		return nil
	}

	runEnd := slices.MaxFunc(events, func(a, b run.Event) int { return cmp.Compare(a.T, b.T) }).T
	t := &Timeline{FailedAt: o.At, FoundAfterLoad: o.At == AtEnd}
	if t.FoundAfterLoad {
		t.FailedAt = min(firstEventTime(events, run.LoadEnded), runEnd)
	}

	// An outage can begin before the fault that makes it last, so its timeline has the rest of the plan.
	until := t.FailedAt
	if o.FailedToRecover() || o.Excused {
		until = nextTrialStart(events, t.FailedAt+timelineMargin)
	}
	faults := slices.DeleteFunc(faultsAndActions(events, runEnd), func(e TimelineEntry) bool { return e.Start > until })

	t.Span = run.Span{Start: min(0, t.FailedAt), End: t.FailedAt + timelineMargin}
	if selected := selectFaults(faults, o.LostFrom); len(selected) > 0 {
		lastStart := selected[len(selected)-1].Start
		t.Start = min(selected[0].Start, t.FailedAt) - timelineMargin
		t.End = max(lastStart, t.FailedAt) + timelineMargin

		// Keep the earlier faults that are still active when the timeline begins.
		isOutside := func(e TimelineEntry) bool { return e.End < t.Start || e.Start > lastStart }
		t.Entries = slices.DeleteFunc(slices.Clone(faults), isOutside)
	}
	t.Omitted = len(faults) - len(t.Entries)

	for _, state := range nodeStates(events, runEnd) {
		if state.End > t.Start && state.Start < t.End {
			t.Entries = append(t.Entries, state)
		}
	}
	return t
}

// nextTrialStart returns when the first plan or crash point after a time began, or AtEnd if none did.
func nextTrialStart(events []run.Event, after int64) int64 {
	for _, e := range events {
		if e.Type == run.TrialStarted && e.T > after {
			return e.T
		}
	}
	return AtEnd
}

// selectFaults returns the last faults. A lost write may be noticed much later, so if lostFrom is the time of one, the
// selection begins no later than that.
func selectFaults(faults []TimelineEntry, lostFrom int64) []TimelineEntry {
	first := max(len(faults)-maxTimelineFaults, 0)
	if i := slices.IndexFunc(faults, func(e TimelineEntry) bool { return e.End >= lostFrom }); lostFrom > 0 && i >= 0 {
		first = min(first, i)
	}
	return faults[first:min(first+maxTimelineFaults, len(faults))]
}

// ForPage returns the timeline as the page draws it. failure names what happened at t.FailedAt. t may be nil.
func (t *Timeline) ForPage(failure string) *summary.Timeline {
	if t == nil {
		return nil
	}

	when := "at " + text.FormatRunTime(t.FailedAt)
	if t.FoundAfterLoad {
		when = "found after the load ended " + when
	}
	page := &summary.Timeline{
		Span: t.Span, FailedAt: t.FailedAt, Failure: "Vertical line: " + failure + ", " + when,
		Caption: "This is the run in which the search saw it; the scenario that reproduces it may have fewer faults.",
	}
	if t.Omitted > 0 {
		page.Caption += " Not shown: " + quantity.Plural(t.Omitted, "other fault") + "."
	}

	for _, e := range t.Entries {
		page.Bars = append(page.Bars, e.bars()...)
	}
	return page
}

// bars returns a bar for each node of the entry. A fault on the links of one node is drawn only at that node.
func (e TimelineEntry) bars() (bars []summary.Bar) {
	site := run.ParseSite(e.Nodes)
	nodes := site.CommonEndpoints()
	if len(nodes) == 0 {
		nodes = site.Endpoints()
	}
	if len(nodes) == 0 {
		nodes = []string{"cluster"}
	}

	var details []string
	if e.Params != "" {
		details = append(details, e.Params)
	}
	for _, link := range site.Links {
		details = append(details, link.From+" → "+link.To)
	}

	for _, node := range nodes {
		bars = append(bars, summary.Bar{
			Span: e.Span, Node: node, Label: e.Kind, Style: e.Type, Detail: strings.Join(details, ", "),
		})
	}
	return bars
}

// RestoreTimelines reads the timelines and the stories that the report of an older version lacks from the runs that
// still exist.
func (f *Findings) RestoreTimelines() {
	restore := func(t **Timeline, story **run.Story, runDir string) {
		if *t == nil {
			*t = ReadTimeline(runDir, Case{}.OutcomeOf)
		}
		if *story == nil {
			res, _ := run.ReadResult(run.FS(runDir)) // Without a result, there is no story.
			judge.AddStory(run.FS(runDir), &res)
			*story = res.Story
		}
	}

	for i := range f.FailedRecoveries {
		r := &f.FailedRecoveries[i]
		restore(&r.Timeline, &r.Story, r.Run)
	}
	for i := range f.Pending {
		p := &f.Pending[i]
		restore(&p.Timeline, &p.Story, p.Run)
	}
	for _, findings := range [][]Finding{f.Violations, f.Unconfirmed} {
		for i := range findings {
			restore(&findings[i].Timeline, &findings[i].Story, findings[i].Run)
		}
	}
}

// ReadTimeline returns the timeline of a stored run, or nil if the run cannot be read. classify finds its failure.
func ReadTimeline(runDir string, classify func(run.Result, []run.Event) Outcome) *Timeline {
	res, err := run.ReadResult(run.FS(runDir))
	if err != nil {
		return nil
	}
	events, err := run.ReadEvents(run.FS(runDir))
	if err != nil {
		return nil
	}
	return NewTimeline(events, classify(res, events))
}
