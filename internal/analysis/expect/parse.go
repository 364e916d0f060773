package expect

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

// validCulprits lists the root causes that a diagnosis expectation may name.
var validCulprits = slices.Clip(append(slices.Clone(run.Culprits), "none"))

// A parser extends the grammar of metrics with expectations about checks, recovery and the diagnosis.
type parser struct{ *metric.Parser }

// Parse parses one expectation. ops are the names of the load's operations, as returned by [metric.Operations]. Every
// error is a [*metric.Error].
func Parse(text string, ops ...string) (Sentence, error) {
	words, err := metric.NewParser("expectation", text, ops)
	if err != nil {
		return Sentence{}, err
	}
	p := &parser{words}
	s, err := p.parseExpression()
	if err := cmp.Or(err, p.End()); err != nil {
		return Sentence{}, err
	}
	return s, nil
}

// Of parses the expectation e of a finished run. It takes the names of the load's operations from the run's result.
func Of(e run.Expectation, res run.Result) (Sentence, error) {
	var ops []string
	for _, phase := range res.Phases {
		ops = slices.AppendSeq(ops, maps.Keys(phase.Ops))
	}
	return Parse(e.Text, ops...)
}

func (p *parser) parseExpression() (Sentence, error) {
	first := p.Peek()
	switch {
	case first.Text == "check" || slices.Contains(checkNames(), first.Text):
		return p.parseNamedCheck()
	case startsIsolationLevel(first.Text):
		return p.parseIsolationLevel()
	case first.Text == "no":
		return Sentence{Check: Durable}, p.Phrase("no", "acknowledged", "write", "is", "lost")
	case first.Text == "recovers" || first.Text == "recovery":
		return p.parseRecovery()
	case first.Text == "diagnosis":
		return p.parseDiagnosis()
	case p.AtQuery():
		c, err := p.Condition()
		if c.IsSeries() {
			return Sentence{Check: Telemetry, Condition: c}, err
		}
		return Sentence{Check: Compare, Condition: c}, err
	}
	starts := []string{string(Linearizable), string(Durable), "diagnosis", "recovers", "recovery"}
	starts = append(starts, metric.FirstWords()...)
	return Sentence{}, p.Wrong(first, metric.OneOf(starts), slices.Concat(starts, checkNames())...)
}

// parseDiagnosis parses this rule:
//
//	"diagnosis" [period] "is" ( culprit [ "@" role|node ] | "none" )
func (p *parser) parseDiagnosis() (Sentence, error) {
	s := Sentence{Check: Diagnosis}
	p.Take()
	period, err := p.Period("is")
	if err != nil {
		return s, err
	}
	s.Period = period
	if w := p.Peek(); !p.Accept("is", "=") {
		return s, p.Wrong(w, "during, in or is", "during", "in", "is")
	}
	w := p.Take()
	culprit, at, found := strings.Cut(w.Text, "@")
	if !slices.Contains(validCulprits, culprit) {
		return s, p.Wrong(w, "a culprit ("+strings.Join(validCulprits, ", ")+"), as in disk@follower",
			append(validCulprits, "disk@leader", "disk@follower")...)
	}
	if found && culprit == "none" {
		return s, p.Invalid(w, w, "none takes no location")
	}
	if found && at == "" { // The name after @ is validated later with the scenario, which knows the nodes.
		return s, p.Wrong(w, "leader, follower or a node after @, as in disk@leader", culprit+"@leader",
			culprit+"@follower")
	}
	s.Culprit = culprit
	s.At = at
	return s, nil
}
