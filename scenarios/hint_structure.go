package scenarios

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"brownout/scenarios/internal/yamldoc"
)

// This file has the corrections of YAML structure: missing indentation, a needless level, and misplaced dashes.

// correctionsOfIndentation returns the correction for the unknown entry e of n, if e follows an empty field. It moves e
// and the unknown entries after it into that field.
func (s *spec) correctionsOfIndentation(n *yamldoc.Node, e yamldoc.Entry, path string) []correction {
	start := slices.IndexFunc(n.Keys, func(other yamldoc.Entry) bool { return other.Key == e.Key })
	if start < 1 || n.Keys[start-1].Value.Kind != yamldoc.Null {
		return nil
	}
	parent := s.findField(n.Keys[start-1].Key)
	if parent == nil {
		return nil
	}
	var keys []string
	for _, next := range n.Keys[start:] {
		if s.findField(next.Key) != nil {
			break
		}
		keys = append(keys, next.Key)
	}
	fits := func(key string) bool { return parent.spec.specForKey != nil || parent.spec.fieldMeantBy(key) != "" }
	if !slices.ContainsFunc(keys, fits) {
		return nil
	}
	indent := func(root *yamldoc.Node) bool {
		empty := valueOfKey(root.Find(path), parent.name)
		if empty == nil || empty.Kind != yamldoc.Null {
			return false
		}
		*empty = *mappingNode()
		for _, key := range keys {
			move := correction{removeAt: keyLocation{path, key}, addAt: keyLocation{joinPath(path, parent.name), key}}
			if !move.apply(root) {
				return false
			}
		}
		return true
	}
	return []correction{{note: "indent " + strings.Join(keys, ", ") + " under " + parent.name, edit: indent}}
}

// fieldMeantBy returns the field of s that key names, directly or as one of [fieldSynonyms]. It returns "" if there is
// no such field.
func (s *spec) fieldMeantBy(key string) string {
	for _, name := range append([]string{key}, fieldSynonyms[key]...) {
		if s.findField(name) != nil {
			return name
		}
	}
	return ""
}

// correctionsByUnwrapping returns the correction for an unknown entry e that only wraps fields which its mapping n
// lacks, such as exec in {kind: exec, exec: {command: ./store}}. It replaces e by those fields.
func (s *spec) correctionsByUnwrapping(n *yamldoc.Node, e yamldoc.Entry, from keyLocation) []correction {
	doesNotFit := func(inner yamldoc.Entry) bool {
		name := s.fieldMeantBy(inner.Key)
		return name == "" || n.Entry(name) != nil
	}
	if len(e.Value.Keys) == 0 || slices.ContainsFunc(e.Value.Keys, doesNotFit) {
		return nil
	}
	unwrap := func(root *yamldoc.Node) bool {
		for _, inner := range e.Value.Keys {
			if !(correction{addAt: keyLocation{from.parent, inner.Key}, value: inner.Value}).apply(root) {
				return false
			}
		}
		return correction{removeAt: from}.apply(root)
	}
	return []correction{{
		hint: fmt.Sprintf("write the fields of %s directly under %s", e.Key, lastFieldName(from.parent)),
		name: "its fields directly under " + lastFieldName(from.parent), edit: unwrap, isGuess: true,
	}}
}

// mergeItems returns one mapping with the entries of the longest prefix of items that are mappings with distinct keys,
// and the length of that prefix.
func mergeItems(items []*yamldoc.Node) (merged *yamldoc.Node, count int) {
	merged = mappingNode()
	isRepeated := func(e yamldoc.Entry) bool { return merged.Entry(e.Key) != nil }
	for _, item := range items {
		if len(item.Keys) == 0 || slices.ContainsFunc(item.Keys, isRepeated) {
			break
		}
		merged.Keys = append(merged.Keys, item.Keys...)
		count++
	}
	return merged, count
}

// correctionsOfDashes returns the correction for a mapping that is written as a list n of its fields.
func (s *spec) correctionsOfDashes(n *yamldoc.Node, path string) []correction {
	merged, count := mergeItems(n.Items)
	if count == 0 || count < len(n.Items) || !s.acceptsShape(merged) || (s.fields == nil && merged.Entry("name") != nil) {
		return nil
	}
	return []correction{{
		hint: "write the fields without dashes", name: "the fields without dashes",
		addAt: keyLocation{parent: path}, value: merged,
	}}
}

// countSplitItems returns how many of the first items are parts of one entry of s, because the user has put a dash
// before each field. Exactly one part has an essential field. It returns less than 2 if the entry is not split.
func (s *spec) countSplitItems(items []*yamldoc.Node) int {
	essential := s.essentialFields()
	if essential == nil {
		return 0
	}
	_, count := mergeItems(items)
	found := 0
	for i, item := range items[:count] {
		before := found
		for _, e := range item.Keys {
			if slices.Contains(essential, e.Key) {
				found++
			}
			if s.findField(e.Key) == nil || found > 1 {
				return i * before
			}
		}
	}
	return count * found
}

// essentialFields returns names of fields of which each valid entry of s has exactly one, or nil.
func (s *spec) essentialFields() []string {
	if s.oneOf != nil {
		return s.oneOf
	}
	for _, f := range s.fields {
		if f.required && f.spec.optionalWithField == "" && !f.spec.absenceCheckedByValidation {
			return []string{f.name}
		}
	}
	return nil
}

// reportSplitEntry records one error for the count items from the index start of the list n, which are parts of one
// entry.
func (d *decoder) reportSplitEntry(n *yamldoc.Node, path string, start, count int) {
	merged, _ := mergeItems(n.Items[start : start+count])
	join := func(root *yamldoc.Node) bool {
		list := root.Find(path)
		if list == nil || len(list.Items) != len(n.Items) {
			return false
		}
		list.Items = slices.Replace(list.Items, start, start+count, merged.Clone())
		return true
	}
	const hint = "write a dash only before the first field of an entry"
	d.addError(itemPath(path, start), n.Items[start+1].At, 1, fmt.Sprintf("one entry is split into %d", count), hint)
	d.offerCorrections(hint, correction{note: hint, edit: join})
}

func itemPath(list string, index int) string { return list + "[" + strconv.Itoa(index) + "]" }

// correctionsOfShares returns the correction for a workload.mix that is written as a list of operations, or as a ratio
// of reads to writes such as 80/20.
func correctionsOfShares(n *yamldoc.Node, path string) []correction {
	if path != "workload.mix" {
		return nil
	}
	mix := mappingNode()
	addShare := func(op, percent string) {
		share := scalarNode(strings.TrimSuffix(strings.TrimSpace(percent), "%") + "%")
		mix.Keys = append(mix.Keys, yamldoc.Entry{Key: op, Value: share})
	}
	c := correction{addAt: keyLocation{parent: path}, value: mix}
	reads, writes, isRatio := strings.Cut(strings.ReplaceAll(n.Text, ":", "/"), "/")
	switch {
	case isRatio:
		addShare("get", reads)
		addShare("put", writes)
		c.note = "name each operation; the correction assumes that the first share is reads"
	case len(n.Items) > 0 && n.Items[0].Kind == yamldoc.Scalar:
		left := 100
		for i, item := range n.Items {
			share := left / (len(n.Items) - i)
			left -= share
			addShare(item.Text, strconv.Itoa(share))
		}
		c.note = "give each operation a share; the correction divides the load equally"
	default:
		return nil
	}
	return []correction{c}
}

// correctionsOfLoadAmongFaults returns the correction for an item n of timeline.faults whose entry e changes the load.
// It moves the item to timeline.load.
func correctionsOfLoadAmongFaults(n *yamldoc.Node, e yamldoc.Entry, path string) []correction {
	if !strings.HasPrefix(path, "timeline.faults[") || !strings.HasSuffix(path, "]") {
		return nil
	}
	item := mappingNode(slices.DeleteFunc(slices.Clone(n.Keys), func(o yamldoc.Entry) bool { return o.Key == e.Key })...)
	item.Keys = append(item.Keys, e.Value.Keys...)
	if e.Value.Kind == yamldoc.Scalar {
		item.Keys = append(item.Keys, yamldoc.Entry{Key: "rate", Value: e.Value})
	}
	move := func(root *yamldoc.Node) bool {
		timeline := root.Find("timeline")
		faults := valueOfKey(timeline, "faults")
		// Moving an earlier item would change which faults the IDs f1, f2, ... refer to.
		if faults == nil || path != itemPath("timeline.faults", len(faults.Items)-1) {
			return false
		}
		faults.Items = faults.Items[:len(faults.Items)-1]
		if timeline.Entry("load") == nil {
			timeline.Keys = append(timeline.Keys, yamldoc.Entry{Key: "load", Value: &yamldoc.Node{Kind: yamldoc.List}})
		}
		load := valueOfKey(timeline, "load")
		load.Items = append(load.Items, item.Clone())
		return load.Kind == yamldoc.List
	}
	return []correction{{edit: move}}
}

// correctionsOfNamedItems returns the correction for a mapping of names to values that is written as a list n. Each
// item is either a text such as NAME=VALUE or "NAME: VALUE", or a mapping with a name field.
func (s *spec) correctionsOfNamedItems(n *yamldoc.Node, path string) []correction {
	if s.specForKey == nil || len(n.Items) == 0 {
		return nil
	}
	named := mappingNode()
	for _, item := range n.Items {
		entry, ok := entryOfNamedItem(item)
		if !ok || named.Entry(entry.Key) != nil {
			return nil
		}
		named.Keys = append(named.Keys, entry)
	}
	return []correction{{hint: "write each name as a key", addAt: keyLocation{parent: path}, value: named}}
}

// entryOfNamedItem converts one item for [spec.correctionsOfNamedItems].
func entryOfNamedItem(item *yamldoc.Node) (entry yamldoc.Entry, ok bool) {
	if i := strings.IndexAny(item.Text, "=:"); i > 0 {
		// The text of an item with a variable is expanded, so a correction could reveal a secret.
		name, value := item.Text[:i], strings.TrimSpace(item.Text[i+1:])
		return yamldoc.Entry{Key: name, Value: scalarNode(value)}, !strings.Contains(item.Raw, "$")
	}
	name := valueOfKey(item, "name")
	if name == nil {
		return entry, false
	}
	rest := slices.DeleteFunc(slices.Clone(item.Keys), func(e yamldoc.Entry) bool { return e.Key == "name" })
	if len(rest) == 1 && rest[0].Key == "value" {
		return yamldoc.Entry{Key: name.Text, Value: rest[0].Value}, true
	}
	return yamldoc.Entry{Key: name.Text, Value: mappingNode(rest...)}, true
}

// correctionsOfRequestLine returns the correction for an HTTP request that is written as text, such as GET /health.
func (s *spec) correctionsOfRequestLine(n *yamldoc.Node, path string) []correction {
	words := strings.Fields(n.Text)
	if s.findField("method") == nil || len(words) == 0 || len(words) > 2 || strings.Contains(n.Raw, "$") {
		return nil
	}
	request := mappingNode()
	for i, key := range []string{"method", "path"}[2-len(words):] {
		request.Keys = append(request.Keys, yamldoc.Entry{Key: key, Value: scalarNode(words[i])})
	}
	return []correction{{addAt: keyLocation{parent: path}, value: request}}
}

// correctionsOfURL returns the correction for an entry e of an HTTP request that holds the path under another key.
func (s *spec) correctionsOfURL(e yamldoc.Entry, from keyLocation) []correction {
	if s.findField("path") == nil || !strings.HasPrefix(e.Value.Text, "/") {
		return nil
	}
	return []correction{{removeAt: from, addAt: keyLocation{from.parent, "path"}}}
}
