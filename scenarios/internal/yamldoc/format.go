package yamldoc

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Block renders a mapping or list in YAML block style, with one entry per line. List items, and nested mappings that
// hold only scalars, are rendered in flow style, with braces and brackets.
func (n *Node) Block(indent string) string {
	var b strings.Builder
	for _, item := range n.Items {
		b.WriteString(indent + "- " + item.FormatInline() + "\n")
	}
	for _, e := range n.Keys {
		b.WriteString(indent + Quote(e.Key) + ":")
		nested := slices.ContainsFunc(e.Value.Keys, func(e Entry) bool { return e.Value.Kind != Scalar })
		if nested || len(e.Value.Items) > 0 || (indent == "" && len(e.Value.Keys) > 0) {
			b.WriteString("\n" + e.Value.Block(indent+"  "))
		} else {
			b.WriteString(" " + e.Value.FormatInline() + "\n")
		}
	}
	return b.String()
}

// FormatInline renders n on one line, in YAML flow style.
func (n *Node) FormatInline() string {
	var parts []string
	for _, item := range n.Items {
		parts = append(parts, item.FormatInline())
	}
	for _, e := range n.Keys {
		parts = append(parts, Quote(e.Key)+": "+e.Value.FormatInline())
	}
	switch n.Kind {
	case Mapping:
		return "{" + strings.Join(parts, ", ") + "}"
	case List:
		return "[" + strings.Join(parts, ", ") + "]"
	case Null:
		return "null"
	}
	return Quote(n.Text)
}

// Quote returns s as a YAML scalar that is valid in both block and flow style. It adds quotes only if s might need
// them.
func Quote(s string) string {
	if NeedsNoQuotes(s) && !strings.EqualFold(s, "null") && !strings.Contains(s, " -") {
		return s
	}
	return strconv.Quote(s)
}

var plainScalarPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9 ./%_+-]*[A-Za-z0-9%])?$`)
})

// NeedsNoQuotes reports whether text needs no quotes anywhere in YAML.
func NeedsNoQuotes(text string) bool { return plainScalarPattern().MatchString(text) }
