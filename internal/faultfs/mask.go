package faultfs

import (
	"regexp"
	"strings"
	"sync"
)

func lazyRegexp(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}

var (
	// numberPattern matches hexadecimal words with a digit, other runs of digits, and the special characters of a glob.
	numberPattern = lazyRegexp(`\b[[:xdigit:]]*\d[[:xdigit:]]*\b|\d+|[*?[\\]`)
	// longWordPattern matches words that are long enough to be random: mkstemp appends six characters.
	longWordPattern = lazyRegexp(`[[:alnum:]]{6,}`)
	// singleCasePattern matches an all-lowercase or all-uppercase word with an optional number at either end, such as
	// ibdata1 or MANIFEST.
	singleCasePattern = lazyRegexp(`^\d*([a-z]*|[A-Z]*)\d*$`)
	// readablePartPattern matches the human-readable parts of a name such as WiredTigerLog.
	readablePartPattern = lazyRegexp(`[A-Za-z][a-z]{4,}`)
)

// maskPath returns a glob for a path, with * in place of its numbers and randomly generated words.
func maskPath(file string) string {
	if !strings.ContainsAny(file, `0123456789*?[\`) && file == strings.ToLower(file) {
		return file
	}
	file = longWordPattern().ReplaceAllStringFunc(file, func(word string) string {
		if looksRandom(word) {
			return "*"
		}
		return word
	})
	return numberPattern().ReplaceAllLiteralString(file, "*")
}

// looksRandom reports whether a word looks randomly generated. A false positive does little harm: the [Watcher] only
// counts the calls on different files together.
func looksRandom(word string) bool {
	letters := 0
	for _, part := range readablePartPattern().FindAllString(word, -1) {
		if strings.ContainsAny(part, "aeiouAEIOU") {
			letters += len(part)
		}
	}
	return !singleCasePattern().MatchString(word) && 3*letters < 2*len(strings.TrimRight(word, "0123456789"))
}
