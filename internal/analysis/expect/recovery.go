package expect

import (
	"slices"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// Recovery is the type of an expectation about how the service behaved after the last fault, load entry or action
// ended.
const Recovery Kind = "recovery"

// A RecoveryClaim is the recovery class, such as recovered or metastable, that a [Recovery] expectation requires. If
// BeforeFix is set, the class applies to the time before the scenario's fix was applied.
type RecoveryClaim struct {
	Class     run.RecoveryClass
	BeforeFix bool
}

func (c RecoveryClaim) text() string {
	switch {
	case c.BeforeFix:
		return "recovery before the fix is " + string(c.Class)
	case c.Class == run.Recovered:
		return "recovers"
	}
	return "recovery is " + string(c.Class)
}

// parseRecovery parses this rule:
//
//	"recovers" | "recovery" [ "before" "the" "fix" ] "is" class
func (p *parser) parseRecovery() (Expression, error) {
	s := Expression{Kind: Recovery, RecoveryClaim: RecoveryClaim{Class: run.Recovered}}
	if p.Take().Text == "recovers" {
		return s, nil
	}
	s.BeforeFix = p.Peek().Text == "before"
	if s.BeforeFix {
		if err := p.ExpectPhrase("before", "the", "fix"); err != nil {
			return s, err
		}
	}
	if w := p.Peek(); !p.Accept("is", "=") {
		return s, p.UnexpectedWordError(w, `"is", as in "recovery is metastable"`, "is", "before")
	}
	classes := []string{string(run.Recovered), string(run.Draining), string(run.Metastable), string(run.Unavailable)}
	w := p.Take()
	if !slices.Contains(classes, w.Text) {
		return s, p.UnexpectedWordError(w, quantity.List(classes, "or"), classes...)
	}
	s.Class = run.RecoveryClass(w.Text)
	return s, nil
}

func (e *evaluation) evalRecovery() {
	if e.setInconclusiveIfUnverified() {
		return
	}
	r := e.source.Recovery
	if r != nil && e.expr.BeforeFix {
		r = r.BeforeFix
		if r == nil {
			e.setInconclusive(run.FixUnverified, "no fix was applied after the last trigger had ended")
			return
		}
	}
	switch {
	case r == nil:
		e.setInconclusive(run.TooLittleData, "the run has no recovery phase after a fault, load entry or action")
	case r.Class == run.RecoveryUnknown || r.Class == run.Overloaded:
		e.setInconclusive(run.TooLittleData, "%s", r.Why)
	case r.Class == run.Draining && e.expr.Class == run.Recovered:
		e.setInconclusive(run.TooLittleData, "draining: %s; lengthen timeline.recovery", r.Why)
	default:
		e.passIf(r.Class == e.expr.Class, "%s: %s", r.Class, r.Why)
	}
}
