// Package findings holds the words and the text helpers with which all parts of the judge report.
package findings

import (
	"fmt"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A Finding is a reason for a verdict: a reason code and a message. The zero value means that nothing was found.
type Finding struct {
	Reason run.Reason
	Why    string
}

// Verdicts of run.Progress and run.Replicas.
const (
	OK       = "ok"
	Stalled  = "stalled"
	Hang     = "hang"
	Diverged = "diverged"
	Unknown  = "unknown"
)

// OneLine collapses all white space in s, including line breaks, to single spaces.
func OneLine(s string) string { return strings.Join(strings.Fields(s), " ") }

func JoinReasons(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "; " + b
}

func SpanText(s run.Span) string {
	return fmt.Sprintf("from %s to %s", quantity.TimeOffset(s.Start), quantity.TimeOffset(s.End))
}

// OutputTail formats the last two lines of a command's output as a suffix for a one-line reason.
func OutputTail(lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	return fmt.Sprintf("; its output ends: %.300s", strings.Join(lines[max(len(lines)-2, 0):], " | "))
}
