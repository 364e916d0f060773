package console

import (
	"errors"
	"regexp"
	"strings"
	"sync"
	"unicode/utf8"

	"brownout/internal/report/text"
	"brownout/scenarios"
)

// verbatimLinePattern matches the lines of a scenario error that must not be broken: quoted source lines, carets and
// corrected entries, which are all indented or marked, and the command to repeat.
var verbatimLinePattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^([ >]|Correct the file, )`)
})

// wrapScenarioErrors breaks msg, the message of err, into lines of at most 80 columns if err is about a scenario. A
// hint that does not fit beside its problem starts a new line.
func wrapScenarioErrors(err error, msg string) string {
	const width, indent, prefix = 80, 2, "brownout: "
	if _, ok := errors.AsType[*scenarios.Error](err); !ok {
		return msg
	}
	var lines []string
	for line := range strings.SplitSeq(prefix+msg, "\n") {
		if utf8.RuneCountInString(line) <= width || verbatimLinePattern().MatchString(line) {
			lines = append(lines, line)
			continue
		}
		problem, hint, hasHint := strings.Cut(line, " — ")
		lines = append(lines, text.Wrap(problem, width, indent))
		if hasHint {
			lines = append(lines, text.Wrap("  "+hint, width, indent))
		}
	}
	return strings.TrimPrefix(strings.Join(lines, "\n"), prefix)
}
