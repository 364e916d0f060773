package secret

import (
	"slices"
	"strings"
)

// This file judges the names and values of HTTP messages. Their words differ from those of settings: a session is a
// credential, and a key is often data.

var (
	// credentialNamePattern matches the end of a normalized name, so it accepts csrf_token but not token_type.
	credentialNamePattern = lazyRegexp(`(token|jwt|secret|credential|authorization|bearer|cookie|signature|hmac|csrf|` +
		`xsrf|nonce|session|saml ?response|(auth|authorization|access|device) code|` +
		`\b(o?auth|sig|sess|s?sid|phpsess|otp)|` +
		`(api|app|access|secret|private|auth|master|license|session|signing|subscription) ?key)s?( ?id| value)?$`)
	passwordNamePattern = lazyRegexp(`(password|passwd|passphrase|\bpwd)( hash| digest| confirmation)?$`)
	// readablePartPattern matches a word, words in camel case, a number, or a short name with a number, such as k17.
	readablePartPattern = lazyRegexp(`^([A-Z]?[a-z]{1,15}([A-Z][a-z]{2,15})*|[A-Z]{1,15}|[A-Za-z]{0,5}[0-9]{1,13})?$`)
)

// Lengths of values, in bytes.
const (
	minCredentialBytes = 6  // a shorter value is a counter or a switch
	minRandomBytes     = 8  // a shorter value does not show whether it is random
	minAPIKeyBytes     = 16 // a shorter key is more likely a key of the store
)

// normalizeName returns the words of a name in lower case, with spaces between them.
func normalizeName(name string) string {
	lower := strings.ToLower(camelCasePattern().ReplaceAllString(name, "$1 $2"))
	return strings.Join(strings.FieldsFunc(lower, func(r rune) bool { return r < 'a' || r > 'z' }), " ")
}

// A nameClass is what the name of a parameter, a cookie or a field indicates about its value.
type nameClass int

const (
	ordinaryName nameClass = iota
	keyName                // an API key, or a key of the store
	codeName               // in a URL, a grant of OAuth or CAS, or the code of an error
	credentialName
	passwordName
)

func classifyHTTPName(name string) nameClass {
	switch words := normalizeName(name); {
	case isNameMarkedSecret(name), passwordNamePattern().MatchString(words):
		return passwordName
	case credentialNamePattern().MatchString(words) && !strings.Contains(words, "idempotency"):
		return credentialName
	case words == "key":
		return keyName
	case words == "code", words == "ticket":
		return codeName
	}
	return ordinaryName
}

// looksRandom reports whether a value is more than words and numbers, as user:17 and OUT_OF_STOCK are.
func looksRandom(value string) bool {
	isRandom := func(part string) bool { return !readablePartPattern().MatchString(part) }
	return len(value) >= minRandomBytes && slices.ContainsFunc(nonAlnumPattern().Split(value, -1), isRandom)
}
