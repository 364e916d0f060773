package scenarios

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// A nodeKind is the type of a YAML value.
type nodeKind int

const (
	scalar nodeKind = iota
	mapping
	list
	null
)

func (k nodeKind) String() string {
	return [...]string{"a value", "a mapping", "a list", "nothing"}[k]
}

// A place is a line and a column, both from 1, the column in characters.
type place struct{ line, col int }

// A node is a YAML value with its position, restricted to the subset that scenarios use.
type node struct {
	kind    nodeKind
	at      place
	text    string  // of a scalar
	raw     string  // of a scalar, as the file has it; "" if it goes over several lines
	flow    bool    // of a mapping or list: written with brackets
	end     place   // of a flow mapping or list: its closing bracket
	aliased bool    // it has an anchor or a merge key, or is the copy for an alias
	items   []*node // of a list
	keys    []entry // of a mapping

	variables []variable // of a scalar: those that were expanded in it
}

// An entry is a key with its value.
type entry struct {
	key   string
	at    place
	colon place
	value *node
}

// width is how many characters of its line a node's error should underline.
func (n *node) width() int {
	switch {
	case n.raw != "":
		return utf8.RuneCountInString(n.raw)
	case n.flow && n.end.line == n.at.line:
		return n.end.col - n.at.col + 1
	}
	return 1
}

// entry returns the mapping's entry for a key, or nil.
func (n *node) entry(key string) *entry {
	for i := range n.keys {
		if n.keys[i].key == key {
			return &n.keys[i]
		}
	}
	return nil
}

// find returns the node at a path, or nil.
func (n *node) find(path string) *node {
	for path != "" && n != nil {
		if strings.HasPrefix(path, "[") {
			i, after, err := index(path, "")
			if err != nil || i >= len(n.items) {
				return nil
			}
			n, path = n.items[i], strings.TrimPrefix(after, ".")
			continue
		}
		var next *node
		for _, e := range n.keys {
			if after, ok := strings.CutPrefix(path, e.key); ok && (after == "" || after[0] == '.' || after[0] == '[') {
				next, path = e.value, strings.TrimPrefix(after, ".")
				break
			}
		}
		n = next
	}
	return n
}

// eachNode calls visit for n and every node below it.
func (n *node) eachNode(visit func(*node)) {
	visit(n)
	for _, item := range n.items {
		item.eachNode(visit)
	}
	for _, e := range n.keys {
		e.value.eachNode(visit)
	}
}

// clone returns a deep copy.
func (n *node) clone() *node {
	out := *n
	out.items, out.keys = slices.Clone(n.items), slices.Clone(n.keys)
	for i, item := range n.items {
		out.items[i] = item.clone()
	}
	for i, e := range n.keys {
		out.keys[i].value = e.value.clone()
	}
	return &out
}

// height returns the number of levels below n.
func (n *node) height() (h int) {
	for _, item := range n.items {
		h = max(h, 1+item.height())
	}
	for _, e := range n.keys {
		h = max(h, 1+e.value.height())
	}
	return h
}

// shift moves n and its keys down by so many lines.
func (n *node) shift(lines int) {
	n.at.line += lines
	n.end.line += lines
	for i := range n.keys {
		n.keys[i].at.line += lines
	}
}
