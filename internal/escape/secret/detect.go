package secret

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

// lazyRegexp returns a function that compiles expr on first use.
func lazyRegexp(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}

var (
	// secretNameHints are substrings, at least one of which occurs in every name that indicates a secret. Checking for
	// them first avoids running the regular expressions on most text.
	secretNameHints = strings.Fields("pass pwd secret token key auth credential bearer cookie")
	// attributeSuffixes are the last words of names that describe a secret but do not hold it, such as FILE in
	// PASSWORD_FILE.
	attributeSuffixes = strings.Fields(`algorithm bits buffer bytes cfg conf config count dir disabled dist distribution enable
		enabled encryption endpoint expiry field file format host ini interval js json len length limit local max
		maximum mechanism method min minimum mode name path pattern plugin policy port prefix provider py range rate
		required serializer sh size sock space sql timeout toml ttl type uri url user username warning xml yaml yml`)
	// switchValues are values of on/off and mode settings. They are never secret, whatever the setting's name.
	switchValues = strings.Fields("0 1 true false yes no on off none null nil enabled disabled trust md5 scram-sha-256")

	camelCasePattern    = lazyRegexp(`([a-z])([A-Z])`)
	passwordWordPattern = lazyRegexp(`^(.*(password|passwd|passphrase|secret)s?|(require|db|pg|ssh|store|key|root|admin)?pass|pwd)$`)
	keyWordPattern      = lazyRegexp(`^(.*token|(api|access|secret|private|auth|master|license)?key|(master|basic|o)?auth|` +
		`authorization|credentials?|bearer)$`)
	// indirectValuePattern matches a value that does not hold the secret itself: a variable, a placeholder, a path, or
	// a masked value.
	indirectValuePattern = lazyRegexp(`^(\$+([{(]|[A-Z_0-9]+$|[a-z_]+$)|\{[a-z0-9._-]+\}|\.{0,2}/[a-z0-9._/{}-]*$|\*+$|%[sv]$)|\$\{\w`)
	quantityValuePattern = lazyRegexp(`^[0-9.]{1,9}(%|x|/s|[mun]?s|[mh]|[kKMG]i?B?|B)?$`)
)

// IsSecretName reports whether the name of a variable, flag or setting indicates that its value is secret.
func IsSecretName(name string) bool {
	named, _ := classifyName(name)
	return named
}

// classifyName reports whether name indicates a secret, and whether it names a password. Even a short number is secret
// as the value of a password.
func classifyName(name string) (named, password bool) {
	if isNameMarkedSecret(name) {
		return true, true
	}
	lower := strings.ToLower(name)
	if !slices.ContainsFunc(secretNameHints, func(h string) bool { return strings.Contains(lower, h) }) ||
		name == "PWD" {
		return false, false
	}
	lower = strings.ToLower(camelCasePattern().ReplaceAllString(name, "$1 $2"))
	words := strings.FieldsFunc(lower, func(r rune) bool { return r < 'a' || r > 'z' })
	if words[0] == "no" || slices.Contains(words, "idempotency") ||
		slices.Contains(attributeSuffixes, words[len(words)-1]) ||
		strings.HasSuffix(strings.Join(words, " "), "initial cluster token") { // this etcd token only names a cluster
		return false, false
	}
	password = slices.ContainsFunc(words, passwordWordPattern().MatchString)
	return password || words[len(words)-1] == "cookie" ||
		slices.ContainsFunc(words, keyWordPattern().MatchString), password
}

// IsSecretValue reports whether value is a secret when it is assigned to name.
func IsSecretValue(name, value string) bool {
	named, password := classifyName(name)
	return named && strings.TrimSpace(value) != "" && !slices.Contains(switchValues, strings.ToLower(value)) &&
		!indirectValuePattern().MatchString(value) && (password || !quantityValuePattern().MatchString(value))
}

// argumentPattern matches a quoted or a bare value. Exactly one of its groups captures the value.
const argumentPattern = `(?:\\"([^"\\\n]*)\\"|"((?:[^"\\\n]|\\.)*)"|'([^'\n]*)'|([^\s"']*[^\s"',;)}\]\\]))`

var (
	assignmentPattern = lazyRegexp(`^(\\?["']?[ \t]*(?::-|=>|[=:])[ \t]*|[ \t]+|>)(?:(?i:bearer|basic|token) )?` +
		argumentPattern)
	// passwordIdioms match passwords that appear without a name, such as in a URL or after a short flag. Each
	// expression is tried only on text that contains the idiom's hint string.
	passwordIdioms = []struct {
		hint string
		expr func() *regexp.Regexp
	}{
		{"://", lazyRegexp(`://[^/\s:"']*:([^\s/"]+)@`)},
		{"@tcp(", lazyRegexp(`\w:([^\s"']+)@tcp\(`)},
		{" -a ", lazyRegexp(`(?:redis|valkey|keydb|memtier)[-_]\w+(?: [^\n;|&]*?)? -a +` + argumentPattern)},
		{" -p", lazyRegexp(`(?:mysql|mariadb)(?:-?admin|-?dump|-?slap)?(?: [^\n;|&]*?)? -p` + argumentPattern)},
		{" -u ", lazyRegexp(`curl(?: [^\n;|&]*?)? -u +["']?[^\s:]*:([^\s"';]+)`)},
		{"--user", lazyRegexp(`(?:curl|etcdctl)(?: [^\n;|&]*?)? --user[= ]["']?[^\s:]*:([^\s"';]+)`)},
		{" '", lazyRegexp(`(?i)identified (?:with \w+ )?by '([^'\n]+)'`)},
	}
)

// findDeclaredSecrets returns the places where text declares a secret, as in --password X, TOKEN=X and
// redis://user:X@host.
func findDeclaredSecrets(text string) (spans []Span) {
	add := func(s Span) {
		if IsSecretValue(s.Name, text[s.Start:s.End]) {
			spans = append(spans, s)
		}
	}
	for _, idiom := range passwordIdioms {
		if strings.Contains(text, idiom.hint) {
			for _, m := range idiom.expr().FindAllStringSubmatchIndex(text, -1) {
				add(spanOfLastGroup("password", m, 0))
			}
		}
	}
	for start := 0; start < len(text); start++ {
		end := start
		for end < len(text) && (isAlnum(text[end]) || strings.IndexByte("_.-", text[end]) >= 0) {
			end++
		}
		if end > start && IsSecretName(text[start:end]) {
			s := findValueAfterName(text, start, end)
			add(s)
			end = max(end, s.End-1)
		}
		start = end
	}
	return spans
}

// findValueAfterName returns the span of the value that follows the name text[start:end]. It returns an empty span if
// the name is only a word in prose or in a script, and is not being assigned a value.
func findValueAfterName(text string, start, end int) Span {
	m := assignmentPattern().FindStringSubmatchIndex(text[end:])
	if m == nil {
		return Span{}
	}
	before := text[:start]
	name := text[start:end]
	separator := text[end : end+m[3]]
	s := spanOfLastGroup(name, m, end)
	value := text[s.Start:s.End]
	quoted := m[len(m)-1] < 0
	upTo := func(stop string) Span {
		value, _, _ := strings.Cut(value, stop)
		return Span{name, s.Start, s.Start + len(value)}
	}
	declared := true
	switch {
	case strings.HasSuffix(before, "${"):
		declared = separator == ":-"
		s = upTo("}")
	case strings.HasSuffix(before, "$"), strings.HasSuffix(before, "/"), strings.HasSuffix(before, "@"), name == "key":
		declared = false
	case separator == ">":
		declared = strings.HasSuffix(before, "<")
		s = upTo("<")
	case strings.HasSuffix(before, "?"), strings.HasSuffix(before, "&"):
		s = upTo("&")
	case quoted, separator == "=":
	case strings.TrimSpace(separator) == "":
		indented := strings.TrimRight(before, " \t")
		wholeLine := (indented == "" || strings.HasSuffix(indented, "\n")) &&
			(s.End == len(text) || text[s.End] == '\n')
		directive := slices.Contains([]string{"requirepass", "masterauth", "AUTH", "Bearer"}, name)
		declared = !strings.ContainsAny(value[:1], "-&|<>=") && (name[0] == '-' || wholeLine || directive)
	default: // After ":" or "=>", the value is no secret if it is a JSON number, an expression, or the port of a host.
		declared = !strings.Contains(separator, `"`) && !strings.ContainsAny(value, "([{|") && value != "=" &&
			(separator != ":" || !quantityValuePattern().MatchString(value))
	}
	if !declared {
		return Span{}
	}
	return s
}

// spanOfLastGroup returns the span of the last capture group that took part in a match, shifted by offset.
func spanOfLastGroup(name string, match []int, offset int) Span {
	for match[len(match)-1] < 0 {
		match = match[:len(match)-2]
	}
	return Span{name, offset + match[len(match)-2], offset + match[len(match)-1]}
}

func isAlnum(c byte) bool { return (c >= '0' && c <= '9') || (c|0x20 >= 'a' && c|0x20 <= 'z') }

// A Field is a string value in a structured document, with the context that shows whether it is secret.
type Field struct {
	Name   string   // the value's key in a mapping
	Before []string // the earlier items of the list that contains the value; the list may be a command line
	Text   string
	Secret bool // whether all of Text is secret, regardless of its name and content
}

// declaredSecrets returns the spans of the secrets that the field declares.
func (f Field) declaredSecrets() []Span {
	name := f.Name
	context := ""
	if n := len(f.Before); n > 0 {
		last := f.Before[n-1]
		if strings.HasPrefix(last, "-") && !strings.ContainsAny(last, "= ") && !strings.HasPrefix(f.Text, "-") {
			name = last
		}
		program := f.Before[0]
		context = program[max(0, len(program)-32):] + " " + last[max(0, len(last)-32):] + " "
	}
	var spans []Span
	if (f.Secret && f.Text != "") || IsSecretValue(name, f.Text) {
		spans = append(spans, Span{name, 0, len(strings.TrimRight(f.Text, "\r\n"))})
	}
	for _, s := range findDeclaredSecrets(context + f.Text) {
		if s.Start >= len(context) {
			spans = append(spans, Span{s.Name, s.Start - len(context), s.End - len(context)})
		}
	}
	return spans
}
