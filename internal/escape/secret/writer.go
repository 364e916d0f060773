package secret

import (
	"io"
	"strings"
)

const (
	// minBufferedPrefixBytes is the minimum length at which a possible prefix of a secret is buffered until the next
	// write. Shorter prefixes are written at once, because a readiness probe may be waiting for an unterminated line.
	minBufferedPrefixBytes = 4
	// contextBytes is how much of the already written text is kept, since a secret or its name may have begun in that
	// text.
	contextBytes = 128
)

// A Writer applies [Mask] to a program's output. However the output is split into writes, fewer than
// minBufferedPrefixBytes bytes of a secret are written unmasked. A Writer is not safe for concurrent use.
type Writer struct {
	out         io.Writer
	writtenTail string // the unmasked tail of the text already written
	buffered    string // buffered text that follows writtenTail and may be the start of a secret
}

// NewWriter returns a Writer that writes to w. Call [Writer.Flush] when the program has exited.
func NewWriter(w io.Writer) *Writer { return &Writer{out: w} }

func (w *Writer) Write(p []byte) (int, error) {
	s := registeredSet()
	if s.Len() == 0 {
		return w.out.Write(p)
	}
	text := w.writtenTail + w.buffered + string(p)
	return len(p), w.emit(text, max(len(w.writtenTail), s.partialSecretStart(text)))
}

// Flush writes any buffered text.
func (w *Writer) Flush() error {
	text := w.writtenTail + w.buffered
	return w.emit(text, len(text))
}

// emit masks and writes text[len(w.writtenTail):end], and buffers the rest of text.
func (w *Writer) emit(text string, end int) error {
	from := len(w.writtenTail)
	var spans []Span
	for _, s := range registeredSet().findInFreeText(Field{Text: text}) {
		if s.End > from && s.Start < end {
			spans = append(spans, Span{s.Name, max(s.Start, from) - from, min(s.End, end) - from})
		}
	}
	w.writtenTail = text[max(0, end-contextBytes):end]
	w.buffered = text[end:]
	if end == from {
		return nil
	}
	_, err := io.WriteString(w.out, Replace(text[from:end], spans, maskSpan))
	return err
}

// partialSecretStart returns the offset of the earliest secret that more text could complete, or len(text) if there is
// none.
func (s *Set) partialSecretStart(text string) int {
	first := len(text)
	for _, v := range s.values {
		if v.scope == scopeDeclared {
			continue
		}
		for _, form := range v.forms {
			for i := max(0, len(text)-len(form)+1); i < first && i <= len(text)-minBufferedPrefixBytes; i++ {
				if strings.HasPrefix(form, text[i:]) {
					first = i
				}
			}
		}
	}
	return first
}
