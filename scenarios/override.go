package scenarios

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"brownout/internal/plan"
	"brownout/scenarios/internal/yamldoc"
)

// An override is a --set argument that has been applied.
type override struct {
	path string
	text string // PATH=VALUE as the user wrote it
}

// applyOverrides applies the --set arguments in set. It writes each override into doc.text and parses the text again,
// so that the result is a complete scenario file. Comments, field order and the user's line numbers are preserved. If
// the YAML tree already differs from the text, the overrides change only the tree.
func (doc *document) applyOverrides(set []string) (errs Errors) {
	maskOverrides(set)
	for _, text := range set {
		if err := doc.applyOverride(text); err != nil {
			e := &Error{File: "--set " + text, Msg: err.Error()}
			if h, ok := errors.AsType[*hintedError](err); ok {
				e.Msg = h.msg
				e.Hint = h.hint
			}
			if u, ok := err.(*unknownPathError); ok {
				_, value, _ := strings.Cut(text, "=")
				e.Hint = doc.hintForUnknownPath(u, value)
			}
			errs = append(errs, e)
		}
	}
	return errs
}

// applyOverride applies one PATH=VALUE override.
func (doc *document) applyOverride(text string) error {
	path, value, ok := strings.Cut(text, "=")
	if !ok || path == "" {
		return &hintedError{"expected PATH=VALUE", "for example workload.load.rate=500/s"}
	}
	path = normalizePath(path)
	t, err := doc.findOverrideSite(path)
	if err != nil {
		return err
	}
	yaml, err := asYAML(value)
	if err != nil {
		return err
	}
	if doc.treeDiffersFromText {
		if err := t.setInTree(yaml); err != nil {
			return fmt.Errorf("%s is not valid here: %v", value, err)
		}
		lowerCaseMixKeys(doc.root)
		doc.overrides = append(doc.overrides, override{path, text})
		return nil
	}
	before := *doc
	if err := doc.setInText(t, yaml); err != nil {
		return err
	}
	if err := doc.parseText(); err != nil {
		*doc = before
		return fmt.Errorf("%s is not valid here: %v", value, err)
	}
	if n := doc.root.Find(path); n == nil || (n.Kind == yamldoc.Scalar && n.Text != value) {
		*doc = before
		return fmt.Errorf("%s cannot be overridden in this file's layout", path)
	}
	doc.overrides = append(doc.overrides, override{path, text})
	return nil
}

// isOverridden reports whether an override has set the value at path, or a list or mapping that contains it.
func (doc *document) isOverridden(path string) bool {
	return slices.ContainsFunc(doc.overrides, func(o override) bool {
		return path == o.path || isDescendantPath(path, o.path)
	})
}

// normalizePath converts the path of a --set override to the spelling that the YAML tree uses: operation names in lower
// case, and list indexes in brackets.
func normalizePath(path string) string {
	path = strings.TrimSpace(path)
	if strings.HasPrefix(path, "workload.mix.") {
		return strings.ToLower(path)
	}
	return dottedIndexRegexp().ReplaceAllString(path, "$1[$2]")
}

// dottedIndexRegexp matches a list index that is written after a dot, as in timeline.load.0 for timeline.load[0].
var dottedIndexRegexp = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(timeline\.(?:faults|load|actions|fixes)|expect|checks)\.([0-9]+)\b`)
})

// setInTree parses a YAML value and stores it in the tree at the site s. The new nodes get the source position of the
// node that they replace or are added to.
func (s overrideSite) setInTree(yaml string) error {
	n, err := yamldoc.Parse(yaml)
	if err != nil {
		return err
	}
	for _, key := range slices.Backward(s.missingFields) {
		n = &yamldoc.Node{Kind: yamldoc.Mapping, Keys: []yamldoc.Entry{{Key: key, Value: n}}}
	}
	n.EachNode(func(n *yamldoc.Node) {
		n.At = s.node.At
		n.Raw = ""
		n.FlowStyle = false
		for i := range n.Keys {
			n.Keys[i].At = s.node.At
		}
	})
	if len(s.missingFields) == 0 {
		*s.node = *n
	} else {
		s.node.Keys = append(s.node.Keys, n.Keys...)
	}
	return nil
}

// An overrideSite is the place in a YAML tree that a --set override changes.
type overrideSite struct {
	node          *yamldoc.Node  // the node to replace or, if missingFields is not empty, the mapping to add to
	entry         *yamldoc.Entry // the mapping entry that holds node; nil if node is not in a mapping
	missingFields []string       // field names of the override's path that do not exist yet below node
	spec          *spec          // describes the values that are valid at the override's path
}

// findOverrideSite returns the place in the document's YAML tree that an override of path changes. It returns an error
// if scenarios have no such path, or if the path does not fit the document.
func (doc *document) findOverrideSite(path string) (overrideSite, error) {
	sp := scenarioSpec(new(Scenario))
	t := overrideSite{node: doc.root}
	for rest, prefix := path, ""; rest != ""; {
		if len(sp.fields) == 0 && sp.itemSpec == nil && sp.specForKey == nil {
			return t, fmt.Errorf("%s is a value and has no fields", prefix)
		}
		if sp.itemSpec != nil {
			i, after, err := cutListIndex(rest, prefix)
			if err != nil {
				return t, err
			}
			n := 0
			if len(t.missingFields) == 0 && t.node.Kind == yamldoc.List {
				n = len(t.node.Items)
			}
			if i >= n {
				entries := "entries"
				if n == 1 {
					entries = "entry"
				}
				return t, fmt.Errorf("%s[%d] does not exist: %s has %d %s", prefix, i, prefix, n, entries)
			}
			t.node = t.node.Items[i]
			t.entry = nil
			sp, prefix, rest = sp.itemSpec(i), path[:len(path)-len(after)], strings.TrimPrefix(after, ".")
			continue
		}
		f, after := sp.matchField(rest)
		if f == nil {
			return t, doc.newUnknownPathError(sp, rest, prefix)
		}
		switch e := t.node.Entry(f.name); {
		case len(t.missingFields) == 0 && e == nil && otherFaultKind(t.node, f.name) != "":
			actualKind := otherFaultKind(t.node, f.name)
			return t, &hintedError{
				fmt.Sprintf("%s is %s, not %s", prefix, actualKind, f.name),
				fmt.Sprintf("name a field of %s, or set %s as a whole", actualKind, prefix),
			}
		case len(t.missingFields) > 0 || (t.node.Kind == yamldoc.Mapping && e == nil):
			t.missingFields = append(t.missingFields, f.name)
		case t.node.Kind != yamldoc.Mapping:
			return t, fmt.Errorf("%s is %s in this file and has no %s; set it as a whole: %s={%s: ...}",
				prefix, t.node.Kind, f.name, prefix, f.name)
		default:
			t.node = e.Value
			t.entry = e
		}
		sp, prefix, rest = f.spec, path[:len(path)-len(after)], strings.TrimPrefix(after, ".")
	}
	t.spec = sp
	return t, nil
}

// otherFaultKind returns the fault kind that the timeline entry n has, for an override that names the different fault
// kind requested. It returns "" if requested is not a fault kind, or if n has no fault kind.
func otherFaultKind(n *yamldoc.Node, requested string) string {
	if _, ok := plan.LookupKind(requested); !ok {
		return ""
	}
	for _, e := range n.Keys {
		if _, ok := plan.LookupKind(e.Key); ok {
			return e.Key
		}
	}
	return ""
}

// matchField returns the field that path begins with, and the rest of the path. A field name may contain dots, as
// disk.delay does.
func (s *spec) matchField(path string) (*field, string) {
	if s.specForKey != nil { // a user-chosen key may contain dots, unless its value has fields
		if i := strings.IndexByte(path, '.'); i > 0 && len(s.specForKey("").fields) > 0 {
			return &field{path[:i], false, s.specForKey(path[:i])}, path[i:]
		}
		return &field{path, false, s.specForKey(path)}, ""
	}
	for i := range s.fields {
		if after, ok := strings.CutPrefix(path, s.fields[i].name); ok &&
			(after == "" || after[0] == '.' || after[0] == '[') {
			return &s.fields[i], after
		}
	}
	return nil, ""
}

// cutListIndex splits a leading list index off rest. For "[2].more" it returns 2 and ".more". listPath is the path of
// the list, for the error message.
func cutListIndex(rest, listPath string) (int, string, error) {
	i, after, ok := yamldoc.CutListIndex(rest)
	if !ok {
		return 0, "", &hintedError{
			fmt.Sprintf("%s is a list", listPath),
			fmt.Sprintf("add an index, such as %s[0]", listPath),
		}
	}
	return i, after, nil
}

// asYAML returns value as YAML that is valid in both block and flow context.
func asYAML(value string) (string, error) {
	if strings.HasPrefix(value, "{") || strings.HasPrefix(value, "[") {
		n, err := yamldoc.Parse(value)
		if err != nil {
			return "", err
		}
		if !n.FlowStyle || strings.Contains(value, "\n") {
			return "", fmt.Errorf("%s is not one YAML mapping or list on one line", value)
		}
		return value, nil
	}
	if yamldoc.NeedsNoQuotes(value) {
		return value, nil
	}
	return strconv.Quote(value), nil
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
	return 0, 0, fmt.Errorf("its value spans several lines; change the file, or set a single field of it")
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
