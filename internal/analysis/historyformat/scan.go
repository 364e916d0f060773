package historyformat

import (
	"bytes"
	"slices"

	"brownout/checker/txn"
)

// An eventScanner is a fast path for the usual events of a history, in EDN or JSON. It leaves everything else, and
// every error, to the [ednReader].
type eventScanner struct {
	json       bool
	readsSteps bool // whether the values are transactions, for [eventFields.steps]

	text  []byte
	pos   int
	event *eventFields
	steps []txn.Step
	// values holds the list that the current step read.
	values []int64
	// fieldNames holds the names of the current event's fields so far, to detect duplicates.
	fieldNames [][]byte
}

// scanEvent consumes the reader's next event and returns it, or consumes nothing and returns nil.
func (s *eventScanner) scanEvent(r *ednReader) *eventFields {
	if s == nil {
		return nil
	}
	if r.br.Buffered() < r.br.Size()/8 {
		_, _ = peekHead(r.br) // fill the buffer; a read error recurs when the reader gets to it
	}
	s.text, _ = r.br.Peek(r.br.Buffered()) // cannot fail, because it peeks only at buffered bytes
	s.pos = 0
	s.json = r.isJSON
	s.event = &eventFields{}
	s.steps = s.steps[:0]
	s.fieldNames = s.fieldNames[:0]

	if tag := []byte("#jepsen.history.Op"); bytes.HasPrefix(s.text, tag) {
		s.pos = len(tag)
	}
	if s.pos == len(s.text) || s.text[s.pos] != '{' {
		return nil
	}
	s.pos++
	if !s.readItemsUntil('}', s.readField) {
		return nil
	}

	r.line += bytes.Count(s.text[:s.pos], []byte("\n"))
	_, _ = r.br.Discard(s.pos) // cannot fail, because the bytes were just peeked
	return s.event
}

// readField reads one field of an event, with its value, into s.event. It reports whether the field is one that the
// scanner supports.
func (s *eventScanner) readField() (ok bool) {
	name := s.readName()
	if name == nil || slices.ContainsFunc(s.fieldNames, func(seen []byte) bool { return bytes.Equal(seen, name) }) {
		return false
	}
	s.fieldNames = append(s.fieldNames, name)

	var v any
	switch field := string(name); {
	case field == "type" || field == "f":
		v, ok = s.readKeyword()
	case field == "process":
		v, ok = s.readNumber()
	case field == "value" && s.readsSteps:
		ok = s.consume('[') && s.readItemsUntil(']', s.readStep) && len(s.steps) > 0
		s.event.steps = slices.Clone(s.steps)
	default:
		v, ok = s.readValue(1)
	}
	s.event.set(string(name), v)
	return ok
}

// commonKeywords saves the allocation of the keywords that most events have.
var commonKeywords = map[string]any{
	"invoke": keyword(":invoke"),
	"ok":     keyword(":ok"),
	"fail":   keyword(":fail"),
	"read":   keyword(":read"),
	"write":  keyword(":write"),
	"cas":    keyword(":cas"),
	"txn":    keyword(":txn"),
}

// readKeyword reads an EDN keyword or, in JSON, the equivalent string.
func (s *eventScanner) readKeyword() (any, bool) {
	name := s.readName()
	if v := commonKeywords[string(name)]; v != nil {
		return v, true
	}
	return keyword(":" + string(name)), name != nil
}

// readValue reads a number, string, keyword or nil, or a vector of such values. depth counts the open brackets.
func (s *eventScanner) readValue(depth int) (v any, ok bool) {
	switch s.peek() {
	case 'n':
		return nil, s.consumeNil()
	case ':':
		return s.readKeyword()
	case '"':
		text := s.readQuotedString()
		return ednString(text), text != nil
	case '[':
		s.pos++
		items := make([]any, 0, 2)
		for ok = depth < maxNestingDepth; ok && !s.consume(']'); {
			v, ok = s.readValue(depth + 1)
			items = append(items, v)
		}
		return items, ok
	}
	return s.readNumber()
}

// readStep reads one step of a transaction, such as [:append 5 1], and reports whether it succeeded.
func (s *eventScanner) readStep() (ok bool) {
	if !s.consume('[') {
		return false
	}
	f := s.readName()
	step := txn.Step{Key: s.readKey(), Append: string(f) == "append"}
	if step.Append {
		step.Value, ok = s.readNumber()
	} else if string(f) == "r" {
		s.values = s.values[:0]
		ok = s.consumeNil() || (s.consume('[') && s.readItemsUntil(']', s.readElement))
		step.List = slices.Clone(s.values)
	}
	s.steps = append(s.steps, step)
	return ok && step.Key != "" && s.consume(']')
}

// readKey reads a key and returns it as [formatKey] would format it. It returns "" if there is no key.
func (s *eventScanner) readKey() string {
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
func (s *eventScanner) readElement() bool {
	n, ok := s.readNumber()
	s.values = append(s.values, n)
	return ok
}

// readItemsUntil calls item until it reaches the closing bracket end. It reports whether all calls succeeded.
func (s *eventScanner) readItemsUntil(end byte, item func() bool) bool {
	for !s.consume(end) {
		if !item() {
			return false
		}
	}
	return true
}

// peek skips separators and returns the next byte, or 0.
func (s *eventScanner) peek() byte {
	for ; s.pos < len(s.text); s.pos++ {
		if c := s.text[s.pos]; !isSeparator(c) && (c != ':' || !s.json) {
			return c
		}
	}
	return 0
}

func isSeparator(c byte) bool { return c == ' ' || c == ',' || c == '\n' || c == '\r' || c == '\t' }

// consume skips the next byte if it is c, and reports whether it was.
func (s *eventScanner) consume(c byte) bool {
	if s.peek() != c {
		return false
	}
	s.pos++
	return true
}

// endTokenAt advances to the offset end if a token ends there, and reports whether it advanced. The methods below use
// it to consume either a whole token or nothing.
func (s *eventScanner) endTokenAt(end int) bool {
	if end >= len(s.text) || (!isSeparator(s.text[end]) && s.text[end] != ']' && s.text[end] != '}') {
		return false
	}
	s.pos = end
	return true
}

// readNumber reads a non-negative integer of up to 18 digits without a leading zero.
func (s *eventScanner) readNumber() (n int64, ok bool) {
	first := s.peek()
	end := s.pos
	for ; end < len(s.text) && s.text[end]-'0' < 10; end++ {
		n = 10*n + int64(s.text[end]-'0')
	}
	digits := end - s.pos
	return n, (digits == 1 || (digits > 1 && digits <= 18 && first != '0')) && s.endTokenAt(end)
}

// consumeNil skips the next token if it is nil, or null in JSON, and reports whether it was.
func (s *eventScanner) consumeNil() bool {
	word := "nil"
	if s.json {
		word = "null"
	}
	return s.peek() == 'n' && bytes.HasPrefix(s.text[s.pos:], []byte(word)) && s.endTokenAt(s.pos+len(word))
}

// readName reads an EDN keyword or, in JSON, the equivalent string.
func (s *eventScanner) readName() []byte {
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
func (s *eventScanner) readQuotedString() []byte {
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
