package text

import (
	"fmt"

	"brownout/internal/run"
)

// DescribeClientErrors returns a line for each of the most frequent errors, and lines for the rest. Their counts add up
// to the errors of all phases.
func DescribeClientErrors(r run.Result) (lines []string) {
	const maxTextLength = 200

	var others, late int64
	for _, p := range r.Phases {
		others += p.Ops["all"].Fail + p.Ops["all"].Unknown
		late += p.Ops["all"].Late
	}

	for _, e := range r.ClientErrors {
		line := fmt.Sprintf("%d × %s (%s)", e.Count, shorten(e.Text, maxTextLength), e.Outcome)
		if e.InWarmup > 0 {
			line += fmt.Sprintf(", %d of them in the warm-up", e.InWarmup)
		}
		lines = append(lines, line)
		others -= e.Count
	}

	if others > 0 && lines != nil { // A load tool may report only the number of its errors.
		lines = append(lines, fmt.Sprintf("%d × other errors", others))
	}
	if late > 0 {
		lines = append(lines, fmt.Sprintf("%d × succeeded only after the timeout (late)", late))
	}
	return lines
}
