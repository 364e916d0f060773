package plan

import (
	"time"

	"brownout/internal/quantity"
)

// A Problem is a reason to reject a fault; see [Kind.Check].
type Problem struct {
	Param    string // the parameter to blame; "" for all parameters together
	Why      string
	Remedies []Remedy
	Hint     string // advice for a problem without remedies
}

// reject returns a list of one problem.
func reject(param, why string, remedies ...Remedy) []Problem {
	return []Problem{{Param: param, Why: why, Remedies: remedies}}
}

// A Remedy is one way to correct an invalid fault. It lists candidate edits in order of preference, and the first edit
// that makes the fault valid is suggested to the user. An edit either sets fields, in YAML syntax ("from: n1, to: n2"),
// or removes a field ("no FIELD").
type Remedy []string

// LongerDuration returns a remedy that sets the fault's "for" field to at least minLength, preferably to a round
// duration.
func LongerDuration(minLength time.Duration) (out Remedy) {
	const s, m = time.Second, time.Minute
	for _, d := range []time.Duration{2 * s, 5 * s, 10 * s, 20 * s, 30 * s, m, 2 * m, 5 * m, 15 * m, 30 * m, 60 * m} {
		if d >= minLength {
			out = append(out, "for: "+quantity.Duration(d))
		}
	}
	return append(out, DurationField("for", 2*minLength))
}

// DurationField formats a duration field in YAML syntax, such as "for: 2s".
func DurationField(field string, d time.Duration) string {
	return field + ": " + quantity.Duration(d)
}
