package history

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strconv"
	"unicode/utf8"
)

// MaxLineBytes is the longest line that readers accept, in bytes. A longer line is an error, so that a damaged file
// cannot exhaust the reader's memory.
const MaxLineBytes = 16 << 20

var errLineTooLong = fmt.Errorf("longer than %d MiB", MaxLineBytes>>20)

// A LineError reports a malformed line of a history.
type LineError struct {
	Line int // the line number, counted from 1
	Err  error
}

func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }
func (e *LineError) Unwrap() error { return e.Err }

// AppendJSON appends op as one line of history.jsonl, without the newline. Fields that do not apply to the operation's
// kind and outcome are omitted, even if they are set. Invalid UTF-8 is replaced with U+FFFD, as in encoding/json.
func AppendJSON(b []byte, op *Op) []byte {
	b = append(b, `{"op":`...)
	b = strconv.AppendInt(b, op.ID, 10)
	b = append(b, `,"client":`...)
	b = strconv.AppendInt(b, int64(op.Client), 10)
	b = appendString(append(b, `,"key":`...), op.Key)
	b = appendString(append(b, `,"kind":`...), string(op.Kind))
	if op.Value != nil && op.Kind != Get {
		b = appendString(append(b, `,"value":`...), *op.Value)
	}
	if op.Kind == CAS {
		b = appendNullable(append(b, `,"expect":`...), op.Expect)
	}
	if hasResult(op.Kind, op.Outcome) && !op.Blind {
		b = appendNullable(append(b, `,"result":`...), op.Result)
	}
	if op.Kind == CAS && op.Outcome == OK {
		b = strconv.AppendBool(append(b, `,"swapped":`...), op.Swapped)
	}
	b = appendString(append(b, `,"outcome":`...), string(op.Outcome))
	b = strconv.AppendInt(append(b, `,"due_ns":`...), op.Due, 10)
	b = strconv.AppendInt(append(b, `,"call_ns":`...), op.Call, 10)
	b = strconv.AppendInt(append(b, `,"return_ns":`...), op.Return, 10)
	b = appendString(append(b, `,"node":`...), op.Node)
	if op.Phase != "" {
		b = appendString(append(b, `,"phase":`...), op.Phase)
	}
	if op.Error != "" {
		b = appendString(append(b, `,"error":`...), op.Error)
	}
	if r := op.Resent; r != nil {
		b = strconv.AppendInt(append(b, `,"resent":{"sends":`...), int64(r.Sends), 10)
		b = strconv.AppendInt(append(b, `,"first_answer_ns":`...), r.FirstAnswer, 10)
		b = append(appendString(append(b, `,"first_error":`...), r.FirstError), '}')
	}
	if op.Data != "" {
		b = append(append(b, `,"data":`...), op.Data...)
	}
	return append(b, '}')
}

// hasResult reports whether an operation of this kind and outcome must record the value that it found.
func hasResult(k Kind, o Outcome) bool { return o == OK && (k == Get || k == CAS) }

func appendNullable(b []byte, s *string) []byte {
	if s == nil {
		return append(b, "null"...)
	}
	return appendString(b, *s)
}

// appendString quotes s as encoding/json does without HTML escaping, and faster if s is plain ASCII.
func appendString(b []byte, s string) []byte {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c >= utf8.RuneSelf || c == '"' || c == '\\' {
			out := bytes.NewBuffer(b)
			enc := json.NewEncoder(out)
			enc.SetEscapeHTML(false)
			_ = enc.Encode(s) // every string can be encoded
			return out.Bytes()[:out.Len()-1]
		}
	}
	return append(append(append(b, '"'), s...), '"')
}

// A Writer writes history.jsonl through a buffer.
type Writer struct {
	w   *bufio.Writer
	buf []byte
}

// NewWriter returns a Writer to w. The caller flushes it.
func NewWriter(w io.Writer) *Writer { return &Writer{w: bufio.NewWriterSize(w, 1<<18)} }

// Write writes one operation.
func (w *Writer) Write(op *Op) error {
	w.buf = append(AppendJSON(w.buf[:0], op), '\n')
	_, err := w.w.Write(w.buf)
	return err
}

// Flush writes the buffered operations to the underlying writer.
func (w *Writer) Flush() error { return w.w.Flush() }

// annotateTruncation wraps err to report a truncated file, if the line lacks both its newline and its closing brace.
func annotateTruncation(err error, text []byte, torn bool) error {
	if torn && !bytes.HasSuffix(bytes.TrimSpace(text), []byte("}")) {
		return fmt.Errorf("the file is truncated in this line: %w", err)
	}
	return err
}

// eachJSONLine calls take for each operation of a JSON lines history, and returns the positions of the blank lines. If
// borrow is set, an operation's strings are valid only until take returns.
func eachJSONLine(r io.Reader, borrow bool, keep func(*Op) bool, take func(*Op)) (LinePositions, error) {
	var places LinePositions
	line := 0
	n := 0
	shift := 0
	for b := range decodeBlocks(r, borrow) {
		for i := range b.ops {
			if !keep(&b.ops[i]) {
				continue
			}
			take(&b.ops[i])
			n++
			if line+int(b.opLines[i])+1-n != shift {
				shift = line + int(b.opLines[i]) + 1 - n
				places = append(places, lineShift{n - 1, shift})
			}
		}
		if b.decodeErr != nil {
			return nil, &LineError{line + int(b.lineCount) + 1, b.decodeErr}
		}
		if b.readErr != nil {
			return nil, b.readErr
		}
		line += int(b.lineCount)
	}
	return places, nil
}

// LinePositions maps the index of an operation to its line number, in a file that may have blank lines.
type LinePositions []lineShift

// A lineShift records the total number of blank lines before the operation with index op. The count also applies to the
// following operations, up to the next lineShift.
type lineShift struct{ opIndex, blankLines int }

// Line returns the line number of the operation with index i.
func (p LinePositions) Line(i int) int {
	n, _ := slices.BinarySearchFunc(p, i+1, func(p lineShift, i int) int { return cmp.Compare(p.opIndex, i) })
	if n == 0 {
		return i + 1
	}
	return i + 1 + p[n-1].blankLines
}

// An opCollector collects an unknown number of operations in chunks. A single growing slice would be copied repeatedly,
// hundreds of megabytes at a time. The garbage collector would double that CPU time, because it spins until each copy
// has finished.
type opCollector struct{ chunks [][]Op }

func (c *opCollector) add(op *Op) {
	const maxChunkLen = 1 << 13
	n := len(c.chunks) - 1
	if n < 0 || len(c.chunks[n]) == cap(c.chunks[n]) {
		n++
		c.chunks = append(c.chunks, make([]Op, 0, min(16<<(2*n), maxChunkLen)))
	}
	c.chunks[n] = append(c.chunks[n], *op)
}

func (c *opCollector) ops() []Op {
	if len(c.chunks) == 1 {
		return c.chunks[0]
	}
	n := 0
	for _, l := range c.chunks {
		n += len(l)
	}
	all := make([]Op, 0, n)
	for i, l := range c.chunks {
		all = append(all, l...)
		c.chunks[i] = nil
	}
	return all
}

// A Line is one line of a file. Text is valid until the next line is read.
type Line struct {
	Number    int // the line number, counted from 1
	Text      []byte
	Truncated bool // this is the last line, and it lacks its newline
}

// Lines yields the lines of r. A line longer than [MaxLineBytes] is an error.
func Lines(r io.Reader) iter.Seq2[Line, error] {
	return func(yield func(Line, error) bool) {
		br := bufio.NewReaderSize(r, 1<<18)
		var long []byte
		for n := 1; ; n++ {
			text, err := br.ReadSlice('\n')
			if errors.Is(err, bufio.ErrBufferFull) {
				for long = long[:0]; errors.Is(err, bufio.ErrBufferFull); text, err = br.ReadSlice('\n') {
					long = append(long, text...)
					if len(long) > MaxLineBytes {
						yield(Line{}, &LineError{n, errLineTooLong})
						return
					}
				}
				long = append(long, text...)
				text = long
			}
			if err != nil && err != io.EOF {
				yield(Line{}, fmt.Errorf("read line %d: %w", n, err))
				return
			}
			if err == io.EOF && len(text) == 0 {
				return
			}
			torn := err == io.EOF
			if !yield(Line{n, bytes.TrimSuffix(text, []byte("\n")), torn}, nil) || torn {
				return
			}
		}
	}
}
