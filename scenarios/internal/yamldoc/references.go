package yamldoc

import (
	"regexp"
	"strings"
	"sync"
)

// SecretPrefix starts ${secret:NAME}, which is expanded in every field.
const SecretPrefix = "${secret:"

// A Variable is a reference that was expanded.
type Variable struct {
	Name, Value string
	Marked      bool // written as ${secret:NAME}
}

func (v Variable) Reference() string {
	if v.Marked {
		return SecretPrefix + v.Name + "}"
	}
	return "${" + v.Name + "}"
}

// Inside braces or brackets, YAML would end an unquoted value at the punctuation of ${RATE:-500/s}. The lexer is given
// a Unicode noncharacter for each such mark, which keeps all columns.
var (
	maskable = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\$\{[A-Za-z_][^{}"'#\\\n]*\}`) })
	masker   = strings.NewReplacer("{", "\ufdd0", "}", "\ufdd1", ",", "\ufdd2", ":", "\ufdd3")
	unmasker = strings.NewReplacer("\ufdd0", "{", "\ufdd1", "}", "\ufdd2", ",", "\ufdd3", ":")
)

// maskReferences returns text with its variable references masked, and the function that restores a piece of it.
func maskReferences(text string) (string, func(string) string) {
	if !strings.Contains(text, "${") || strings.ContainsAny(text, "\ufdd0\ufdd1\ufdd2\ufdd3") {
		return text, func(s string) string { return s }
	}
	return maskable().ReplaceAllStringFunc(text, masker.Replace), unmasker.Replace
}
