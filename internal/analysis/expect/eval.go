package expect

import (
	"cmp"
	"fmt"

	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/run"
)

// Eval evaluates one expectation. The result's verdict is pass, fail or inconclusive, and its Why field explains the
// verdict with the observed values. Its Text field is the expectation in canonical form. The caller sets the file and
// the line.
func Eval(s Expression, source metric.Source) run.Expectation {
	out := run.Expectation{Text: s.String()}
	e := evaluation{s, source, &out}
	switch s.Kind {
	case Linearizable:
		e.evalLinearizable()
	case Durable:
		e.evalDurable()
	case Recovery:
		e.evalRecovery()
	case Diagnosis:
		e.evalDiagnosis()
	case Comparison, Telemetry:
		e.evalCondition()
	default:
		e.setInconclusive(run.ExpectationUnsupported, "invalid expectation")
	}
	return out
}

// An evaluation holds one expectation, the measurements that it is evaluated against, and the result.
type evaluation struct {
	expr   Expression
	source metric.Source
	result *run.Expectation
}

func (e *evaluation) setVerdict(v run.Verdict, format string, a ...any) {
	e.result.Verdict = v
	e.result.Why = fmt.Sprintf(format, a...)
}

func (e *evaluation) setInconclusive(r run.Reason, format string, a ...any) {
	e.setVerdict(run.Inconclusive, format, a...)
	e.result.Reason = r
}

// setInconclusiveIfUnverified reports whether the expectation depends on a fault or a fix that was not verified, and
// makes it inconclusive if so.
func (e *evaluation) setInconclusiveIfUnverified() bool {
	reason, problem, measurement := e.expr.UnverifiedParts(e.source)
	if problem == "" {
		return false
	}

	e.setInconclusive(reason, "%s", problem)
	if measurement != "" {
		e.result.Brief = problem
		e.result.Why += ": " + measurement
	}
	return true
}

func (e *evaluation) evalLinearizable() {
	switch c := e.source.Consistency; {
	case c.Verdict == "illegal":
		texts := make([]string, 0, len(c.Violations))
		for _, v := range c.Violations {
			texts = append(texts, fmt.Sprintf("%s of %s", v.Title(), v.Key))
		}
		e.setVerdict(run.Fail, "not linearizable: %s", summarizeFindings(texts, c.Conflicts, "see consistency"))
	case c.Verdict == run.NotChecked:
		e.setInconclusive(run.NothingObserved, "%s", c.Why)
	case c.Verdict != "ok":
		e.setInconclusive(run.Undecided, "the checker is undecided: %s", cmp.Or(c.Why, "it returned no result"))
	case c.Ops == 0:
		e.setInconclusive(run.NothingObserved, "no operation was checked")
	default:
		e.setVerdict(run.Pass, "%d operations on %d keys", c.Ops, c.Keys)
	}
}

func (e *evaluation) evalDurable() {
	switch d := e.source.Durability; {
	case d.Verdict == "lost":
		texts := make([]string, 0, len(d.Lost))
		for _, l := range d.Lost {
			texts = append(texts, l.Text)
		}
		lost := len(d.Lost) + d.Unlisted
		e.result.Brief = fmt.Sprintf("%d of %d acknowledged writes are %s", lost, d.Acknowledged,
			history.DescribeLosses(lost, d.MayBeStale))
		e.setVerdict(run.Fail, "%s: %s", e.result.Brief, summarizeFindings(texts, lost, "see durability"))
	case d.Verdict == run.NotChecked:
		e.setInconclusive(run.NothingObserved, "%s", d.Why)
	case d.Verdict != "ok":
		e.setInconclusive(run.Undecided, "durability is unknown: %s", cmp.Or(d.Why, "the final reads got no response"))
	case d.Acknowledged == 0:
		e.setInconclusive(run.NothingObserved, "no write was acknowledged")
	case d.Why != "":
		e.setVerdict(run.Pass, "of %d acknowledged writes, %s", d.Acknowledged, d.Why)
	default:
		e.setVerdict(run.Pass, "all %d acknowledged writes are present", d.Acknowledged)
	}
}

// passIf sets the verdict to pass if ok is true, and to fail otherwise.
func (e *evaluation) passIf(ok bool, format string, a ...any) {
	v := run.Fail
	if ok {
		v = run.Pass
	}
	e.setVerdict(v, format, a...)
}

// summarizeFindings returns the first finding and the number of the others, or fallback if texts is empty. total is the
// number of findings, which may exceed len(texts).
func summarizeFindings(texts []string, total int, fallback string) string {
	total = max(total, len(texts))
	switch {
	case len(texts) == 0:
		return fallback
	case total == 1:
		return texts[0]
	}
	return fmt.Sprintf("%s, and %d more", texts[0], total-1)
}
