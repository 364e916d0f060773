package foreign

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"brownout/internal/history"
)

// A flattener puts each JSON object on one line, whether the input is a list, has several objects on a line, or is
// pretty-printed. It pads with blank lines so that errors keep the file's line numbers.
type flattener struct {
	br  *bufio.Reader
	out []byte
	err error

	list    bool // inside the top-level list
	depth   int  // the number of open brackets, not counting the top-level list
	text    bool // inside a string
	escaped bool // the previous byte was an escaping backslash in a string
	used    bool // the current output line is not empty
	owed    int  // newlines removed from the current object, to be written after it
	lines   int  // the number of newlines read so far
}

// isOneObjectPerLine reports whether a file has one JSON object per line, given its beginning without leading white
// space. An object spans several lines if the second line starts with a field or a closing brace.
func isFlat(begin []byte) bool {
	line, next, _ := bytes.Cut(begin, []byte("\n"))
	next = bytes.TrimLeft(next, " \t\r\n")
	goesOn := len(next) > 0 && (next[0] == '"' || next[0] == '}')
	return !isJSONList(begin) && (!goesOn || bytes.HasSuffix(bytes.TrimSpace(line), []byte("}")))
}

func isJSONList(begin []byte) bool { return bytes.HasPrefix(begin, []byte("[")) }

func (f *flattener) Read(b []byte) (int, error) {
	for len(f.out) == 0 && f.err == nil {
		f.out = f.out[:0]
		for f.br.Buffered() > 0 || len(f.out) == 0 {
			c, err := f.br.ReadByte()
			if err != nil {
				f.err = err
				if err == io.EOF && f.list && f.depth == 0 {
					f.err = &history.LineError{
						Line: max(f.lines, 1),
						Err:  errors.New("the file ends before the list is closed"),
					}
				}
				break
			}
			f.take(c)
		}
	}
	n := copy(b, f.out)
	f.out = f.out[n:]
	if n > 0 {
		return n, nil
	}
	return 0, f.err
}

func (f *flattener) take(c byte) {
	if c == '\n' {
		f.lines++
	}
	switch {
	case f.text:
		f.text = c != '"' || f.escaped
		if c == '\n' {
			c = '\t' // keep the line whole; a raw tab is as invalid in a JSON string as a newline
		}
		f.escaped = c == '\\' && !f.escaped
	case f.depth == 0:
		f.between(c)
		return
	case c == '\n':
		f.owed++
		c = ' '
	case c == '"':
		f.text = true
	case c == '{' || c == '[':
		f.depth++
	case c == '}' || c == ']':
		f.depth--
	}
	f.out = append(f.out, c)
	if f.depth == 0 && f.owed > 0 {
		f.out = append(f.out, bytes.Repeat([]byte("\n"), f.owed)...)
		f.owed = 0
		f.used = false
	}
}

// addByteOutsideObject processes a byte that is outside of any object.
func (f *flattener) between(c byte) {
	switch {
	case c == '\n':
		f.used = false
	case c == ' ' || c == '\t' || c == '\r' || c == ',' && f.list:
		return
	case c == '[' && !f.list || c == ']' && f.list:
		f.list = !f.list
		return
	case c == '{':
		f.depth = 1
		fallthrough
	default: // pass invalid input through, so that the JSON parser reports it
		if f.used && c == '{' {
			f.out = append(f.out, '\n')
		}
		f.used = true
	}
	f.out = append(f.out, c)
}
