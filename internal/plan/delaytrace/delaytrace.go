// Package delaytrace reads files of recorded delays: plain lists, tables that a spreadsheet or a script wrote, fio's
// latency logs and the output of ping. It reads recorded bandwidths by the same rules. If a file is ambiguous, it
// returns an error that names the line and the option that resolves the ambiguity.
package delaytrace

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"
)

// Options resolve ambiguities in a file. The fields are named like the fault's parameters. An empty field is detected
// from the file.
type Options struct {
	Unit    string // unit of bare numbers: ns, us, ms or s, or a bit rate
	Column  string // the column to read: a name from the header, a number from 1, or "all" for every cell
	Decimal string // the decimal separator: "point" or "comma"
}

// A Trace holds the delays of a file, in file order.
type Trace struct {
	Delays []time.Duration
	Lines  []int  // line number of each delay, from 1
	Source string // the part of the file that was read, such as "column 2"; "" if there was no choice

	// These are set for the output of ping: the time between two requests, and the number of each delay's request.
	Interval time.Duration
	requests []int
}

// An Error reports a line that cannot be parsed.
type Error struct {
	File string
	Line int
	Msg  string
	Hint string // suggested fix
}

func (e *Error) Error() string { return fmt.Sprintf("%s:%d: %s", e.File, e.Line, e.Msg) }

// A line is a line of input that is neither empty nor a comment, with its line number.
type line struct {
	number int
	text   string
}

// Read parses data, the contents of the file called name, as a trace of delays. Any error is an [*Error].
func Read(name string, data []byte, o Options) (Trace, error) {
	lines := decodeContentLines(data)
	var t Trace
	var err *Error
	switch {
	case len(lines) == 0:
		err = &Error{Line: 1, Msg: "the file has no delays", Hint: delayFormatHint}
	case slices.ContainsFunc(lines, func(l line) bool { return pingReplyPattern.MatchString(l.text) }):
		t, err = readPing(lines)
	default:
		t, err = readTable(name, lines, o)
	}
	if err != nil {
		err.File = name
		return Trace{}, err
	}
	return t, nil
}

const delayFormatHint = "write one duration with its unit on each line, as in 5ms"

func (t *Trace) add(d time.Duration, line int) {
	t.Delays = append(t.Delays, d)
	t.Lines = append(t.Lines, line)
}

// decodeContentLines returns the lines of data without comments and empty lines. It accepts any line ending, and
// decodes UTF-8, UTF-16 with a byte order mark, or else Latin-1.
func decodeContentLines(data []byte) (out []line) {
	var text string
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe")):
		text = decodeUTF16(data, binary.LittleEndian)
	case bytes.HasPrefix(data, []byte("\xfe\xff")):
		text = decodeUTF16(data, binary.BigEndian)
	case utf8.Valid(data):
		text = string(data)
	default:
		runes := make([]rune, len(data))
		for i, b := range data {
			runes[i] = rune(b)
		}
		text = string(runes)
	}
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\ufeff", "", "\x1a", "").Replace(text)
	for i, s := range strings.Split(text, "\n") {
		if at := commentStartPattern.FindStringIndex(s); at != nil && !spreadsheetErrorPattern.MatchString(s[at[0]:]) {
			s = s[:at[0]]
		}
		if strings.Trim(s, " \t\u00a0,;\"") != "" && !strings.HasPrefix(s, "sep=") {
			out = append(out, line{i + 1, s})
		}
	}
	return out
}

var (
	commentStartPattern     = regexp.MustCompile(`^\s*"?//|^"#|(^|\s)#`)
	spreadsheetErrorPattern = regexp.MustCompile(`^[\s"]*#(N/A|[A-Z/0]+[!?])`) // a spreadsheet's error value, such as #DIV/0!
)

func decodeUTF16(data []byte, order binary.ByteOrder) string {
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	return string(utf16.Decode(units))
}
