package faultfs

import (
	"regexp"
	"strings"
	"sync"
)

func pattern(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}

var (
	// numberPattern matches hexadecimal words with a digit, other runs of digits, and the special characters of a glob.
	numbers = pattern(`\b[[:xdigit:]]*\d[[:xdigit:]]*\b|\d+|[*?[\\]`)
	// longWordPattern matches words that are long enough to be random: mkstemp appends six characters.
	words = pattern(`[[:alnum:]]{6,}`)
	// singleCasePattern matches an all-lowercase or all-uppercase word with an optional number at either end, such as
	// ibdata1 or MANIFEST.
	plain = pattern(`^\d*([a-z]*|[A-Z]*)\d*$`)
	// readablePartPattern matches the human-readable parts of a name such as WiredTigerLog.
	spelled = pattern(`[A-Za-z][a-z]{4,}`)
)

// maskPath returns a glob that matches a path and the paths that differ from it only in their numbers and random words.
func masked(file string) string {
	if !strings.ContainsAny(file, `0123456789*?[\`) && file == strings.ToLower(file) {
		return file
	}
	file = words().ReplaceAllStringFunc(file, func(word string) string {
		if random(word) {
			return "*"
		}
		return word
	})
	return numbers().ReplaceAllLiteralString(file, "*")
}

// looksRandom reports whether a word looks randomly generated. A false positive does little harm: it only merges kinds
// of call.
func random(word string) bool {
	letters := 0
	for _, part := range spelled().FindAllString(word, -1) {
		if strings.ContainsAny(part, "aeiouAEIOU") {
			letters += len(part)
		}
	}
	return !plain().MatchString(word) && 3*letters < 2*len(strings.TrimRight(word, "0123456789"))
}
