package metric

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"brownout/internal/nearest"
)

// MaxTextBytes is the maximum length of the text to parse, in bytes.
const MaxTextBytes = 500

// An Error is a syntax error.
type Error struct {
	Text  string // the whole text
	Start int    // offset of the offending word, in characters
	Width int    // length of that word, in characters; at least 1
	Msg   string // what is wrong and what was expected
	Hint  string // suggested fix; may be empty

	Suggestion nearest.Suggestion // the words that Hint proposes, if any
}

// Error returns the message and the text, with carets under the offending word.
func (e *Error) Error() string {
	s := fmt.Sprintf("%s\n  %s\n  %s%s", e.Msg, e.Text, strings.Repeat(" ", e.Start), strings.Repeat("^", e.Width))
	if e.Hint != "" {
		s += " " + e.Hint
	}
	return s
}

// A Word is a token and its position, in characters.
type Word struct {
	Text       string // in lower case
	start, end int
}

// A Parser parses the text of a query word by word. Package expect uses it to extend the grammar. All errors that it
// returns are of type [*Error].
type Parser struct {
	textKind string // the noun by which error messages refer to the text, such as "gate"
	text     string
	ops      []string // operation names of the load; nil if the load is unknown
	words    []Word
	next     int
}

// NewParser returns a parser for text. textKind is the noun by which error messages refer to the text, such as "gate".
// ops are the names of the load's operations; see [OpNames].
func NewParser(textKind, text string, ops []string) (*Parser, error) {
	p := &Parser{textKind: textKind, text: text, ops: ops}
	return p, p.scan()
}

// scan splits the text into words. Parentheses, commas and comparison operators are separate words.
func (p *Parser) scan() error {
	if len(p.text) > MaxTextBytes {
		return &Error{
			Text: fmt.Sprintf("%.20s...", p.text), Width: 1,
			Msg: fmt.Sprintf("the %s has %d bytes; the limit is %d", p.textKind, len(p.text), MaxTextBytes),
		}
	}
	if !utf8.ValidString(p.text) {
		return &Error{Text: strings.ToValidUTF8(p.text, "?"), Width: 1, Msg: "not valid UTF-8"}
	}
	runes := []rune(p.text)
	for i := 0; i < len(runes); {
		start := i
		switch r := runes[i]; {
		case unicode.IsSpace(r):
			i++
			continue
		case unicode.IsControl(r):
			return &Error{Text: p.text, Start: i, Width: 1, Msg: fmt.Sprintf("unexpected character %q", r)}
		case strings.ContainsRune("(),", r):
			i++
		case isComparisonRune(r):
			for i < len(runes) && isComparisonRune(runes[i]) {
				i++
			}
		default:
			for i < len(runes) && !endsWord(runes[i]) {
				if runes[i] == '{' {
					i = labelsEnd(runes, i) - 1
				}
				i++
			}
		}
		p.words = joinPercentile(append(p.words, Word{strings.ToLower(string(runes[start:i])), start, i}))
	}
	return nil
}

func endsWord(r rune) bool {
	return strings.ContainsRune("(),", r) || isComparisonRune(r) || unicode.IsControl(r) || unicode.IsSpace(r)
}

func isComparisonRune(r rune) bool { return strings.ContainsRune("<>=!≤≥", r) }

// Peek returns the next word without consuming it. At the end of the text, it returns an empty word positioned after
// the last one.
func (p *Parser) Peek() Word {
	if p.next < len(p.words) {
		return p.words[p.next]
	}
	end := utf8.RuneCountInString(strings.TrimRight(p.text, " "))
	return Word{"", end, end + 1}
}

// Take returns the next word and moves past it.
func (p *Parser) Take() Word {
	w := p.Peek()
	p.next++
	return w
}

// Accept consumes the next word if it is one of words, and reports whether it did.
func (p *Parser) Accept(words ...string) bool {
	if w := p.Peek(); w.Text != "" && slices.Contains(words, w.Text) {
		p.next++
		return true
	}
	return false
}

// UnexpectedWordError returns the error for the unexpected word w. expected describes what would be valid there, and
// known lists the candidates for a spelling suggestion.
func (p *Parser) UnexpectedWordError(w Word, expected string, known ...string) error {
	e := &Error{Text: p.text, Start: w.start, Width: max(1, w.end-w.start)}
	if w.Text == "" {
		e.Msg = "the " + p.textKind + " is incomplete; expected " + expected
		return e
	}
	e.Msg = fmt.Sprintf("unexpected %q; expected %s", w.Text, expected)
	digits := strings.TrimPrefix(w.Text, "p")
	if slices.Contains(known, "p99") && digits != "" && strings.Trim(digits, "0123456789.") == "" {
		// Give no spelling hint, which would suggest an unrelated percentile.
		e.Hint = "a percentile is above p0 and at most p100"
		return e
	}
	meansDowntime := strings.HasSuffix(w.Text, "failover") || strings.Contains(w.Text, "failover_time") ||
		strings.Contains(w.Text, "outage")
	if meansDowntime && slices.Contains(known, Downtime) {
		e.Hint = `did you mean "downtime", as in downtime during f1?`
		return e
	}
	e.Suggestion = nearest.Suggest(w.Text, known)
	e.Hint = e.Suggestion.Hint()
	return e
}

// unexpectedWordErrorWithHint is like [Parser.UnexpectedWordError], but uses the given hint.
func (p *Parser) unexpectedWordErrorWithHint(w Word, expected, hint string) error {
	e := p.UnexpectedWordError(w, expected).(*Error)
	e.Hint = hint
	e.Suggestion = nearest.Suggestion{}
	return e
}

// InvalidWordsError returns an error with the message msg for a range of words that are well-formed but not allowed.
func (p *Parser) InvalidWordsError(from, to Word, msg string) error {
	return &Error{Text: p.text, Start: from.start, Width: max(1, to.end-from.start), Msg: msg}
}

// ExpectPhrase consumes the given words in order, and returns an error at the first mismatch.
func (p *Parser) ExpectPhrase(words ...string) error {
	for _, want := range words {
		if w := p.Peek(); !p.Accept(want) {
			return p.UnexpectedWordError(w, fmt.Sprintf("%q, as in %q", want, strings.Join(words, " ")), want)
		}
	}
	return nil
}

func (p *Parser) textFrom(w Word) string { return string([]rune(p.text)[w.start:]) }

// labelsEnd returns the index after the closing brace of the label set that opens at runes[i], or len(runes) if the set
// is not closed.
func labelsEnd(runes []rune, i int) int {
	for quoted := false; i < len(runes); i++ {
		switch r := runes[i]; {
		case r == '\\' && quoted:
			i++
		case r == '"':
			quoted = !quoted
		case r == '}' && !quoted:
			return i + 1
		}
	}
	return len(runes)
}

// Rest takes all remaining words, and returns them as they were written.
func (p *Parser) Rest() string {
	if p.next >= len(p.words) {
		return ""
	}
	text := strings.TrimSpace(p.textFrom(p.Peek()))
	p.next = len(p.words)
	return text
}

// End returns an error if a word remains.
func (p *Parser) End() error {
	if w := p.Peek(); w.Text != "" {
		return p.UnexpectedWordError(w, "the end of the "+p.textKind)
	}
	return nil
}

// joinPercentile checks whether words ends with a percentile in the syntax of the load tool k6, such as p(95). If so,
// it replaces those four words with the single word p95.
func joinPercentile(words []Word) []Word {
	n := len(words) - 4
	if n < 0 || words[n].Text != "p" || words[n+1].Text != "(" || words[n+3].Text != ")" {
		return words
	}
	return append(words[:n], Word{"p" + words[n+2].Text, words[n].start, words[n+3].end})
}
