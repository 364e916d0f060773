package scenarios

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/nearest"
	"brownout/internal/target/compose"
	"brownout/internal/target/program"
	"brownout/scenarios/internal/yamldoc"
)

// fieldSynonyms maps field names that other tools or other fault kinds use to the scenario fields that the user may
// have meant. If there are several such fields, the value that the user wrote determines which field is suggested.
var fieldSynonyms = map[string][]string{
	"on": {"from", "isolate"}, "from": {"on"}, "node": selectorFields, "nodes": selectorFields,
	"target": selectorFields, "targets": selectorFields, "selector": selectorFields, "host": selectorFields,
	"pod": selectorFields, "pods": selectorFields, "mode": selectorFields,
	"offset": {"add"}, "timeoffset": {"add"}, "correlation": {"corr"}, "toxicity": {"percent"}, "workers": {"burners"},
	"method": {"op"}, "methods": {"op"}, "path": {"file"}, "name": {"kind"}, "users": {"clients"},
	"steady_state": {"baseline"}, "ramp_up": {"warmup"}, "rampup": {"warmup"},
	"events": {"faults"}, "steps": {"faults"}, "nemesis": {"faults"}, "chaos": {"faults"}, "toxics": {"faults"},
	"experiments": {"faults"}, "slo": {"expect"}, "slos": {"expect"}, "objectives": {"expect"},
	"source": {"from"}, "src": {"from"}, "destination": {"to"}, "dst": {"to"},
	"delay": {"add"}, "latency": {"add"}, "by": {"add"}, "duration": {"length", "for", "baseline"}, "start": {"at"},
	"rate": {"limit", "percent"}, "bandwidth": {"limit"}, "max": {"limit"}, "size": {"limit", "value", "nodes"},
	"limit": {"percent"}, "loss": {"percent"}, "probability": {"percent"}, "percentage": {"percent"},
	"operation": {"op"}, "type": {"kind"}, "replicas": {"nodes"}, "count": {"nodes"}, "environment": {"env"},
	"cmd": {"command"}, "settings": {"config"}, "options": {"config"}, "value_size": {"value"},
	"vus": {"clients"}, "threads": {"clients"}, "concurrency": {"clients"}, "connections": {"clients"},
	"preallocatedvus": {"clients"}, "rps": {"rate"}, "qps": {"rate"}, "distribution": {"dist"}, "cooldown": {"recovery"},
	"thresholds": {"expect"}, "assert": {"expect"}, "assertions": {"expect"}, "expectations": {"expect"},
	"ram": {"memory"}, "mem": {"memory"}, "cores": {"cpu"}, "protocol": {"client"}, "username": {"user"},
	"links": {"cut"}, "edges": {"cut"}, "pairs": {"cut"}, "drop": {"cut"}, "block": {"cut"}, "topology": {"graph"},
	"star": {"hub"}, "center": {"hub"}, "line": {"chain"},
	"pass": {"password"}, "run": {"exec"}, "shell": {"exec"}, "compose": {"file"}, "id": {"name"},
}

// synonymCaveats explains the pairs of [fieldSynonyms] whose meanings differ.
var synonymCaveats = map[[2]string]string{
	{"on", "from"}:             "from selects only the traffic that these nodes send",
	{"duration", "baseline"}:   "the baseline is only the phase before the faults",
	{"ramp_up", "warmup"}:      warmupCaveat,
	{"rampup", "warmup"}:       warmupCaveat,
	{"vus", "clients"}:         clientsCaveat,
	{"users", "clients"}:       clientsCaveat,
	{"threads", "clients"}:     clientsCaveat,
	{"concurrency", "clients"}: clientsCaveat,
}

const (
	warmupCaveat  = "the warm-up runs at the full rate; a ramp belongs in timeline.load"
	clientsCaveat = "the clients share a set rate, unless the load has closed: true"
)

// meaningAt returns the caveat of a correction that moves a value to path, whose spec is s. It returns "" for a whole
// section and for a move within a list item, which keep their meaning.
func (s *spec) meaningAt(path string) string {
	if s.scalar == nil || strings.Contains(path, "[") {
		return ""
	}
	if path == "workload.timeout" {
		return "workload.timeout limits each request; a run lasts as long as its timeline, and --for limits a " +
			"whole command"
	}

	meaning, _, _ := strings.Cut(s.doc, ". ")
	meaning, _, _ = strings.Cut(meaning, " (default")
	return path + ": " + strings.ReplaceAll(meaning, "`", "")
}

// countKeys are the keys under which other tools state how often something happens.
var countKeys = []string{"times", "count", "n", "iterations", "repetitions", "repeats", "rounds", "cycles", "loops"}

// selectorFields are the fields that select the nodes of a fault.
var selectorFields = []string{"on", "from", "isolate"}

// reportUnknownField records an error for the entry e of n, which is not a field of s, together with candidate
// corrections.
func (d *decoder) reportUnknownField(n *yamldoc.Node, e yamldoc.Entry, s *spec, path string) {
	from := keyLocation{path, e.Key}
	key := strings.ToLower(e.Key)
	why, known := s.rejectedKeys[e.Key]
	err := d.addError(from.path(), e.At, len([]rune(e.Key)), cmp.Or(why, fmt.Sprintf("unknown field %q", e.Key)), "")
	if why == "" {
		err.Code = UnknownField
		err.unknownField = e.Key
	}
	words := nearest.Matches(key, s.fieldNames())
	if words != nil {
		// The key is a misspelling of the field words[0], so do not also report that field as missing.
		d.failedPaths = append(d.failedPaths, joinPath(path, words[0]))
	}
	if known {
		moves := correctionsOfLoadAmongFaults(n, e, path)
		if moves != nil {
			err.shortMsg = e.Key + " is not a fault: write timeline.load"
		}
		renames := s.correctionsOfURL(e, from)
		if renames != nil {
			err.shortMsg = fmt.Sprintf("unknown field %q", e.Key)
			d.failedPaths = append(d.failedPaths, renames[0].addAt.path()) // Do not also report the path as missing.
		}
		d.offerCorrections("", slices.Concat(s.keyCorrections[e.Key], moves, renames)...)
		return
	}
	if len(d.errs) > maxPrintedErrors {
		return
	}
	validFields := "remove it, or use one of the valid fields: " + s.summarizeFields()
	ofKind, isKindStated := s.correctionsOfKind(n, path)
	if isKindStated {
		d.offerCorrections(validFields, ofKind...)
		return
	}
	all := slices.Concat(s.correctionsOfIndentation(n, e, path), s.correctionsIntoNestedMappings(n, e, from),
		d.correctionsIntoAncestors(from))
	for _, w := range words {
		c := correction{hint: nearest.DidYouMean([]string{w}), removeAt: from, addAt: keyLocation{path, w}}
		if s.findField(w).spec.acceptsShape(e.Value) || (n.Entry(w) == nil && d.nearestMappingsWithField(key) == nil) {
			c.name = w
		}
		all = append(all, c)
	}
	all = append(all, d.correctionsIntoOtherMappings(e, from, key)...)
	for _, name := range fieldSynonyms[key] {
		if s.findField(name) != nil {
			c := correction{removeAt: from, addAt: keyLocation{path, name}}
			c.caveat = synonymCaveats[[2]string{key, name}]
			c.hint = fmt.Sprintf("write %s: %s instead", name, abbreviateValue(e.Value))
			if n.Entry(name) == nil {
				c.name = name
			}
			all = slices.Insert(all, 0, c)
		}
		all = append(all, d.correctionsIntoOtherMappings(e, from, name)...)
	}
	unwrapped := s.correctionsByUnwrapping(n, e, from)
	if unwrapped != nil {
		for _, inner := range e.Value.Keys { // Do not also report the wrapped fields as missing.
			d.failedPaths = append(d.failedPaths, joinPath(path, s.fieldMeantBy(inner.Key)))
		}
	}
	foreign := s.findForeignField(key)
	if foreign.translate != nil {
		all = append(all, foreign.translate(n, e, from)...)
	}
	all = slices.Concat(all, s.correctionsOfNetem(e, from), ofKind, correctionsOfEndTime(n, e, from),
		s.correctionsIntoMissingFields(n, e, from), unwrapped)
	if strings.Contains(path, "[") {
		// An entry in the format of another tool often has fields without an equivalent.
		all = append(all, correction{hint: "remove " + e.Key, removeAt: from, discards: true})
	}
	d.offerCorrections(cmp.Or(foreign.advice, validFields), all...)
}

// correctionsIntoMissingFields returns corrections that rename the entry e to each field that the mapping n needs but
// lacks.
func (s *spec) correctionsIntoMissingFields(n *yamldoc.Node, e yamldoc.Entry, from keyLocation) (out []correction) {
	for _, f := range s.mainFields() {
		isDuration := f.spec.scalar != nil && f.spec.scalar.pattern == durationPattern
		if isDuration && slices.Contains(countKeys, strings.ToLower(e.Key)) {
			continue
		}

		// Any duration is a valid start time, and any word may be a name, so a value says nothing about these fields.
		if n.Entry(f.name) == nil && f.name != "at" && f.name != "name" && f.spec.acceptsShape(e.Value) {
			out = append(out, correction{
				hint:     fmt.Sprintf("write %s: %s instead", f.name, abbreviateValue(e.Value)),
				removeAt: from, addAt: keyLocation{from.parent, f.name}, isGuess: true,
			})
		}
	}
	return out
}

// mainFields returns the required fields of s, and the first of its alternative fields.
func (s *spec) mainFields() []field {
	return slices.DeleteFunc(slices.Clone(s.fields),
		func(f field) bool { return !f.required && slices.Index(s.oneOfCheckedByValidation, f.name) != 0 })
}

// acceptsShape reports whether s accepts a node of n's kind: a mapping, a list or a scalar.
func (s *spec) acceptsShape(n *yamldoc.Node) bool {
	switch n.Kind {
	case yamldoc.Mapping:
		return s.fields != nil || s.specForKey != nil
	case yamldoc.List:
		return s.itemSpec != nil || (s.scalar != nil && s.scalar.separators != nil)
	}
	return s.scalar != nil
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

// correctionsIntoNestedMappings returns corrections that move the entry e of the mapping n one level down, into each
// nested mapping of n that has a field of the same name.
func (s *spec) correctionsIntoNestedMappings(n *yamldoc.Node, e yamldoc.Entry, from keyLocation) (out []correction) {
	for _, f := range s.fields {
		inner := f.spec.findField(e.Key)
		if inner == nil || n.Entry(f.name) == nil || !inner.spec.acceptsShape(e.Value) {
			continue
		}
		to := keyLocation{joinPath(from.parent, f.name), e.Key}
		hint := fmt.Sprintf("%s is a field of %s: write %[2]s: {%[1]s: %[3]s, ...}", e.Key, f.name,
			abbreviateValue(e.Value))
		out = append(out, correction{
			hint: hint, name: to.path(), removeAt: from, addAt: to, caveat: inner.spec.meaningAt(to.path()),
		})
	}
	return out
}

// correctionsIntoAncestors returns corrections that move the entry at from up into each enclosing mapping that has a
// field of the same name.
func (d *decoder) correctionsIntoAncestors(from keyLocation) (out []correction) {
	for _, l := range slices.Backward(d.enclosingMappings[:len(d.enclosingMappings)-1]) {
		if l.spec.findField(from.key) == nil {
			continue
		}
		c := correction{removeAt: from, addAt: keyLocation{l.path, from.key}}
		c.hint = fmt.Sprintf("%s is a field of %s, at the same level as %s",
			from.key, lastFieldName(l.path), firstFieldNameAfter(l.path, from.parent))
		c.caveat = l.spec.findField(from.key).spec.meaningAt(c.addAt.path())
		if l.node.Entry(from.key) == nil {
			// The user wrote the key too deep. Do not also report it as missing from the enclosing mapping.
			d.failedPaths = append(d.failedPaths, c.addAt.path())
		}
		// Do not suggest moving the key to the top level of the file if the top level already has it, as with name or
		// version.
		if l.node.Entry(from.key) == nil || l.path != "" {
			c.name = from.key + " in " + lastFieldName(l.path)
			out = append(out, c)
		}
	}
	return out
}

// correctionsIntoOtherMappings returns corrections that move the entry e to the field called name of another mapping.
func (d *decoder) correctionsIntoOtherMappings(e yamldoc.Entry, from keyLocation, name string) (out []correction) {
	for _, l := range d.nearestMappingsWithField(name) {
		// Skip a name that contains a dot, because it would make the suggested path ambiguous.
		if l.path == from.parent || strings.Contains(name, ".") {
			continue
		}
		c := correction{removeAt: from, addAt: keyLocation{l.path, name}}
		c.hint = "did you mean " + c.addAt.path() + "?"
		c.caveat = cmp.Or(synonymCaveats[[2]string{strings.ToLower(from.key), name}],
			l.spec.findField(name).spec.meaningAt(c.addAt.path()))
		below := isDescendantPath(l.path, from.parent) && !strings.Contains(l.path, "[")
		if below && strings.EqualFold(name, e.Key) && l.spec.findField(name).spec.acceptsShape(e.Value) {
			c.name = c.addAt.path()
		}
		out = append(out, c)
	}
	return out
}

// maxFieldCandidates is the maximum number of fields of the same name that are tried as corrections.
const maxFieldCandidates = 6

// nearestMappingsWithField returns the mappings that have a field called name, sorted by their distance from the
// mapping that is being decoded. Inside a list item, such as a fault, the search does not leave that item.
func (d *decoder) nearestMappingsWithField(name string) (out []mappingRef) {
	for _, l := range slices.Backward(d.enclosingMappings) {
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
		if l.spec.findField(name) != nil {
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
// (scalar, list or mapping). The corrections wrap the value in a list, make it a field of a mapping, or move it to
// another field of the same name.
func (d *decoder) offerShapeCorrections(n *yamldoc.Node, s *spec, path string) {
	if len(d.enclosingMappings) == 0 || len(d.errs) > maxPrintedErrors {
		return
	}
	hint := d.errs[len(d.errs)-1].Hint
	all := slices.Concat(correctionsOfThresholds(n, path), s.correctionsOfPhrase(n, path),
		s.correctionsOfList(n, path), s.correctionsOfDashes(n, path), s.correctionsOfNamedItems(n, path),
		s.correctionsOfRequestLine(n, path), correctionsOfShares(n, path))
	from := keyLocation{d.enclosingMappings[len(d.enclosingMappings)-1].path, lastFieldName(path)}
	if hint == "" && from.path() == path && (s.itemSpec != nil || len(s.fields) > 0) {
		all = slices.Concat(all, d.correctionsIntoOtherMappings(yamldoc.Entry{Value: n}, from, from.key),
			s.correctionsByWrapping(n, from))
	}
	if all != nil {
		d.offerCorrections(hint, all...)
	}
}

// correctionsOfList returns corrections for a list n in a field that takes a single value. They replace the list by its
// only item, or a list of nodes by their number.
func (s *spec) correctionsOfList(n *yamldoc.Node, path string) (out []correction) {
	if s.scalar == nil || s.fields != nil {
		return nil
	}
	replaceBy := func(value *yamldoc.Node) {
		out = append(out, correction{
			hint: "write " + value.FormatInline(), addAt: keyLocation{parent: path}, value: value,
		})
	}
	if len(n.Items) == 1 {
		replaceBy(n.Items[0])
	}
	if len(n.Items) > 0 && lastFieldName(path) == "nodes" {
		replaceBy(scalarNode(strconv.Itoa(len(n.Items))))
		out[len(out)-1].caveat = "brownout starts the nodes and names them itself"
	}
	return out
}

// correctionsByWrapping returns corrections that make n, the value at the given location, an item of a list or the
// value of a field.
func (s *spec) correctionsByWrapping(n *yamldoc.Node, at keyLocation) (out []correction) {
	shown := abbreviateValue(n)
	if n.Kind == yamldoc.Scalar {
		shown = n.FormatInline()
	}
	wrap := func(text string, value *yamldoc.Node) {
		out = append(out, correction{
			hint: "write " + at.key + ": " + text, addAt: keyLocation{parent: at.path()}, value: value,
		})
	}
	if s.itemSpec != nil {
		wrap("["+shown+"]", &yamldoc.Node{Kind: yamldoc.List, Items: []*yamldoc.Node{n}})
		return out
	}
	if n.Text == "true" {
		wrap("{}", mappingNode())
	}
	fields := s.mainFields()
	if i := slices.IndexFunc(s.fields, func(f field) bool { return f.spec.acceptsShape(n) }); i >= 0 {
		fields = slices.Insert(fields, 0, s.fields[i])
	}
	if isolate := s.findField("isolate"); isolate != nil {
		fields = slices.Insert(fields, 0, *isolate, *s.findField("split"))
	}
	for _, f := range slices.CompactFunc(fields, func(a, b field) bool { return a.name == b.name }) {
		wrap("{"+f.name+": "+shown+"}", mappingNode(yamldoc.Entry{Key: f.name, Value: n}))
		if f.name == "kind" || (n.Kind == yamldoc.Scalar && (f.name == "on" || f.name == "isolate")) {
			out[len(out)-1].name = "{" + f.name + ": " + shown + "}"
		}
	}
	return out
}

// reportMissingField records an error for the required field f, which n lacks.
func (d *decoder) reportMissingField(n *yamldoc.Node, f field, path string) {
	to := keyLocation{path, f.name}
	d.addError(to.path(), n.At, n.Width(), fmt.Sprintf("%s has no %s", lastFieldName(path), f.name), "")
	if f.spec.scalar == nil {
		d.offerCorrections(cmp.Or(f.spec.hintIfMissing, "add "+f.name+", with "+f.spec.describeExpected()))
		return
	}
	words := f.name + ": " + f.spec.scalar.example
	hint := "write " + words
	if to.path() != "version" { // There is only one version.
		hint += exampleMark
	}
	if p := f.spec.param; p != nil && p.ExampleCaveat != "" {
		hint += " " + p.ExampleCaveat
	}
	d.offerCorrections("", correction{
		hint: hint, name: words, example: f.name, addAt: to,
		value: scalarNode(f.spec.scalar.example),
	})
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
		exec.addAt.parent = "target.kind"
		if n.Entry("command") != nil || n.Entry("kind") == nil {
			sp.keyCorrections[f.name] = []correction{exec}
		}
		if n.Entry("command") == nil || n.Entry("kind") != nil {
			remove := correction{
				hint: "remove " + f.name, name: "to remove it", isGuess: true,
				removeAt: keyLocation{"target", f.name},
			}
			sp.keyCorrections[f.name] = append(sp.keyCorrections[f.name], remove)
		}
	}
}
