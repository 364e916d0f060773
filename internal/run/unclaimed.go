package run

import "strings"

// An Unclaimed is an observation against the store, about a property that the scenario does not claim. It does not
// change the verdict, but no report marks its check as passed.
type Unclaimed struct {
	Check string `json:"check"` // [LinearizableCheck], [DurableCheck] or [ProgressCheck]
	Count int    `json:"count"`
	Text  string `json:"text"` // what was seen, and the line that would make it count
}

// DescribeUnclaimed returns what was seen against a check without counting, or "".
func (r Result) DescribeUnclaimed(check string) string {
	var texts []string
	for _, u := range r.Unclaimed {
		if u.Check == check {
			texts = append(texts, u.Text)
		}
	}
	return strings.Join(texts, "; ")
}
