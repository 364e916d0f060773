package expect

import (
	"cmp"
	"fmt"

	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

// Eval evaluates one expectation. The verdict is pass, fail or inconclusive, and Why explains it with the observed
// values. Text is the canonical form; the caller sets file and line.
func Eval(s Sentence, n metric.Source) run.Expectation {
	out := run.Expectation{Text: s.String()}
	e := evaluation{s, n, &out}
	switch s.Check {
	case Linearizable:
		e.linearizable()
	case Durable:
		e.durable()
	case Recovery:
		e.recoveryClass()
	case Diagnosis:
		e.diagnosis()
	case Compare, Telemetry:
		e.compare()
	default:
		e.unclear(run.NotUnderstood, "invalid expectation")
	}
	return out
}

// An evaluation holds one expectation, the measurements that it is evaluated against, and the result.
type evaluation struct {
	s   Sentence
	n   metric.Source
	out *run.Expectation
}

func (e *evaluation) say(v run.Verdict, format string, a ...any) {
	e.out.Verdict = v
	e.out.Why = fmt.Sprintf(format, a...)
}

func (e *evaluation) unclear(r run.Reason, format string, a ...any) {
	e.say(run.Inconclusive, format, a...)
	e.out.Reason = r
}

func (e *evaluation) linearizable() {
	switch c := e.n.Consistency; {
	case c.Verdict == "illegal":
		texts := make([]string, 0, len(c.Violations))
		for _, v := range c.Violations {
			texts = append(texts, fmt.Sprintf("%s of %s", v.Label, v.Key))
		}
		e.say(run.Fail, "not linearizable: %s", first(texts, c.Conflicts, "see consistency"))
	case c.Verdict == run.NotChecked:
		e.unclear(run.NothingSeen, "%s", c.Why)
	case c.Verdict != "ok":
		e.unclear(run.Undecided, "the checker is undecided: %s", cmp.Or(c.Why, "it returned no result"))
	case c.Ops == 0:
		e.unclear(run.NothingSeen, "no operation was checked")
	default:
		e.say(run.Pass, "%d operations on %d keys", c.Ops, c.Keys)
	}
}

func (e *evaluation) durable() {
	switch d := e.n.Durability; {
	case d.Verdict == "lost":
		texts := make([]string, 0, len(d.Lost))
		for _, l := range d.Lost {
			texts = append(texts, l.Text)
		}
		e.say(run.Fail, "%d of %d acknowledged writes are lost: %s", len(d.Lost)+d.Unlisted, d.Acknowledged,
			first(texts, len(d.Lost)+d.Unlisted, "see durability"))
	case d.Verdict == run.NotChecked:
		e.unclear(run.NothingSeen, "%s", d.Why)
	case d.Verdict != "ok":
		e.unclear(run.Undecided, "durability is unknown: %s", cmp.Or(d.Why, "the final reads got no response"))
	case d.Acknowledged == 0:
		e.unclear(run.NothingSeen, "no write was acknowledged")
	case d.Why != "":
		e.say(run.Pass, "of %d acknowledged writes, %s", d.Acknowledged, d.Why)
	default:
		e.say(run.Pass, "all %d acknowledged writes are present", d.Acknowledged)
	}
}

// passIf sets the verdict to pass if ok is true, and to fail otherwise.
func (e *evaluation) verdict(ok bool, format string, a ...any) {
	v := run.Fail
	if ok {
		v = run.Pass
	}
	e.say(v, format, a...)
}

// summarizeFindings returns the first finding and the number of the others, or fallback if texts is empty. total is the
// number of findings, which may exceed len(texts).
func first(texts []string, all int, none string) string {
	all = max(all, len(texts))
	switch {
	case len(texts) == 0:
		return none
	case all == 1:
		return texts[0]
	}
	return fmt.Sprintf("%s, and %d more", texts[0], all-1)
}
