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

// Parse parses one expectation. ops are the names of the load's operations, as returned by [metric.OpNames]. Every
// error is a [*metric.Error].
func Parse(text string, ops ...string) (Expression, error) {
	words, err := metric.NewParser("expectation", text, ops)
	if err != nil {
		return Expression{}, err
	}
	p := &parser{words}
	s, err := p.parseExpression()
	if err := cmp.Or(err, p.End()); err != nil {
		return Expression{}, err
	}
	return s, nil
}

// ParseFromResult parses the expectation e of a finished run. It takes the names of the load's operations from the
// run's result.
func ParseFromResult(e run.Expectation, res run.Result) (Expression, error) {
	var ops []string
	for _, phase := range res.Phases {
		ops = slices.AppendSeq(ops, maps.Keys(phase.Ops))
	}
	return Parse(e.Text, ops...)
}

func (p *parser) parseExpression() (Expression, error) {
	first := p.Peek()
	switch {
	case first.Text == "check" || slices.Contains(checkNames(), first.Text):
		return p.parseNamedCheck()
	case startsIsolationLevel(first.Text):
		return p.parseIsolationLevel()
	case first.Text == "no":
		return p.parseNegation()
	case first.Text == "limits":
		return Expression{Kind: LimitsReached}, p.ExpectPhrase(strings.Fields(string(LimitsReached))...)
	case first.Text == "within":
		return Expression{Kind: WithinGuarantees}, p.ExpectPhrase(strings.Fields(string(WithinGuarantees))...)
	case first.Text == "every":
		return p.parseCallsTimeOut()
	case first.Text == "recovers" || first.Text == "recovery":
		return p.parseRecovery()
	case first.Text == "majority":
		return p.parseMajority()
	case first.Text == "diagnosis":
		return p.parseDiagnosis()
	case p.AtQuery():
		c, err := p.ParseCondition()
		if c.IsSeries() {
			return Expression{Kind: Telemetry, Condition: c}, err
		}
		return Expression{Kind: Comparison, Condition: c}, err
	}
	starts := []string{string(Linearizable), string(Durable), "diagnosis", "recovers", "recovery"}
	starts = append(starts, metric.QueryStartWords()...)
	err := p.UnexpectedWordError(first, "a metric or a check", slices.Concat(starts, checkNames())...).(*metric.Error)
	err.Hint = cmp.Or(err.Hint, "examples are p99 < 20ms, errors < 1%, recovers and linearizable")
	return Expression{}, err
}

// parseNegation parses the expectations that start with "no".
func (p *parser) parseNegation() (Expression, error) {
	p.Take()
	if p.Accept("retry") {
		return Expression{Kind: NoRetryStorm}, p.ExpectPhrase("storm")
	}
	if p.Peek().Text == "request" {
		return Expression{Kind: NamedCheck, Name: AtMostOnce}, p.ExpectPhrase(strings.Fields(NoDuplicates)[1:]...)
	}
	return Expression{Kind: Durable}, p.ExpectPhrase(strings.Fields(string(Durable))[1:]...)
}

// parseDiagnosis parses this rule:
//
//	"diagnosis" [period] "is" ( culprit [ "@" role|node ] | "none" )
func (p *parser) parseDiagnosis() (Expression, error) {
	s := Expression{Kind: Diagnosis}
	p.Take()
	period, err := p.ParsePeriod("is")
	if err != nil {
		return s, err
	}
	s.Period = period
	if w := p.Peek(); !p.Accept("is", "=") {
		return s, p.UnexpectedWordError(w, "during, in or is", "during", "in", "is")
	}
	w := p.Take()
	culprit, at, found := strings.Cut(w.Text, "@")
	if !slices.Contains(validCulprits, culprit) {
		return s, p.UnexpectedWordError(w, "a culprit ("+strings.Join(validCulprits, ", ")+"), as in disk@follower",
			append(validCulprits, "disk@leader", "disk@follower")...)
	}
	if found && culprit == "none" {
		return s, p.InvalidWordsError(w, w, "none takes no location")
	}
	if found && at == "" { // The name after @ is validated later with the scenario, which knows the nodes.
		return s, p.UnexpectedWordError(w, "leader, follower or a node after @, as in disk@leader", culprit+"@leader",
			culprit+"@follower")
	}
	s.Culprit = culprit
	s.At = at
	return s, nil
}
