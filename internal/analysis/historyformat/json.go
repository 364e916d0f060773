package historyformat

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"brownout/internal/history"
)

// A jsonFlattener is a reader that puts each JSON object on one line, whether the input is a list, has several objects
// on a line, or is pretty-printed. It pads with blank lines so that errors keep the file's line numbers.
type jsonFlattener struct {
	br  *bufio.Reader
	out []byte
	err error

	inList          bool // whether the reader is inside the top-level list
	depth           int  // the number of open brackets, not counting the top-level list
	inString        bool // whether the reader is inside a string
	escaped         bool // whether the previous byte was an escaping backslash in a string
	lineHasText     bool // whether the current output line is not empty
	pendingNewlines int  // newlines removed from the current object, to be written after it
	lines           int  // the number of newlines read so far
}

// isOneObjectPerLine reports whether a file has one JSON object per line, given its beginning without leading white
// space. An object spans several lines if the second line starts with a field or a closing brace.
func isOneObjectPerLine(begin []byte) bool {
	line, next, _ := bytes.Cut(begin, []byte("\n"))
	next = bytes.TrimLeft(next, " \t\r\n")
	continues := len(next) > 0 && (next[0] == '"' || next[0] == '}')
	return !isJSONList(begin) && (!continues || bytes.HasSuffix(bytes.TrimSpace(line), []byte("}")))
}

func isJSONList(begin []byte) bool { return bytes.HasPrefix(begin, []byte("[")) }

func (f *jsonFlattener) Read(b []byte) (int, error) {
	for len(f.out) == 0 && f.err == nil {
		f.out = f.out[:0]
		for f.br.Buffered() > 0 || len(f.out) == 0 {
			c, err := f.br.ReadByte()
			if err != nil {
				f.err = err
				if err == io.EOF && f.inList && f.depth == 0 {
					f.err = &history.LineError{
						Line: max(f.lines, 1),
						Err:  errors.New("the file ends before the list is closed"),
					}
				}
				break
			}
			f.addByte(c)
		}
	}
	n := copy(b, f.out)
	f.out = f.out[n:]
	if n > 0 {
		return n, nil
	}
	return 0, f.err
}

func (f *jsonFlattener) addByte(c byte) {
	if c == '\n' {
		f.lines++
	}
	switch {
	case f.inString:
		f.inString = c != '"' || f.escaped
		if c == '\n' {
			c = '\t' // keep the line whole; a raw tab is as invalid in a JSON string as a newline
		}
		f.escaped = c == '\\' && !f.escaped
	case f.depth == 0:
		f.addByteOutsideObject(c)
		return
	case c == '\n':
		f.pendingNewlines++
		c = ' '
	case c == '"':
		f.inString = true
	case c == '{' || c == '[':
		f.depth++
	case c == '}' || c == ']':
		f.depth--
	}
	f.out = append(f.out, c)
	if f.depth == 0 && f.pendingNewlines > 0 {
		f.out = append(f.out, bytes.Repeat([]byte("\n"), f.pendingNewlines)...)
		f.pendingNewlines = 0
		f.lineHasText = false
	}
}

// addByteOutsideObject processes a byte that is outside of any object.
func (f *jsonFlattener) addByteOutsideObject(c byte) {
	switch {
	case c == '\n':
		f.lineHasText = false
	case c == ' ' || c == '\t' || c == '\r' || (c == ',' && f.inList):
		return
	case (c == '[' && !f.inList) || (c == ']' && f.inList):
		f.inList = !f.inList
		return
	case c == '{':
		f.depth = 1
		fallthrough
	default: // pass invalid input through, so that the JSON parser reports it
		if f.lineHasText && c == '{' {
			f.out = append(f.out, '\n')
		}
		f.lineHasText = true
	}
	f.out = append(f.out, c)
}
