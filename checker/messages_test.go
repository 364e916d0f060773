package checker

import (
	"strings"
	"testing"

	"brownout/internal/history"
)

// lispNotation names operations and values as another recording tool might. It has no notation for the value "plain".
type lispNotation struct{}

func (lispNotation) Name(o *Operation) string { return ":" + string(o.Kind) }

func (lispNotation) Value(v *string, whole bool) string {
	switch {
	case v == nil:
		return "nil"
	case *v == "plain":
		return ""
	case whole:
		return "[" + *v + "]"
	}
	return *v
}

func TestMessagesNameOperationsValuesAndTimes(t *testing.T) {
	var plain messageFormatter
	lines := messageFormatter{timesAreLineNumbers: true}
	short := messageFormatter{shortNames: true}
	lisp := messageFormatter{names: lispNotation{}}
	ticks := messageFormatter{clock: &fineClock{times: []int64{5e6, 7e6}, ticksPerTimestamp: 2}}
	first := func(h *testHistory) *op { return &op{Op: &h.ops[0]} }
	put := func() *testHistory { return newTestHistory().put("a", 1, 2) }
	early := &op{Op: &history.Op{ID: 4, Kind: history.Put, Outcome: history.OK, Call: 1, Return: 3}}
	half := strings.Repeat("x", 20)
	for _, tt := range []struct{ name, got, want string }{
		{"operation", plain.opName(first(put())), "client 1's put (op 1, n1, 0.001000 to 0.002000 s)"},
		{"unknown outcome", plain.opName(first(put().asUnknown())), "client 1's put (op 1, n1, 0.001000 to unknown)"},
		{"initial state", plain.opName(first(startingFrom("s"))), "the initial state"},
		{"line numbers", lines.opName(early), "client 0's put (op 4, line 1 to 3)"},
		{"ticks", ticks.opName(early), "client 0's put (op 4, 0.005000 to 0.007000 s)"},
		{"short name", short.opName(first(put())), "put 1 (n1, 0.002000s)"},
		{"short name without a node", short.opName(first(put().onNode(""))), "put 1 (0.002000s)"},
		{"other tool's name", lisp.opName(first(put())), ":put (op 1, n1, 0.001000 to 0.002000 s)"},

		{"time", plain.formatTime(1e6), "0.001000 s"},
		{"time in the first millisecond", plain.formatTime(1e6 - 1), "0.000999999 s"},
		{"negative time", plain.formatTime(-1e6), "-0.001000 s"},
		{"small negative time", plain.formatTime(-1e6 + 1), "-0.000999999 s"},
		{"line", lines.formatTime(7), "line 7"},
		{"tick", ticks.formatTime(2), "0.007000 s"},

		{"no gap", lines.formatGap(3, 3), "after"},
		{"gap of a nanosecond", plain.formatGap(3, 4), "at least 1ns after"},
		{"gap of a line", lines.formatGap(3, 4), "at least 1 line after"},
		{"gap of lines", lines.formatGap(3, 5), "at least 2 lines after"},
		{"gap in ticks", ticks.formatGap(1, 2), "at least 2ms after"},

		{"other tool's element", lisp.formatWritten(ptr("a")), "a"},
		{"other tool's whole value", lisp.formatFound(ptr("a")), "[a]"},
		{"value without a notation", lisp.formatFound(ptr("plain")), `"plain"`},
		{"other tool's absent key", lisp.describeAbsent(), "nil"},
		{"absent key", plain.describeAbsent(), "the absent key"},
		{"longest whole value", quoteValue(ptr(half + half)), `"` + half + half + `"`},
		{"long value", lisp.formatWritten(ptr(half + "y" + half)), half + "…" + half},
		{"cut through characters", abbreviate(half[1:] + "éé" + half[1:]), half[1:] + "…" + half[1:]},
	} {
		if tt.got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, tt.got, tt.want)
		}
	}
}

func TestBriefViolationMessageUsesShortOperationNames(t *testing.T) {
	c := Conflict{
		Text: "client 1's get (op 1, n1, 0.001000 to 0.002000 s) was wrong", More: 1,
		Core: newTestHistory().get("a", 1, 2).ops,
	}
	if got, want := c.Brief(), "get 1 (n1, 0.002000s) was wrong (and 1 more)"; got != want {
		t.Errorf("Brief = %q, want %q", got, want)
	}
	c.Text = ":get was wrong"
	if got := c.Brief(); got != "" {
		t.Errorf("Brief = %q, want none for a text without names to shorten", got)
	}
}
