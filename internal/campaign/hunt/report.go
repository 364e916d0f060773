package hunt

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"brownout/internal/escape"
	"brownout/internal/quantity"
	"brownout/internal/report/plot"
	"brownout/internal/run"
)

// ReportFile is the name of the report in a hunt's directory.
const ReportFile = "hunt.json"

// A Report is what a hunt has played and found.
type Report struct {
	Seed     uint64     `json:"seed"`
	Took     int64      `json:"took_ns"` // without repeating and shrinking
	Runs     int        `json:"runs"`
	Plans    int        `json:"plans"`    // of the runs that could be judged
	Compared int        `json:"compared"` // plans after which all replicas were found equal
	Found    []Finding  `json:"found"`
	Stuck    []Stuck    `json:"stuck"`
	Unjudged []Unjudged `json:"unjudged"`
	Moments  []Met      `json:"moments"`
	Cells    int        `json:"combinations"`
	Never    []Cell     `json:"never"` // combinations that were not played, or missed their moment
	Stopped  string     `json:"stopped,omitempty"`
}

// A Finding is a broken promise, and the smallest plan that still breaks it.
type Finding struct {
	Property Property `json:"promise"`
	Kind     string   `json:"kind"` // stale read, hang, ...
	Why      string   `json:"why"`
	After    int64    `json:"after_ns"` // from the start of the hunt
	Plans    int      `json:"plans"`    // that were played before
	Run      string   `json:"run"`      // its directory
	File     string   `json:"file,omitempty"`
	Failed   int      `json:"failed"` // of Tries of the file's scenario
	Tries    int      `json:"tries"`
	Shrunk   string   `json:"shrunk"` // how that went
	Curve    []Step   `json:"curve,omitempty"`

	Guarantee run.Breach  `json:"guarantee,omitzero"` // whether the store documents what was violated
	Model     *ModelCheck `json:"names,omitempty"`    // if the plan has a power loss with the strict model
}

func (f *Finding) needsStrict() bool { return f.Model != nil && f.Model.Needs == "synced" }

func (f *Finding) rate() Rate { return Rate{Hits: f.Failed, N: f.Tries} }

func (f *Finding) howOften() string {
	if f.Tries == 0 {
		return "its rate was not measured"
	}
	return fmt.Sprint("fails in ", f.rate())
}

// Stuck is a run in which the store, or a node of it, did not come back after a plan.
type Stuck struct {
	Run        string `json:"run"`
	Why        string `json:"why"`
	File       string `json:"file,omitempty"` // the plan as a scenario
	Survivable bool   `json:"survivable"`     // it hurt no more than a minority at once
}

// Unjudged is a run that shows neither that the promises were kept nor that one was broken.
type Unjudged struct {
	Run string `json:"run"`
	Why string `json:"why"`
}

// Verdict is that of the whole hunt. It passes only if some cluster kept all promises, and all came
// back from what they have to survive.
func (r Report) Verdict() run.Verdict {
	switch {
	case len(r.Found) > 0:
		return run.Violation
	case slices.ContainsFunc(r.Stuck, func(s Stuck) bool { return s.Survivable }):
		return run.Fail
	case r.Stopped != "", r.Plans == 0, r.Runs == len(r.Stuck)+len(r.Unjudged):
		return run.Inconclusive
	}
	return run.Pass
}

// progress says in a few words how much was covered.
func (r Report) progress() string {
	text := fmt.Sprintf("%d of %d combinations", r.Cells-len(r.Never), r.Cells)
	var missed []string
	for _, m := range r.Moments {
		if m.Met == 0 {
			missed = append(missed, m.Moment)
		}
	}
	if missed != nil {
		text += "; not seen yet: " + strings.Join(missed, ", ")
	}
	return text
}

// maxNever is how many combinations that were never reached the text names.
const maxNever = 5

// WriteText prints the report for people.
func (r Report) WriteText(w io.Writer) {
	line := func(head, format string, a ...any) {
		fmt.Fprintf(w, "%-10s %s\n", head, escape.Line(fmt.Sprintf(format, a...)))
	}
	first := func(i int, head string) string { return []string{head, ""}[min(i, 1)] }
	seconds := func(ns int64) string { return quantity.Duration(time.Duration(ns).Round(time.Second)) }

	line("Played", "%d plans on %d clusters in %s, %.0f an hour", r.Plans, r.Runs, seconds(r.Took), float64(r.Plans)/time.Duration(r.Took).Hours())
	if r.Compared > 0 {
		line("", "all replicas were compared after %d of them", r.Compared)
	}
	line("Covered", "%d of %d combinations of fault, node and moment", r.Cells-len(r.Never), r.Cells)
	for _, m := range r.Moments {
		switch {
		case m.Plans == 0:
			line("", "%-17s not played", m.Moment)
		case !m.Known:
			line("", "%-17s %d plans; not known whether they met it", m.Moment, m.Plans)
		default:
			line("", "%-17s met by %d of %d plans", m.Moment, m.Met, m.Plans)
		}
	}
	if len(r.Never) <= maxNever {
		for i, c := range r.Never {
			line(first(i, "Never"), "%s, %s, %s", c.Family, c.Role, c.Moment)
		}
	} else if r.Runs > 0 {
		line("Never", "%d combinations, listed in %s", len(r.Never), ReportFile)
	}
	for i, u := range r.Unjudged {
		line(first(i, "Not judged"), "%s: %s", u.Run, u.Why)
	}
	for _, s := range r.Stuck {
		line("Stuck", "%s", s.Why)
		line("", "logs in %s, the plan in %s", filepath.Join(s.Run, run.NodesDir), cmp.Or(s.File, s.Run))
	}
	if len(r.Found) == 0 {
		line("Found", "no broken promise")
	}
	for i, f := range r.Found {
		line(fmt.Sprint("Found ", i+1), "%s", f.Why)
		if f.Guarantee.Text != "" {
			line("Guarantee", "%s", f.Guarantee.Text)
		}
		line("", "after %s and %d plans, in %s", seconds(f.After), f.Plans, f.Run)
		if f.Shrunk != "" {
			line("", "%s", f.Shrunk)
		}
		if f.Model != nil {
			line("Model", "%s", f.Model)
		}
		for i, s := range f.Curve {
			line(first(i, "Cut after"), "%-20s fails in %s", cmp.Or(s.Last, "no fault"), s.Ratio())
		}
		if f.File != "" {
			line("Again", "brownout run %s   (%s)", f.File, f.howOften())
		}
	}
}

// curveOf draws how often a plan fails that is cut after each of its faults.
func curveOf(f *Finding) plot.Chart {
	c := plot.Chart{
		Title: f.Kind + ": which fault matters", X: "last fault that is played", Y: "runs that fail",
		ShowY: func(v float64) string { return fmt.Sprintf("%.0f %%", 100*v) },
		Lines: make([]plot.Line, 1),
	}
	for i, s := range f.Curve {
		p := plot.Point{X: float64(i + 1), Y: float64(s.Failed) / float64(s.Tries)}
		p.Low, p.High = s.Ratio().Interval(0.95)
		c.Names = append(c.Names, cmp.Or(s.Last, "none"))
		c.Lines[0].Points = append(c.Lines[0].Points, p)
	}
	c.ShowX = func(v float64) string { return c.Names[int(v)-1] }
	return c
}
