package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// An Anomaly is one violation of a workload's guarantee.
type Anomaly struct {
	Label string // its class, such as "missing event"
	Text  string // one sentence
	Steps []Step // the few operations that show it
}

// A Step is an operation's part in an [Anomaly].
type Step struct {
	Op   int64  // its id in the history
	At   int64  // ns since the run's zero
	Text string // what it did or saw, with the client and node
}

// shownAnomalies is how many anomalies a check explains.
const shownAnomalies = 3

// Anomalies collects the violations of one check. It keeps the first of each label, and counts all.
type Anomalies struct {
	first []Anomaly
	count map[string]int
}

// Add counts an anomaly. explain is called only for the first of its label, and returns its text and steps.
func (a *Anomalies) Add(label string, explain func() (string, []Step)) {
	if a.count == nil {
		a.count = map[string]int{}
	}
	if a.count[label]++; a.count[label] == 1 {
		text, steps := explain()
		slices.SortStableFunc(steps, func(x, y Step) int { return cmp.Compare(x.At, y.At) })
		a.first = append(a.first, Anomaly{label, text, steps})
	}
}

// Check returns a violation that explains the anomalies, or a pass with the reason passed if there are none.
func (a *Anomalies) Check(name, passed string) run.Check {
	if len(a.first) == 0 {
		return run.Check{Name: name, Verdict: run.Pass, Why: passed}
	}
	c := run.Check{Name: name, Verdict: run.Violation}
	for i, f := range a.first[:min(len(a.first), shownAnomalies)] {
		line := f.Label + ": " + f.Text
		if more := a.count[f.Label] - 1; more > 0 {
			line += fmt.Sprintf(" (and %d more)", more)
		}
		v := run.Conflict{Label: f.Label, Text: strings.TrimPrefix(line, f.Label+": ")}
		if i == 0 {
			c.Why = line
		} else {
			c.Output = append(c.Output, line)
		}
		for _, s := range f.Steps {
			if !slices.Contains(v.Ops, s.Op) {
				v.Ops = append(v.Ops, s.Op)
			}
			step := fmt.Sprintf("%s (op %d)", s.Text, s.Op)
			v.At, v.Arrows = s.At, append(v.Arrows, step)
			c.Output = append(c.Output, fmt.Sprintf("  %8s  %s", quantity.At(s.At), step))
		}
		c.Violations = append(c.Violations, v)
	}
	c.Ops = c.Violations[0].Ops
	return c
}
