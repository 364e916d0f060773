package scenarios

import (
	"cmp"
	"slices"
	"strings"

	"brownout/scenarios/internal/yamldoc"
)

// A correction is an edit of a scenario file that might remove an error. It is suggested to the user only if it causes
// no new error, or if further corrections remove the new errors.
type correction struct {
	hint string // the text that suggests this correction to the user
	note string // an explanation that is printed even if the corrected entry is shown; it replaces hint
	// caveat states what the correction assumes, or how its meaning may differ from what the user wrote.
	caveat string
	// name is the field or value that the correction introduces. If the correction causes an error that cannot be
	// corrected, the hint becomes "if you mean NAME". An empty name suppresses that hint.
	name     string
	removeAt keyLocation   // the entry to remove, if any
	addAt    keyLocation   // the entry to add, if any; with an empty key, the node to replace
	value    *yamldoc.Node // the new value; nil to reuse the value of the removed entry
	// edit, if set, changes the tree in place of the three fields above. It returns false if it does not apply.
	edit func(root *yamldoc.Node) bool

	example      string // the fields to which the correction gives a value that the user did not write
	discards     bool   // whether the correction drops a field that the user wrote
	isRemedy     bool   // whether the correction comes from a [remedy], and so has been verified
	overwrites   bool   // whether a remedy changes or removes a value that the user wrote
	isGuess      bool   // whether only the value, and not its name, indicates the field
	isSuggestion bool   // whether the correction comes from a [suggestion]
}

// exampleMark follows advice with a value that derives from nothing that the user wrote.
const exampleMark = " (an example value)"

// cost rates how far the correction departs from what the user wrote.
func (c correction) cost() int {
	switch {
	case c.discards:
		return 5
	case c.example != "" || c.isGuess:
		return 2
	}
	return 1
}

// A keyLocation identifies an entry of a YAML mapping: parent is the path of the mapping, and key is the entry's key. A
// key may contain dots.
type keyLocation struct{ parent, key string }

func (l keyLocation) path() string { return strings.TrimSuffix(joinPath(l.parent, l.key), ".") }

// offerCorrections attaches candidate corrections to the most recent error, the most likely first. fallback is the hint
// if none of them applies.
func (d *decoder) offerCorrections(fallback string, corrections ...correction) {
	e := d.errs[len(d.errs)-1]
	e.corrections, e.fallbackHint, e.Hint = pointerToCorrections(corrections), fallback, fallback
	if i := slices.IndexFunc(corrections, func(c correction) bool { return c.name != "" }); i >= 0 {
		e.Hint = corrections[i].hint
	}
}

func scalarNode(text string) *yamldoc.Node { return &yamldoc.Node{Kind: yamldoc.Scalar, Text: text} }

func mappingNode(entries ...yamldoc.Entry) *yamldoc.Node {
	return &yamldoc.Node{Kind: yamldoc.Mapping, Keys: entries}
}

// apply applies the correction to the tree. It returns false if the tree lacks a location that c refers to.
func (c correction) apply(root *yamldoc.Node) bool {
	if c.edit != nil {
		return c.edit(root)
	}
	entry := yamldoc.Entry{Key: c.addAt.key}
	if c.value != nil {
		entry.Value = c.value.Clone() // later corrections change the tree
	}
	list := c.existingList(root)
	if c.removeAt.key != "" {
		n := root.Find(c.removeAt.parent)
		if n == nil || n.Entry(c.removeAt.key) == nil {
			return false
		}
		old := n.Entry(c.removeAt.key)
		entry.At = old.At
		entry.Value = cmp.Or(entry.Value, old.Value)
		if list == nil && c.addAt.key != "" && c.addAt.parent == c.removeAt.parent {
			*old = entry
			return true
		}
		n.Keys = slices.DeleteFunc(n.Keys, func(e yamldoc.Entry) bool { return e.Key == c.removeAt.key })
	}
	if c.addAt == (keyLocation{}) {
		return true
	}
	if list != nil {
		if entry.Value.Kind == yamldoc.List {
			list.Items = append(list.Items, entry.Value.Items...)
		} else {
			list.Items = append(list.Items, entry.Value)
		}
		return true
	}
	n := ensurePath(root, c.addAt.parent)
	switch {
	case n == nil:
		return false
	case c.addAt.key == "":
		*n = *entry.Value
		return true
	}
	n.Keys = append(n.Keys, entry)
	return n.Kind == yamldoc.Mapping
}

// existingList returns the list that is already at the location to which c moves an entry, or nil. The entry's value
// then extends that list.
func (c correction) existingList(root *yamldoc.Node) *yamldoc.Node {
	n := valueOfKey(root.Find(c.addAt.parent), c.addAt.key)
	if n == nil || n.Kind != yamldoc.List || c.removeAt.key == "" {
		return nil
	}
	return n
}

// ensurePath returns the node at path, and creates any missing mappings on the way. It returns nil if an ancestor is
// not a mapping.
func ensurePath(root *yamldoc.Node, path string) *yamldoc.Node {
	if n := root.Find(path); n != nil {
		return n
	}
	dot := strings.LastIndexByte(path, '.')
	parentNode := ensurePath(root, path[:max(dot, 0)])
	if parentNode == nil || parentNode.Kind != yamldoc.Mapping {
		return nil
	}
	n := &yamldoc.Node{Kind: yamldoc.Mapping, At: parentNode.At}
	parentNode.Keys = append(parentNode.Keys, yamldoc.Entry{Key: path[dot+1:], At: parentNode.At, Value: n})
	return n
}
