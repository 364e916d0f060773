package history

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Decode parses one line of history.jsonl. It accepts only the fields that [AppendJSON] writes, in any order and with
// any JSON white space. Fields that do not apply to the operation may be present as null or false.
func Decode(line []byte) (Op, error) {
	d := lineDecoder{}
	return d.parse(string(line))
}

// DecodeEvidence parses one of the operations that a run's result lists as evidence of a consistency violation. In
// addition to what [Decode] accepts, it accepts the initial state (a write by client -1) and a rejected
// compare-and-swap without the value that it found.
func DecodeEvidence(line []byte) (Op, error) {
	d := lineDecoder{lenient: true}
	return d.parse(string(line))
}

// These bits identify the fields of a line in a bit set.
const (
	fieldOp = 1 << iota
	fieldClient
	fieldKey
	fieldKind
	fieldValue
	fieldExpect
	fieldResult
	fieldSwapped
	fieldOutcome
	fieldDue
	fieldCall
	fieldReturn
	fieldNode
	fieldPhase
	fieldError
	fieldResent
	fieldData
)

// fieldNames holds the JSON name of each field, in the order of the field bits.
var fieldNames = []string{
	"op", "client", "key", "kind", "value", "expect", "result", "swapped", "outcome",
	"due_ns", "call_ns", "return_ns", "node", "phase", "error", "resent", "data",
}

// fieldPrefixes holds the text that precedes each field's value in the output of [AppendJSON], such as `,"key":`.
var fieldPrefixes = func() (heads []string) {
	for _, name := range fieldNames {
		heads = append(heads, `,"`+name+`":`)
	}
	return heads
}()

// A lineDecoder parses lines of history.jsonl, each of which is a flat JSON object.
type lineDecoder struct {
	in      string
	pos     int
	pool    stringPool
	lenient bool // also accept the operations described for DecodeEvidence
}

func (d *lineDecoder) parse(line string) (op Op, err error) {
	err = d.decodeInto(&op, line)
	return op, err
}

// decodeInto decodes a line into op, which must be the zero value.
func (d *lineDecoder) decodeInto(op *Op, line string) error {
	d.in = line
	d.pos = 0
	seen := 0
	next := 0
	if err := d.expectByte('{'); err != nil {
		return err
	}
	for first := true; ; first = false {
		field := d.matchCanonicalField(next)
		if field < 0 || first {
			d.skipSpace()
			if d.peek() == '}' {
				d.pos++
				break
			}
			var err error
			if field, err = d.readFieldName(first); err != nil {
				return err
			}
		} else {
			d.pos += len(fieldPrefixes[field])
		}
		bit := 1 << field
		if seen&bit != 0 {
			return fmt.Errorf("duplicate field %q", fieldNames[field])
		}
		seen = seen | bit
		next = field + 1
		if err := d.readFieldValue(op, bit); err != nil {
			return fmt.Errorf("%s: %w", fieldNames[field], err)
		}
	}
	d.skipSpace()
	if d.pos != len(d.in) {
		return fmt.Errorf("column %d: %q after the operation", d.pos+1, excerpt(d.in[d.pos:]))
	}
	if d.lenient && op.Client == -1 {
		return nil
	}
	if d.lenient && op.Kind == CAS && op.Outcome == OK && !op.Swapped && seen&fieldResult == 0 {
		op.Blind = true
		seen = seen | fieldResult
	}
	return validateFields(op, seen)
}

// matchCanonicalField is the fast path for lines that [AppendJSON] wrote. It returns the index, at least next, of the
// field whose prefix starts the remaining input, or -1.
func (d *lineDecoder) matchCanonicalField(next int) int {
	rest := d.in[d.pos:]
	for i := next; i < len(fieldPrefixes) && len(rest) > 2; i++ {
		if head := fieldPrefixes[i]; rest[2] == head[2] && strings.HasPrefix(rest, head) {
			return i
		}
	}
	return -1
}

// readFieldName reads a field's name with the comma before it and the colon after it, and returns the field's index.
func (d *lineDecoder) readFieldName(first bool) (int, error) {
	if !first {
		if err := d.expectByte(','); err != nil {
			return 0, err
		}
	}
	name, err := d.readString()
	if err != nil {
		return 0, err
	}
	i := slices.Index(fieldNames, name)
	if i < 0 {
		return 0, fmt.Errorf("unknown field %q", name)
	}
	return i, d.expectByte(':')
}

// readFieldValue reads the value of one field into op.
func (d *lineDecoder) readFieldValue(op *Op, bit int) (err error) {
	var w string
	switch bit {
	case fieldOp:
		op.ID, err = d.readInt()
	case fieldClient:
		var n int64
		n, err = d.readInt()
		op.Client = int(n)
	case fieldKey:
		w, err = d.readString()
		op.Key = d.pool.intern(w)
	case fieldKind:
		w, err = d.readString()
		op.Kind = internConstant(spoolKinds[:], w)
	case fieldValue:
		op.Value, err = d.readNullableString()
	case fieldExpect:
		op.Expect, err = d.readNullableString()
	case fieldResult:
		op.Result, err = d.readNullableString()
	case fieldSwapped:
		op.Swapped, err = d.readBool()
	case fieldOutcome:
		w, err = d.readString()
		op.Outcome = internConstant(spoolOutcomes[:], w)
	case fieldDue:
		op.Due, err = d.readInt()
	case fieldCall:
		op.Call, err = d.readInt()
	case fieldReturn:
		op.Return, err = d.readInt()
	case fieldNode:
		w, err = d.readString()
		op.Node = d.pool.intern(w)
	case fieldPhase:
		w, err = d.readString()
		op.Phase = d.pool.intern(w)
	case fieldError:
		w, err = d.readString()
		op.Error = d.pool.intern(w)
	case fieldResent:
		var resent *Resent
		in := json.NewDecoder(strings.NewReader(d.in[d.pos:]))
		in.DisallowUnknownFields()
		err = in.Decode(&resent)
		op.Resent = resent
		d.pos += int(in.InputOffset())
	case fieldData:
		var data Data // decoding directly into op.Data would move every operation to the heap
		in := json.NewDecoder(strings.NewReader(d.in[d.pos:]))
		err = in.Decode(&data)
		op.Data = data
		d.pos += int(in.InputOffset())
	}
	return err
}

// internConstant returns the element of known that equals w, or else a copy of w.
func internConstant[T ~string](known []T, w string) T {
	if i := slices.Index(known, T(w)); i >= 0 {
		return known[i]
	}
	return T(strings.Clone(w))
}

func (d *lineDecoder) skipSpace() {
	for d.pos < len(d.in) {
		if c := d.in[d.pos]; c > ' ' || (c != ' ' && c != '\t' && c != '\r' && c != '\n') {
			return
		}
		d.pos++
	}
}

// peek returns the next byte, or 0 at the end.
func (d *lineDecoder) peek() byte {
	if d.pos < len(d.in) {
		return d.in[d.pos]
	}
	return 0
}

func (d *lineDecoder) expectByte(c byte) error {
	d.skipSpace()
	if d.peek() != c || d.pos >= len(d.in) {
		return d.unexpectedInputError(fmt.Sprintf("%q", c))
	}
	d.pos++
	return nil
}

func (d *lineDecoder) unexpectedInputError(want string) error {
	if d.pos >= len(d.in) {
		return fmt.Errorf("column %d: want %s, got the end of the line", d.pos+1, want)
	}
	return fmt.Errorf("column %d: want %s, got %q", d.pos+1, want, excerpt(d.in[d.pos:]))
}

func excerpt(b string) string {
	if len(b) > 24 {
		return b[:24]
	}
	return b
}

// readString reads a JSON string. The result may point into the input.
func (d *lineDecoder) readString() (string, error) {
	if rest := d.in[d.pos:]; rest != "" && rest[0] == '"' { // fast path for ASCII without escapes
		n := 1
		for n < len(rest) && rest[n]-' ' < utf8.RuneSelf-' ' && rest[n] != '"' && rest[n] != '\\' {
			n++
		}
		if n < len(rest) && rest[n] == '"' {
			d.pos += n + 1
			return rest[1:n], nil
		}
	}
	if err := d.expectByte('"'); err != nil {
		return "", err
	}
	start := d.pos
	escaped := false
	ascii := true
	for ; d.pos < len(d.in); d.pos++ {
		switch c := d.in[d.pos]; {
		case c == '"':
			raw := d.in[start:d.pos]
			d.pos++
			if !ascii && !utf8.ValidString(raw) {
				return "", fmt.Errorf("column %d: text is not UTF-8: save the file as UTF-8", start+1)
			}
			if !escaped {
				return raw, nil
			}
			var s string
			if err := json.Unmarshal([]byte(d.in[start-1:d.pos]), &s); err != nil {
				return "", fmt.Errorf("column %d: %w", start, err)
			}
			if hasUnpairedSurrogate(raw) {
				return "", fmt.Errorf("column %d: unpaired surrogate in a string", start+1)
			}
			return s, nil
		case c == '\\':
			escaped = true
			d.pos++
		case c < ' ':
			return "", fmt.Errorf("column %d: control character in a string", d.pos+1)
		case c >= utf8.RuneSelf:
			ascii = false
		}
	}
	d.pos = len(d.in)
	return "", d.unexpectedInputError("the end of the string")
}

// hasUnpairedSurrogate reports whether raw has a \u escape of an unpaired surrogate. All such escapes decode to U+FFFD,
// so different strings would compare equal.
func hasUnpairedSurrogate(raw string) bool {
	at := func(i int) rune {
		if i+6 > len(raw) || raw[i] != '\\' || raw[i+1] != 'u' {
			return 0
		}
		n, _ := strconv.ParseUint(raw[i+2:i+6], 16, 16) // cannot fail, because raw was already parsed as JSON
		return rune(n)
	}
	for i := 0; i < len(raw); i++ {
		if raw[i] != '\\' {
			continue
		}
		if r := at(i); utf16.IsSurrogate(r) {
			if utf16.DecodeRune(r, at(i+6)) == utf8.RuneError {
				return true
			}
			i += 6
		}
		i++ // skip the escaped character
	}
	return false
}

// consumeLiteral skips the literal w, such as null or true, and reports whether it was next in the input.
func (d *lineDecoder) consumeLiteral(w string) bool {
	d.skipSpace()
	if strings.HasPrefix(d.in[d.pos:], w) {
		d.pos += len(w)
		return true
	}
	return false
}

func (d *lineDecoder) readNullableString() (*string, error) {
	if d.consumeLiteral("null") {
		return nil, nil
	}
	s, err := d.readString()
	if err != nil {
		return nil, err
	}
	if !d.pool.borrow {
		s = strings.Clone(s)
	}
	return d.pool.pointerTo(s), nil
}

func (d *lineDecoder) readBool() (bool, error) {
	if d.consumeLiteral("true") {
		return true, nil
	}
	if d.consumeLiteral("false") {
		return false, nil
	}
	return false, d.unexpectedInputError("true or false")
}

func (d *lineDecoder) readInt() (int64, error) {
	d.skipSpace()
	start := d.pos
	if d.peek() == '-' {
		d.pos++
	}
	digits := d.pos
	var n uint64
	rest := d.in[digits:]
	i := 0
	for ; i < len(rest) && rest[i]-'0' <= 9; i++ {
		n = n*10 + uint64(rest[i]-'0')
	}
	d.pos += i
	if i > 19 {
		return 0, fmt.Errorf("column %d: number is too large", start+1)
	}
	if d.pos == digits || (d.in[digits] == '0' && d.pos-digits > 1) {
		d.pos = start
		return 0, d.unexpectedInputError("an integer")
	}
	if c := d.peek(); c == '.' || c == 'e' || c == 'E' {
		d.pos = start
		return 0, d.unexpectedInputError("an integer")
	}
	if n > 1<<63-1 {
		return 0, fmt.Errorf("column %d: number is too large", start+1)
	}
	if digits > start {
		return -int64(n), nil
	}
	return int64(n), nil
}
