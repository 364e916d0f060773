// Package statements samples the SQL statements that PostgreSQL's backends are running, by reading their memory. It
// never stops a backend or writes to one. No text leaves the package before [Redact] has removed its literals.
package statements

import (
	"regexp"
	"slices"
	"strings"
)

// placeholder replaces each literal and each parameter.
const placeholder = "?"

// Redact returns PostgreSQL statements without their literals and comments, and with lists of literals collapsed. It
// keeps keywords, operators and names. sql may be cut off anywhere. If the end of a literal is uncertain, Redact drops
// the rest of the text.
func Redact(sql string) string {
	var r redactor
	for sql != "" {
		kind, length := nextToken(sql)
		r.add(kind, sql[:length])
		sql = sql[length:]
	}
	text := strings.TrimRight(strings.ToValidUTF8(string(r.text), "\uFFFD"), "; ")
	text = literalList.ReplaceAllString(text, "${1}...")
	return literalRows.ReplaceAllString(text, "${1}, ...")
}

// Patterns of the lists whose length varies between executions of the same statement.
const (
	listItem = `(?:\?(?:::\w+)?|NULL\b|DEFAULT\b)`
	list     = ` ?` + listItem + `(?: ?, ?` + listItem + `)*`
	row      = `\(` + list + ` ?\)`
)

var (
	literalList = regexp.MustCompile(`(?i)\b(IN ?\(|ARRAY ?\[)` + list)
	literalRows = regexp.MustCompile(`(?i)(` + row + `)(?: ?, ?` + row + `)+`)
)

// A redactor builds the redacted text from tokens.
type redactor struct {
	text         []byte
	pendingSpace bool // whether white space or a comment precedes the next token

	// The following fields describe the current statement.
	command    string // the first word, in lower case
	inSetting  bool   // whether the statement has begun to change a configuration parameter
	hidingRest bool   // whether the rest of the statement is a value, which may be written without quotes
}

func (r *redactor) add(kind tokenKind, token string) {
	switch {
	case kind == spaceToken:
		r.pendingSpace = true
	case token == ";":
		*r = redactor{text: append(r.text, ';')}
	case r.hidingRest:
	case kind == literalToken:
		r.dropSign()
		r.write(placeholder)
	default:
		r.addSyntax(token)
	}
}

// addSyntax adds a keyword, a name or an operator.
func (r *redactor) addSyntax(token string) {
	word := strings.ToLower(token)
	if word == "true" || word == "false" {
		token = placeholder
	}
	r.write(token)
	if r.command == "" {
		r.command = word
	}
	isDefinition := r.command == "create" || r.command == "alter"
	r.inSetting = r.inSetting || (word == "set" && (isDefinition || r.command == "set"))
	if (isDefinition && word == "password") || (r.inSetting && (word == "=" || word == "to")) {
		r.text = append(r.text, " "+placeholder...)
		r.hidingRest = true
	}
}

// dropSign removes a minus at the end of the text, if it is the sign of the literal that follows.
func (r *redactor) dropSign() {
	before, isNegative := strings.CutSuffix(string(r.text[max(len(r.text)-3, 0):]), "-")
	before = strings.TrimSpace(before)
	if isNegative && before != "" && strings.Contains("([,=<>+-*/", before[len(before)-1:]) {
		r.text = r.text[:len(r.text)-1]
		r.pendingSpace = false
	}
}

func (r *redactor) write(token string) {
	if r.pendingSpace && len(r.text) > 0 {
		r.text = append(r.text, ' ')
	}
	r.pendingSpace = false
	r.text = append(r.text, token...)
}

// commands are the words with which a statement can begin.
var commands = strings.Fields(`abort alter analyse analyze begin call checkpoint close cluster comment commit copy
	create deallocate declare delete discard do drop end execute explain fetch grant import insert listen load lock
	merge move notify prepare reassign refresh reindex release reset revoke rollback savepoint security select set show
	start table truncate unlisten update vacuum values with`)

// beginsWithCommand reports whether redacted text begins as an SQL statement does.
func beginsWithCommand(text string) bool {
	text = strings.TrimLeft(text, "(; ")
	return slices.Contains(commands, strings.ToLower(text[:prefixLength(text, isNameByte)]))
}

// maxTextLength is the greatest number of characters that are kept of a statement.
const maxTextLength = 200

// shorten removes the middle of a long statement, which is usually a list of columns.
func shorten(text string) string {
	const gap = " ... "
	const half = (maxTextLength - len(gap)) / 2
	characters := []rune(text)
	if len(characters) <= maxTextLength {
		return text
	}
	return string(characters[:half]) + gap + string(characters[len(characters)-half:])
}
