// Package secret finds the passwords and tokens of a scenario, and masks them in what brownout writes.
//
// Loading a scenario registers its secrets for the whole process, and helper processes inherit them. Plans in memory
// keep the real values. Text is masked before it is written, so even a run that is killed leaves no secret in its
// files.
package secret

import (
	"encoding/hex"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unicode/utf8"
)

// Placeholder is the text that replaces a secret.
const Placeholder = "***"

var (
	registerMu  sync.Mutex
	registry    atomic.Pointer[Set] // the registered secrets; a stored Set is never modified
	markedNames sync.Map            // names of variables, flags and settings that scenarios declare secret
	emptySet    Set
)

func registeredSet() *Set {
	if s := registry.Load(); s != nil {
		return s
	}
	return &emptySet
}

// envSecrets returns the secrets in brownout's own environment variables, which load tools and checks inherit.
var envSecrets = sync.OnceValue(func() *Set {
	s := new(Set)
	for _, variable := range os.Environ() {
		name, text, _ := strings.Cut(variable, "=")
		for _, span := range (Field{Name: name, Text: text}).declaredSecrets() {
			s.Add(span.Name, text[span.Start:span.End])
		}
	}
	for i := range s.values {
		s.values[i].envOnly = true
	}
	return s
})

// Register makes this process mask the secrets of s, and those of its environment.
func (s *Set) Register() {
	registerMu.Lock()
	defer registerMu.Unlock()
	all := &Set{slices.Clone(registeredSet().values)}
	for _, v := range slices.Concat(s.values, envSecrets().values) {
		if i := all.index(v.forms[0]); i < 0 {
			all.values = append(all.values, v)
		} else if !v.envOnly {
			all.values[i].envOnly = false
			all.values[i].scope = min(all.values[i].scope, v.scope)
		}
	}
	registry.Store(all)
}

// MarkNameSecret declares that the values of the variable, flag or setting with the given name are secret.
func MarkNameSecret(name string) { markedNames.Store(strings.TrimLeft(name, "-"), true) }

func isNameMarkedSecret(name string) bool {
	_, whole := markedNames.Load(strings.TrimLeft(name, "-"))
	_, last := markedNames.Load(name[strings.LastIndexByte(name, '.')+1:]) // the last part of a dotted path, as in --set
	return whole || last
}

func maskSpan(Span) string { return Placeholder }

// Mask masks free text: a command, a program's output or an error message.
func Mask(text string) string {
	return Replace(text, registeredSet().findInFreeText(Field{Text: text}), maskSpan)
}

// MaskAndTruncate masks free text and returns its first n characters. Masking must come first: truncated text may end
// in a part of a secret, which later masking would not recognize.
func MaskAndTruncate(text string, n int) string { return fmt.Sprintf("%.*s", n, Mask(text)) }

// MaskOutput masks text that may be structured, such as JSON. A secret that could also be one of brownout's own words
// or numbers is masked only where the text presents it as a secret, such as after "password=".
func MaskOutput(text string) string {
	return Replace(text, registeredSet().Find(Field{Text: text}, false), maskSpan)
}

// MaskSource masks a line of a scenario file. It works even if the file failed to load and so registered no secrets. It
// preserves the line's column positions.
func MaskSource(line string) string {
	f := Field{Text: line}
	spans := slices.Concat(findDeclaredSecrets(line), f.requestSecrets(), registeredSet().findInFreeText(f))
	return Replace(line, spans, func(s Span) string {
		return strings.Repeat("*", utf8.RuneCountInString(line[s.Start:s.End]))
	})
}

// MatchMaskedToo extends a regular expression that contains a secret, so that it also matches a log in which the secret
// is masked.
func MatchMaskedToo(expr string) string {
	spans := registeredSet().Find(Field{Text: expr}, true)
	for _, v := range registeredSet().values {
		spans = append(spans, Occurrences(v.name, expr, regexp.QuoteMeta(v.forms[0]))...)
	}
	masked := Replace(expr, spans, func(s Span) string {
		return "(?:" + expr[s.Start:s.End] + "|" + regexp.QuoteMeta(Placeholder) + ")"
	})
	if _, err := regexp.Compile(masked); err != nil || masked == expr {
		return expr
	}
	return "(?:" + expr + ")|" + masked
}

// Environment variables that pass secrets, and the names given to [MarkNameSecret], to a helper process.
const (
	envValuePrefix   = "BROWNOUT_MASK_"
	envNamePrefix    = "BROWNOUT_MARK_"
	maxEnvValueBytes = 32 << 10 // maximum size of one value; the kernel limits the size of a variable
)

// Environ returns the variables from which a helper process inherits the scenarios' secrets.
func Environ() (env []string) {
	for _, v := range registeredSet().values {
		if text := v.forms[0]; !v.envOnly {
			env = append(env, fmt.Sprintf("%s%d=%02x%x", envValuePrefix, len(env), v.scope,
				text[:min(len(text), maxEnvValueBytes)]))
		}
	}
	for name := range markedNames.Range {
		env = append(env, fmt.Sprintf("%s%d=%x", envNamePrefix, len(env), name))
	}
	return env
}

// InheritFromEnviron registers the secrets that the parent process passed in the variables from [Environ]. It then
// unsets those variables, so that child processes do not see them.
func InheritFromEnviron() {
	var s Set
	for _, variable := range os.Environ() {
		name, encoded, _ := strings.Cut(variable, "=")
		b, _ := hex.DecodeString(encoded) // ignore the error: only variables written by Environ are used
		switch {
		case strings.HasPrefix(name, envValuePrefix) && len(b) > 1:
			s.values = append(s.values, secretValue{forms: encodedForms(string(b[1:])), scope: maskScope(b[0])})
		case strings.HasPrefix(name, envNamePrefix):
			MarkNameSecret(string(b))
		default:
			continue
		}
		_ = os.Unsetenv(name) // cannot fail, since the name is valid
	}
	if s.Len() > 0 {
		s.Register()
	}
}
