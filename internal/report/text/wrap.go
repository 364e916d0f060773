package text

import (
	"strings"
	"unicode/utf8"
)

// Wrap breaks a line at spaces so that it fits in width columns, and indents the continuation lines. It leaves a
// word that is too long intact, and does not count colour codes. A width of 0 disables wrapping.
func Wrap(line string, width, indent int) string {
	if width <= indent || visibleWidth(line) <= width {
		return line
	}
	var b strings.Builder
	used := 0
	for line != "" {
		rest := strings.TrimLeft(line, " ")
		gap := line[:len(line)-len(rest)]
		word, _, _ := strings.Cut(rest, " ")
		if strings.HasPrefix(rest[len(word):], " %") { // keep a number and its percent sign together
			sign, _, _ := strings.Cut(rest[len(word)+1:], " ")
			word += " " + sign
		}
		line = rest[len(word):]
		if word != "" && used > indent && used+len(gap)+visibleWidth(word) > width {
			b.WriteByte('\n')
			gap = strings.Repeat(" ", indent)
			used = 0
		}
		b.WriteString(gap + word)
		used += len(gap) + visibleWidth(word)
	}
	return b.String()
}

// visibleWidth returns the number of characters in s, not counting colour codes.
func visibleWidth(s string) (n int) {
	for {
		visible, code, found := strings.Cut(s, "\x1b[")
		n += utf8.RuneCountInString(visible)
		if !found {
			return n
		}
		_, s, _ = strings.Cut(code, "m")
	}
}
