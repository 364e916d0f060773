package text

import (
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"math"
	"slices"
	"strings"

	"brownout/internal/analysis/historyformat"
	"brownout/internal/escape"
	hist "brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/report/theme"
	"brownout/internal/run"
)

// A Diagram presents a consistency violation as a heading, one sentence and a timeline. It is drawn in report.html and
// on the pages in violations/.
type Diagram struct {
	Heading  string
	Sentence string
	Story    *StoryPage   // replaces Sentence and Rows; nil for a history file, which has no nodes to follow
	Rows     []DiagramBar // operations, in the order of their calls
	Cycle    *Cycle       // replaces Rows if the violation is a cycle of transactions
	Faults   []DiagramBar
	From, To string   // formatted times of the start and end of the timeline
	Proof    []string // the checker's explanation, with exact times
	Again    string   // the command that repeats the run
}

// A DiagramBar is an operation or a fault on a timeline. Left and Width are in percent.
type DiagramBar struct {
	Text, Time  string
	Left, Width float64
	Conflicting bool

	start, end int64
}

// NewDiagram lays out a violation. If it returns an error, the diagram is usable but has no timeline.
func NewDiagram(v run.Conflict, faults []run.Fault, terms historyformat.Terminology) (Diagram, error) {
	d := Diagram{
		Heading: joinNonEmpty(": ", v.Key, v.Title()), Sentence: strings.TrimPrefix(DescribeViolation(v), v.Key+": "),
		Proof: slices.Concat([]string{v.Text}, v.Arrows, v.Context), Again: v.Again, Cycle: newCycle(v),
	}
	d.Story = NewStoryPage(v.Story)
	if d.Story != nil {
		d.Sentence = ""
		d.Proof = append([]string{v.Text}, v.Arrows...)
	}
	if d.Cycle != nil || d.Story != nil {
		return d, nil
	}
	conflictOps, err := decodeConflictOps(&v)
	for _, s := range v.Steps {
		d.Rows = append(d.Rows, DiagramBar{Text: RoundMeasurements(s.Text), Conflicting: true, start: s.At, end: s.At})
	}
	for _, o := range conflictOps {
		if o.Client < 0 { // this entry is the key's initial value, which has no time and so gets no row
			d.Proof = append(d.Proof, "the initial value is "+formatValue(terms, o.Value, true))
			continue
		}
		if o.Outcome == hist.Unknown {
			o.Return = max(v.At, o.Call) // the operation was still open when the conflict appeared
		}
		d.Rows = append(d.Rows, DiagramBar{
			Text: terms.Client(o.Client) + ": " + describeOp(terms, &o), Conflicting: slices.Contains(v.Ops, o.ID),
			start: o.Call, end: o.Return,
		})
	}
	if len(d.Rows) == 0 {
		return d, err
	}
	slices.SortStableFunc(d.Rows, func(a, b DiagramBar) int { return cmp.Compare(a.start, b.start) })
	from := d.Rows[0].start
	to := slices.MaxFunc(d.Rows, func(a, b DiagramBar) int { return cmp.Compare(a.end, b.end) }).end
	format := chooseTimeFormat(&v, d.Rows)
	d.From = format(from)
	d.To = format(to)
	for i := range d.Rows {
		d.Rows[i].Time = format(d.Rows[i].start)
		d.Rows[i].setPosition(from, to)
	}
	for _, f := range faults {
		if f.End > f.Start && f.Start <= to && f.End >= from {
			band := DiagramBar{Text: joinNonEmpty(" ", f.Label(), f.Kind, faultLocation(f)), start: f.Start, end: f.End}
			band.Time = FormatRunTime(f.Start) + " to " + FormatRunTime(f.End)
			band.setPosition(from, to)
			d.Faults = append(d.Faults, band)
		}
	}
	return d, nil
}

// describeOp returns an operation's kind, values, outcome and node as a phrase.
func describeOp(terms historyformat.Terminology, o *hist.Op) string {
	return terms.Kind(o) + opValuesAndOutcome(terms, o) + withLabel(" on ", o.Node)
}

// chooseTimeFormat returns the shortest time format in which the different start times of rows look different.
func chooseTimeFormat(v *run.Conflict, rows []DiagramBar) func(int64) string {
	for _, format := range []func(int64) string{FormatRunTime, quantity.TimeOffset} {
		distinct := !v.Untimed
		for i := 1; i < len(rows); i++ {
			a, b := rows[i-1].start, rows[i].start
			distinct = distinct && (a == b || format(a) != format(b))
		}
		if distinct {
			return format
		}
	}
	return func(t int64) string { return formatConflictTime(v, t) }
}

// setPosition sets the bar's Left and Width for a timeline that spans the given times.
func (b *DiagramBar) setPosition(from, to int64) {
	const minWidth = 1
	percent := func(t int64) float64 {
		return math.Round(400*float64(min(max(t, from), to)-from)/float64(max(to-from, 1))) / 4
	}
	b.Width = max(percent(b.end)-percent(b.start), minWidth)
	b.Left = min(percent(b.start), 100-b.Width)
}

var (
	//go:embed diagram.html
	diagramSource string

	// StoryTemplate defines the HTML template "story", which draws a [StoryPage].
	//
	//go:embed story.html
	StoryTemplate string
)

// DiagramTemplates also defines "timeline", which draws a [Diagram], and "violation", which wraps it in a full page.
var DiagramTemplates = diagramSource + StoryTemplate

var diagramTemplate = template.Must(theme.NewTemplate("").Parse(DiagramTemplates))

// renderPage renders the diagram as a standalone HTML page. If runID is not empty, the page links to that run's report.
func (d Diagram) renderPage(runID string) ([]byte, error) {
	if d.Story != nil && runID != "" {
		d.Story.ReportURL = "../report.html"
	}

	var b strings.Builder
	header := theme.Header{Command: "check", Name: cmp.Or(runID, "history"), Verdict: run.Violation, Headline: d.Heading}
	err := diagramTemplate.ExecuteTemplate(&b, "violation", struct {
		Diagram
		Header theme.Header
		Run    string
	}{d, header, runID})
	if err != nil {
		return nil, fmt.Errorf("render a violation: %w", err)
	}
	return []byte(escape.NonGraphic(b.String())), nil
}
