// Package escape prevents text that comes from a user or a store from being interpreted as a command or as markup. It
// has one function for each output format.
//
// Control characters are not dropped. Each becomes its JSON escape, as in \u001b, so the reader still sees what the
// store wrote.
package escape

import (
	"fmt"
	"html"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"brownout/internal/escape/secret"
)

// NonGraphic escapes invalid UTF-8 and every character that is not graphic, except line feeds and tabs.
// That includes the characters that reverse the direction of writing. Use it for text that goes
// to an encoder that escapes markup itself, such as encoding/xml and html/template.
// It also masks secrets, and so does every function that builds on it.
func NonGraphic(s string) string {
	s = secret.MaskOutput(s)
	var b []byte
	done := 0
	for i := 0; i < len(s); {
		r, size := utf8.DecodeRuneInString(s[i:])
		switch {
		case r == utf8.RuneError && size == 1:
			b = fmt.Appendf(append(b, s[done:i]...), `\x%02x`, s[i])
			done = i + size
		case r != '\n' && r != '\t' && !unicode.IsGraphic(r):
			b = appendEscapedRune(append(b, s[done:i]...), r)
			done = i + size
		}
		i += size
	}
	if done == 0 {
		return s
	}
	return string(append(b, s[done:]...))
}

// appendEscapedRune appends the JSON escape of r.
func appendEscapedRune(b []byte, r rune) []byte {
	switch r {
	case '\n':
		return append(b, `\n`...)
	case '\r':
		return append(b, `\r`...)
	case '\t':
		return append(b, `\t`...)
	}
	for _, unit := range utf16.AppendRune(nil, r) {
		b = fmt.Appendf(b, `\u%04x`, unit)
	}
	return b
}

var lineEscaper = strings.NewReplacer("\n", `\n`, "\t", " ")

// SingleLine escapes text that is printed as part of one line on a terminal, so that the text cannot start another
// line.
func SingleLine(s string) string { return lineEscaper.Replace(NonGraphic(s)) }

var (
	githubMessageEscaper  = strings.NewReplacer("%", "%25", "\n", "%0A")
	githubPropertyEscaper = strings.NewReplacer("%", "%25", "\n", "%0A", ":", "%3A", ",", "%2C")
)

// GitHubMessage escapes the message of a GitHub Actions workflow command.
func GitHubMessage(s string) string { return githubMessageEscaper.Replace(Terminal(s)) }

// GitHubProperty escapes a property of a workflow command, such as its file or title.
func GitHubProperty(s string) string { return githubPropertyEscaper.Replace(Terminal(s)) }

var (
	markdownInlineEscaper = strings.NewReplacer(
		`\`, `\\`, "`", "\\`", "*", `\*`, "_", `\_`, "~", `\~`, "[", `\[`, "]", `\]`, "|", `\|`, "#", `\#`, "$", `\$`,
		"<", "&lt;", "&", "&amp;",
		"://", `\://`, "www.", `www\.`, // GitHub turns such URLs into links even without brackets
	)
	// escapedUnderscoreInWord matches an escaped underscore inside a word. Such an underscore is not emphasis, so it is
	// left unescaped, and a text search still finds a run's ID.
	escapedUnderscoreInWord = regexp.MustCompile(`([\pL\pN])\\_([\pL\pN])`)
	// blockStartPattern matches the start of a Markdown quote, list or horizontal rule, or of a GitHub workflow
	// command.
	blockStartPattern = regexp.MustCompile(`^(?:[>:]|[-+=]+(?: |$)|\d+[.)](?: |$))`)
)

// Markdown escapes text for a paragraph, a heading, a list item or a table cell. The result is one line.
func Markdown(s string) string {
	s = markdownInlineEscaper.Replace(NonGraphic(strings.Join(strings.Fields(s), " ")))
	s = escapedUnderscoreInWord.ReplaceAllString(s, "${1}_${2}")
	if !blockStartPattern.MatchString(s) {
		return s
	}
	rest := strings.TrimLeft(s, "0123456789")
	return s[:len(s)-len(rest)] + `\` + rest
}

// MarkdownBlock returns a fenced code block that s cannot close.
func MarkdownBlock(s string) string {
	s = Terminal(strings.TrimRight(s, "\n"))
	longest := 2
	run := 0
	for _, r := range s {
		run++
		if r != '`' {
			run = 0
		}
		longest = max(longest, run)
	}
	fence := strings.Repeat("`", longest+1)
	return fence + "\n" + s + "\n" + fence + "\n"
}

// HTML escapes the text of an element or a quoted attribute in HTML, SVG or other XML.
func HTML(s string) string { return html.EscapeString(NonGraphic(s)) }

var (
	csvCellEscaper       = strings.NewReplacer("\n", `\n`, "\t", `\t`)
	decimalNumberPattern = regexp.MustCompile(`^[-+]?(?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d+)?$`)
)

// CSV escapes a text cell before encoding/csv quotes it. A cell that a spreadsheet would evaluate
// gets a leading apostrophe. A decimal number stays as it is.
func CSV(s string) string {
	s = csvCellEscaper.Replace(NonGraphic(s))
	first, _ := utf8.DecodeRuneInString(strings.TrimSpace(s))
	if strings.ContainsRune("=+-@＝＋－＠", first) && !decimalNumberPattern.MatchString(s) {
		return "'" + s
	}
	return s
}

var labelEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// OpenMetrics escapes a label value or a help text.
func OpenMetrics(s string) string { return labelEscaper.Replace(NonGraphic(s)) }

// MetricName replaces each character that an OpenMetrics name cannot have with an underscore.
func MetricName(s string) string {
	return strings.Map(func(r rune) rune {
		if r < utf8.RuneSelf && (unicode.IsLetter(r) || unicode.IsDigit(r)) {
			return r
		}
		return '_'
	}, s)
}

// EDN returns s as a quoted string in EDN, Clojure's data notation, on one line. Parsing the result gives s back
// exactly.
func EDN(s string) string {
	b := append(make([]byte, 0, len(s)+2), '"')
	for i := 0; i < len(s); {
		r, size := utf8.DecodeRuneInString(s[i:])
		switch {
		case r == '"' || r == '\\':
			b = append(b, '\\', s[i])
		case unicode.IsControl(r):
			b = appendEscapedRune(b, r)
		default:
			b = append(b, s[i:i+size]...)
		}
		i += size
	}
	return string(append(b, '"'))
}
