package historyformat

import (
	"bytes"
	"slices"

	"brownout/checker/txn"
)

// A txnScanner is a fast path for the usual events of a list-append history, in EDN or JSON. It leaves everything else,
// and every error, to the [ednReader].
type txnScanner struct {
	enabled, json bool

	text  []byte
	pos   int
	event clientEvent
	// values is the backing array of the lists that the current event's steps read.
	values []int64
	// fieldNames holds the names of the current event's fields so far, to detect duplicates.
	fieldNames [][]byte
}

// scanEvent consumes the reader's next event and returns it, or consumes nothing and returns nil.
func (s *txnScanner) scanEvent(r *ednReader) *clientEvent {
	if s == nil || !s.enabled {
		return nil
	}
	s.text, _ = r.br.Peek(r.br.Buffered()) // cannot fail, because it peeks only at buffered bytes
	s.pos = 0
	s.json = r.isJSON
	s.event = clientEvent{time: -1, process: -1, function: "txn", steps: s.event.steps[:0]}
	s.values = s.values[:0]
	s.fieldNames = s.fieldNames[:0]
	if !s.consume('{') || !s.readItemsUntil('}', s.readField) || s.event.process < 0 || s.event.typ == "" ||
		len(s.event.steps) == 0 {
		return nil
	}
	r.line += bytes.Count(s.text[:s.pos], []byte("\n"))
	_, _ = r.br.Discard(s.pos) // cannot fail, because the bytes were just peeked
	return &s.event
}

// readField reads one field of an event, with its value, into s.event. It reports whether the field is one that the
// scanner supports.
func (s *txnScanner) readField() (ok bool) {
	name := s.readName()
	if name == nil || slices.ContainsFunc(s.fieldNames, func(seen []byte) bool { return bytes.Equal(seen, name) }) {
		return false
	}
	s.fieldNames = append(s.fieldNames, name)
	switch string(name) {
	case "process":
		s.event.process, ok = s.readNumber()
	case "time":
		s.event.time, ok = s.readNumber()
	case "f":
		ok = string(s.readName()) == "txn"
	case "type":
		s.event.typ, ok = eventTypes[string(s.readName())]
	case "value":
		ok = s.consume('[') && s.readItemsUntil(']', s.readStep)
	default:
		ok = s.skipAtom() || (s.consume('[') && s.readItemsUntil(']', s.skipAtom))
	}
	return ok
}

var eventTypes = map[string]string{"invoke": "invoke", "ok": "ok", "fail": "fail", "info": "info"}

// readStep reads one step of a transaction, such as [:append 5 1], and reports whether it succeeded.
func (s *txnScanner) readStep() (ok bool) {
	if !s.consume('[') {
		return false
	}
	f := s.readName()
	step := txn.Step{Key: s.readKey(), Append: string(f) == "append"}
	if step.Append {
		step.Value, ok = s.readNumber()
	} else if string(f) == "r" {
		from := len(s.values)
		ok = s.consumeNil() || (s.consume('[') && s.readItemsUntil(']', s.readElement))
		step.List = s.values[from:]
	}
	s.event.steps = append(s.event.steps, step)
	return ok && step.Key != "" && s.consume(']')
}

// readKey reads a key and returns it as [formatKey] would format it. It returns "" if there is no key.
func (s *txnScanner) readKey() string {
	quoted := s.peek() == '"'
	from := s.pos
	if quoted {
		if text := s.readQuotedString(); text != nil {
			return formatKey(ednString(text), true)
		}
	} else if _, ok := s.readNumber(); ok || s.readName() != nil {
		return string(s.text[from:s.pos])
	}
	return ""
}

// readElement reads one integer of a list into s.values, and reports whether it succeeded.
func (s *txnScanner) readElement() bool {
	n, ok := s.readNumber()
	s.values = append(s.values, n)
	return ok
}

// skipAtom skips a number, string, keyword or nil, and reports whether there was one.
func (s *txnScanner) skipAtom() bool {
	_, ok := s.readNumber()
	return ok || s.readQuotedString() != nil || s.readName() != nil || s.consumeNil()
}

// readItemsUntil calls item until it reaches the closing bracket end. It reports whether all calls succeeded.
func (s *txnScanner) readItemsUntil(end byte, item func() bool) bool {
	for !s.consume(end) {
		if !item() {
			return false
		}
	}
	return true
}

// peek skips separators and returns the next byte, or 0.
func (s *txnScanner) peek() byte {
	for ; s.pos < len(s.text); s.pos++ {
		if c := s.text[s.pos]; !isSeparator(c) && (c != ':' || !s.json) {
			return c
		}
	}
	return 0
}

func isSeparator(c byte) bool { return c == ' ' || c == ',' || c == '\n' || c == '\r' || c == '\t' }

// consume skips the next byte if it is c, and reports whether it was.
func (s *txnScanner) consume(c byte) bool {
	if s.peek() != c {
		return false
	}
	s.pos++
	return true
}

// endTokenAt advances to the offset end if a token ends there, and reports whether it advanced. The methods below use
// it to consume either a whole token or nothing.
func (s *txnScanner) endTokenAt(end int) bool {
	if end >= len(s.text) || (!isSeparator(s.text[end]) && s.text[end] != ']' && s.text[end] != '}') {
		return false
	}
	s.pos = end
	return true
}

// readNumber reads a non-negative integer of up to 18 digits without a leading zero.
func (s *txnScanner) readNumber() (n int64, ok bool) {
	first := s.peek()
	end := s.pos
	for ; end < len(s.text) && s.text[end]-'0' < 10; end++ {
		n = 10*n + int64(s.text[end]-'0')
	}
	digits := end - s.pos
	return n, (digits == 1 || (digits > 1 && digits <= 18 && first != '0')) && s.endTokenAt(end)
}

// consumeNil skips the next token if it is nil, or null in JSON, and reports whether it was.
func (s *txnScanner) consumeNil() bool {
	word := "nil"
	if s.json {
		word = "null"
	}
	return s.peek() == 'n' && bytes.HasPrefix(s.text[s.pos:], []byte(word)) && s.endTokenAt(s.pos+len(word))
}

// readName reads an EDN keyword or, in JSON, the equivalent string.
func (s *txnScanner) readName() []byte {
	if s.json {
		return s.readQuotedString()
	}
	if s.peek() != ':' {
		return nil
	}
	from := s.pos + 1
	end := from
	for end < len(s.text) && (s.text[end]-'a' < 26 || s.text[end]-'0' < 10 || s.text[end] == '-') {
		end++
	}
	if end == from || !s.endTokenAt(end) {
		return nil
	}
	return s.text[from:end]
}

// readQuotedString reads an ASCII string that has no escapes and does not begin with a colon. It returns nil for
// anything else.
func (s *txnScanner) readQuotedString() []byte {
	if s.peek() != '"' {
		return nil
	}
	from := s.pos + 1
	for end := from; end < len(s.text) && s.text[end] < 0x80 && s.text[end] != '\\' && s.text[from] != ':'; end++ {
		if s.text[end] == '"' {
			s.pos = end + 1
			return s.text[from:end]
		}
	}
	return nil
}
