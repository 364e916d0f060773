package secret

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"html"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
)

// A maskScope determines where a secret is masked. The more likely the value is to occur in unrelated text, the
// narrower its scope.
type maskScope int

const (
	scopeDeclared maskScope = iota // a short or common value; masked only after a secret name or in a URL
	scopeFreeText                  // a word or a number; also masked in commands, logs and messages
	scopeEverywhere
)

var (
	// commonWords are default passwords, and the words by which brownout classifies errors and logs.
	commonWords = strings.Fields(`aborted answer baseline brownout cassandra clickhouse client closed cluster
		connection database deadline default docker elastic example exceeded exited failed follower grafana killed
		kvserver leader localhost mariadb master memory mongodb overload overloaded passwd password postgres
		postgresql primary program rabbitmq recovery refused replica replication replicator requests secret server
		signal standby storage system testing timeout transaction unknown valkey zookeeper 127.0.0.1`)
	wordOrNumberPattern = lazyRegexp(`^([A-Za-z][a-z_.]{0,18}|[a-z]{1,8}-[a-z]{1,8}|[0-9.]{1,19})$`)
	nonAlnumPattern     = lazyRegexp(`[^A-Za-z0-9]+`)
)

func chooseMaskScope(text string) maskScope {
	switch {
	case len(text) < 6 || slices.Contains(commonWords, strings.ToLower(text)):
		return scopeDeclared
	case wordOrNumberPattern().MatchString(text):
		return scopeFreeText
	}
	return scopeEverywhere
}

// A secretValue is one secret in a Set.
type secretValue struct {
	name    string   // an environment variable name for the secret, unique in its Set
	forms   []string // the value itself, then its escaped forms
	scope   maskScope
	envOnly bool // the secret comes from brownout's own environment, and no scenario uses it
}

// encodedForms returns text, followed by the quoted, escaped and encoded forms in which programs may print it.
func encodedForms(text string) []string {
	inner := func(quoted string) string { return quoted[1 : len(quoted)-1] }
	encoded, _ := json.Marshal(text) // a string always encodes
	quoted := inner(strconv.Quote(text))
	query := url.QueryEscape(text)
	markup := html.EscapeString(text)
	percent := strings.ReplaceAll(query, "+", "%20")
	decoded, _ := url.PathUnescape(text) // "" if text is not validly URL-encoded
	unquoted, _ := strconv.Unquote(`"` + text + `"`)
	others := []string{
		inner(string(encoded)), quoted, inner(strconv.Quote(quoted)), strings.ReplaceAll(quoted, "/", `\/`),
		escapeNonASCII(quoted), query, percent, strings.ReplaceAll(percent, "%2F", "/"), url.PathEscape(text),
		url.User(text).String(), decoded, unquoted, markup,
		strings.NewReplacer("&#34;", "&quot;", "&#39;", "&#x27;").Replace(markup),
		strings.ReplaceAll(markup, "&#34;", "&quot;"), strings.NewReplacer("&#34;", `"`, "&#39;", "'").Replace(markup),
		strings.ReplaceAll(text, "'", `'\''`), base64.RawStdEncoding.EncodeToString([]byte(text)),
	}
	others = append(others, base64Cores(text)...)
	// Match each line separately, since a logger prefixes each line of a multi-line key.
	for line := range strings.Lines(text) {
		if line := strings.TrimSpace(line); len(line) >= 16 && len(others) < 200 {
			others = append(others, line)
		}
	}
	others = slices.DeleteFunc(others,
		func(f string) bool { return f == text || chooseMaskScope(f) < chooseMaskScope(text) || f == "" })
	slices.Sort(others)
	return append([]string{text}, slices.Compact(others)...)
}

// base64Cores returns the characters that text contributes to the Base64 of any longer text, such as user:password.
// They depend on its offset modulo 3. Short ones are left out, because other text could contain them.
func base64Cores(text string) (cores []string) {
	const minCoreLength = 10
	for offset := range 3 {
		encoded := base64.StdEncoding.EncodeToString([]byte(strings.Repeat(" ", offset) + text))
		first, end := (offset*8+5)/6, (offset+len(text))*8/6 // A character holds 6 bits.
		if end-first >= minCoreLength {
			cores = append(cores, encoded[first:end])
		}
	}
	return cores
}

// AddLogin adds the form in which HTTP's Basic scheme sends a user and a password.
func (s *Set) AddLogin(user, password string) {
	if password != "" {
		s.Add("BASIC_LOGIN", base64.StdEncoding.EncodeToString([]byte(user+":"+password)))
	}
}

// escapeNonASCII replaces the non-ASCII characters of text with JSON's Unicode escapes.
func escapeNonASCII(text string) string {
	var b strings.Builder
	for _, unit := range utf16.Encode([]rune(text)) {
		if unit < 0x80 {
			b.WriteByte(byte(unit))
		} else {
			b.WriteString(`\u` + strconv.FormatInt(0x10000+int64(unit), 16)[1:])
		}
	}
	return b.String()
}

// A Set holds the secrets of one scenario. The zero value is empty.
type Set struct{ values []secretValue }

// Clone returns a copy of s, which may be nil.
func (s *Set) Clone() *Set { return &Set{slices.Clone(cmp.Or(s, &emptySet).values)} }

// Len returns the number of secrets.
func (s *Set) Len() int { return len(s.values) }

func (s *Set) index(text string) int {
	return slices.IndexFunc(s.values, func(v secretValue) bool { return v.forms[0] == text })
}

// Has reports whether text is one of the secrets.
func (s *Set) Has(text string) bool { return s.index(text) >= 0 }

// Lookup returns the secret whose environment variable name is name.
func (s *Set) Lookup(name string) (text string, found bool) {
	i := slices.IndexFunc(s.values, func(v secretValue) bool { return v.name == name })
	if i < 0 {
		return "", false
	}
	return s.values[i].forms[0], true
}

// Add adds text as a secret, even if name does not indicate a secret.
func (s *Set) Add(name, text string) {
	text = strings.TrimRight(text, "\r\n")
	if text == "" || s.Has(text) {
		return
	}
	name = strings.ToUpper(strings.Trim(nonAlnumPattern().ReplaceAllString(name, "_"), "_"))
	if name == "" || name[0] <= '9' {
		name = "SECRET" + name
	}
	for slices.ContainsFunc(s.values, func(v secretValue) bool { return v.name == name }) {
		name += "_" + strconv.Itoa(len(s.values)+1)
	}
	s.values = append(s.values, secretValue{name: name, forms: encodedForms(text), scope: chooseMaskScope(text)})
}

// AddFromField adds the secrets that a field declares, and any secrets from brownout's environment that the field
// contains.
func (s *Set) AddFromField(f Field) {
	for _, span := range f.declaredSecrets() {
		s.Add(span.Name, f.Text[span.Start:span.End])
	}
	for _, v := range envSecrets().values {
		if v.scope > scopeDeclared && strings.Contains(f.Text, v.forms[0]) {
			s.Add(v.name, v.forms[0])
		}
	}
}

// Public declares that an identifier, such as the name of a scenario or a node, must not be masked. A secret that is a
// substring of name is then masked only where the text presents it as a secret, such as after "password=".
func (s *Set) Public(name string) {
	for i, v := range s.values {
		if strings.Contains(name, v.forms[0]) {
			s.values[i].scope = scopeDeclared
		}
	}
}

// A Span is the place of a secret in a text.
type Span struct {
	Name       string
	Start, End int
}

// Find returns the spans of the secrets in a field. Each span's Name is an environment variable name that identifies
// exactly the matched text. free must be true if the field is free text, such as a command or a message.
func (s *Set) Find(f Field, free bool) (spans []Span) {
	checkDeclared := false
	for _, v := range s.values {
		checkDeclared = checkDeclared || (v.scope != scopeEverywhere && strings.Contains(f.Text, v.forms[0]))
		if v.scope == scopeDeclared || (v.scope == scopeFreeText && !free) {
			continue
		}
		for i, form := range v.forms {
			for _, span := range Occurrences(v.name, f.Text, form) {
				if i > 0 {
					span.Name += "_ENCODED_" + strconv.Itoa(i)
				}
				if v.scope == scopeEverywhere || len(form) > 8 || isWholeWord(f.Text, span) {
					spans = append(spans, span)
				}
			}
		}
	}
	if !checkDeclared {
		return spans
	}
	for _, span := range f.declaredSecrets() {
		if i := s.index(f.Text[span.Start:span.End]); i >= 0 {
			spans = append(spans, Span{s.values[i].name, span.Start, span.End})
		}
	}
	return spans
}

// Occurrences returns a span with the given name for each occurrence of part in text.
func Occurrences(name, text, part string) (spans []Span) {
	for from := 0; part != ""; {
		i := strings.Index(text[from:], part)
		if i < 0 {
			break
		}
		from += i + len(part)
		spans = append(spans, Span{name, from - len(part), from})
	}
	return spans
}

func isWholeWord(text string, s Span) bool {
	return (s.Start == 0 || !isAlnum(text[s.Start-1])) && (s.End == len(text) || !isAlnum(text[s.End]))
}

// minPrefixBytes is the minimum length at which a prefix of a secret is recognized as that secret.
const minPrefixBytes = 12

// findInFreeText is like [Set.Find] for free text, but also finds the beginning of a secret that has been truncated.
func (s *Set) findInFreeText(f Field) []Span {
	spans := s.Find(f, true)
	for _, v := range s.values {
		whole := v.forms[0]
		if v.scope != scopeEverywhere || len(whole) <= minPrefixBytes {
			continue
		}
		for _, span := range Occurrences(v.name, f.Text, whole[:minPrefixBytes]) {
			for span.End < min(len(f.Text), span.Start+len(whole)) && f.Text[span.End] == whole[span.End-span.Start] {
				span.End++
			}
			if span.End == len(f.Text) || !isAlnum(f.Text[span.End]) {
				spans = append(spans, span)
			}
		}
	}
	return spans
}

// Replace replaces each span of text with the result of the function with. Among spans with the same start, the longest
// is used, and among equal spans, the first. No byte of any span remains in the result.
func Replace(text string, spans []Span, with func(Span) string) string {
	if len(spans) == 0 {
		return text
	}
	slices.SortStableFunc(spans, func(a, b Span) int { return cmp.Or(a.Start-b.Start, b.End-a.End) })
	var b strings.Builder
	done := 0
	for _, s := range spans {
		if s.End > done {
			s.Start = max(s.Start, done)
			b.WriteString(text[done:s.Start])
			b.WriteString(with(s))
			done = s.End
		}
	}
	return b.String() + text[done:]
}
