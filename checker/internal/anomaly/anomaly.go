// Package anomaly collects and explains the violations that the watch, lease and stream checkers find.
package anomaly

import (
	"cmp"
	"slices"

	"brownout/checker"
)

// shown is how many anomalies a finding explains.
const shown = 3

// A Set collects the violations of one check. It keeps the first of each label, and counts all.
type Set struct{ first []checker.Conflict }

// Add counts an anomaly. explain is called only for the first of its label, and returns its text and steps.
func (a *Set) Add(label string, explain func() (string, []checker.Step)) {
	for i := range a.first {
		if a.first[i].Label == label {
			a.first[i].More++
			return
		}
	}
	c := checker.Conflict{Label: label}
	c.Text, c.Steps = explain()
	slices.SortStableFunc(c.Steps, func(x, y checker.Step) int { return cmp.Compare(x.At, y.At) })
	for _, s := range c.Steps {
		c.At = s.At
		if !slices.Contains(c.Ops, s.Op) {
			c.Ops = append(c.Ops, s.Op)
		}
	}
	a.first = append(a.first, c)
}

// A Check describes a guarantee and what a history showed of it.
type Check struct {
	Name      string
	Main      bool   // see [checker.Finding]
	N         int    // observations that could have shown a violation
	Unit      string // of N
	Passed    string // the reason of a pass
	Undecided string // if set, why the absence of anomalies is no pass
	Missing   string // why N may be 0; optional
}

// Finding returns the first that applies: a violation, undecided, not checked, a pass.
func (a *Set) Finding(c Check) checker.Finding {
	f := checker.Finding{
		Name: c.Name, Main: c.Main, Verdict: checker.OK, Why: c.Passed,
		Evidence: checker.Evidence{N: c.N, Unit: c.Unit},
	}
	switch {
	case len(a.first) > 0:
		f.Verdict = checker.Illegal
		f.Why = a.first[0].Label + ": " + a.first[0].Summary()
		f.Conflicts = a.first[:min(len(a.first), shown)]
	case c.Undecided != "":
		f.Verdict = checker.Unknown
		f.Why = c.Undecided
	}
	return f.RequireEvidence(c.Missing)
}

// Malformed returns the finding of a history whose payloads cannot be trusted.
func Malformed(name, why string) checker.Finding {
	return checker.Finding{Name: name, Main: true, Verdict: checker.Unknown, Why: why}
}
