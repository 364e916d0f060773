package secret

import (
	"regexp"
	"slices"
	"strings"
)

// A server makes secrets that no scenario declares. This file finds them by their names and their shapes. It parses no
// format, because a reply may be truncated, or may hold one format inside another.

var (
	// replyNamePattern captures a name, and the separator before its value. An escaped delimiter may precede the name.
	replyNamePattern = lazyRegexp(`(?:\\u00\w\w|\\n|%[23]\w)?([A-Za-z_][\w.-]*)\]?` +
		`((?:\\*["']|&quot;)?\s*(?:=>|[=:]|%3[Dd]|\\u003[Dd])|>)\s*`)

	// These patterns capture the value at the start of a text.
	quotedValuePattern    = lazyRegexp(`^(?:"((?:[^"\\]|\\.)*)|'([^']*)|\\+"((?:[^"\\]|\\+[^"\\])*)|&quot;([^&]*))`)
	parameterValuePattern = lazyRegexp(`^((?:[^\s"'&;,?#<>)}\]\\]|\\/|\\u002[BbFf])*[^\s"'&;,?#<>)}\]\\:])`)
	bareValuePattern      = lazyRegexp(`^(?:(?i:bearer|basic|token) )?([\w.~+/=%!@$-]+)`)
	containerPattern      = lazyRegexp(`^(?:\[\s*)?[\[{][^\[\]{}]*`)

	// itemPattern captures a string in a JSON list or object that could be a credential.
	itemPattern = lazyRegexp(`"([\w.~+/=%-]+)\\*(?:"\s*(?:,|$)|$)`)

	formTagPattern  = lazyRegexp(`<(?i:input|meta)\s[^<>]*`)
	tagNamePattern  = lazyRegexp(`\s(?i:name|id)\s*=\s*\\?["']?([^\s"'\\]+)`)
	tagValuePattern = lazyRegexp(`\s(?i:value|content)\s*=\s*\\?(?:"([^"]+)|'([^']+)|([^\s"']+))`)

	// namelessPatterns capture a JWT, the password in a URL, and a private key.
	namelessPatterns = []func() *regexp.Regexp{
		lazyRegexp(`(eyJ[\w-]{8,}\.[\w.-]*[\w-])`),
		lazyRegexp(`://[^/\s:"']*:([^\s/"]+)@`),
		lazyRegexp(`-----BEGIN [A-Z ]*PRIVATE KEY-----([^-]+)`),
	}
	// prosePattern captures the long word that follows a word for a credential, as in "token X has expired".
	prosePattern = lazyRegexp(`(?i:bearer|token|session(?: id)?|api key) \\?["']?([\w.~+/=-]{11,}[\w=])`)

	uuidPattern = lazyRegexp(`^(?i)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
	// messagePattern matches a statement about a credential, such as "is too short" or "TOKEN_EXPIRED".
	messagePattern = lazyRegexp(`(?i) |expired|invalid|missing|required|revoked|failed|denied|unknown|incorrect|` +
		`mismatch|unavailable|timeout|not.?found|too.?short`)
)

// MaskReply masks text that a server made, such as a body or the target of a redirect. It masks what [Mask] does, and
// also tokens, session ids and signatures that no scenario declares. Ordinary ids and error messages stay readable.
func MaskReply(text string) string {
	spans := slices.Concat(
		registeredSet().findInFreeText(Field{Text: text}),
		findNamedValues(text),
		findInFormTags(text),
		findInCookieLists(text),
		findNamelessSecrets(text),
	)
	return Replace(text, spans, maskSpan)
}

// IsSecretReplyField reports whether a field of a JSON reply is a secret, or holds one, as a signed URL does.
func IsSecretReplyField(name, value string) bool {
	return isSecretInReply(classifyHTTPName(name), value) || MaskReply(value) != value
}

// isSecretInReply reports whether the whole value of a field is secret.
func isSecretInReply(class nameClass, value string) bool {
	switch class {
	case ordinaryName, codeName:
		return false
	case keyName:
		return len(value) >= minAPIKeyBytes && looksRandom(value) && !uuidPattern().MatchString(value)
	}

	isMessage := messagePattern().MatchString(value) && !looksRandom(value)
	isTooShort := value == "" || (class == credentialName && len(value) < minCredentialBytes)
	return !isMessage && !isTooShort && !slices.Contains(switchValues, strings.ToLower(value))
}

// findNamedValues returns the secrets that follow their names, as in JSON, XML, URLs, scripts and messages.
func findNamedValues(text string) (spans []Span) {
	done := 0
	for _, m := range replyNamePattern().FindAllStringSubmatchIndex(text, -1) {
		class := classifyHTTPName(text[m[2]:m[3]])
		if class == ordinaryName || m[2] < done {
			continue
		}

		if class >= credentialName {
			spans = append(spans, findRandom(itemPattern(), containerPattern().FindString(text[m[1]:]), m[1])...)
		}

		value, isSecret := readValue(class, text[m[4]:m[5]], text, m[1])
		if isSecret {
			spans = append(spans, value)
		}
		// Reading a value again for each name in it would take quadratic time.
		if isSecret || value.End-value.Start > maxRereadBytes {
			done = value.End
		}
	}
	return spans
}

// maxRereadBytes limits the values of names such as "key" that are searched for further names.
const maxRereadBytes = 1024

// readValue returns the value that starts at text[from], after a name of the given class and a separator.
func readValue(class nameClass, separator, text string, from int) (s Span, isSecret bool) {
	isParameter := !strings.ContainsAny(separator, ":> ")
	unquoted := bareValuePattern()
	if isParameter {
		unquoted = parameterValuePattern()
	}

	m := quotedValuePattern().FindStringSubmatchIndex(text[from:])
	isQuoted := m != nil
	if !isQuoted {
		m = unquoted.FindStringSubmatchIndex(text[from:])
	}
	if m == nil {
		return Span{}, false
	}

	s = spanOfLastGroup("", m, from)
	value := text[s.Start:s.End]
	switch {
	case class == codeName:
		return s, isParameter && looksRandom(value)
	case separator == ":" && !isQuoted: // prose, as in "load session: connection refused"
		return s, looksRandom(value) && isSecretInReply(class, value)
	}
	return s, isSecretInReply(class, value)
}

// findInFormTags returns the secrets in HTML tags such as <input name="csrf" value="X">.
func findInFormTags(text string) (spans []Span) {
	namesSecret := func(m []string) bool { return classifyHTTPName(m[1]) >= codeName }
	for _, at := range formTagPattern().FindAllStringIndex(text, -1) {
		tag := text[at[0]:at[1]]
		value := tagValuePattern().FindStringSubmatchIndex(tag)
		if value != nil && slices.ContainsFunc(tagNamePattern().FindAllStringSubmatch(tag, -1), namesSecret) {
			spans = append(spans, spanOfLastGroup("", value, at[0]))
		}
	}
	return spans
}

// findNamelessSecrets returns the secrets that are not assigned to a name.
func findNamelessSecrets(text string) []Span {
	spans := findRandom(prosePattern(), text, 0)
	for _, pattern := range namelessPatterns {
		for _, m := range pattern().FindAllStringSubmatchIndex(text, -1) {
			spans = append(spans, spanOfLastGroup("", m, 0))
		}
	}
	return spans
}

// findRandom returns the spans that pattern captures and that look random, shifted by offset.
func findRandom(pattern *regexp.Regexp, text string, offset int) (spans []Span) {
	for _, m := range pattern.FindAllStringSubmatchIndex(text, -1) {
		if looksRandom(text[m[2]:m[3]]) {
			spans = append(spans, spanOfLastGroup("", m, offset))
		}
	}
	return spans
}
