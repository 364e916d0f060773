package spec

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"brownout/scenarios/internal/yamldoc"
)

const (
	// correctedIndent precedes each line of a corrected entry when an error is printed.
	correctedIndent = "    "
	// correctedWidth is the number of columns that are left for the entry in a terminal of 80 columns.
	correctedWidth    = 80 - len(correctedIndent)
	maxCorrectedLines = 15
	// unchangedMark stands for the fields of a large mapping that a correction does not change.
	unchangedMark = "# the other fields stay"
)

// formatChanges returns the entries of the tree after that differ from the tree before, as YAML. It returns "" if they
// are too long to print.
func formatChanges(before, after *yamldoc.Node) string {
	lines := changedItems(before, after)
	if lines == nil {
		lines = changedFields(before, after, "")
	}
	if len(lines) > maxCorrectedLines || len(strings.Join(lines, "")) > maxMessageRunes {
		return ""
	}
	return strings.Join(lines, "\n")
}

func isSameYAML(a, b *yamldoc.Node) bool { return a != nil && a.FormatInline() == b.FormatInline() }

func ValueOfKey(n *yamldoc.Node, key string) *yamldoc.Node {
	if n == nil || n.Entry(key) == nil {
		return nil
	}
	return n.Entry(key).Value
}

// changedItems formats the list items that differ, if all differences are in a single list. Otherwise it returns nil.
func changedItems(before, after *yamldoc.Node) (lines []string) {
	if before == nil || before.Kind != after.Kind {
		return nil
	}
	for i, item := range after.Items {
		if i >= len(before.Items) || !isSameYAML(before.Items[i], item) {
			lines = append(lines, formatNode("- ", item)...)
		}
	}
	changed := slices.DeleteFunc(slices.Clone(after.Keys),
		func(e yamldoc.Entry) bool { return isSameYAML(ValueOfKey(before, e.Key), e.Value) })
	if len(changed) == 1 && len(before.Keys) == len(after.Keys) {
		return changedItems(ValueOfKey(before, changed[0].Key), changed[0].Value)
	}
	return lines
}

// changedFields formats the fields of the mapping after that differ from before. Of a large mapping, it
// shows only the fields that differ.
func changedFields(before, after *yamldoc.Node, indent string) (lines []string) {
	omitted := false
	for _, e := range after.Keys {
		old := ValueOfKey(before, e.Key)
		prefix := indent + yamldoc.Quote(e.Key) + ": "
		if isSameYAML(old, e.Value) {
			omitted = true
			continue
		}
		field := formatNode(prefix, e.Value)
		if old != nil && old.Kind == yamldoc.Mapping && e.Value.Kind == yamldoc.Mapping {
			if changed := changedFields(old, e.Value, indent+"  "); len(changed)+2 < len(field) {
				field = append(field[:1], changed...)
			}
		}
		lines = append(lines, field...)
	}
	if omitted && indent != "" {
		lines = append(lines, indent+unchangedMark)
	}
	return lines
}

// formatNode formats n after prefix, which is an indented "- " or "KEY: ". It uses one line if n fits.
func formatNode(prefix string, n *yamldoc.Node) (lines []string) {
	if n.Kind == yamldoc.Scalar {
		return []string{prefix + formatScalar(n, true)}
	}
	if line := prefix + formatFlow(n); utf8.RuneCountInString(line) <= correctedWidth || len(n.Keys)+len(n.Items) == 0 {
		return []string{line}
	}
	indent := strings.Repeat(" ", len(prefix)-len(strings.TrimLeft(prefix, " "))+2)
	for _, item := range n.Items {
		lines = append(lines, formatNode(indent+"- ", item)...)
	}
	for _, e := range inManualOrder(n.Keys) {
		lines = append(lines, formatNode(indent+yamldoc.Quote(e.Key)+": ", e.Value)...)
	}
	if strings.TrimSpace(prefix) == "-" {
		lines[0] = prefix + strings.TrimPrefix(lines[0], indent)
		return lines
	}
	return append([]string{strings.TrimRight(prefix, " ")}, lines...)
}

// formatFlow is like [yamldoc.Node.FormatInline], but formats scalars with [formatScalar].
func formatFlow(n *yamldoc.Node) string {
	var parts []string
	for _, item := range n.Items {
		parts = append(parts, formatFlow(item))
	}
	for _, e := range inManualOrder(n.Keys) {
		parts = append(parts, yamldoc.Quote(e.Key)+": "+formatFlow(e.Value))
	}
	switch n.Kind {
	case yamldoc.Mapping:
		return "{" + strings.Join(parts, ", ") + "}"
	case yamldoc.List:
		return "[" + strings.Join(parts, ", ") + "]"
	case yamldoc.Null:
		return "null"
	}
	return formatScalar(n, false)
}

// formatScalar returns a scalar as the user wrote it, so variables are not expanded. It adds quotes if they are needed.
// Fewer characters need them outside of braces and brackets, which inBlock indicates.
func formatScalar(n *yamldoc.Node, inBlock bool) string {
	text := cmp.Or(n.Raw, n.Text)
	switch {
	case strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }):
		return strconv.Quote(text)
	case strings.IndexAny(n.Raw, `"'`) == 0:
		return text
	case inBlock && text != "" && unicode.IsLetter(rune(text[0])) && !strings.ContainsAny(text, ":#"):
		return text
	}
	return yamldoc.Quote(text)
}

// inManualOrder returns the entries with the times and the nodes in front, as the manual writes them.
func inManualOrder(entries []yamldoc.Entry) []yamldoc.Entry {
	rank := func(e yamldoc.Entry) int {
		return slices.Index([]string{"to", "from", "on", "for", "when", "at", "name"}, e.Key)
	}
	return slices.SortedStableFunc(slices.Values(entries), func(a, b yamldoc.Entry) int { return rank(b) - rank(a) })
}
