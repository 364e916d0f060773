package text

import (
	"fmt"
	"slices"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A Cycle is the layout of a dependency cycle, drawn as a column of transactions. An arrow leads from each transaction
// to the next, and from the last back to the first.
type Cycle struct {
	Boxes  []CycleBox
	Height int
}

// A CycleBox is the layout of one transaction and of its outgoing dependency. Positions are in pixels.
type CycleBox struct {
	Top, Height int
	Lines       []CycleText // the transaction's name, then its steps
	Arrow       string      // SVG path of the arrow to the next transaction
	Label       CycleText   // label of the arrow
	Sentence    string
}

// A CycleText is a line of text and the y coordinate of its baseline.
type CycleText struct {
	Y    int
	Text string
}

var dependencyNames = map[string]string{
	"ww": "write-write", "wr": "write-read", "rw": "read-write", "realtime": "real time",
}

// newCycle lays out a violation's dependency cycle. It returns nil if the violation has no cycle.
func newCycle(v run.Conflict) *Cycle {
	const lineHeight, gap, maxSteps, maxColumns = 18, 40, 8, 50
	if len(v.Cycle) == 0 || len(v.Cycle) != len(v.Steps) {
		return nil
	}
	c := &Cycle{Height: 1}
	for i, d := range v.Cycle {
		lines := slices.Concat([]string{d.Name}, d.Steps[:min(len(d.Steps), maxSteps)])
		if more := len(d.Steps) - maxSteps; more > 0 {
			lines = append(lines, "and "+quantity.Plural(more, "more step"))
		}
		if !v.Untimed {
			lines[0] += ", ended at " + quantity.TimeOffset(v.Steps[i].At)
		}
		box := CycleBox{Top: c.Height, Height: len(lines)*lineHeight + 10, Sentence: v.Steps[i].Text}
		for n, line := range lines {
			box.Lines = append(box.Lines, CycleText{box.Top + (n+1)*lineHeight, shorten(line, maxColumns)})
		}
		bottom := box.Top + box.Height
		label := fmt.Sprintf("%d. %s%s", i+1, dependencyNames[d.Kind], withLabel(" on ", d.Key))
		box.Label = CycleText{bottom + gap/2 + 4, shorten(label, maxColumns)}
		box.Arrow = fmt.Sprintf("M60 %d v%d m-5 -8 l5 8 l5 -8", bottom, gap-1)
		if i == len(v.Cycle)-1 {
			box.Arrow = fmt.Sprintf("M60 %d v%d H4 V%d H29 m-8 -5 l8 5 l-8 5", bottom, gap-8, lineHeight)
		}
		c.Boxes = append(c.Boxes, box)
		c.Height = bottom + gap
	}
	return c
}

// strongestLevelNote returns a note that names the strongest isolation level that the history satisfies. It returns ""
// if that level is the one that c checks, or is unknown.
func strongestLevelNote(c run.Check) string {
	if c.Strongest == c.Name {
		return ""
	}
	return withLabel("strongest level that held: ", c.Strongest)
}

// isolationRow returns the row for an isolation-level check. If the check's first violation is a short cycle, the row
// has a note for each dependency in it.
func (s *shortReport) isolationRow(c run.Check) verdictRow {
	const maxEdges = 6
	evidence := fmt.Sprint(c.Evidence.N, " ", c.Evidence.Unit)
	if len(c.Violations) == 0 {
		return verdictRow{
			verdict: string(c.Verdict), name: c.Name,
			value: joinNonEmpty("; ", evidence, strongestLevelNote(c)),
		}
	}
	row := s.anomalyRow(c)
	if v := c.Violations[0]; v.Cycle != nil && len(v.Steps) <= maxEdges {
		row.notes = nil
		for _, step := range v.Steps {
			row.notes = append(row.notes, step.Text)
		}
	}
	row.notes = append(row.notes, joinNonEmpty("; ", strongestLevelNote(c), evidence))
	return row
}
