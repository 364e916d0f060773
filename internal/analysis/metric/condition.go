package metric

import (
	"cmp"
	"fmt"
)

// A Condition compares a query with a limit, as in "p99 < 20ms". Both an expectation and the limit of a sweep are
// conditions.
type Condition struct {
	Query
	Cmp   string // comparison operator: <, <=, >, >= or =
	Limit Limit
}

var comparisonOperators = []string{"<", "<=", ">", ">=", "=", "is"}

// ParseCondition parses a condition, such as "p99(put) during f1 < 3x baseline". ops are the names of the load's
// operations, as for [Parse].
func ParseCondition(text string, ops ...string) (Condition, error) {
	p, err := NewParser("limit", text, ops)
	if err != nil {
		return Condition{}, err
	}
	return p.ParseCondition()
}

// ParseCondition parses the remaining text as a query, a comparison operator and a limit.
func (p *Parser) ParseCondition() (c Condition, err error) {
	if c.Query, err = p.parseQuery(comparisonOperators...); err != nil {
		return c, err
	}
	w := p.Peek()
	if c.Cmp, err = p.parseComparison(); err != nil {
		return c, err
	}
	if c.IsSeries() {
		c.Limit, err = p.parseSeriesLimit(c.Series)
		return c, err
	}
	from := p.Peek()
	if c.Limit, err = p.parseMetricLimit(c.Metric); err != nil {
		return c, err
	}
	if c.Cmp == "=" && c.Limit.Form != Count && c.Limit.Form != Percent {
		return c, p.InvalidWordsError(w, w, fmt.Sprintf("%s is never exactly %s; compare with < or >", c.Name,
			p.textFrom(from)))
	}
	return c, nil
}

func (p *Parser) parseComparison() (string, error) {
	switch w := p.Take(); w.Text {
	case "<", "<=", ">", ">=", "=":
		return w.Text, nil
	case "==", "is":
		return "=", nil
	case "≤":
		return "<=", nil
	case "≥":
		return ">=", nil
	default:
		return "", p.UnexpectedWordError(w, "a comparison (<, <=, >, >=, =)")
	}
}

// String formats the condition in the syntax that [ParseCondition] accepts.
func (c Condition) String() string { return joinNonEmpty(c.Query.String(), c.Cmp, c.Limit.String()) }

// Reference returns the phase that the limit is relative to, or "".
func (c Condition) Reference() string {
	if c.Limit.Form != Ratio {
		return ""
	}
	return cmp.Or(c.Limit.Of, "baseline")
}

// NeedsBaseline reports whether evaluating the condition requires a measurement of the baseline phase.
func (c Condition) NeedsBaseline() bool {
	return c.Reference() == "baseline" || c.Name == TimeToRecover || c.Period == Phase("baseline")
}

// IsShare reports whether the limit is a percentage of the operations; see [Measurement.AsPercentOfOps].
func (c Condition) IsShare() bool { return c.IsOutcome() && c.Limit.Form == Percent }

// Threshold returns the limit in the query's unit. A ratio is returned as a factor, and a share in percent.
func (c Condition) Threshold() float64 {
	switch c.Limit.Form {
	case Time:
		return float64(c.Limit.Time)
	case Ratio:
		return c.Limit.Ratio.Factor()
	case Number:
		scale, _ := c.Series.scaleAndUnit()
		return c.Limit.Value * (c.Series.Scale * scale)
	}
	return c.Limit.Value
}

// ComparisonHolds reports whether comparing observed with limit gives true. comparison is the operator: <, <=, >, >= or
// =.
func ComparisonHolds(observed float64, comparison string, limit float64) bool {
	switch comparison {
	case "<":
		return observed < limit
	case "<=":
		return observed <= limit
	case ">":
		return observed > limit
	case ">=":
		return observed >= limit
	}
	return observed == limit
}
