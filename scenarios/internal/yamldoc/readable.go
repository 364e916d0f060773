package yamldoc

import (
	"slices"
	"strings"
	"unicode"
)

// maxInlineMapping is the length of the longest value of a field that [Node.Readable] writes in braces.
const maxInlineMapping = 80

// Readable renders a mapping as a file that people will read and edit. Unlike [Node.Block], it writes text of several
// lines as a literal block.
func (n *Node) Readable() string {
	text := n.readable("")
	if parsed, err := Parse(text); err == nil && parsed.Equal(n) {
		return text
	}
	return n.Block("") // Quotes can hold any text, but a literal block cannot.
}

func (n *Node) readable(indent string) string {
	var b strings.Builder
	inner := indent + "  "
	for _, item := range n.Items {
		if item.Kind == Mapping && item.hasBlockText() {
			b.WriteString(indent + "- " + strings.TrimPrefix(item.readable(inner), inner))
		} else {
			b.WriteString(indent + "- " + item.FormatInline() + "\n")
		}
	}

	for _, e := range n.Keys {
		b.WriteString(indent + Quote(e.Key) + ":")
		switch v := e.Value; {
		case isBlockText(v.Text):
			b.WriteString(literalBlock(v.Text, inner))
		case v.needsOwnLines():
			b.WriteString("\n" + v.readable(inner))
		default:
			b.WriteString(" " + v.FormatInline() + "\n")
		}
	}
	return b.String()
}

// needsOwnLines reports whether n is a mapping or list that would be hard to read on the line of its key.
func (n *Node) needsOwnLines() bool {
	hasListOfMappings := false
	n.EachNode(func(n *Node) {
		hasListOfMappings = hasListOfMappings || (len(n.Items) > 0 && n.Items[0].Kind == Mapping)
	})
	isLong := n.Kind != Scalar && len(n.FormatInline()) > maxInlineMapping
	return isLong || hasListOfMappings || n.hasBlockText()
}

func (n *Node) hasBlockText() (found bool) {
	n.EachNode(func(n *Node) { found = found || isBlockText(n.Text) })
	return found
}

// isBlockText reports whether text has several lines of printable characters, and no blank space at its ends.
func isBlockText(text string) bool {
	body := strings.TrimSuffix(text, "\n")
	needsEscape := func(r rune) bool { return r != '\n' && !unicode.IsPrint(r) }
	return strings.Contains(body, "\n") && body == strings.TrimSpace(body) && !strings.ContainsFunc(body, needsEscape)
}

func literalBlock(text, indent string) string {
	body, endsLine := strings.CutSuffix(text, "\n")
	lines := []string{" |-"}
	if endsLine {
		lines[0] = " |"
	}
	for line := range strings.SplitSeq(body, "\n") {
		if line != "" {
			line = indent + line
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n") + "\n"
}

// Comment renders any text as comment lines.
func Comment(text string) string {
	printable := func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}

	var b strings.Builder
	for line := range strings.Lines(text) {
		b.WriteString(strings.TrimSpace("# "+strings.Map(printable, line)) + "\n")
	}
	return b.String()
}

// Equal reports whether two trees hold the same values. It ignores positions, styles and the order of keys.
func (n *Node) Equal(other *Node) bool {
	if n.Kind != other.Kind || n.Text != other.Text || len(n.Keys) != len(other.Keys) {
		return false
	}
	for _, e := range n.Keys {
		if match := other.Entry(e.Key); match == nil || !e.Value.Equal(match.Value) {
			return false
		}
	}
	return slices.EqualFunc(n.Items, other.Items, (*Node).Equal)
}
