package scenarios

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"brownout/internal/target"
	"brownout/internal/target/kind"
)

// reference matches ${secret:NAME}, ${NAME}, ${NAME:-default}, ${NAME-default} and ${NAME:?message}, the escape $${,
// and any other ${.
var reference = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\$\$\{(?:secret:)?|\$\{(?:(secret:)?([A-Za-z_]\w*)(?:(:?[-?])([^{}]*))?\})?`)
})

// A variable is a reference that was expanded.
type variable struct {
	name, value string
	marked      bool // written as ${secret:NAME}
}

func (v variable) reference() string {
	if v.marked {
		return secretPrefix + v.name + "}"
	}
	return "${" + v.name + "}"
}

// expand replaces the references to environment variables in text. A value is never read as YAML or expanded again.
func expand(text string) (string, error) {
	out, _, err := expandSome(text, func(string) bool { return true })
	return out, err
}

// expandSome is [expand] for the references that wanted accepts. It also returns their values.
func expandSome(text string, wanted func(reference string) bool) (out string, used []variable, failed error) {
	size := 0
	out = reference().ReplaceAllStringFunc(text, func(whole string) string {
		if !wanted(whole) || size > maxBytes {
			return whole
		}
		m := reference().FindStringSubmatch(whole)
		name, operator, operand := m[2], m[3], m[4]
		use := func(value string) string {
			if v := (variable{name, value, m[1] != ""}); !slices.Contains(used, v) {
				used = append(used, v)
			}
			size += len(value)
			return value
		}
		value, set := os.LookupEnv(name)
		switch {
		case strings.HasPrefix(whole, "$${"):
			return whole[1:]
		case name == "":
			failed = &hinted{"invalid variable reference", "write ${NAME} or ${NAME:-default}, or $${ for a literal ${"}
		case set && (value != "" || !strings.HasPrefix(operator, ":")):
			return use(value)
		case strings.HasSuffix(operator, "-"):
			return use(operand)
		case m[1] != "":
			hint := fmt.Sprintf("set the environment variable (sudo %s=VALUE brownout ...)", name)
			failed = &hinted{"the secret " + name + " is not set", cmp.Or(operand, hint)}
		default:
			hint := fmt.Sprintf("set it (sudo %s=VALUE brownout ...), or write ${%[1]s:-DEFAULT}", name)
			failed = &hinted{"the environment variable " + name + " is not set", cmp.Or(operand, hint)}
		}
		return ""
	})
	if failed == nil && (len(out) > maxBytes || !utf8.ValidString(out)) {
		failed = fmt.Errorf("the expanded value is not UTF-8 text of at most %d bytes", maxBytes)
	}
	return out, used, failed
}

// verbatim reports whether ${ is ordinary text in a value, because it may be meant for a shell or for the target.
// path has no list indexes.
func verbatim(path, value string) bool {
	path = ungrouped(strings.TrimPrefix(path, "vary."))
	if path == "target.setup" || strings.HasPrefix(path, "target.setup") && strings.HasSuffix(path, ".command") {
		return true
	}
	if path == "workload.command" || path == "checks" || path == "checks.command" {
		return true
	}
	for _, f := range programFields(new(Target)) {
		if top := "target." + f.name; path == top || under(path, top) {
			if slices.Contains([]string{"port", "guarantees", "tmp_size", "shm_size"}, f.name) {
				break
			}
			return true
		}
	}
	for _, def := range target.Defs {
		for _, s := range def.Settings {
			if s.Form == kind.Text && strings.HasSuffix(path, ".config."+s.Name) {
				return true
			}
		}
	}
	return strings.HasSuffix(path, ".column") || strings.HasSuffix(path, ".trace_name") ||
		keyReference().MatchString(value)
}

// keyReference matches a selector that names a key with ${ in it.
var keyReference = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[^$]*\sof\s+key\s[^,|]*\$\{`) })

// eachScalar calls visit for every scalar at or below n, with its path without list indexes.
func (n *node) eachScalar(path string, visit func(n *node, path string)) {
	if n.kind == scalar {
		visit(n, path)
	}
	for _, item := range n.items {
		item.eachScalar(path, visit)
	}
	for _, e := range n.keys {
		e.value.eachScalar(join(path, e.key), visit)
	}
}

// substitute expands the variable references of the whole document.
func (doc *document) substitute() (errs Errors) {
	doc.root.eachScalar("", func(n *node, path string) {
		if !strings.Contains(n.text, "${") {
			return
		}
		onlySecrets := verbatim(path, n.text)
		if onlySecrets && !strings.Contains(n.text, secretPrefix) {
			return
		}
		wanted := func(reference string) bool {
			return (!onlySecrets || strings.Contains(reference, secretPrefix)) &&
				(!doc.recorded || strings.HasPrefix(reference, "$$"))
		}
		var err error
		if n.text, n.variables, err = expandSome(n.text, wanted); err != nil {
			errs = append(errs, doc.errorAt(n, err))
		}
		doc.composed, doc.external = true, true
	})
	return errs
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
