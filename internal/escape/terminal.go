package escape

import (
	"io"
	"sync"
	"unicode"
	"unicode/utf8"
)

// Terminal escapes lines for a terminal or a CI log. The result has no control characters except
// line feeds and tabs, and no command of a CI runner. Valid JSON stays valid and keeps its value.
func Terminal(s string) string {
	var g ciCommandEscaper
	return string(g.append(nil, NonGraphic(s)))
}

// A ciCommandEscaper disables the commands of CI runners in a stream of text. GitHub recognizes "::" at the start of a
// line, even after blanks, and "##[" anywhere in a line. Azure Pipelines recognizes "##vso[".
type ciCommandEscaper struct {
	pastLineStart     bool // the line has a non-blank character, so a later "::" is not a command
	afterLeadingColon bool // the line so far consists of blanks and one colon
	hashCount         int  // the number of consecutive '#', at most 2; letters after "##" do not reset it
}

// append appends s to b. It escapes the character that would complete a command's prefix, so it never has to buffer
// text.
func (e *ciCommandEscaper) append(b []byte, s string) []byte {
	for _, r := range s {
		if (r == ':' && e.afterLeadingColon) || (r == '[' && e.hashCount == 2) {
			b = appendEscapedRune(b, r)
		} else {
			b = utf8.AppendRune(b, r)
		}
		switch {
		case r == '\n':
			*e = ciCommandEscaper{}
			continue
		case unicode.IsMark(r): // the CI runner's string comparison may ignore combining marks
			continue
		case r == '#':
			e.hashCount = min(e.hashCount+1, 2)
		case e.hashCount < 2 || !unicode.IsLetter(r):
			e.hashCount = 0
		}
		e.afterLeadingColon = r == ':' && !e.pastLineStart
		e.pastLineStart = e.pastLineStart || !unicode.IsSpace(r)
	}
	return b
}

// A Writer applies [Terminal] to a stream, however the stream is split into writes. It is safe for
// concurrent use.
type Writer struct {
	mu          sync.Mutex
	out         io.Writer
	escaper     ciCommandEscaper
	partialRune []byte // the first bytes of a character that the next write completes
}

// NewWriter returns a Writer that writes to w.
func NewWriter(w io.Writer) *Writer { return &Writer{out: w} }

func (w *Writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := string(w.partialRune) + string(p)
	end := len(s)
	for i := max(len(s)-utf8.UTFMax+1, 0); i < len(s); i++ {
		if !utf8.FullRuneInString(s[i:]) {
			end = i
			break
		}
	}
	w.partialRune = append(w.partialRune[:0], s[end:]...)
	if _, err := w.out.Write(w.escaper.append(nil, NonGraphic(s[:end]))); err != nil {
		return 0, err
	}
	return len(p), nil
}

// RawWriter returns a writer that bypasses the escaping of w if w is a [Writer], and w otherwise. Use it for brownout's
// own colours, workflow commands and binary data. The caller must escape any other text that it writes.
func RawWriter(w io.Writer) io.Writer {
	if e, ok := w.(*Writer); ok {
		return rawWriter{e}
	}
	return w
}

type rawWriter struct{ w *Writer }

func (r rawWriter) Write(p []byte) (int, error) {
	r.w.mu.Lock()
	defer r.w.mu.Unlock()
	r.w.escaper = ciCommandEscaper{} // raw text may have ended the line
	return r.w.out.Write(p)
}
