package run

import (
	"slices"
	"strings"
)

// upgradeParts recovers the parts of the messages that an older result stored only as whole sentences.
func (r *Result) upgradeParts() {
	r.FillProbeBriefs()
	r.Diagnosis.upgrade()

	for i := range r.Expectations {
		if e := &r.Expectations[i]; e.Brief == "" {
			e.Brief = r.inferBrief(*e)
		}
	}

	for i := range r.Checks {
		if c := &r.Checks[i]; c.Name == "at-most-once" && c.Tally == "" && len(c.Violations) > 0 {
			c.Tally, _, _ = strings.Cut(c.Why, ": "+c.Violations[0].Text)
		}
	}

	if r.WhyParts == (WhyParts{}) && r.Verdict == Violation {
		r.WhyParts = r.inferQuotedViolation()
	} else if r.WhyParts == (WhyParts{}) {
		r.WhyParts = r.inferQuotedExpectation()
	}
}

// FillProbeBriefs sets the Brief of each fault, action and resource limit that lacks one. A probe records its
// measurements as one text, in which semicolons separate them and the main one is first. The events of new runs have
// that form too, so the judge also calls this method.
func (r *Result) FillProbeBriefs() {
	for i := range r.Faults {
		fillWithFirstClause(&r.Faults[i].Brief, r.Faults[i].Why)
	}
	for i := range r.Actions {
		fillWithFirstClause(&r.Actions[i].Brief, r.Actions[i].Why)
	}
	for i := range r.Resources {
		fillWithFirstClause(&r.Resources[i].Brief, r.Resources[i].Why)
	}
}

func fillWithFirstClause(brief *string, text string) {
	if first, _, hasMore := strings.Cut(text, "; "); hasMore && *brief == "" {
		*brief = first
	}
}

func (d *Diagnosis) upgrade() {
	if d.Answer != NotChecked {
		fillWithFirstClause(&d.Brief, d.Text)
	} else if !strings.HasPrefix(d.Text, "not checked") {
		d.Text = strings.TrimSuffix("not checked: "+d.Text, ": ")
	}
}

// inferBrief returns [Expectation.Brief] for an expectation of an older result.
func (r *Result) inferBrief(e Expectation) string {
	brief := strings.TrimSuffix(e.Why, "; but "+e.Caveat)
	for _, f := range r.Faults {
		brief = strings.TrimSuffix(brief, ": "+f.Why)
	}
	if lost := r.Durability.Lost; len(lost) > 0 && lost[0].Text != "" {
		brief, _, _ = strings.Cut(brief, ": "+lost[0].Text)
	}

	if brief == e.Why {
		return ""
	}
	return brief
}

func (r *Result) inferQuotedExpectation() WhyParts {
	for i, e := range r.Expectations {
		if rest, ok := strings.CutPrefix(r.Why, e.Text+": "+e.Why); ok && e.Verdict != Pass {
			return WhyParts{Expectation: i + 1, Note: strings.TrimLeft(rest, "; ")}
		}
	}
	return WhyParts{}
}

func (r *Result) inferQuotedViolation() WhyParts {
	checks := slices.Concat([]Check{{Name: LinearizableCheck, Violations: r.Consistency.Violations}}, r.Checks)
	if lost := r.Durability.Lost; len(lost) > 0 {
		checks = append(checks, Check{Name: DurableCheck, Violations: []Conflict{{Text: lost[0].Text}}})
	}

	for _, c := range checks {
		if len(c.Violations) == 0 {
			continue
		}
		if _, rest, ok := strings.Cut(r.Why, c.Violations[0].Text); ok {
			return WhyParts{Check: c.Name, Note: strings.TrimLeft(rest, "; ")}
		}
	}
	return WhyParts{}
}
