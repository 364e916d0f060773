package scenarios

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/nearest"
	"brownout/internal/target/compose"
	"brownout/internal/target/program"
	"brownout/scenarios/internal/yamldoc"
)

// fieldSynonyms maps field names that other tools or other fault kinds use to the scenario fields that the user may
// have meant. If there are several such fields, the value that the user wrote determines which field is suggested.
var fieldSynonyms = map[string][]string{
	"on": {"from"}, "from": {"on"}, "node": {"on", "from"}, "nodes": {"on", "from"}, "target": {"on", "from"},
	"source": {"from"}, "src": {"from"}, "destination": {"to"}, "dst": {"to"},
	"delay": {"add"}, "latency": {"add"}, "by": {"add"}, "duration": {"length", "for", "baseline"}, "start": {"at"},
	"rate": {"limit", "percent"}, "bandwidth": {"limit"}, "max": {"limit"}, "size": {"limit", "value"},
	"limit": {"percent"}, "loss": {"percent"}, "probability": {"percent"}, "percentage": {"percent"},
	"operation": {"op"}, "type": {"kind"}, "replicas": {"nodes"}, "count": {"nodes"}, "environment": {"env"},
	"cmd": {"command"}, "settings": {"config"}, "options": {"config"}, "value_size": {"value"},
	"vus": {"clients"}, "threads": {"clients"}, "concurrency": {"clients"}, "connections": {"clients"},
	"rps": {"rate"}, "qps": {"rate"}, "distribution": {"dist"}, "cooldown": {"recovery"},
	"thresholds": {"expect"}, "assert": {"expect"}, "assertions": {"expect"}, "expectations": {"expect"},
}

// reportUnknownField records an error for the entry e of n, which is not a field of s, together with candidate
// corrections.
func (d *decoder) reportUnknownField(n *yamldoc.Node, e yamldoc.Entry, s *spec, path string) {
	from := location{path, e.Key}
	key := strings.ToLower(e.Key)
	why, known := s.rejectedKeys[e.Key]
	err := d.fail(from.path(), e.At, len([]rune(e.Key)), cmp.Or(why, fmt.Sprintf("unknown field %q", e.Key)), "")
	if why == "" {
		err.Code = UnknownField
	}
	words := nearest.Words(key, s.fieldNames())
	if words != nil {
		// The key is a misspelling of the field words[0], so do not also report that field as missing.
		d.failed = append(d.failed, joinPath(path, words[0]))
	}
	if known {
		d.offerCorrections("", s.keyCorrections[e.Key]...)
		return
	}
	if len(d.errs) > maxErrors {
		return
	}
	all := slices.Concat(s.movesIntoSiblings(n, e, from), d.movesToAncestors(from))
	for _, w := range words {
		c := correction{hint: nearest.Question([]string{w}), from: from, to: location{path, w}}
		if s.field(w).spec.acceptsShape(e.Value) || (n.Entry(w) == nil && d.nearestWithField(key) == nil) {
			c.name = w
		}
		all = append(all, c)
	}
	all = append(all, d.movesElsewhere(e, from, key)...)
	for _, name := range fieldSynonyms[key] {
		if s.field(name) != nil {
			c := correction{from: from, to: location{path, name}}
			c.hint = fmt.Sprintf("write %s: %s instead", name, abbreviateValue(e.Value))
			if n.Entry(name) == nil {
				c.name = name
			}
			all = slices.Insert(all, 0, c)
		}
		all = append(all, d.movesElsewhere(e, from, name)...)
	}
	d.offerCorrections("valid fields: "+strings.Join(s.fieldNames(), ", "), all...)
}

// acceptsShape reports whether s accepts a node of n's kind: a mapping, a list or a scalar.
func (s *spec) acceptsShape(n *yamldoc.Node) bool {
	switch n.Kind {
	case yamldoc.Mapping:
		return s.fields != nil || s.valueForKey != nil
	case yamldoc.List:
		return s.item != nil || (s.leaf != nil && s.leaf.separators != nil)
	}
	return s.leaf != nil
}

// abbreviateValue returns a scalar as it is written in the file, and a placeholder such as [...] for other values.
func abbreviateValue(n *yamldoc.Node) string {
	switch n.Kind {
	case yamldoc.List:
		return "[...]"
	case yamldoc.Mapping:
		return "{...}"
	}
	return cmp.Or(n.Raw, "...")
}

// correctionsIntoSiblings returns corrections that move the entry e of the mapping n one level down, into each nested
// mapping of n that has a field of the same name.
func (s *spec) movesIntoSiblings(n *yamldoc.Node, e yamldoc.Entry, from location) (out []correction) {
	for _, f := range s.fields {
		inner := f.spec.field(e.Key)
		if inner == nil || n.Entry(f.name) == nil || !inner.spec.acceptsShape(e.Value) {
			continue
		}
		to := location{joinPath(from.parent, f.name), e.Key}
		hint := fmt.Sprintf("%s is a field of %s: write %[2]s: {%[1]s: %[3]s, ...}", e.Key, f.name,
			abbreviateValue(e.Value))
		out = append(out, correction{hint: hint, name: to.path(), from: from, to: to})
	}
	return out
}

// correctionsIntoAncestors returns corrections that move the entry at from up into each enclosing mapping that has a
// field of the same name.
func (d *decoder) movesToAncestors(from location) (out []correction) {
	for _, l := range slices.Backward(d.enclosing[:len(d.enclosing)-1]) {
		if l.spec.field(from.key) == nil {
			continue
		}
		c := correction{from: from, to: location{l.path, from.key}}
		c.hint = fmt.Sprintf("%s is a field of %s, at the same level as %s",
			from.key, lastName(l.path), nextName(l.path, from.parent))
		if l.node.Entry(from.key) == nil {
			// The user wrote the key too deep. Do not also report it as missing from the enclosing mapping.
			d.failed = append(d.failed, c.to.path())
		}
		// If the top level already has this key, such as name or version, the user did not mean the top-level field.
		if l.node.Entry(from.key) == nil || l.path != "" {
			c.name = from.key + " in " + lastName(l.path)
			out = append(out, c)
		}
	}
	return out
}

// correctionsIntoOtherMappings returns corrections that move the entry e to the field called name of another mapping.
func (d *decoder) movesElsewhere(e yamldoc.Entry, from location, name string) (out []correction) {
	for _, l := range d.nearestWithField(name) {
		// Skip a name that contains a dot, because it would make the suggested path ambiguous.
		if l.path == from.parent || strings.Contains(name, ".") {
			continue
		}
		c := correction{from: from, to: location{l.path, name}}
		c.hint = "did you mean " + c.to.path() + "?"
		below := isUnder(l.path, from.parent) && !strings.Contains(l.path, "[")
		if below && strings.EqualFold(name, e.Key) && l.spec.field(name).spec.acceptsShape(e.Value) {
			c.name = c.to.path()
		}
		out = append(out, c)
	}
	return out
}

// maxFieldCandidates is the maximum number of fields of the same name that are tried as corrections.
const maxFieldCandidates = 6

// nearestMappingsWithField returns the mappings that have a field called name, sorted by their distance from the
// mapping that is being decoded. Inside a list item, such as a fault, the search does not leave that item.
func (d *decoder) nearestWithField(name string) (out []mappingRef) {
	for _, l := range slices.Backward(d.enclosing) {
		for _, found := range l.spec.mappingsWithField(name, l.path) {
			if !slices.ContainsFunc(out, func(o mappingRef) bool { return o.path == found.path }) {
				out = append(out, found)
			}
		}
		if strings.HasSuffix(l.path, "]") {
			break
		}
	}
	return out[:min(len(out), maxFieldCandidates)]
}

// mappingsWithField returns the mappings at and below s that have a field called name, in breadth-first order. It does
// not descend into lists or into the fields of oneOf, such as fault kinds.
func (s *spec) mappingsWithField(name, path string) (out []mappingRef) {
	for queue := []mappingRef{{spec: s, path: path}}; len(queue) > 0; queue = queue[1:] {
		l := queue[0]
		if l.spec.field(name) != nil {
			out = append(out, l)
		}
		for _, f := range l.spec.fields {
			if !slices.Contains(l.spec.oneOf, f.name) {
				queue = append(queue, mappingRef{spec: f.spec, path: joinPath(l.path, f.name)})
			}
		}
	}
	return out
}

// offerShapeCorrections attaches corrections to the most recent error, which is about a value of the wrong YAML type
// (scalar, list or mapping). The corrections wrap the value in a list, make it the first field of a mapping, or move it
// to another field of the same name.
func (d *decoder) offerShapeCorrections(n *yamldoc.Node, s *spec, path string) {
	if len(d.enclosing) == 0 || len(d.errs) > maxErrors || d.errs[len(d.errs)-1].Hint != "" {
		return
	}
	from := location{d.enclosing[len(d.enclosing)-1].path, lastName(path)}
	if from.path() != path || (s.item == nil && len(s.fields) == 0) {
		return
	}
	all := d.movesElsewhere(yamldoc.Entry{Value: n}, from, from.key)
	wrap := func(text string, value *yamldoc.Node) {
		all = append(all, correction{hint: "write " + from.key + ": " + text, to: location{parent: path}, value: value})
	}
	shown := abbreviateValue(n)
	if n.Kind == yamldoc.Scalar {
		shown = n.Inline()
	}
	if s.item != nil {
		wrap("["+shown+"]", &yamldoc.Node{Kind: yamldoc.List, Items: []*yamldoc.Node{n}})
	} else {
		first := yamldoc.Entry{Key: s.fields[0].name, Value: n}
		wrap("{"+first.Key+": "+shown+"}", &yamldoc.Node{Kind: yamldoc.Mapping, Keys: []yamldoc.Entry{first}})
	}
	d.offerCorrections("", all...)
}

// reportMissingField records an error for the required field f, which n lacks.
func (d *decoder) reportMissingField(n *yamldoc.Node, f field, path string) {
	to := location{path, f.name}
	d.fail(to.path(), n.At, n.Width(), fmt.Sprintf("%s has no %s", lastName(path), f.name), "")
	if f.spec.leaf == nil {
		d.offerCorrections("add " + f.name + ", with " + f.spec.expected())
		return
	}
	words := f.name + ": " + f.spec.leaf.example
	hint := "write " + words
	// No example of a memory limit suits every store and load, so qualify the hint.
	if lastName(path) == "memory.limit" {
		hint += " if the load fills that much; otherwise use memory.pressure, which needs no limit"
	}
	d.offerCorrections("", correction{hint: hint, name: words, to: to, value: scalarNode(f.spec.leaf.example)})
}

// rejectProgramFields removes the fields that describe a user's program from the spec of a built-in target. If such a
// field were decoded, the target would be validated as a program whose other fields are missing.
func rejectProgramFields(sp *spec, n *yamldoc.Node, kind string) {
	if kind == program.Kind.Name || kind == compose.Kind.Name {
		return
	}
	sp.rejectedKeys = map[string]string{}
	sp.keyCorrections = map[string][]correction{}
	for _, f := range programFields(new(Target)) {
		e := n.Entry(f.name)
		if e == nil || (e.Value.Kind == yamldoc.Mapping && len(e.Value.Keys) == 0) {
			continue
		}
		sp.fields = slices.DeleteFunc(sp.fields, func(o field) bool { return o.name == f.name })
		sp.rejectedKeys[f.name] = fmt.Sprintf("the target %s is started by brownout; %s is for kind: exec",
			kind, f.name)
		exec := correction{hint: "write kind: exec", name: "kind: exec", value: scalarNode(program.Kind.Name)}
		exec.to.parent = "target.kind"
		if n.Entry("command") != nil || n.Entry("kind") == nil {
			sp.keyCorrections[f.name] = []correction{exec}
		}
		if n.Entry("command") == nil || n.Entry("kind") != nil {
			remove := correction{hint: "remove " + f.name, name: "to remove it", from: location{"target", f.name}}
			sp.keyCorrections[f.name] = append(sp.keyCorrections[f.name], remove)
		}
	}
}
