package spec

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
func (s *Spec) correctionsOfIndentation(n *yamldoc.Node, e yamldoc.Entry, path string) []Correction {
	start := slices.IndexFunc(n.Keys, func(other yamldoc.Entry) bool { return other.Key == e.Key })
	if start < 1 || n.Keys[start-1].Value.Kind != yamldoc.Null {
		return nil
	}
	parent := s.FindField(n.Keys[start-1].Key)
	if parent == nil {
		return nil
	}
	var keys []string
	for _, next := range n.Keys[start:] {
		if s.FindField(next.Key) != nil {
			break
		}
		keys = append(keys, next.Key)
	}
	fits := func(key string) bool { return parent.Spec.SpecForKey != nil || parent.Spec.fieldMeantBy(key) != "" }
	if !slices.ContainsFunc(keys, fits) {
		return nil
	}
	indent := func(root *yamldoc.Node) bool {
		empty := ValueOfKey(root.Find(path), parent.Name)
		if empty == nil || empty.Kind != yamldoc.Null {
			return false
		}
		*empty = *MappingNode()
		for _, key := range keys {
			move := Correction{RemoveAt: KeyLocation{path, key}, AddAt: KeyLocation{JoinPath(path, parent.Name), key}}
			if !move.apply(root) {
				return false
			}
		}
		return true
	}
	return []Correction{{note: "indent " + strings.Join(keys, ", ") + " under " + parent.Name, Edit: indent}}
}

// fieldMeantBy returns the field of s that key names, directly or as one of [FieldSynonyms]. It returns "" if there is
// no such field.
func (s *Spec) fieldMeantBy(key string) string {
	for _, name := range append([]string{key}, FieldSynonyms[key]...) {
		if s.FindField(name) != nil {
			return name
		}
	}
	return ""
}

// correctionsByUnwrapping returns the correction for an unknown entry e that only wraps fields which its mapping n
// lacks, such as exec in {kind: exec, exec: {command: ./store}}. It replaces e by those fields.
func (s *Spec) correctionsByUnwrapping(n *yamldoc.Node, e yamldoc.Entry, from KeyLocation) []Correction {
	doesNotFit := func(inner yamldoc.Entry) bool {
		name := s.fieldMeantBy(inner.Key)
		return name == "" || n.Entry(name) != nil
	}
	if len(e.Value.Keys) == 0 || slices.ContainsFunc(e.Value.Keys, doesNotFit) {
		return nil
	}
	unwrap := func(root *yamldoc.Node) bool {
		for _, inner := range e.Value.Keys {
			if !(Correction{AddAt: KeyLocation{from.Parent, inner.Key}, Value: inner.Value}).apply(root) {
				return false
			}
		}
		return Correction{RemoveAt: from}.apply(root)
	}
	return []Correction{{
		Hint: fmt.Sprintf("write the fields of %s directly under %s", e.Key, LastFieldName(from.Parent)),
		Name: "its fields directly under " + LastFieldName(from.Parent), Edit: unwrap, IsGuess: true,
	}}
}

// mergeItems returns one mapping with the entries of the longest prefix of items that are mappings with distinct keys,
// and the length of that prefix.
func mergeItems(items []*yamldoc.Node) (merged *yamldoc.Node, count int) {
	merged = MappingNode()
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
func (s *Spec) correctionsOfDashes(n *yamldoc.Node, path string) []Correction {
	merged, count := mergeItems(n.Items)
	if count == 0 || count < len(n.Items) || !s.AcceptsShape(merged) ||
		(s.Fields == nil && merged.Entry("name") != nil) {
		return nil
	}
	return []Correction{{
		Hint: "write the fields without dashes", Name: "the fields without dashes",
		AddAt: KeyLocation{Parent: path}, Value: merged,
	}}
}

// countSplitItems returns how many of the first items are parts of one entry of s, because the user has put a dash
// before each field. Exactly one part has an essential field. It returns less than 2 if the entry is not split.
func (s *Spec) countSplitItems(items []*yamldoc.Node) int {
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
			if s.FindField(e.Key) == nil || found > 1 {
				return i * before
			}
		}
	}
	return count * found
}

// essentialFields returns names of fields of which each valid entry of s has exactly one, or nil.
func (s *Spec) essentialFields() []string {
	if s.OneOf != nil {
		return s.OneOf
	}
	for _, f := range s.Fields {
		if f.Required && f.Spec.OptionalWithField == "" && !f.Spec.AbsenceCheckedByValidation {
			return []string{f.Name}
		}
	}
	return nil
}

// reportSplitEntry records one error for the count items from the index start of the list n, which are parts of one
// entry.
func (d *Decoder) reportSplitEntry(n *yamldoc.Node, path string, start, count int) {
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
	d.addError(ItemPath(path, start), n.Items[start+1].At, 1, fmt.Sprintf("one entry is split into %d", count), hint)
	d.offerCorrections(hint, Correction{note: hint, Edit: join})
}

func ItemPath(list string, index int) string { return list + "[" + strconv.Itoa(index) + "]" }

// correctionsOfShares returns the correction for a workload.mix that is written as a list of operations, or as a ratio
// of reads to writes such as 80/20.
func correctionsOfShares(n *yamldoc.Node, path string) []Correction {
	if path != "workload.mix" {
		return nil
	}
	mix := MappingNode()
	addShare := func(op, percent string) {
		share := ScalarNode(strings.TrimSuffix(strings.TrimSpace(percent), "%") + "%")
		mix.Keys = append(mix.Keys, yamldoc.Entry{Key: op, Value: share})
	}
	c := Correction{AddAt: KeyLocation{Parent: path}, Value: mix}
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
	return []Correction{c}
}

// correctionsOfLoadAmongFaults returns the correction for an item n of timeline.faults whose entry e changes the load.
// It moves the item to timeline.load.
func correctionsOfLoadAmongFaults(n *yamldoc.Node, e yamldoc.Entry, path string) []Correction {
	if !strings.HasPrefix(path, "timeline.faults[") || !strings.HasSuffix(path, "]") {
		return nil
	}
	item := MappingNode(slices.DeleteFunc(slices.Clone(n.Keys),
		func(o yamldoc.Entry) bool { return o.Key == e.Key })...)
	item.Keys = append(item.Keys, e.Value.Keys...)
	if e.Value.Kind == yamldoc.Scalar {
		item.Keys = append(item.Keys, yamldoc.Entry{Key: "rate", Value: e.Value})
	}
	move := func(root *yamldoc.Node) bool {
		timeline := root.Find("timeline")
		faults := ValueOfKey(timeline, "faults")
		// Moving an earlier item would change which faults the IDs f1, f2, ... refer to.
		if faults == nil || path != ItemPath("timeline.faults", len(faults.Items)-1) {
			return false
		}
		faults.Items = faults.Items[:len(faults.Items)-1]
		if timeline.Entry("load") == nil {
			timeline.Keys = append(timeline.Keys, yamldoc.Entry{Key: "load", Value: &yamldoc.Node{Kind: yamldoc.List}})
		}
		load := ValueOfKey(timeline, "load")
		load.Items = append(load.Items, item.Clone())
		return load.Kind == yamldoc.List
	}
	return []Correction{{Edit: move}}
}

// correctionsOfNamedItems returns the correction for a mapping of names to values that is written as a list n. Each
// item is either a text such as NAME=VALUE or "NAME: VALUE", or a mapping with a name field.
func (s *Spec) correctionsOfNamedItems(n *yamldoc.Node, path string) []Correction {
	if s.SpecForKey == nil || len(n.Items) == 0 {
		return nil
	}
	named := MappingNode()
	for _, item := range n.Items {
		entry, ok := entryOfNamedItem(item)
		if !ok || named.Entry(entry.Key) != nil {
			return nil
		}
		named.Keys = append(named.Keys, entry)
	}
	return []Correction{{Hint: "write each name as a key", AddAt: KeyLocation{Parent: path}, Value: named}}
}

// entryOfNamedItem converts one item for [Spec.correctionsOfNamedItems].
func entryOfNamedItem(item *yamldoc.Node) (entry yamldoc.Entry, ok bool) {
	if i := strings.IndexAny(item.Text, "=:"); i > 0 {
		// The text of an item with a variable is expanded, so a correction could reveal a secret.
		name, value := item.Text[:i], strings.TrimSpace(item.Text[i+1:])
		return yamldoc.Entry{Key: name, Value: ScalarNode(value)}, !strings.Contains(item.Raw, "$")
	}
	name := ValueOfKey(item, "name")
	if name == nil {
		return entry, false
	}
	rest := slices.DeleteFunc(slices.Clone(item.Keys), func(e yamldoc.Entry) bool { return e.Key == "name" })
	if len(rest) == 1 && rest[0].Key == "value" {
		return yamldoc.Entry{Key: name.Text, Value: rest[0].Value}, true
	}
	return yamldoc.Entry{Key: name.Text, Value: MappingNode(rest...)}, true
}

// correctionsOfRequestLine returns the correction for an HTTP request that is written as text, such as GET /health.
func (s *Spec) correctionsOfRequestLine(n *yamldoc.Node, path string) []Correction {
	words := strings.Fields(n.Text)
	if s.FindField("method") == nil || len(words) == 0 || len(words) > 2 || strings.Contains(n.Raw, "$") {
		return nil
	}
	request := MappingNode()
	for i, key := range []string{"method", "path"}[2-len(words):] {
		request.Keys = append(request.Keys, yamldoc.Entry{Key: key, Value: ScalarNode(words[i])})
	}
	return []Correction{{AddAt: KeyLocation{Parent: path}, Value: request}}
}

// correctionsOfURL returns the correction for an entry e of an HTTP request that holds the path under another key.
func (s *Spec) correctionsOfURL(e yamldoc.Entry, from KeyLocation) []Correction {
	if s.FindField("path") == nil || !strings.HasPrefix(e.Value.Text, "/") {
		return nil
	}
	return []Correction{{RemoveAt: from, AddAt: KeyLocation{from.Parent, "path"}}}
}
