package yamldoc

import (
	"regexp"
	"strings"
	"sync"
)

// SecretPrefix starts ${secret:NAME}, which is expanded in every field.
const SecretPrefix = "${secret:"

// A Variable is a reference to an environment variable that was expanded, with its value.
type Variable struct {
	Name, Value string
	Marked      bool // the reference was written as ${secret:NAME}
}

// Reference returns the text that refers to the variable: ${NAME} or ${secret:NAME}.
func (v Variable) Reference() string {
	if v.Marked {
		return SecretPrefix + v.Name + "}"
	}
	return "${" + v.Name + "}"
}

// Inside braces or brackets, YAML would end an unquoted value at the punctuation in ${RATE:-500/s}. Before lexing, each
// such character is therefore replaced by a Unicode noncharacter, which preserves all column numbers.
var (
	referencePattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\$\{[A-Za-z_][^{}"'#\\\n]*\}`) })
	masker           = strings.NewReplacer("{", "\ufdd0", "}", "\ufdd1", ",", "\ufdd2", ":", "\ufdd3")
	unmasker         = strings.NewReplacer("\ufdd0", "{", "\ufdd1", "}", "\ufdd2", ",", "\ufdd3", ":")
)

// maskReferences returns text with the punctuation of its variable references masked, and a function that restores any
// part of the masked text.
func maskReferences(text string) (string, func(string) string) {
	if !strings.Contains(text, "${") || strings.ContainsAny(text, "\ufdd0\ufdd1\ufdd2\ufdd3") {
		return text, func(s string) string { return s }
	}
	return referencePattern().ReplaceAllStringFunc(text, masker.Replace), unmasker.Replace
}
