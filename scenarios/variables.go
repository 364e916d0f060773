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
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// variableReferenceRegexp matches the references ${secret:NAME}, ${NAME}, ${NAME:-default}, ${NAME-default} and
// ${NAME:?message}. It also matches the escape $${, and any other ${ so that it can be reported as invalid.
var variableReferenceRegexp = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\$\$\{(?:secret:)?|\$\{(?:(secret:)?([A-Za-z_]\w*)(?:(:?[-?])([^{}]*))?\})?`)
})

// expandVariables replaces the references to environment variables in text. A variable's value is never parsed as YAML
// or expanded again.
func expandVariables(text string) (string, error) {
	out, _, err := expandSelectedVariables(text, os.LookupEnv, func(string) bool { return true })
	return out, err
}

// expandSelectedVariables is like [expandVariables], but replaces only the references for which wanted returns true. It
// takes the values from lookup, and also returns the variables that it expanded.
func expandSelectedVariables(
	text string, lookup func(name string) (value string, set bool), wanted func(reference string) bool,
) (out string, used []yamldoc.Variable, err error) {
	size := 0
	out = variableReferenceRegexp().ReplaceAllStringFunc(text, func(whole string) string {
		if !wanted(whole) || size > yamldoc.MaxBytes {
			return whole
		}
		m := variableReferenceRegexp().FindStringSubmatch(whole)
		name := m[2]
		operator := m[3]
		operand := m[4]
		use := func(value string) string {
			if v := (yamldoc.Variable{Name: name, Value: value, MarkedSecret: m[1] != ""}); !slices.Contains(used, v) {
				used = append(used, v)
			}
			size += len(value)
			return value
		}
		value, set := lookup(name)
		switch {
		case strings.HasPrefix(whole, "$${"):
			return whole[1:]
		case name == "":
			err = &spec.HintedError{
				Msg:  "invalid variable reference",
				Hint: "write ${NAME} or ${NAME:-default}, or $${ for a literal ${",
			}
		case set && (value != "" || !strings.HasPrefix(operator, ":")):
			return use(value)
		case strings.HasSuffix(operator, "-"):
			return use(operand)
		case m[1] != "":
			hint := fmt.Sprintf("set the environment variable (sudo %s=VALUE brownout ...)", name)
			err = &spec.HintedError{Msg: "the secret " + name + " is not set", Hint: cmp.Or(operand, hint)}
		default:
			hint := fmt.Sprintf("set it (sudo %s=VALUE brownout ...), or write ${%[1]s:-DEFAULT}", name)
			err = &spec.HintedError{Msg: "the environment variable " + name +
				" is not set", Hint: cmp.Or(operand, hint)}
		}
		return ""
	})
	if err == nil && (len(out) > yamldoc.MaxBytes || !utf8.ValidString(out)) {
		err = fmt.Errorf("the expanded value is not UTF-8 text of at most %d bytes", yamldoc.MaxBytes)
	}
	return out, used, err
}

// isExemptFromExpansion reports whether ${NAME} is left unexpanded in the value at path, because the text may be meant
// for a shell or for the target. path has no list indexes.
func isExemptFromExpansion(path, value string) bool {
	path = stripGroupFromPath(strings.TrimPrefix(path, "vary."))
	if path == "target.setup" || (strings.HasPrefix(path, "target.setup") && strings.HasSuffix(path, ".command")) {
		return true
	}
	if path == "workload.command" || path == "checks" || path == "checks.command" {
		return true
	}
	for _, f := range programFields(new(Target)) {
		if top := "target." + f.Name; path == top || spec.IsDescendantPath(path, top) {
			if slices.Contains([]string{"port", "guarantees", "tmp_size", "shm_size"}, f.Name) {
				break
			}
			return true
		}
	}
	for _, def := range target.Defs {
		for _, s := range def.Settings {
			if s.Type == kind.Text && strings.HasSuffix(path, ".config."+s.Name) {
				return true
			}
		}
	}
	return strings.HasSuffix(path, ".column") || strings.HasSuffix(path, ".trace_name") ||
		keyWithReferenceRegexp().MatchString(value)
}

// keyWithReferenceRegexp matches a node selector such as "leader of key ${X}", in which a key's name contains ${.
var keyWithReferenceRegexp = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[^$]*\sof\s+key\s[^,|]*\$\{`) })

// forEachScalar calls visit for every scalar at or below n. The path that it passes to visit has no list indexes.
func forEachScalar(n *yamldoc.Node, path string, visit func(n *yamldoc.Node, path string)) {
	if n.Kind == yamldoc.Scalar {
		visit(n, path)
	}
	for _, item := range n.Items {
		forEachScalar(item, path, visit)
	}
	for _, e := range n.Keys {
		forEachScalar(e.Value, spec.JoinPath(path, e.Key), visit)
	}
}

// lookupVariable returns the value of a variable from the environment, or else from the document's fallback secrets.
func (doc *document) lookupVariable(name string) (value string, set bool) {
	value, set = os.LookupEnv(name)
	if set || doc.fallbackSecrets == nil {
		return value, set
	}
	for _, v := range doc.fallbackVariables {
		if v.Name == name {
			return v.Value, true
		}
	}
	return doc.fallbackSecrets.Lookup(name)
}

// substituteVariables expands the variable references of the whole document.
func (doc *document) substituteVariables() (errs Errors) {
	forEachScalar(doc.root, "", func(n *yamldoc.Node, path string) {
		if !strings.Contains(n.Text, "${") {
			return
		}
		onlySecrets := isExemptFromExpansion(path, n.Text)
		if onlySecrets && !strings.Contains(n.Text, yamldoc.SecretPrefix) {
			return
		}
		wanted := func(reference string) bool {
			return (!onlySecrets || strings.Contains(reference, yamldoc.SecretPrefix)) &&
				(!doc.analysisOnly || strings.HasPrefix(reference, "$$"))
		}
		var err error
		if n.Text, n.Variables, err = expandSelectedVariables(n.Text, doc.lookupVariable, wanted); err != nil {
			errs = append(errs, doc.errorAt(n, err))
		}
		doc.treeDiffersFromText = true
		doc.hasExternalInput = true
	})
	return errs
}

// referencedVariables returns the sorted names of the environment variables that loading the tree would read.
func referencedVariables(root *yamldoc.Node) (names []string) {
	forEachScalar(root, "", func(n *yamldoc.Node, path string) {
		for _, m := range variableReferenceRegexp().FindAllStringSubmatch(n.Text, -1) {
			isSecret, name := m[1] != "", m[2]
			if name != "" && (isSecret || !isExemptFromExpansion(path, n.Text)) {
				names = append(names, name)
			}
		}
	})
	slices.Sort(names)
	return slices.Compact(names)
}
