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

	list    bool // open
	depth   int  // of what is open, without the list
	text    bool // within a string
	escaped bool // after a backslash in it
	used    bool // the line has something
	owed    int  // ends of lines within the object
	lines   int  // that have ended
}

// isFlat reports whether a file's beginning, without space before it, has an object on each line. One
// that goes on has a field on its second line, or its end.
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
			c = '\t' // neither may be in a string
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

// between takes what is no part of an object.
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
	default: // what is wrong will be seen when it is read
		if f.used && c == '{' {
			f.out = append(f.out, '\n')
		}
		f.used = true
	}
	f.out = append(f.out, c)
}
