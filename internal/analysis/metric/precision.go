package metric

import (
	"errors"
	"fmt"
	"strings"

	"brownout/internal/quantity"
)

// A Precision is a query and the requested width of its confidence interval. It is the value of a sweep's "until"
// field, which says how precisely the query must be measured.
type Precision struct {
	Query
	Reference        string  // the phase by whose value the query's value is divided; "" for no division
	HalfWidthPercent float64 // half-width of the confidence interval, in percent
}

// ParsePrecision parses a precision, such as "p50(put) ±5%" or "p50(put) / baseline ±5%". ops are the names of the
// load's operations, as for [Parse].
func ParsePrecision(text string, ops ...string) (p Precision, err error) {
	query, share, ok := strings.Cut(strings.NewReplacer("+/-", "±", "+-", "±").Replace(text), "±")
	if !ok {
		return p, errors.New("until needs the width of the confidence interval")
	}
	if p.HalfWidthPercent, err = quantity.ParsePercent(strings.TrimSpace(share)); err != nil {
		return p, err
	}
	if p.HalfWidthPercent == 0 {
		return p, fmt.Errorf("a confidence interval of ±%s cannot be reached", share)
	}
	// Only a trailing phase name counts as a divisor, because a label value can also contain a slash.
	if i := strings.LastIndex(query, "/"); i >= 0 {
		if phase := strings.ToLower(strings.TrimSpace(query[i+1:])); phase == "baseline" || phase == "fault" {
			p.Reference = phase
			query = query[:i]
		}
	}
	if p.Query, err = Parse(query, ops...); err != nil {
		return p, err
	}
	if p.Reference != "" && (p.CountsFromHeal() || p.IsOutcome() || p.Name == LeaderChanges) {
		return p, fmt.Errorf("%s is not compared with a phase; remove / %s", p.MetricText(), p.Reference)
	}
	return p, nil
}
