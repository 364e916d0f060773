package text

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A StoryRow is a step of a story in words.
type StoryRow struct {
	Time, Node, Text string
	IsEvidence       bool
	IsLog            bool
	Place            string // of a log line, as FILE:LINE
	At               string // Time in seconds
}

// NewStoryRow puts a step into words.
func NewStoryRow(step run.StoryStep) StoryRow {
	row := StoryRow{Time: formatStoryTime(step.At), At: formatStorySeconds(step.At), Node: step.Node, IsEvidence: step.IsEvidence}

	switch {
	case step.Request != nil:
		row.Text = describeStoryRequest(step.Request, step.At)
	case step.Fault != nil:
		row.Text = describeStoryFault(step.Fault)
	case step.Election != nil:
		row.Text = describeElection(step.Node, step.Election)
	case step.Position != nil:
		row.Text = describeCatchUp(step.Position)
	case step.Log != nil:
		row.Text = step.Log.Text
		row.IsLog = true
		row.Place = NameLogPlace(step.Log.LogPlace)
		row.Time = FormatMoment(step.At, step.Log.IsTimeRough)
	default:
		row.Text = RoundMeasurements(step.Text)
	}

	if step.State != nil {
		row.Text += inParentheses(describeNodeState(step.State, step.At))
	}
	return row
}

// formatStoryTime has milliseconds, because the order of nearby steps matters.
func formatStoryTime(ns int64) string { return formatStorySeconds(ns) + "s" }

func formatStorySeconds(ns int64) string { return fmt.Sprintf("%.3f", float64(ns)/1e9) }

// FormatMoment formats a time of a run as a story does, so that a reader finds it in another list.
func FormatMoment(ns int64, isRough bool) string {
	if isRough {
		return fmt.Sprintf("≈%.1fs", float64(ns)/1e9)
	}
	return formatStoryTime(ns)
}

// NameLogPlace returns a line's place among the logs of its node, as in "stderr.log:12".
func NameLogPlace(p run.LogPlace) string { return fmt.Sprintf("%s:%d", path.Base(p.File), p.Line) }

// nameRequest returns a request and its outcome in a few words, as in `put "v7" → ok`.
func nameRequest(r *run.StoryRequest) string {
	kind := history.Kind(r.Kind)

	request := r.Kind
	if kind == history.CAS {
		request += " " + quoteValue(r.Expect) + " to " + quoteValue(r.Value)
	} else if r.Value != nil {
		request += " " + quoteValue(r.Value)
	}

	switch {
	case r.Outcome == string(history.Fail):
		return request + " → not applied"
	case r.Outcome != string(history.OK):
		return request + " → outcome unknown"
	case kind == history.Get:
		return request + " → " + quoteValue(r.Result)
	case kind == history.CAS && !r.Swapped:
		return request + " → refused, found " + quoteValue(r.Result)
	case kind == history.CAS && quoteValue(r.Result) != quoteValue(r.Expect):
		return request + " → ok, found " + quoteValue(r.Result)
	}
	return request + " → ok"
}

func quoteValue(value *string) string {
	const maxLength = 60
	if value == nil {
		return "no value"
	}
	return strconv.Quote(shorten(*value, maxLength))
}

var readFindings = map[run.ReadFinding]string{
	run.MissesWrite:      ", out of date",
	run.StillMissesWrite: ", still out of date",
	run.FindsWrite:       ", so that write still exists",
	run.Dissents:         ", unlike the reads before and after it",
}

func describeStoryRequest(r *run.StoryRequest, repliedAt int64) string {
	text := nameRequest(r)
	// A write's latency shows whether it can have waited for a quorum. That of a read matters only for its order.
	const slowRead = 100e6
	if latency := repliedAt - r.Call; r.Kind != string(history.Get) || latency >= slowRead {
		text += " after " + FormatDuration(latency)
	}

	if r.Missing != nil {
		text += ", which lacks " + listElements(r.Missing)
	} else {
		text += readFindings[r.Finding]
	}
	if r.Repeated != nil {
		text += ", which repeats " + listElements(r.Repeated)
	}

	if r.Sends > 1 {
		text += fmt.Sprintf(", sent %d times", r.Sends)
	}
	if r.FirstError != "" && r.FirstError != r.Error {
		text += ", first: " + quoteReply(r.FirstError)
	}
	if r.Error != "" {
		text += ": " + quoteReply(r.Error)
	}
	return text
}

func quoteReply(reply string) string {
	const maxLength = 120
	return "“" + shorten(reply, maxLength) + "”"
}

// listElements names the first elements of an appended value, and counts the others.
func listElements(elements []string) string {
	const maxNamed = 4
	if more := len(elements) - maxNamed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(elements[:maxNamed], " "), more)
	}
	return strings.Join(elements, " ")
}

// describeNodeState returns a node's role and what had just happened to it, as in "leader, term 3; cut off from n2".
func describeNodeState(s *run.NodeState, at int64) string {
	const maxNewLeaderAge = 2e9

	var role string
	switch s.Role {
	case run.RoleLeader:
		role = "leader"
		if age := at - s.ElectedAt; s.ElectedAt > 0 && age < maxNewLeaderAge {
			role += " for " + FormatDuration(age)
		}
	case run.RoleNextLeader:
		role = "seen as the leader " + FormatDuration(s.ElectedAt-at) + " later"
	case run.RoleLastLeader:
		role = "last known leader"
	case run.RoleFormerLeader:
		role = "former leader"
		if s.Leader != "" {
			role += "; " + s.Leader + " leads"
		}
	case run.RoleLoggedLeader:
		role = "leader by its own log"
	case run.RoleFollower:
		role = "follower of " + s.Leader
	}
	if s.Term > 0 {
		role += fmt.Sprint(" in term ", s.Term)
	}

	facts := []string{role}
	if peers := strings.Join(s.Unreachable, ","); s.IsCutOff {
		facts = append(facts, "cut off from "+peers)
	} else if peers != "" {
		facts = append(facts, peers+" unreachable")
	}
	if s.HasResumed {
		facts = append(facts, "just resumed from "+s.Pause)
	} else {
		facts = append(facts, withLabel("under ", s.Pause))
	}
	if s.RestartedAt > 0 {
		facts = append(facts, "restarted "+FormatDuration(at-s.RestartedAt)+" before")
	}
	return joinNonEmpty("; ", facts...)
}

// nameStoryFault returns a fault's kind and place, as in "net.partition n2 ↔ n1,n3".
func nameStoryFault(f *run.StoryFault) string {
	if links := run.ParseSite(f.Nodes).Links; links != nil {
		return f.Kind + " " + describeLinkEnds(links)
	}
	return f.Kind + withLabel(" on ", strings.Join(f.Nodes, ","))
}

func describeStoryFault(f *run.StoryFault) string {
	const maxFilesLength = 40

	text := joinNonEmpty(" ", f.ID, nameStoryFault(f), "until "+formatStoryTime(f.End))
	if !f.IsOutage || f.IsCrash { // The place and the length say all about another outage.
		text += withLabel(": ", FormatRequested(f.Kind, NonDefaultParams(f.Kind, f.Requested)))
	}

	if f.LostFiles != "" || f.LostAge > 0 {
		lost := "data"
		if f.LostFiles == "" {
			lost = "file names"
		}
		text += "; discards unsynced " + lost
		if f.LostAge > 0 {
			text += " up to " + FormatDuration(f.LostAge) + " old"
		}
		text += withLabel(" in ", shorten(f.LostFiles, maxFilesLength))
	}
	if f.IsUnverified {
		text += " (not verified)"
	}
	return text
}

func describeElection(node string, e *run.StoryElection) string {
	switch {
	case e.Term > 0 && e.PreviousTerm > 0:
		return fmt.Sprintf("is seen as the leader in term %d, after %s in term %d", e.Term, e.Previous, e.PreviousTerm)
	case e.Previous == node:
		return "is seen as the leader again"
	}
	return "is seen as the new leader" + withLabel(", after ", e.Previous)
}

func describeCatchUp(p *run.StoryPosition) string {
	if p.Lag == 0 {
		return fmt.Sprintf("reports position %.0f, like its leader", p.Position)
	}
	return fmt.Sprintf("reports position %.0f, %.0f behind", p.Position, p.Lag)
}

// StoryTitle returns the kind of a story's violation or failure, with its key.
func StoryTitle(s *run.Story) string { return s.Title + withLabel(" on ", s.Key) }

// storyNotes returns the notes of a story. dropped is the number of its faults and elections that a view leaves out.
func storyNotes(s *run.Story, dropped int) []string {
	if omitted := s.Omitted + dropped; omitted > 0 {
		return append(slices.Clip(s.Notes), "Not listed: "+quantity.Plural(omitted, "other event")+".")
	}
	return s.Notes
}
