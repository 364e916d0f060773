package secret

import (
	"net/url"
	"slices"
	"strings"
)

var (
	// parameterPattern and cookiePattern capture a name and its value.
	parameterPattern = lazyRegexp(`[?&;]([\w.-]+)=([^\s?&;#"'\\]*[^\s?&;#"'\\,)}\]])`)
	cookiePattern    = lazyRegexp(`([\w.-]+)=(?:\\?")?([^\s;,"'\\]+)`)
	// cookieListPattern matches the cookies of a header or of curl's flag in a text.
	cookieListPattern = lazyRegexp(`(?i)(?:cookie["']?:|--cookie[= ]|curl(?: [^\n;|&]*?)? -b )[ \["']*` +
		`((?:[\w.-]+=(?:"[^"\s;]*"|[^\s;"']*)(?:; *)?)+)`)
)

// AddFromRequest adds the credentials among the URL parameters and the cookies in a field. Each cookie is a secret of
// its own, because a server may log it without the rest of the header.
func (s *Set) AddFromRequest(f Field) {
	for _, span := range f.requestSecrets() {
		s.Add(span.Name, f.Text[span.Start:span.End])
	}
}

// requestSecrets returns the spans of the secrets that [Set.AddFromRequest] adds.
func (f Field) requestSecrets() (spans []Span) {
	if !strings.Contains(f.Text, "=") {
		return nil
	}

	for _, m := range parameterPattern().FindAllStringSubmatchIndex(f.Text, -1) {
		name := f.Text[m[2]:m[3]]
		if class := classifyHTTPName(name); class != ordinaryName && isSecretInRequest(class, f.Text[m[4]:m[5]]) {
			spans = append(spans, Span{"url_" + name, m[4], m[5]})
		}
	}

	followsFlag := len(f.Before) > 0 && f.Before[len(f.Before)-1] == "--cookie"
	if followsFlag || strings.HasSuffix(strings.ToLower(f.Name), "cookie") {
		return append(spans, findSecretCookies(f.Text, 0)...)
	}
	return append(spans, findInCookieLists(f.Text)...)
}

// findInCookieLists returns the spans of the secret cookies in a text that quotes headers or commands.
func findInCookieLists(text string) (spans []Span) {
	for _, m := range cookieListPattern().FindAllStringSubmatchIndex(text, -1) {
		spans = append(spans, findSecretCookies(text[m[2]:m[3]], m[2])...)
	}
	return spans
}

// findSecretCookies returns the spans of the secret values in a list of cookies, shifted by offset.
func findSecretCookies(list string, offset int) (spans []Span) {
	for _, m := range cookiePattern().FindAllStringSubmatchIndex(list, -1) {
		name := list[m[2]:m[3]]
		if isSecretInRequest(classifyHTTPName(name), list[m[4]:m[5]]) {
			spans = append(spans, Span{"cookie_" + name, offset + m[4], offset + m[5]})
		}
	}
	return spans
}

// isSecretInRequest reports whether the value of a parameter or a cookie is secret. Unless the name settles that, the
// value must look like a credential.
func isSecretInRequest(class nameClass, value string) bool {
	isTemplate := strings.Contains(value, "{") || indirectValuePattern().MatchString(value)
	if isTemplate || len(value) < minCredentialBytes || slices.Contains(switchValues, value) {
		return false
	}

	if decoded, err := url.PathUnescape(value); err == nil {
		value = decoded
	}
	isHierarchical := strings.ContainsAny(value, ":/") // as are user:17:profile and America/Los_Angeles
	return class >= credentialName || looksRandom(value) || (len(value) >= minAPIKeyBytes && !isHierarchical)
}
