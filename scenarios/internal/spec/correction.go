package spec

import (
	"cmp"
	"slices"
	"strings"

	"brownout/scenarios/internal/yamldoc"
)

// A Correction is an edit of a scenario file that might remove an error. It is suggested to the user only if it causes
// no new error, or if further corrections remove the new errors.
type Correction struct {
	Hint string // the text that suggests this correction to the user
	note string // an explanation that is printed even if the corrected entry is shown; it replaces hint
	// Caveat states what the correction assumes, or how its meaning may differ from what the user wrote.
	Caveat string
	// Name is the field or value that the correction introduces. If the correction causes an error that cannot be
	// corrected, the hint becomes "if you mean NAME". An empty name suppresses that hint.
	Name     string
	RemoveAt KeyLocation   // the entry to remove, if any
	AddAt    KeyLocation   // the entry to add, if any; with an empty key, the node to replace
	Value    *yamldoc.Node // the new value; nil to reuse the value of the removed entry
	// Edit, if set, changes the tree in place of the three fields above. It returns false if it does not apply.
	Edit func(root *yamldoc.Node) bool

	Example      string // the fields to which the correction gives a value that the user did not write
	RemovesField bool   // whether the correction drops a field; it is then only a hint, without a corrected entry
	IsRemedy     bool   // whether the correction comes from a [Remedy], and so has been verified
	Overwrites   bool   // whether a remedy changes or removes a value that the user wrote
	IsGuess      bool   // whether only the value, and not its name, indicates the field
	isSuggestion bool   // whether the correction comes from a [suggestion]
}

// ExampleMark follows advice with a value that derives from nothing that the user wrote.
const ExampleMark = " (an example value)"

// A KeyLocation identifies an entry of a YAML mapping: parent is the path of the mapping, and key is the entry's key. A
// key may contain dots.
type KeyLocation struct{ Parent, Key string }

func (l KeyLocation) path() string { return strings.TrimSuffix(JoinPath(l.Parent, l.Key), ".") }

// offerCorrections attaches candidate corrections to the most recent error, the most likely first. fallback is the hint
// if none of them applies.
func (d *Decoder) offerCorrections(fallback string, corrections ...Correction) {
	e := d.Errs[len(d.Errs)-1]
	e.corrections, e.fallbackHint, e.Hint = pointerToCorrections(corrections), fallback, fallback
	if i := slices.IndexFunc(corrections, func(c Correction) bool { return c.Name != "" }); i >= 0 {
		e.Hint = corrections[i].Hint
	}
}

func ScalarNode(text string) *yamldoc.Node { return &yamldoc.Node{Kind: yamldoc.Scalar, Text: text} }

func MappingNode(entries ...yamldoc.Entry) *yamldoc.Node {
	return &yamldoc.Node{Kind: yamldoc.Mapping, Keys: entries}
}

// apply applies the correction to the tree. It returns false if the tree lacks a location that c refers to.
func (c Correction) apply(root *yamldoc.Node) bool {
	if c.Edit != nil {
		return c.Edit(root)
	}
	entry := yamldoc.Entry{Key: c.AddAt.Key}
	if c.Value != nil {
		entry.Value = c.Value.Clone() // later corrections change the tree
	}
	list := c.existingList(root)
	if c.RemoveAt.Key != "" {
		n := root.Find(c.RemoveAt.Parent)
		if n == nil || n.Entry(c.RemoveAt.Key) == nil {
			return false
		}
		old := n.Entry(c.RemoveAt.Key)
		entry.At = old.At
		entry.Value = cmp.Or(entry.Value, old.Value)
		if list == nil && c.AddAt.Key != "" && c.AddAt.Parent == c.RemoveAt.Parent {
			*old = entry
			return true
		}
		n.Keys = slices.DeleteFunc(n.Keys, func(e yamldoc.Entry) bool { return e.Key == c.RemoveAt.Key })
	}
	if c.AddAt == (KeyLocation{}) {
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
	n := EnsurePath(root, c.AddAt.Parent)
	switch {
	case n == nil:
		return false
	case c.AddAt.Key == "":
		*n = *entry.Value
		return true
	}
	n.Keys = append(n.Keys, entry)
	return n.Kind == yamldoc.Mapping
}

// existingList returns the list that is already at the location to which c moves an entry, or nil. The entry's value
// then extends that list.
func (c Correction) existingList(root *yamldoc.Node) *yamldoc.Node {
	n := ValueOfKey(root.Find(c.AddAt.Parent), c.AddAt.Key)
	if n == nil || n.Kind != yamldoc.List || c.RemoveAt.Key == "" {
		return nil
	}
	return n
}

// EnsurePath returns the node at path, and creates any missing mappings on the way. It returns nil if an ancestor is
// not a mapping.
func EnsurePath(root *yamldoc.Node, path string) *yamldoc.Node {
	if n := root.Find(path); n != nil {
		return n
	}
	dot := strings.LastIndexByte(path, '.')
	parentNode := EnsurePath(root, path[:max(dot, 0)])
	if parentNode == nil || parentNode.Kind != yamldoc.Mapping {
		return nil
	}
	n := &yamldoc.Node{Kind: yamldoc.Mapping, At: parentNode.At}
	parentNode.Keys = append(parentNode.Keys, yamldoc.Entry{Key: path[dot+1:], At: parentNode.At, Value: n})
	return n
}
