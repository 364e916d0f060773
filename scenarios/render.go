package scenarios

import (
	"slices"
	"strconv"
	"strings"

	"brownout/internal/escape/secret"
)

// flattenedHeader is the first line of a source that was rendered from a tree. Its line numbers are not the user's.
const flattenedHeader = "# Flattened by brownout: extends, aliases, variables and overrides are resolved.\n"

// source returns a self-contained file for the document as it is now. original is the file as it was read.
// Each secret becomes a reference to a variable.
func (doc *document) source(original []byte) []byte {
	secrets := doc.findSecrets()
	root, masked := doc.root.stored("", secrets)
	switch {
	case doc.composed && (masked || doc.hadSecrets):
	case masked: // keep the user's lines if that gives the same tree
		text := secret.Replace(doc.text, secrets.Find(secret.Field{Text: doc.text}, true), secretReference)
		if same := (&document{text: text}); same.read() == nil && same.root.inline() == root.inline() {
			return []byte(text)
		}
	case !doc.external && len(doc.set) == 0:
		return original
	case !doc.composed:
		return []byte(doc.text)
	}
	return []byte(flattenedHeader + root.block(""))
}

// block renders a mapping or list with one entry per line. A collection of scalars, and an item of a list, stay on one.
func (n *node) block(indent string) string {
	var b strings.Builder
	for _, item := range n.items {
		b.WriteString(indent + "- " + item.inline() + "\n")
	}
	for _, e := range n.keys {
		b.WriteString(indent + yamlText(e.key) + ":")
		nested := slices.ContainsFunc(e.value.keys, func(e entry) bool { return e.value.kind != scalar })
		if nested || len(e.value.items) > 0 || indent == "" && len(e.value.keys) > 0 {
			b.WriteString("\n" + e.value.block(indent+"  "))
		} else {
			b.WriteString(" " + e.value.inline() + "\n")
		}
	}
	return b.String()
}

// inline renders n in flow style, on one line.
func (n *node) inline() string {
	var parts []string
	for _, item := range n.items {
		parts = append(parts, item.inline())
	}
	for _, e := range n.keys {
		parts = append(parts, yamlText(e.key)+": "+e.value.inline())
	}
	switch n.kind {
	case mapping:
		return "{" + strings.Join(parts, ", ") + "}"
	case list:
		return "[" + strings.Join(parts, ", ") + "]"
	case null:
		return "null"
	}
	return yamlText(n.text)
}

// yamlText returns s as a YAML scalar that is valid anywhere.
func yamlText(s string) string {
	if plain().MatchString(s) && !strings.EqualFold(s, "null") && !strings.Contains(s, " -") {
		return s
	}
	return strconv.Quote(s)
}
