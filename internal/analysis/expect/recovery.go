package expect

import (
	"slices"

	"brownout/internal/run"
)

// Recovery is the check of what the service did after the last trigger ended.
const Recovery Check = "recovery"

// A RecoveryClaim is the content of a sentence whose check is [Recovery].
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

// recovery = "recovers" | "recovery" [ "before" "the" "fix" ] "is" class.
func (p *parser) recovery() (Sentence, error) {
	s := Sentence{Check: Recovery, RecoveryClaim: RecoveryClaim{Class: run.Recovered}}
	if p.take().text == "recovers" {
		return s, nil
	}
	s.BeforeFix = p.peek().text == "before"
	if s.BeforeFix {
		if err := p.phrase("before", "the", "fix"); err != nil {
			return s, err
		}
	}
	if w := p.peek(); !p.accept("is", "=") {
		return s, p.wrong(w, `"is", as in "recovery is metastable"`, "is", "before")
	}
	classes := []string{string(run.Recovered), string(run.Draining), string(run.Metastable)}
	w := p.take()
	if !slices.Contains(classes, w.text) {
		return s, p.wrong(w, oneOf(classes), classes...)
	}
	s.Class = run.RecoveryClass(w.text)
	return s, nil
}

func (e *evaluation) recoveryClass() {
	if reason, why := e.unproven(); why != "" {
		e.unclear(reason, "%s", why)
		return
	}
	r := e.n.Recovery
	if r != nil && e.s.BeforeFix {
		r = r.BeforeFix
		if r == nil {
			e.unclear(run.FixNotSeen, "no fix was applied after the last trigger had ended")
			return
		}
	}
	switch {
	case r == nil:
		e.unclear(run.TooLittle, "the run has no recovery phase after a fault, load entry or action")
	case r.Class == run.RecoveryUnknown || r.Class == run.Overloaded:
		e.unclear(run.TooLittle, "%s", r.Why)
	case r.Class == run.Draining && e.s.Class == run.Recovered:
		e.unclear(run.TooLittle, "draining: %s; lengthen timeline.recovery", r.Why)
	default:
		e.verdict(r.Class == e.s.Class, "%s: %s", r.Class, r.Why)
	}
}
