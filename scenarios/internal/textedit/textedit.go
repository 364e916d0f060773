// Package textedit sets a field in the text of a scenario, and keeps the comments and the layout around it.
package textedit

import (
	"fmt"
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

// A Document is the text of a YAML file.
type Document struct {
	Text          string
	InsertedLines []int // the numbers of the lines that edits have added
}

// Set writes a YAML value at the path that steps describe. root is the parsed text. Set returns false if the layout of
// the text does not allow the edit.
func (doc *Document) Set(root *yamldoc.Node, steps []spec.PathStep, value string) bool {
	site := overrideSite{node: root}
	for _, step := range steps {
		exists := site.missingFields == nil
		switch e := site.node.Entry(step.Key); {
		case step.Key == "" && exists && step.Index < len(site.node.Items):
			site = overrideSite{node: site.node.Items[step.Index]}
		case step.Key == "":
			return false
		case exists && e != nil:
			site = overrideSite{node: e.Value, entry: e}
		default:
			site.missingFields = append(site.missingFields, step.Key)
		}
	}

	return doc.setInText(site, value) == nil
}

// setInText writes value into doc.Text at the site t.
func (doc *Document) setInText(t overrideSite, value string) error {
	if len(t.missingFields) > 0 {
		return doc.insertFields(t, value)
	}
	from, to, err := doc.byteRange(t)
	if err != nil {
		return err
	}
	if doc.Text[from-1] == ':' {
		value = " " + value
	}
	// Count the line breaks of the old value and keep them, so that the following lines keep their numbers.
	lineBreaks := strings.Count(doc.Text[from:to], "\n")
	doc.Text = doc.Text[:from] + value + strings.Repeat("\n", lineBreaks) + doc.Text[to:]
	return nil
}

// insertFields adds fields that the file lacks, either after the opening brace of a flow mapping or as a new line above
// the first field of a block mapping.
func (doc *Document) insertFields(t overrideSite, value string) error {
	last := len(t.missingFields) - 1
	added := t.missingFields[last] + ": " + value
	for i := last - 1; i >= 0; i-- {
		added = t.missingFields[i] + ": {" + added + "}"
	}
	if t.node.Kind != yamldoc.Mapping {
		return fmt.Errorf("%s cannot be added to %s", strings.Join(t.missingFields, "."), t.node.Kind)
	}
	if t.node.FlowStyle {
		at := doc.Offset(t.node.At) + 1
		if len(t.node.Keys) > 0 {
			added += ", "
		}
		doc.Text = doc.Text[:at] + added + doc.Text[at:]
		return nil
	}
	first := t.node.Keys[0].At
	at := doc.Offset(first)
	doc.Text = doc.Text[:at] + added + "\n" + strings.Repeat(" ", first.Col-1) + doc.Text[at:]
	for i, l := range doc.InsertedLines {
		if l >= first.Line {
			doc.InsertedLines[i]++
		}
	}
	doc.InsertedLines = append(doc.InsertedLines, first.Line)
	return nil
}

// byteRange returns the offsets in doc.Text at which the value of t.node starts and ends.
func (doc *Document) byteRange(t overrideSite) (from, to int, err error) {
	n := t.node
	from = doc.Offset(n.At)
	switch {
	case n.Kind == yamldoc.Scalar && n.Raw != "" && strings.HasPrefix(doc.Text[from:], n.Raw):
		return from, from + len(n.Raw), nil
	case n.FlowStyle && n.End.Line > 0:
		return from, doc.Offset(n.End) + 1, nil
	case n.Kind == yamldoc.Null && t.entry != nil:
		from = doc.Offset(t.entry.ColonPosition) + 1
		line, _, _ := strings.Cut(doc.Text[from:], "\n")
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
			from = doc.Offset(t.entry.ColonPosition) + 1
		}
		to = doc.Offset(yamldoc.Position{Line: last + 1, Col: 1})
		if to > 0 && to <= len(doc.Text) && doc.Text[to-1] == '\n' {
			to--
		}
		return from, to, nil
	}
	return 0, 0, fmt.Errorf("the value on line %d has no known end", n.At.Line)
}

// Offset returns the byte offset of the position p in doc.Text.
func (doc *Document) Offset(p yamldoc.Position) int {
	at := 0
	for line := 1; line < p.Line; line++ {
		i := strings.IndexByte(doc.Text[at:], '\n')
		if i < 0 {
			return len(doc.Text)
		}
		at += i + 1
	}
	col := 1
	for i, r := range doc.Text[at:] {
		if col == p.Col || r == '\n' {
			return at + i
		}
		col++
	}
	return len(doc.Text)
}
