package statements

import "strings"

// A tokenKind classifies a token of PostgreSQL's SQL by whether its text may be kept.
type tokenKind int

const (
	syntaxToken  tokenKind = iota // a keyword, a name, or one character of an operator
	spaceToken                    // white space or a comment
	literalToken                  // a string, a number or a parameter
)

// nextToken returns the kind and the length of the first token of sql, which must not be empty. A token without an end
// extends to the end of sql.
func nextToken(sql string) (kind tokenKind, length int) {
	switch first := sql[0]; {
	case first <= ' ':
		return spaceToken, 1
	case strings.HasPrefix(sql, "--"):
		return spaceToken, prefixLength(sql, func(b byte) bool { return b != '\n' && b != '\r' })
	case strings.HasPrefix(sql, "/*"):
		return spaceToken, blockCommentLength(sql)
	case first == '"':
		return quotedName(sql)
	case first == '$':
		return literalToken, dollarTokenLength(sql)
	case isDigit(first), first == '.' && len(sql) > 1 && isDigit(sql[1]):
		return literalToken, numberLength(sql)
	}
	for _, opening := range []string{"'", "e'", "b'", "x'", "n'", "u&'"} {
		if len(sql) >= len(opening) && strings.EqualFold(sql[:len(opening)], opening) {
			return literalToken, len(opening) + stringLength(sql[len(opening):], opening == "e'")
		}
	}
	return syntaxToken, max(prefixLength(sql, func(b byte) bool { return isNameByte(b) || b == '$' }), 1)
}

// stringLength returns the length of a string from after its opening quote. hasEscapes is true for E'...'. In any other
// string, a backslash may or may not escape a quote: that depends on the session's standard_conforming_strings, and on
// whether the string continues an E'...' of the previous line. Such a string is taken to have no end.
func stringLength(rest string, hasEscapes bool) int {
	for i := 0; i < len(rest); i++ {
		switch {
		case strings.HasPrefix(rest[i:], `\'`) && !hasEscapes:
			return len(rest)
		case rest[i] == '\\', strings.HasPrefix(rest[i:], "''"):
			i++
		case rest[i] == '\'':
			return i + 1
		}
	}
	return len(rest)
}

// quotedName returns the token that begins with a double quote. Without a closing quote, it is not known to be a name.
func quotedName(sql string) (kind tokenKind, length int) {
	name, _, isClosed := strings.Cut(sql[1:], `"`)
	if !isClosed {
		return literalToken, len(sql)
	}
	return syntaxToken, len(name) + 2
}

// dollarTokenLength returns the length of a parameter such as $1, or of a string such as $tag$text$tag$.
func dollarTokenLength(sql string) int {
	if digits := prefixLength(sql[1:], isDigit); digits > 0 {
		return 1 + digits
	}
	tagEnd := 1 + prefixLength(sql[1:], isNameByte)
	if !strings.HasPrefix(sql[tagEnd:], "$") {
		return len(sql)
	}
	delimiter := sql[:tagEnd+1]
	_, after, _ := strings.Cut(sql[len(delimiter):], delimiter)
	return len(sql) - len(after)
}

// numberLength returns the length of a number such as 12, .5, 1.5e-3, 0xFF or 1_000.
func numberLength(sql string) int {
	for i := 1; i < len(sql); i++ {
		isExponentSign := (sql[i] == '+' || sql[i] == '-') && (sql[i-1] == 'e' || sql[i-1] == 'E') &&
			i+1 < len(sql) && isDigit(sql[i+1])
		if !isNameByte(sql[i]) && sql[i] != '.' && !isExponentSign {
			return i
		}
	}
	return len(sql)
}

// blockCommentLength returns the length of a /* comment */, in which comments can be nested.
func blockCommentLength(sql string) int {
	depth := 0
	for i := 0; i+1 < len(sql); i++ {
		switch sql[i : i+2] {
		case "/*":
			depth++
			i++
		case "*/":
			depth--
			i++
		}
		if depth == 0 {
			return i + 1
		}
	}
	return len(sql)
}

// prefixLength returns the number of bytes at the start of s for which matches returns true.
func prefixLength(s string, matches func(byte) bool) int {
	for i := range len(s) {
		if !matches(s[i]) {
			return i
		}
	}
	return len(s)
}

func isDigit(b byte) bool { return b >= '0' && b <= '9' }

func isNameByte(b byte) bool {
	return isDigit(b) || (b >= 'a' && b <= 'z') || (b >= 'A' && b <= 'Z') || b == '_' || b >= 0x80
}
