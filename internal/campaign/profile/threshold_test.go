package profile

import (
	"fmt"
	"strings"
	"testing"
)

// parseSamples reads the outcomes of each step, such as "- +- +": "+" has the effect, and "." is an untested step.
func parseSamples(text string) (samples []sample) {
	for step, outcomes := range strings.Fields(text) {
		for _, outcome := range strings.Trim(outcomes, ".") {
			samples = append(samples, sample{step, outcome == '+'})
		}
	}
	return samples
}

func TestBracketEndsAtTheNearestStepsWhoseTrialsAgree(t *testing.T) {
	for _, tt := range []struct {
		name, outcomes string
		mustLast       bool
		want           string // the state, the steps around the threshold, the bracket and the doubts
	}{
		{"a cliff", "- . - . . + +", false, "found 2 5, 2 5 []"},
		{"mixed steps", "- --+ -++ + +", false, "found 1 2, 0 3 []"},
		{"a stall far from the threshold", "- +-- -- -- + +", false, "found 3 4, 3 4 []"},
		{"no step lacks the effect", ". . + +", false, "below_tested 0 2, 0 2 []"},
		{"no effect", "- . -", false, "not_reached 2 2, 2 2 []"},
		{"a tie", "- +-", false, "not_reached 1 1, 1 1 [1]"},
		{"the effect ends", "- ++ ++ -- --", false, "found 0 1, 0 1 []"},
		{"a single trial with the effect", "- + -", false, "found 0 1, 0 1 [1]"},
		{"a rescue survives one stronger trial without it", "- ++ -", true, "found 0 1, 0 1 []"},
		{"a rescue that does not last", "- + --", true, "not_reached 2 2, 2 2 []"},
	} {
		l := locate(parseSamples(tt.outcomes), tt.mustLast)
		if got := fmt.Sprintf("%s %d %d, %d %d %v", l.state, l.before, l.at, l.low, l.high, l.doubts); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
	}
}
