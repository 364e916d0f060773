// Package delaytrace reads recordings of delays and of bandwidths: lists, tables that a spreadsheet or a script wrote,
// fio's latency logs, Mahimahi's traces, and the output of ping and iperf. [Read] turns each of them into samples, and
// [Recording.Delays] and [Recording.Rates] turn those into what a fault replays. If a file is ambiguous, the error
// names the line and a remedy.
package delaytrace

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"brownout/internal/escape/textfile"
)

// Options resolve ambiguities in a file. The fields are named like the fault's parameters. An empty field is detected
// from the file.
type Options struct {
	Unit     string        // unit of bare numbers: ns, us, ms or s, or a bit rate
	Column   string        // the column to read: a name from the header, a number from 1, or "all" for every cell
	Decimal  string        // the decimal separator: "point" or "comma"
	Interval time.Duration // the time between two rows or requests, which replaces the times in the file
}

// A Sample is one recorded value.
type Sample struct {
	At    time.Duration // since the first sample; 0 if the recording has no times
	Value float64       // a delay in ns, or a rate in bit/s
	Line  int           // from 1
}

// A Recording holds at least one sample. Samples with times are sorted, and no two have the same time.
type Recording struct {
	Samples []Sample
	Source  string // what was read and what was assumed, such as "column 2"; "" if there was no choice

	file     string
	isTimed  bool
	interval time.Duration // if known, each time is a multiple of it
	lostTail int           // the number of intervals without a sample that follow the last sample's interval
}

// An Error reports a line that cannot be parsed.
type Error struct {
	File string
	Line int
	Msg  string
	Hint string // suggested fix
}

func (e *Error) Error() string { return fmt.Sprintf("%s:%d: %s", e.File, e.Line, e.Msg) }

// joinHints returns both hints, either of which may be empty.
func joinHints(first, second string) string {
	if first == "" || second == "" {
		return first + second
	}
	return first + "; " + second
}

// A line is a line of input that is neither empty nor a comment, with its line number.
type line struct {
	number int
	text   string
}

var lineEndReplacer = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\ufeff", "", "\x1a", "")

// Read parses data, the contents of the file called name, as a recording of q. Any error is an [*Error].
func Read(name string, data []byte, q *Quantity, o Options) (Recording, error) {
	text := lineEndReplacer.Replace(string(textfile.Decode(data)))
	r, err := readAnyFormat(name, text, q, o)
	if err == nil {
		r.file = name
		r.Source = strings.ToValidUTF8(r.Source, "?")
		return r, nil
	}

	err.File = name
	if failed := strings.Split(text, "\n")[err.Line-1]; !utf8.ValidString(failed) || strings.Contains(failed, "\x00") {
		err.Msg = strings.ToValidUTF8(err.Msg, "?") + "; the line is not UTF-8"
		err.Hint = joinHints(textfile.Remedy, strings.ToValidUTF8(err.Hint, "?"))
	}
	return Recording{}, err
}

func readAnyFormat(name, text string, q *Quantity, o Options) (Recording, *Error) {
	lines := contentLines(text)
	if len(lines) == 0 {
		return Recording{}, &Error{Line: 1, Msg: "the file has no " + q.noun + "s", Hint: q.formatHint}
	}

	isPing := slices.ContainsFunc(lines, isPingReply)
	isJSON := isIperfJSON(text)
	isIperf := isJSON || slices.ContainsFunc(lines, isIperfRow)
	switch {
	case isPing && q == Delay:
		return readPing(lines, o.Interval)
	case isJSON && q == Rate:
		return readIperfJSON(text, o.Column)
	case isIperf && q == Rate:
		return readIperfText(lines, o.Column)
	case isPing || isIperf:
		return Recording{}, &Error{
			Line: lines[0].number,
			Msg:  "the file has no " + q.noun + "s",
			Hint: "replay the output of ping with net.delay, and that of iperf with net.rate",
		}
	case q == Rate && o == Options{} && isMahimahi(lines):
		return readMahimahi(lines)
	}
	return readTable(name, lines, q, o)
}

// contentLines returns the lines of text without comments, empty rows and rules.
func contentLines(text string) (out []line) {
	isContent := func(r rune) bool { return !unicode.IsSpace(r) && !strings.ContainsRune(",;\"|+=-`", r) }
	for i, s := range strings.Split(text, "\n") {
		if at := commentStartPattern.FindStringIndex(s); at != nil && !spreadsheetErrorPattern.MatchString(s[at[0]:]) {
			s = s[:at[0]]
		}
		if strings.ContainsFunc(s, isContent) && !strings.HasPrefix(s, "sep=") {
			out = append(out, line{i + 1, s})
		}
	}
	return out
}

var (
	commentStartPattern     = regexp.MustCompile(`^\s*"?//|^"#|(^|\s)#`)
	spreadsheetErrorPattern = regexp.MustCompile(`^[\s"]*#(N/A|[A-Z/0]+[!?])`) // a spreadsheet's error value, such as #DIV/0!
)

// withSingleSpaces returns a line of a program's output with one space between its words.
func withSingleSpaces(text string) string { return strings.Join(strings.Fields(text), " ") }

// note adds an assumption to the source.
func (r *Recording) note(text string) {
	if text != "" {
		r.Source = strings.TrimPrefix(r.Source+", "+text, ", ")
	}
}
