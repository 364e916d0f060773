package yamldoc

import (
	"regexp"
	"strings"
	"sync"
)

// SecretPrefix is the start of ${secret:NAME}, a reference to an environment variable with a secret value. Unlike
// ${NAME}, such a reference is expanded in every field of a scenario.
const SecretPrefix = "${secret:"

// A Variable is an environment variable that was expanded in a scalar, with its value.
type Variable struct {
	Name, Value  string
	MarkedSecret bool // whether the reference was written as ${secret:NAME}
}

// Reference returns the text that refers to the variable: ${NAME} or ${secret:NAME}.
func (v Variable) Reference() string {
	if v.MarkedSecret {
		return SecretPrefix + v.Name + "}"
	}
	return "${" + v.Name + "}"
}

// Inside braces or brackets, YAML would end an unquoted value at the punctuation of a variable reference such as
// ${RATE:-500/s}. Before lexing, each such character is therefore replaced by a Unicode noncharacter, which preserves
// all column numbers.
var (
	variableReferenceRegexp = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\$\{[A-Za-z_][^{}"'#\\\n]*\}`) })
	punctuationMasker       = strings.NewReplacer("{", "\ufdd0", "}", "\ufdd1", ",", "\ufdd2", ":", "\ufdd3")
	punctuationUnmasker     = strings.NewReplacer("\ufdd0", "{", "\ufdd1", "}", "\ufdd2", ",", "\ufdd3", ":")
)

// maskReferences replaces the punctuation of the variable references in text with placeholder characters. It also
// returns a function that restores the punctuation in any part of the result.
func maskReferences(text string) (string, func(string) string) {
	if !strings.Contains(text, "${") || strings.ContainsAny(text, "\ufdd0\ufdd1\ufdd2\ufdd3") {
		return text, func(s string) string { return s }
	}
	return variableReferenceRegexp().ReplaceAllStringFunc(text, punctuationMasker.Replace), punctuationUnmasker.Replace
}
