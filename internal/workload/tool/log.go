package tool

import (
	"bytes"
	"fmt"
	"io"
	"regexp"
	"strings"
	"sync"

	"brownout/internal/escape/secret"
)

// Limits on how much of a command's output is kept.
const (
	logHeadSize   = 4 << 20  // bytes kept from the start
	logTailSize   = 64 << 10 // bytes kept from the end
	maxLineLength = 64 << 10
	tailLines     = 10
)

// A TailWriter is a writer that keeps the end of its input.
type TailWriter struct{ b []byte }

func (t *TailWriter) Write(b []byte) (int, error) {
	t.b = append(t.b, b...)
	if len(t.b) > 2*logTailSize {
		t.b = append(t.b[:0], t.b[len(t.b)-logTailSize:]...)
	}
	return len(b), nil
}

// String returns the last lines that are not blank, each of bounded length.
func (t *TailWriter) String() string {
	var lines []string
	text := secret.Mask(string(stripColours(t.b)))
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '\r' }) {
		line = strings.TrimSpace(line)
		if line != "" {
			lines = append(lines, fmt.Sprintf("%.300s", strings.ToValidUTF8(line, "?")))
		}
	}
	return strings.Join(lines[max(len(lines)-tailLines, 0):], "\n")
}

var escapeSequencePattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\x1b\[[0-9;?]*[a-zA-Z]`) })

// stripColours removes the terminal escape sequences, such as colours, from a tool's output.
func stripColours(b []byte) []byte {
	if bytes.IndexByte(b, 0x1b) < 0 {
		return b
	}
	return escapeSequencePattern().ReplaceAll(b, nil)
}

// A boundedLog writes the start of its input immediately, and the end when it is closed. It ignores write errors, which
// only lose log output.
type boundedLog struct {
	w    io.WriteCloser
	size int
	tail TailWriter
}

func (l *boundedLog) Write(b []byte) (int, error) {
	n := min(max(logHeadSize-l.size, 0), len(b))
	l.size += len(b)
	if n > 0 {
		_, _ = l.w.Write(b[:n])
	}
	_, _ = l.tail.Write(b[n:])
	return len(b), nil
}

func (l *boundedLog) Close() error {
	if omitted := l.size - logHeadSize - len(l.tail.b); omitted > 0 {
		fmt.Fprintf(l.w, "\n[brownout: %d bytes omitted]\n", omitted)
	}
	_, _ = l.w.Write(l.tail.b)
	return l.w.Close()
}

// A lineWriter calls onLine for each line of its input. A carriage return also ends a line, and a line that is longer
// than maxLineLength is truncated.
type lineWriter struct {
	onLine  func([]byte)
	partial []byte
}

func (w *lineWriter) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		end := bytes.IndexAny(rest, "\r\n")
		if end < 0 {
			end = len(rest)
		}
		w.partial = append(w.partial, rest[:min(end, maxLineLength-len(w.partial))]...)
		if end == len(rest) {
			break
		}
		w.flush()
		rest = rest[end+1:]
	}
	return len(b), nil
}

func (w *lineWriter) flush() {
	if len(w.partial) > 0 {
		w.onLine(stripColours(w.partial))
	}
	w.partial = w.partial[:0]
}
