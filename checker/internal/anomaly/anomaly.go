// Package anomaly collects and explains the violations that the workload checkers find.
package anomaly

import (
	"cmp"
	"slices"

	"brownout/checker"
)

// maxExplainedAnomalies is the maximum number of anomalies that a finding explains.
const maxExplainedAnomalies = 3

// A Set collects the violations of one check. It keeps the first violation with each label, and counts the rest.
type Set struct{ firstByLabel []checker.Conflict }

// Add records an anomaly. explain returns the anomaly's text and steps, and is called only for the first anomaly with
// each label.
func (set *Set) Add(label string, explain func() (string, []checker.Step)) {
	for i := range set.firstByLabel {
		if set.firstByLabel[i].Label == label {
			set.firstByLabel[i].More++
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
	set.firstByLabel = append(set.firstByLabel, c)
}

// A Check describes a guarantee, and the evidence that a history provided for it.
type Check struct {
	Name            string
	Main            bool   // set if the history proves nothing unless this guarantee was checked
	N               int    // the number of observations that could have shown a violation
	Unit            string // what N counts, as a plural such as "reads"
	PassedReason    string // the reason to report if the check passes
	UndecidedReason string // if not empty, the reason why the check is undecided even without anomalies
	Missing         string // the optional reason to report if there is no evidence (N is 0)
}

// Finding returns the result of check c. Its verdict is the first that applies: violated, undecided, not checked for
// lack of evidence, or passed.
func (set *Set) Finding(c Check) checker.Finding {
	f := checker.Finding{
		Name: c.Name, Main: c.Main, Verdict: checker.OK, Why: c.PassedReason,
		Evidence: checker.Evidence{N: c.N, Unit: c.Unit},
	}
	switch {
	case len(set.firstByLabel) > 0:
		f.Verdict = checker.Illegal
		f.Why = set.firstByLabel[0].Label + ": " + set.firstByLabel[0].Summary()
		f.Conflicts = set.firstByLabel[:min(len(set.firstByLabel), maxExplainedAnomalies)]
	case c.UndecidedReason != "":
		f.Verdict = checker.Unknown
		f.Why = c.UndecidedReason
	}
	return f.RequireEvidence(c.Missing)
}

// MalformedFinding returns an undecided finding for a history whose payloads are malformed.
func MalformedFinding(name, why string) checker.Finding {
	return checker.Finding{Name: name, Main: true, Verdict: checker.Unknown, Why: why}
}
