package metric

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"brownout/internal/nearest"
)

// A syntaxCase is an invalid text and its error.
type syntaxCase struct {
	text string
	word string // the part of the text above the carets; "$" stands for the position after the text
	msg  string // the message; a final "…" stands for a long list of choices
	hint string
}

func checkSyntaxErrors[T any](t *testing.T, parse func(string, ...string) (T, error), cases []syntaxCase) {
	t.Helper()
	for _, want := range cases {
		_, err := parse(want.text)
		e, ok := errors.AsType[*Error](err)
		if !ok {
			t.Errorf("%q: error %v, want %q", want.text, err, want.msg)
			continue
		}
		padded := []rune(strings.TrimRight(e.Text, " ") + "$$")
		got := syntaxCase{e.Text, string(padded[e.Start : e.Start+e.Width]), e.Msg, e.Hint}
		if prefix, cut := strings.CutSuffix(want.msg, "…"); cut && strings.HasPrefix(got.msg, prefix) {
			got.msg = want.msg
		}
		if got != want {
			t.Errorf("\n got %q\nwant %q", got, want)
		}
	}
}

func mustScan(t *testing.T, text string) *Parser {
	t.Helper()
	p, err := NewParser("gate", text, nil)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestTextIsSplitIntoLowerCaseWordsWithTheirPositions(t *testing.T) {
	for text, want := range map[string][]Word{
		"":                nil,
		" É\tb":           {{"é", 1, 2}, {"b", 3, 4}},
		"a((b,c)":         {{"a", 0, 1}, {"(", 1, 2}, {"(", 2, 3}, {"b", 3, 4}, {",", 4, 5}, {"c", 5, 6}, {")", 6, 7}},
		"a<=b≥":           {{"a", 0, 1}, {"<=", 1, 3}, {"b", 3, 4}, {"≥", 4, 5}},
		`a{b="} (",c=1})`: {{`a{b="} (",c=1}`, 0, 14}, {")", 14, 15}},
		`a{"\"} "} b`:     {{`a{"\"} "}`, 0, 9}, {"b", 10, 11}},
		`a{\} b`:          {{`a{\}`, 0, 4}, {"b", 5, 6}},
		"a{b c":           {{"a{b c", 0, 5}},
		"p(95)":           {{"p95", 0, 5}},
		"a p(95) b":       {{"a", 0, 1}, {"p95", 2, 7}, {"b", 8, 9}},
		"q(9)":            {{"q", 0, 1}, {"(", 1, 2}, {"9", 2, 3}, {")", 3, 4}},
		"p,9)":            {{"p", 0, 1}, {",", 1, 2}, {"9", 2, 3}, {")", 3, 4}},
		"p(9,":            {{"p", 0, 1}, {"(", 1, 2}, {"9", 2, 3}, {",", 3, 4}},
	} {
		if got := mustScan(t, text).words; !slices.Equal(got, want) {
			t.Errorf("%q: %v, want %v", text, got, want)
		}
	}
}

func TestQueryThatIsTooLongOrHasInvalidCharactersIsRejected(t *testing.T) {
	longest := "p99" + strings.Repeat(" ", MaxTextBytes-3)
	if _, err := Parse(longest); err != nil {
		t.Errorf("a text of the maximum length: %v", err)
	}
	_, tooLong := Parse(longest + " ")
	_, invalid := ParseGate("p99\xff")
	_, control := ParseCondition("p99\x00")
	got := []error{tooLong, invalid, control}
	for i, want := range []error{
		&Error{Text: longest[:20] + "...", Width: 1, Msg: "the metric has 501 bytes; the limit is 500"},
		&Error{Text: "p99?", Width: 1, Msg: "not valid UTF-8"},
		&Error{Text: "p99\x00", Start: 3, Width: 1, Msg: `unexpected character '\x00'`},
	} {
		if !reflect.DeepEqual(got[i], want) {
			t.Errorf("%#v, want %#v", got[i], want)
		}
	}
}

func TestSyntaxErrorPutsCaretsUnderTheWord(t *testing.T) {
	e := &Error{Text: "a bcd", Start: 2, Width: 3, Msg: "wrong"}
	const want = "wrong\n  a bcd\n    ^^^"
	if got := e.Error(); got != want {
		t.Errorf("%q, want %q", got, want)
	}
	e.Hint = "write b"
	if got := e.Error(); got != want+" write b" {
		t.Errorf("%q, want the hint after the carets", got)
	}
}

func TestMisspelledKeywordGetsADidYouMeanHint(t *testing.T) {
	p := mustScan(t, "no lost Writes  At all ")
	if err := p.ExpectPhrase("no", "lost"); err != nil {
		t.Fatal(err)
	}
	if rest := p.Rest(); rest != "Writes  At all" {
		t.Errorf("the rest is %q", rest)
	}
	if p.Rest() != "" || p.End() != nil || p.Accept("") {
		t.Error("a word remains after the rest")
	}
	want := &Error{
		Text: "no lots", Start: 3, Width: 4, Msg: `unexpected "lots"; expected "lost", as in "no lost"`,
		Hint: `did you mean "lost"?`, Suggestion: nearest.Suggestion{Wrong: "lots", Replacements: []string{"lost"}},
	}
	if got := mustScan(t, "no lots").ExpectPhrase("no", "lost"); !reflect.DeepEqual(got, want) {
		t.Errorf("%#v, want %#v", got, want)
	}
}
