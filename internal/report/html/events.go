package html

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"brownout/internal/quantity"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// Limits on the number of listed events and on the length of their texts.
const (
	maxEvents     = 300
	maxEventBytes = 300
)

// An eventRow is an entry of the list of events.
type eventRow struct {
	// Time and At both hold the time since the start of the run. Time is formatted for display, and At is in seconds
	// for the page's script.
	Time, At     string
	What, Detail string
	Class        string
	t            int64
	rank         eventRank
}

// An eventRank is the importance of an event; a lower value is more important. If there are too many events to list,
// those with the lowest values are kept.
type eventRank int

const (
	rankAlarm eventRank = iota
	rankMilestone
	rankRoutine
	rankHidden // rankHidden events are never listed. They are measurements that other sections show.
)

// eventLabels holds the label and rank of each type of event. Other types are listed under their own names.
var eventLabels = map[run.EventType]struct {
	label string
	rank  eventRank
}{
	run.ViolationFound:    {"violation", rankAlarm},
	run.StoreFailed:       {"store failed", rankAlarm},
	run.TestbedFailed:     {"brownout failed", rankAlarm},
	run.NodesNotRecovered: {"nodes did not recover", rankAlarm},
	run.PolicyDenied:      {"denied by the host's policy", rankAlarm},
	run.DiskSpaceLow:      {"host disk short of space", rankAlarm},
	run.Interrupted:       {"interrupted", rankAlarm},
	run.FaultFailed:       {"failed", rankAlarm},
	run.TriggerExpired:    {"trigger never fired", rankAlarm},
	run.TriggerFired:      {"trigger fired", rankMilestone},
	run.PhaseStarted:      {"phase started", rankMilestone},
	run.FaultFired:        {"injected", rankMilestone},
	run.FaultHealed:       {"healed", rankMilestone},
	run.FaultRemoved:      {"removed manually", rankMilestone},
	run.FixApplied:        {"applied", rankMilestone},
	run.ActionStarted:     {"started", rankMilestone},
	run.ActionEnded:       {"ended", rankMilestone},
	run.MemberChanged:     {"membership", rankMilestone},
	run.LeaderChanged:     {"is leader", rankMilestone},
	run.NodeOOM:           {"out of memory", rankMilestone},
	run.NodeExited:        {"exited", rankMilestone},
	run.PhaseHeld:         {"phase held", rankRoutine},
	run.PhaseReleased:     {"phase released", rankRoutine},
	run.LoadStarted:       {"load started", rankRoutine},
	run.LoadEnded:         {"load ended", rankRoutine},
	run.FaultMeasured:     {"measured", rankRoutine},
	run.FaultHealVerified: {"heal checked", rankRoutine},
	run.FaultChanged:      {"moved", rankRoutine},
	run.RoleMoved:         {"role moved", rankRoutine},
	run.FixMeasured:       {"measured", rankRoutine},
	run.NodeStarted:       {"started", rankRoutine},
	run.NodeReady:         {"ready", rankRoutine},
	run.NodeStalled:       {"stalled", rankRoutine},
	run.FinalReads:        {"final reads done", rankRoutine},
	run.RunEnded:          {"run ended", rankRoutine},
	run.NonReplica:        {"not a replica", rankRoutine},
	run.StepDone:          {"step done", rankRoutine},
	run.ToolExited:        {"load tool exited", rankMilestone},
	run.StepFailed:        {"step failed", rankAlarm},
	run.ToolFailed:        {"load tool failed", rankAlarm},
	run.CheckRan:          {"check ran", rankMilestone},
	run.ToolReport:        {"", rankHidden},
	run.ResourceMeasured:  {"resource measured", rankRoutine},
	run.Note:              {"note", rankRoutine},
	run.RivalsChanged:     {"", rankHidden},
	run.HostNoise:         {"", rankHidden},
	run.ChecksListed:      {"", rankHidden},
	run.ReplicasRead:      {"", rankHidden},
	run.CatchUpEnded:      {"", rankHidden},
	run.ReplicaState:      {"", rankHidden},
	run.TrialStarted:      {"", rankHidden},
	run.ReplicasEqual:     {"", rankHidden},
	run.CacheReport:       {"", rankHidden},
	run.OverheadReport:    {"", rankHidden},
	run.ProxyReport:       {"", rankHidden},
	run.TrafficReport:     {"", rankHidden},
	run.WaitsReport:       {"", rankHidden},
	run.CallsReport:       {"", rankHidden},
	run.WireReport:        {"", rankHidden},
}

// eventRows returns the events in time order, and how many were left out to bound the list.
func eventRows(events []run.Event, res run.Result) (rows []eventRow, omitted int) {
	violation, hasViolation := violationStep(res)
	if hasViolation {
		detail := text.StoryTitle(res.Story) + ": " + strings.TrimSpace(violation.Node+" "+text.NewStoryRow(violation).Text)
		rows = append(rows, eventRowAt(violation.At, rankAlarm, "violation", detail))
	}

	for _, e := range events {
		row := newEventRow(e)
		if e.Type == run.ViolationFound && hasViolation { // The verdict has weighed all contradictions, not just this.
			row = eventRowAt(e.T, rankMilestone, "run stopped early", "the check during the run found a contradiction")
		}
		if row.rank != rankHidden {
			rows = append(rows, row)
		}
	}

	slices.SortStableFunc(rows, func(a, b eventRow) int { return cmp.Compare(a.rank, b.rank) })
	omitted = max(len(rows)-maxEvents, 0)
	rows = rows[:len(rows)-omitted]
	slices.SortStableFunc(rows, func(a, b eventRow) int { return cmp.Compare(a.t, b.t) })
	return rows, omitted
}

func newEventRow(e run.Event) eventRow {
	kind, known := eventLabels[e.Type]
	if !known {
		kind.label = string(e.Type)
		kind.rank = rankRoutine
	}
	subject := cmp.Or(e.Fix, e.Fault, e.Node, e.Phase)
	detail := e.Text
	if e.Type != run.NodeExited { // The log of a node that exited is shown in a section of its own.
		detail = strings.Join(append([]string{e.Text}, e.Tail...), "\n")
	}
	switch e.Type {
	case run.FaultFired, run.FixApplied, run.ActionStarted:
		params := text.FormatRequested(e.Kind, e.Requested)
		detail = joinClauses(strings.TrimSpace(e.Kind+" "+describeLocation(e.Nodes)), params)
		if !strings.Contains(detail, e.Text) { // e.Text is the scenario's choice of nodes, such as "on leader".
			detail += " (" + e.Text + ")"
		}
	case run.FaultMeasured, run.FixMeasured:
		kind.label = text.EffectLabel(e.Bit)
		if d, err := run.Unpack[run.MeasureData](e); err == nil && d.Final != nil && !*d.Final {
			kind.rank = rankHidden // A later event has the final measurement.
		}
	case run.ResourceMeasured:
		subject = strings.TrimSpace(e.Kind + " " + describeLocation(e.Nodes))
	case run.ActionEnded:
		kind.label = text.EffectLabel(e.Bit)
	case run.MemberChanged:
		detail = e.Kind
	case run.FaultHealVerified:
		detail = joinClauses(text.HealLabel(e.Healed), e.Text)
	case run.FaultChanged:
		detail = describeLocation(e.Nodes)
		if detail == "" {
			kind.rank = rankHidden // Only the intensity changed, as planned for a fault that varies over time.
		}
	case run.LeaderChanged:
		if e.Node == "" {
			kind.label = "no leader"
		}
		if d, err := run.Unpack[run.LeaderData](e); err == nil && d.Shard != nil {
			detail = strings.TrimPrefix(d.ShardSuffix(), " of ") + run.TermNote(d.Term)
		} else if err == nil && d.Term > 0 {
			detail = fmt.Sprintf("term %d", d.Term)
		}
	case run.NodeStalled:
		if d, err := run.Unpack[run.StallData](e); err == nil {
			detail = fmt.Sprintf("%s for %s from %s", d.Kind, quantity.Time(d.End-d.Start),
				quantity.TimeOffset(d.Start))
		}
	case run.NodeExited:
		if isUnexpectedExit(e) {
			kind.label = "exited unexpectedly"
			kind.rank = rankAlarm
		}
	}
	return eventRowAt(e.T, kind.rank, strings.TrimSpace(subject+" "+kind.label), detail)
}

func eventRowAt(t int64, rank eventRank, what, detail string) eventRow {
	return eventRow{
		Time:   text.FormatMoment(t, false),
		At:     fmt.Sprint(seconds(t)),
		What:   truncateText(what, maxEventBytes),
		Detail: truncateText(detail, maxEventBytes),
		Class:  []string{"error", "milestone", "info", ""}[rank],
		t:      t,
		rank:   rank,
	}
}

// eventsAmongLogLines returns the important events, and the steps of the stories that are neither events nor lines.
func eventsAmongLogLines(events []eventRow, res run.Result) []eventRow {
	var rows []eventRow
	for _, step := range drawnSteps(res) {
		if step.Log == nil && step.Fault == nil && step.Election == nil {
			what := strings.TrimSpace(step.Node + " " + text.NewStoryRow(step).Text)
			rows = append(rows, eventRowAt(step.At, rankMilestone, what, ""))
		}
	}
	for _, e := range events {
		if e.rank <= rankMilestone {
			rows = append(rows, e)
		}
	}

	slices.SortStableFunc(rows, func(a, b eventRow) int { return cmp.Compare(a.t, b.t) })
	return slices.Compact(rows) // Stories may share a step.
}

// isUnexpectedExit reports whether an event is a node exit that neither a fault nor brownout caused.
func isUnexpectedExit(e run.Event) bool {
	if e.Type != run.NodeExited {
		return false
	}
	d, err := run.Unpack[run.ExitData](e)
	return err == nil && !d.Expected
}

// truncateText returns s truncated to about n bytes at a character boundary, with an ellipsis if it was longer.
func truncateText(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for back := 0; back < utf8.UTFMax-1 && !utf8.RuneStart(s[n]); back++ {
		n--
	}
	return s[:n] + "…"
}

// describeLocation names the nodes or links of a fault, or counts them if there are many.
func describeLocation(names []string) string {
	site := run.ParseSite(names)
	switch {
	case len(names) == 0:
		return ""
	case len(site.Nodes) > 4:
		return fmt.Sprintf("on %d nodes", len(site.Nodes))
	case len(site.Links) <= 2:
		labels := site.Nodes
		for _, l := range site.Links {
			labels = append(labels, l.From+"→"+l.To)
		}
		return "on " + strings.Join(labels, ", ")
	}

	if common := site.CommonEndpoints(); len(common) > 0 {
		return fmt.Sprintf("on %d links of %s", len(site.Links), common[0])
	}
	return fmt.Sprintf("on %d links", len(site.Links))
}

// faultLabel returns a fault's id (as expectations use it), its kind and its location.
func faultLabel(f run.Fault) string {
	return strings.TrimSpace(f.Label() + " " + f.Kind + " " + describeLocation(f.Nodes))
}
