// Package consoletest checks the layout of what commands print.
package consoletest

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/report/text"
)

// LongSentence does not fit one line.
const LongSentence = "other programs used 73 % of the host's CPU time for 726ms at 8.03s, and there were 11 shorter " +
	"disturbances of 5.99s in total"

// copiedLinePattern matches a line that users copy: a command, a path or an entry of a scenario, with at most a label.
var copiedLinePattern = regexp.MustCompile(
	`^\s*([A-Za-z ]+(:|  ) *)?((sudo )?\S*(brownout|\.test) [a-z]+ .*|(\S+  )?\S*/\S*|- \{.*\})$|^ +in production: `)

// CheckWidth checks that each line of printed fits the default width, unless users must be able to copy it.
func CheckWidth(t *testing.T, printed string) {
	t.Helper()
	for line := range strings.SplitSeq(printed, "\n") {
		if width := utf8.RuneCountInString(line); width > console.DefaultWidth && !copiedLinePattern.MatchString(line) {
			t.Errorf("a line has %d columns:\n%s", width, line)
		}
	}
}

// CheckLayout checks that an output begins with a regular expression, and fits the default width. A listing may have
// any width, but must not wrap its records.
func CheckLayout(t *testing.T, printed, begins string, isListing bool) {
	t.Helper()
	if !isListing {
		CheckWidth(t, printed)
	} else if strings.Contains(printed, "\n   ") {
		t.Errorf("a record is wrapped:\n%s", printed)
	}
	if !regexp.MustCompile(`\A(?:` + begins + `)`).MatchString(printed) {
		t.Errorf("the output does not begin with %q:\n%s", begins, printed)
	}
}

// PrintedBy returns what a function prints to a pipe: its results, followed by its messages.
func PrintedBy(print func(*console.Output)) string {
	var out, errOut strings.Builder
	print(&console.Output{
		Out: &out, ErrOut: &errOut, ErrOutWidth: console.DefaultWidth,
		Term: text.Terminal{Width: console.DefaultWidth},
	})
	return out.String() + errOut.String()
}
