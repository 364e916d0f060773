package text

import (
	"fmt"
	"math"
	"net/url"
	"slices"
	"unicode/utf8"

	"brownout/internal/quantity"
	"brownout/internal/report/plot"
	"brownout/internal/run"
)

// A StoryPage is a story as the template "story" shows it: a picture with a lane for each node, and a table of steps.
type StoryPage struct {
	Title  string
	Height float64
	Lanes  []storyLane
	Ticks  []storyTick
	Rows   []StoryRow // the steps, and further log lines
	Notes  []string

	OpensLogs bool // the page has the list "log-lines", to which the rows and the bars lead
	// ReportURL, on a page without that list, is the address of the run's report. The rows then lead to its logs.
	ReportURL string
}

type storyLane struct {
	Node        string
	Top, Height float64
	Bars        []storyBar
}

// A storyBar is a period or a request, with its label.
type storyBar struct {
	Class, Label, Tooltip string
	X, Y, Width           float64
	LabelX                float64
	At                    string // the start of a period, or the time of a reply, in seconds

	left, right float64 // of the bar together with its label
}

type storyTick struct {
	X    float64
	Text string
}

// Dimensions of the picture, in the units of its view box.
const (
	pictureLeft   = 70
	pictureRight  = 1190
	barRowHeight  = 19
	minBarWidth   = 4
	labelPadding  = 4
	labelCharSize = 7.7
	lanePadding   = 3
	axisHeight    = 20
)

// NewStoryPage lays out a story. It returns nil for nil.
func NewStoryPage(s *run.Story) *StoryPage {
	if s == nil {
		return nil
	}

	const maxLogLength = 125 // about one row
	page := &StoryPage{Title: StoryTitle(s), Notes: s.Notes}
	steps := slices.Concat(s.Steps, s.MoreLogs)
	slices.SortStableFunc(steps, run.StoryStep.CompareTime)
	for _, step := range steps {
		row := NewStoryRow(step)
		if row.IsLog {
			row.Text = shorten(row.Text, maxLogLength)
		}
		page.Rows = append(page.Rows, row)
	}

	axis := newTimeAxis(s)
	for _, at := range plot.TimeTicks(axis.Start, axis.End, 10) {
		page.Ticks = append(page.Ticks, storyTick{X: axis.x(at), Text: quantity.TimeOffset(at)})
	}

	for _, lane := range withSharedLane(s.Lanes) {
		bars := slices.Concat(axis.periodBars(lane.Periods), axis.evidenceBars(s.Steps, lane.Node))
		if lane.Node != "" || len(bars) > 0 {
			page.addLane(lane.Node, bars)
		}
	}
	page.Height += axisHeight
	return page
}

// LogURL returns the address of a row's moment in the logs of the run's report, or "" if the page has no such link.
func (p *StoryPage) LogURL(row StoryRow) string {
	switch {
	case p.OpensLogs:
		return "#log-lines"
	case p.ReportURL == "":
		return ""
	}

	moment := url.Values{"at": {row.At}}
	if row.IsLog {
		moment.Set("line", row.Node+" "+row.Place)
	}
	return p.ReportURL + "#" + moment.Encode()
}

// withSharedLane adds a lane without a node, and moves to it the faults that slow down all nodes alike.
func withSharedLane(lanes []run.StoryLane) (out []run.StoryLane) {
	isShared := func(p run.StoryPeriod) bool {
		isSame := func(other run.StoryPeriod) bool { return other.Fault != nil && other.Fault.ID == p.Fault.ID }
		lacksIt := func(lane run.StoryLane) bool { return !slices.ContainsFunc(lane.Periods, isSame) }
		return p.Fault != nil && !p.Fault.IsOutage && len(lanes) > 1 && !slices.ContainsFunc(lanes, lacksIt)
	}

	var shared run.StoryLane
	for i, lane := range lanes {
		if i == 0 {
			shared.Periods = slices.DeleteFunc(slices.Clone(lane.Periods), func(p run.StoryPeriod) bool { return !isShared(p) })
		}
		lane.Periods = slices.DeleteFunc(slices.Clone(lane.Periods), isShared)
		out = append(out, lane)
	}
	return append(out, shared)
}

// addLane puts each bar into the first row in which it covers no other.
func (p *StoryPage) addLane(node string, bars []storyBar) {
	rows := 1
	for i := range bars {
		bar := &bars[i]
		isTaken := func(other storyBar) bool { return other.Y == bar.Y && other.left < bar.right && bar.left < other.right }

		row := 1
		for bar.Y = p.Height + lanePadding; slices.ContainsFunc(bars[:i], isTaken); bar.Y += barRowHeight {
			row++
		}
		rows = max(rows, row)
	}

	lane := storyLane{Node: shorten(node, 9), Top: p.Height, Height: float64(rows*barRowHeight + lanePadding), Bars: bars}
	p.Lanes = append(p.Lanes, lane)
	p.Height += lane.Height
}

// A timeAxis is the time that a picture shows.
type timeAxis run.Span

// newTimeAxis returns a story's span with a margin. It includes a leader that was seen only just after the span.
func newTimeAxis(s *run.Story) timeAxis {
	span := s.Span
	for _, lane := range s.Lanes {
		for _, p := range lane.Periods {
			span.End = max(span.End, p.Start)
		}
	}
	return timeAxis(span.Widen(span.Length() / 25))
}

func (a timeAxis) x(at int64) float64 {
	share := float64(min(max(at, a.Start), a.End)-a.Start) / float64(max(a.End-a.Start, 1))
	return math.Round(pictureLeft + share*(pictureRight-pictureLeft))
}

// place returns a bar with its label inside it, or else beside it.
func (a timeAxis) place(span run.Span, class, label string) storyBar {
	bar := storyBar{Class: class, Label: label, X: a.x(span.Start)}
	bar.Width = max(a.x(span.End)-bar.X, minBarWidth)
	labelWidth := math.Ceil(labelCharSize*float64(utf8.RuneCountInString(label))) + 2*labelPadding

	labelLeft := bar.X
	switch end := bar.X + bar.Width; {
	case labelWidth <= bar.Width:
	case end+labelWidth <= pictureRight:
		labelLeft = end
	default:
		labelLeft = bar.X - labelWidth
	}

	bar.LabelX = labelLeft + labelPadding
	bar.left = min(bar.X, labelLeft)
	bar.right = max(bar.X+bar.Width, labelLeft+labelWidth)
	return bar
}

func (a timeAxis) periodBars(periods []run.StoryPeriod) (bars []storyBar) {
	for _, p := range periods {
		bar := a.place(p.Span, string(p.Type), nameStoryPeriod(p))
		bar.At = formatStorySeconds(p.Start)
		bar.Tooltip = fmt.Sprintf("%s from %s to %s", bar.Label, formatStoryTime(p.Start), formatStoryTime(p.End))
		if p.Fault != nil {
			bar.Tooltip = formatStoryTime(p.Start) + " " + describeStoryFault(p.Fault)
		}
		if p.Type == run.FaultPeriod && p.Fault.IsOutage {
			bar.Class = "outage"
		}
		bars = append(bars, bar)
	}
	return bars
}

func nameStoryPeriod(p run.StoryPeriod) string {
	switch {
	case p.Fault != nil && p.Fault.IsOutage && run.ParseSite(p.Fault.Nodes).Links != nil:
		return nameStoryFault(p.Fault)
	case p.Fault != nil:
		return p.Fault.Kind
	case p.Term > 0:
		return fmt.Sprintf("%s, term %d", p.Type, p.Term)
	}
	return string(p.Type)
}

// evidenceBars returns the contradicting requests and the failures of a node.
func (a timeAxis) evidenceBars(steps []run.StoryStep, node string) (bars []storyBar) {
	const maxLabelLength = 60

	for _, step := range steps {
		if !step.IsEvidence || step.Node != node {
			continue
		}

		span, label := run.Span{Start: step.At, End: step.At}, step.Text
		if step.Request != nil {
			span.Start = step.Request.Call
			label = nameRequest(step.Request)
		}
		bar := a.place(span, "evidence", "✗ "+shorten(label, maxLabelLength))
		bar.At = formatStorySeconds(step.At)
		bar.Tooltip = NewStoryRow(step).Text
		bars = append(bars, bar)
	}
	return bars
}
