package yamldoc

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// A Kind is the type of a YAML value.
type Kind int

// The kinds of YAML values.
const (
	Scalar Kind = iota
	Mapping
	List
	Null
)

func (k Kind) String() string {
	return [...]string{"a value", "a mapping", "a list", "nothing"}[k]
}

// A Position is a line and a column. Both start at 1, and the column counts characters.
type Position struct{ Line, Col int }

// A Node is a YAML value with its position in the file. It supports only the subset of YAML that scenarios use.
type Node struct {
	Kind       Kind
	At         Position
	Text       string   // value of a scalar
	Raw        string   // source text of a scalar, including any quotes; "" if it spans several lines
	FlowStyle  bool     // whether the mapping or list is written with braces or brackets
	End        Position // position of the closing bracket of a flow mapping or list
	UsesAnchor bool     // whether the node has a YAML anchor or a merge key (<<), or was copied for an alias
	Items      []*Node  // items of a list
	Keys       []Entry  // entries of a mapping

	Variables []Variable // variables that were expanded in a scalar
}

// An Entry is a key of a mapping with its value. At and Colon are the positions of the key and of the colon after it.
type Entry struct {
	Key           string
	At            Position
	ColonPosition Position
	Value         *Node
}

// Width returns the number of characters that an error at this node should underline.
func (n *Node) Width() int {
	switch {
	case n.Raw != "":
		return utf8.RuneCountInString(n.Raw)
	case n.FlowStyle && n.End.Line == n.At.Line:
		return n.End.Col - n.At.Col + 1
	}
	return 1
}

// Entry returns the mapping's entry for a key, or nil.
func (n *Node) Entry(key string) *Entry {
	for i := range n.Keys {
		if n.Keys[i].Key == key {
			return &n.Keys[i]
		}
	}
	return nil
}

// CutListIndex splits a leading list index off a path. For "[2].more" it returns 2 and ".more".
func CutListIndex(path string) (i int, after string, ok bool) {
	inner, opened := strings.CutPrefix(path, "[")
	digits, after, closed := strings.Cut(inner, "]")
	i, err := strconv.Atoi(digits)
	return i, after, opened && closed && err == nil && i >= 0
}

// Find returns the node at a path below n, such as timeline.faults[0].at. It returns nil if there is no such node.
func (n *Node) Find(path string) *Node {
	for path != "" && n != nil {
		if strings.HasPrefix(path, "[") {
			i, after, ok := CutListIndex(path)
			if !ok || i >= len(n.Items) {
				return nil
			}
			n = n.Items[i]
			path = strings.TrimPrefix(after, ".")
			continue
		}
		var next *Node
		for _, e := range n.Keys {
			if after, ok := strings.CutPrefix(path, e.Key); ok && (after == "" || after[0] == '.' || after[0] == '[') {
				next = e.Value
				path = strings.TrimPrefix(after, ".")
				break
			}
		}
		n = next
	}
	return n
}

// EachNode calls visit for n and every node below it.
func (n *Node) EachNode(visit func(*Node)) {
	visit(n)
	for _, item := range n.Items {
		item.EachNode(visit)
	}
	for _, e := range n.Keys {
		e.Value.EachNode(visit)
	}
}

// Clone returns a deep copy.
func (n *Node) Clone() *Node {
	out := *n
	out.Items = slices.Clone(n.Items)
	out.Keys = slices.Clone(n.Keys)
	for i, item := range n.Items {
		out.Items[i] = item.Clone()
	}
	for i, e := range n.Keys {
		out.Keys[i].Value = e.Value.Clone()
	}
	return &out
}

// height returns the number of levels below n.
func (n *Node) height() (h int) {
	for _, item := range n.Items {
		h = max(h, 1+item.height())
	}
	for _, e := range n.Keys {
		h = max(h, 1+e.Value.height())
	}
	return h
}

// ShiftLines adds the given number of lines to the line numbers of n and of its keys. It does not change the nodes
// below n.
func (n *Node) ShiftLines(lines int) {
	n.At.Line += lines
	n.End.Line += lines
	for i := range n.Keys {
		n.Keys[i].At.Line += lines
	}
}

// LastLine returns the line on which a node ends. It returns false if that line is not known.
func (n *Node) LastLine() (int, bool) {
	line := n.At.Line
	switch {
	case n.FlowStyle:
		return n.End.Line, n.End.Line > 0
	case n.Kind == Scalar && n.Raw == "":
		return 0, false
	}
	for _, item := range n.Items {
		l, ok := item.LastLine()
		if !ok {
			return 0, false
		}
		line = max(line, l)
	}
	for _, e := range n.Keys {
		l, ok := e.Value.LastLine()
		if !ok {
			return 0, false
		}
		line = max(line, l, e.At.Line)
	}
	return line, true
}
