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
	// numbers matches hexadecimal words with a digit, other runs of digits, and the special characters of a glob.
	numbers = pattern(`\b[[:xdigit:]]*\d[[:xdigit:]]*\b|\d+|[*?[\\]`)
	// words are long enough to be random: mkstemp appends six characters.
	words = pattern(`[[:alnum:]]{6,}`)
	// plain matches a word in one case with a number at either end, such as ibdata1 or MANIFEST.
	plain = pattern(`^\d*([a-z]*|[A-Z]*)\d*$`)
	// spelled matches the parts of a name such as WiredTigerLog that a person wrote.
	spelled = pattern(`[A-Za-z][a-z]{4,}`)
)

// masked returns a glob for a path and for those that differ from it only in their numbers and random words.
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

// random reports whether a word looks generated. A name that it mistakes for one only merges kinds of call.
func random(word string) bool {
	letters := 0
	for _, part := range spelled().FindAllString(word, -1) {
		if strings.ContainsAny(part, "aeiouAEIOU") {
			letters += len(part)
		}
	}
	return !plain().MatchString(word) && 3*letters < 2*len(strings.TrimRight(word, "0123456789"))
}
