package historyformat

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"brownout/internal/history"
)

// A parsed EDN value is a nil, bool, int64, ednString, keyword, symbol, []any, ednSet or ednMap. A number that is not
// an int64 is kept as a symbol.
type (
	ednString string
	keyword   string
	symbol    string
	ednSet    []any          // the elements of an EDN set, in any order
	ednMap    map[string]any // an EDN map, indexed by the printed form of each key
)

// These limits keep a damaged file from exhausting the reader's memory.
const (
	maxNestingDepth = 64
	maxTokenBytes   = 16 << 20
)

// An ednReader parses a stream of EDN or JSON values.
type ednReader struct {
	br        *bufio.Reader
	line      int
	eventLine int // the line on which the current event began
	depth     int
	isJSON    bool // whether the input is JSON instead of EDN
}

var errClosingBracket = errors.New("closing bracket")

func (r *ednReader) errorf(format string, args ...any) error {
	return &history.LineError{Line: r.line, Err: fmt.Errorf(format, args...)}
}

// truncatedError returns the error for a file that ends in the middle of an event.
func (r *ednReader) truncatedError() error {
	return &history.LineError{Line: r.eventLine, Err: errors.New("the file ends in the middle of this event")}
}

func (r *ednReader) readByte() (byte, error) {
	c, err := r.br.ReadByte()
	if c == '\n' {
		r.line++
	}
	return c, err
}

func (r *ednReader) unreadByte(c byte) {
	if c == '\n' {
		r.line--
	}
	_ = r.br.UnreadByte() // cannot fail, because a byte was just read
}

// nextNonSpaceByte returns the next byte that is not white space, a comma or part of a comment.
func (r *ednReader) nextNonSpaceByte() (byte, error) {
	for {
		c, err := r.readByte()
		switch {
		case err != nil:
			return 0, err
		case c == ';':
			for c != '\n' {
				if c, err = r.readByte(); err != nil {
					return 0, err
				}
			}
		case c == ' ' || c == ',' || c == '\t' || c == '\r' || c == '\n' || c == '\f' || (c == ':' && r.isJSON):
		default:
			return c, nil
		}
	}
}

// readValue reads the next value. It returns io.EOF at the end of the input, and errClosingBracket at the end of the
// enclosing collection.
func (r *ednReader) readValue() (any, error) {
	c, err := r.nextNonSpaceByte()
	for err == nil && c == '#' {
		var v any
		var skipped bool
		if v, skipped, err = r.readDispatch(); err == nil && !skipped {
			return v, nil
		}
		if err == nil {
			c, err = r.nextNonSpaceByte()
		}
	}
	if err != nil {
		return nil, err
	}
	switch c {
	case ')', ']', '}':
		r.unreadByte(c)
		return nil, errClosingBracket
	case '(':
		return r.readSequence(')')
	case '[':
		return r.readSequence(']')
	case '{':
		return r.readMap()
	case '"':
		return r.readString()
	case '\\':
		return r.readChar()
	}
	word, err := r.readToken(c)
	if err != nil {
		return nil, err
	}
	if r.isJSON {
		return r.parseJSONAtom(word)
	}
	return r.parseAtom(word)
}

// readRequiredValue is like readValue, but reports the end of the input as a truncated event.
func (r *ednReader) readRequiredValue() (any, error) {
	v, err := r.readValue()
	if err == io.EOF {
		return nil, r.truncatedError()
	}
	return v, err
}

func (r *ednReader) readSequence(end byte) ([]any, error) {
	r.depth++
	if r.depth > maxNestingDepth {
		return nil, r.errorf("nested deeper than %d", maxNestingDepth)
	}
	defer func() { r.depth-- }()
	start := r.line
	out := []any{}
	for {
		v, err := r.readRequiredValue()
		if err == errClosingBracket {
			return out, r.readClosingBracket(end, start)
		}
		if err != nil {
			return nil, err
		}
		out = append(out, v)
	}
}

// readClosingBracket consumes the bracket end, which must close the collection opened on line start.
func (r *ednReader) readClosingBracket(end byte, start int) error {
	if c, err := r.readByte(); err != nil || c != end {
		return r.errorf("%q closes what line %d opened; want %q", c, start, end)
	}
	return nil
}

func (r *ednReader) readMap() (ednMap, error) {
	start := r.line
	items, err := r.readSequence('}')
	if err != nil {
		return nil, err
	}
	if len(items)%2 != 0 {
		return nil, &history.LineError{Line: start, Err: errors.New("a map has a key without a value")}
	}
	d := make(ednMap, len(items)/2)
	for i := 0; i < len(items); i += 2 {
		k := formatEDN(items[i])
		if _, duplicate := d[k]; duplicate {
			return nil, &history.LineError{Line: start, Err: fmt.Errorf("duplicate key %s", k)}
		}
		d[k] = items[i+1]
	}
	return d, nil
}

func (r *ednReader) readString() (any, error) {
	var b []byte
	for {
		c, err := r.readByte()
		if err != nil {
			return nil, r.truncatedError()
		}
		switch c {
		case '"':
			if !utf8.Valid(b) {
				return nil, r.errorf("text is not UTF-8: save the file as UTF-8")
			}
			return ednString(b), nil
		case '\\':
			if b, err = r.readEscape(b); err != nil {
				return nil, err
			}
		default:
			b = append(b, c)
		}
		if len(b) > maxTokenBytes {
			return nil, r.errorf("a string longer than %d MiB", maxTokenBytes>>20)
		}
	}
}

var stringEscapes = map[byte]byte{'n': '\n', 't': '\t', 'r': '\r', 'b': '\b', 'f': '\f', '"': '"', '\\': '\\'}

func (r *ednReader) readEscape(b []byte) ([]byte, error) {
	c, err := r.readByte()
	if err != nil {
		return nil, r.truncatedError()
	}
	if e, ok := stringEscapes[c]; ok {
		return append(b, e), nil
	}
	if c == '/' && r.isJSON {
		return append(b, c), nil
	}
	if c != 'u' {
		return nil, r.errorf(`\%c is not a valid escape`, c)
	}
	n, err := r.readHexDigits()
	if err != nil {
		return nil, err
	}
	if !utf16.IsSurrogate(n) {
		return utf8.AppendRune(b, n), nil
	}
	// Reject an unpaired surrogate: all of them would decode to U+FFFD, so different strings would compare equal.
	if next, err := r.br.Peek(2); err != nil || string(next) != `\u` {
		return nil, r.errorf(`\u%x is an unpaired surrogate`, n)
	}
	_, _ = r.br.Discard(2) // cannot fail, because the bytes were just peeked
	low, err := r.readHexDigits()
	if err != nil {
		return nil, err
	}
	whole := utf16.DecodeRune(n, low)
	if whole == utf8.RuneError {
		return nil, r.errorf(`\u%x\u%x is not a valid character`, n, low)
	}
	return utf8.AppendRune(b, whole), nil
}

// readHexDigits reads the four hexadecimal digits of a \u escape.
func (r *ednReader) readHexDigits() (rune, error) {
	var hex [4]byte
	if _, err := io.ReadFull(r.br, hex[:]); err != nil {
		return 0, r.truncatedError()
	}
	n, err := strconv.ParseUint(string(hex[:]), 16, 16)
	if err != nil {
		return 0, r.errorf(`\u%s is not a valid escape`, hex)
	}
	return rune(n), nil
}

// readDispatch reads the EDN form that follows a '#': a set, a value to skip, or a tagged value, whose tag is dropped.
func (r *ednReader) readDispatch() (v any, skipped bool, err error) {
	c, err := r.readByte()
	if err != nil {
		return nil, false, r.errorf("the file ends after #")
	}
	switch {
	case c == '{':
		var elems []any
		elems, err = r.readSequence('}')
		v = ednSet(elems)
	case c == '_':
		_, err = r.readTaggedValue()
		return nil, true, err
	case c == '#': // a symbolic value, such as ##NaN or ##Inf
		if c, err = r.readByte(); err != nil {
			return nil, false, r.errorf("the file ends after ##")
		}
		var w string
		w, err = r.readToken(c)
		v = symbol("##" + w)
	case c == '"': // a regular expression in Clojure's syntax
		v, err = r.readRegexp()
	case c == '\'': // a Clojure var, such as #'a/b
		v, err = r.readTaggedValue()
	case unicode.IsLetter(rune(c)) || c == ':': // #:ns{…} is a map whose keys share a namespace
		if _, err = r.readToken(c); err == nil {
			v, err = r.readTaggedValue()
		}
	default:
		err = r.errorf("#%c is not valid EDN", c)
	}
	return v, false, err
}

// readRegexp reads a regular expression literal. Backslashes are kept as they are.
func (r *ednReader) readRegexp() (any, error) {
	b := []byte(`#"`)
	for escaped := false; len(b) <= maxTokenBytes; {
		c, err := r.readByte()
		if err != nil {
			return nil, r.truncatedError()
		}
		b = append(b, c)
		if c == '"' && !escaped {
			return symbol(strings.ToValidUTF8(string(b), "?")), nil
		}
		escaped = c == '\\' && !escaped
	}
	return nil, r.errorf("a string longer than %d MiB", maxTokenBytes>>20)
}

// readTaggedValue reads the value that follows a tag or another # prefix.
func (r *ednReader) readTaggedValue() (any, error) {
	r.depth++
	if r.depth > maxNestingDepth {
		return nil, r.errorf("nested deeper than %d", maxNestingDepth)
	}
	defer func() { r.depth-- }()
	v, err := r.readRequiredValue()
	if err == errClosingBracket {
		err = r.errorf("a # without a value")
	}
	return v, err
}

func (r *ednReader) readChar() (any, error) {
	c, err := r.readByte()
	if err != nil {
		return nil, r.errorf("the file ends after \\")
	}
	w, err := r.readToken(c)
	return symbol(`\` + w), err
}

// readToken reads the token that starts with c, up to the next delimiter.
func (r *ednReader) readToken(c byte) (string, error) {
	b := []byte{c}
	for {
		c, err := r.readByte()
		if err == io.EOF {
			break
		}
		if err != nil {
			return "", err
		}
		if strings.IndexByte(" ,\t\r\n\f;()[]{}\"", c) >= 0 {
			r.unreadByte(c)
			break
		}
		b = append(b, c)
		if len(b) > 1<<16 {
			return "", r.errorf("a token longer than %d KiB", 1<<6)
		}
	}
	if !utf8.Valid(b) {
		return "", r.errorf("text is not UTF-8: save the file as UTF-8")
	}
	return string(b), nil
}

// parseAtom parses the token w as nil, a boolean, a keyword, a number or a symbol.
func (r *ednReader) parseAtom(w string) (any, error) {
	switch w {
	case "nil":
		return nil, nil
	case "true", "false":
		return w == "true", nil
	}
	if w[0] == ':' {
		if len(w) == 1 {
			return nil, r.errorf("a keyword without a name")
		}
		return keyword(w), nil
	}
	whole := strings.TrimSuffix(w, "N")
	if n, err := strconv.ParseInt(whole, 10, 64); err == nil {
		return n, nil
	} else if errors.Is(err, strconv.ErrRange) {
		// a big integer is the same value with or without the suffix N
		return symbol(strings.TrimPrefix(whole, "+")), nil
	}
	if c := w[0]; unicode.IsLetter(rune(c)) || strings.IndexByte("+-.*!_?$%&=<>/0123456789", c) >= 0 ||
		c >= utf8.RuneSelf {
		return symbol(w), nil
	}
	return nil, r.errorf("%q is not a value", abbreviate([]byte(w)))
}

// formatEDN formats a value as canonical EDN, so that equal values give equal strings.
func formatEDN(v any) string {
	switch v := v.(type) {
	case nil:
		return "nil"
	case keyword:
		return string(v)
	case int64:
		return strconv.FormatInt(v, 10)
	case ednString:
		return strconv.Quote(string(v))
	case []any:
		return "[" + strings.Join(formatEachEDN(v), " ") + "]"
	case ednSet:
		words := formatEachEDN(v)
		slices.Sort(words)
		return "#{" + strings.Join(words, " ") + "}"
	case ednMap:
		var words []string
		for _, k := range slices.Sorted(maps.Keys(v)) {
			words = append(words, k+" "+formatEDN(v[k]))
		}
		return "{" + strings.Join(words, ", ") + "}"
	}
	return fmt.Sprint(v)
}

func formatEachEDN(vs []any) []string {
	words := make([]string, len(vs))
	for i := range vs {
		words[i] = formatEDN(vs[i])
	}
	return words
}
