package scenarios

import (
	"fmt"
	"slices"
	"strings"

	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// An overrideSite is the place in a document's text that a --set override changes.
type overrideSite struct {
	node          *yamldoc.Node  // the node to replace or, if missingFields is not empty, the mapping to add to
	entry         *yamldoc.Entry // the mapping entry that holds node; nil if node is not in a mapping
	missingFields []string       // field names of the override's path that do not exist yet below node
}

// withEditedText returns a copy of the document whose text has the YAML value at the path that steps describe. It
// returns nil if the layout of the text does not allow that.
func (doc *document) withEditedText(steps []spec.PathStep, value string) *document {
	if doc.treeDiffersFromText {
		return nil
	}

	site := overrideSite{node: doc.root}
	for _, step := range steps {
		exists := site.missingFields == nil
		switch e := site.node.Entry(step.Key); {
		case step.Key == "" && exists && step.Index < len(site.node.Items):
			site = overrideSite{node: site.node.Items[step.Index]}
		case step.Key == "":
			return nil
		case exists && e != nil:
			site = overrideSite{node: e.Value, entry: e}
		default:
			site.missingFields = append(site.missingFields, step.Key)
		}
	}

	edited := *doc
	edited.insertedLines = slices.Clone(doc.insertedLines)
	if edited.setInText(site, value) != nil || edited.parseText() != nil {
		return nil
	}
	return &edited
}

// setInText writes value into doc.text at the site t.
func (doc *document) setInText(t overrideSite, value string) error {
	if len(t.missingFields) > 0 {
		return doc.insertFields(t, value)
	}
	from, to, err := doc.byteRange(t)
	if err != nil {
		return err
	}
	if doc.text[from-1] == ':' {
		value = " " + value
	}
	// Count the line breaks of the old value and keep them, so that the following lines keep their numbers.
	lineBreaks := strings.Count(doc.text[from:to], "\n")
	doc.text = doc.text[:from] + value + strings.Repeat("\n", lineBreaks) + doc.text[to:]
	return nil
}

// insertFields adds fields that the file lacks, either after the opening brace of a flow mapping or as a new line above
// the first field of a block mapping.
func (doc *document) insertFields(t overrideSite, value string) error {
	last := len(t.missingFields) - 1
	added := t.missingFields[last] + ": " + value
	for i := last - 1; i >= 0; i-- {
		added = t.missingFields[i] + ": {" + added + "}"
	}
	if t.node.Kind != yamldoc.Mapping {
		return fmt.Errorf("%s cannot be added to %s", strings.Join(t.missingFields, "."), t.node.Kind)
	}
	if t.node.FlowStyle {
		at := doc.offset(t.node.At) + 1
		if len(t.node.Keys) > 0 {
			added += ", "
		}
		doc.text = doc.text[:at] + added + doc.text[at:]
		return nil
	}
	first := t.node.Keys[0].At
	at := doc.offset(first)
	doc.text = doc.text[:at] + added + "\n" + strings.Repeat(" ", first.Col-1) + doc.text[at:]
	for i, l := range doc.insertedLines {
		if l >= first.Line {
			doc.insertedLines[i]++
		}
	}
	doc.insertedLines = append(doc.insertedLines, first.Line)
	return nil
}

// byteRange returns the offsets in doc.text at which the value of t.node starts and ends.
func (doc *document) byteRange(t overrideSite) (from, to int, err error) {
	n := t.node
	from = doc.offset(n.At)
	switch {
	case n.Kind == yamldoc.Scalar && n.Raw != "" && strings.HasPrefix(doc.text[from:], n.Raw):
		return from, from + len(n.Raw), nil
	case n.FlowStyle && n.End.Line > 0:
		return from, doc.offset(n.End) + 1, nil
	case n.Kind == yamldoc.Null && t.entry != nil:
		from = doc.offset(t.entry.ColonPosition) + 1
		line, _, _ := strings.Cut(doc.text[from:], "\n")
		for _, word := range []string{"~", "null", "Null", "NULL"} {
			if strings.HasPrefix(strings.TrimLeft(line, " "), word) {
				return from, from + strings.Index(line, word) + len(word), nil
			}
		}
		return from, from, nil
	case n.Kind == yamldoc.Mapping || n.Kind == yamldoc.List:
		last, ok := n.LastLine()
		if !ok {
			break
		}
		if t.entry != nil {
			from = doc.offset(t.entry.ColonPosition) + 1
		}
		to = doc.offset(yamldoc.Position{Line: last + 1, Col: 1})
		if to > 0 && to <= len(doc.text) && doc.text[to-1] == '\n' {
			to--
		}
		return from, to, nil
	}
	return 0, 0, fmt.Errorf("the value on line %d has no known end", n.At.Line)
}

// offset returns the byte offset of the position p in doc.text.
func (doc *document) offset(p yamldoc.Position) int {
	at := 0
	for line := 1; line < p.Line; line++ {
		i := strings.IndexByte(doc.text[at:], '\n')
		if i < 0 {
			return len(doc.text)
		}
		at += i + 1
	}
	col := 1
	for i, r := range doc.text[at:] {
		if col == p.Col || r == '\n' {
			return at + i
		}
		col++
	}
	return len(doc.text)
}
