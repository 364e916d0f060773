package spec

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/nearest"
	"brownout/scenarios/internal/yamldoc"
)

// FieldSynonyms maps field names that other tools or other fault kinds use to the scenario fields that the user may
// have meant. If there are several such fields, the value that the user wrote determines which field is suggested.
var FieldSynonyms = map[string][]string{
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
	"interval": {"every", "period"}, "period": {"every"}, "frequency": {"every"}, "freq": {"every"},
	"star": {"hub"}, "center": {"hub"}, "line": {"chain"},
	"pass": {"password"}, "run": {"exec"}, "shell": {"exec"}, "compose": {"file"}, "id": {"name"},
}

// synonymCaveats explains the pairs of [FieldSynonyms] whose meanings differ.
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

// MeaningAt returns the caveat of a correction that moves a value to path, whose spec is s. It returns "" for a whole
// section and for a move within a list item, which keep their meaning.
func (s *Spec) MeaningAt(path string) string {
	if s.Scalar == nil || strings.Contains(path, "[") {
		return ""
	}
	if path == "workload.timeout" {
		return "workload.timeout limits each request; a run lasts as long as its timeline, and --for limits a " +
			"whole command"
	}

	meaning, _, _ := strings.Cut(s.Doc, ". ")
	meaning, _, _ = strings.Cut(meaning, " (default")
	return path + ": " + strings.ReplaceAll(meaning, "`", "")
}

// CountKeys are the keys under which other tools state how often something happens.
var CountKeys = []string{"times", "count", "n", "iterations", "repetitions", "repeats", "rounds", "cycles", "loops"}

// selectorFields are the fields that select the nodes of a fault.
var selectorFields = []string{"on", "from", "isolate"}

// reportUnknownField records an error for the entry e of n, which is not a field of s, together with candidate
// corrections.
func (d *Decoder) reportUnknownField(n *yamldoc.Node, e yamldoc.Entry, s *Spec, path string) {
	from := KeyLocation{path, e.Key}
	key := strings.ToLower(e.Key)
	why, known := s.RejectedKeys[e.Key]
	err := d.addError(from.path(), e.At, len([]rune(e.Key)), cmp.Or(why, fmt.Sprintf("unknown field %q", e.Key)), "")
	if why == "" {
		err.Code = UnknownField
		err.unknownField = e.Key
	}
	words := nearest.Matches(key, s.FieldNames())
	if words != nil {
		// The key is a misspelling of the field words[0], so do not also report that field as missing.
		d.failedPaths = append(d.failedPaths, JoinPath(path, words[0]))
	}
	if known {
		moves := correctionsOfLoadAmongFaults(n, e, path)
		if moves != nil {
			err.shortMsg = e.Key + " is not a fault: write timeline.load"
		}
		renames := s.correctionsOfURL(e, from)
		if renames != nil {
			err.shortMsg = fmt.Sprintf("unknown field %q", e.Key)
			d.failedPaths = append(d.failedPaths, renames[0].AddAt.path()) // Do not also report the path as missing.
		}
		d.offerCorrections("", slices.Concat(s.KeyCorrections[e.Key], moves, renames)...)
		return
	}
	if len(d.Errs) > MaxPrintedErrors {
		return
	}
	validFields := "remove it, or use one of the valid fields: " + s.SummarizeFields(d.schemaPath)
	ofKind, isKindStated := s.correctionsOfKind(n, path)
	if isKindStated {
		d.offerCorrections(validFields, ofKind...)
		return
	}
	all := slices.Concat(s.correctionsOfIndentation(n, e, path), s.correctionsIntoNestedMappings(n, e, from),
		d.correctionsIntoAncestors(from))
	for _, w := range words {
		c := Correction{Hint: nearest.DidYouMean([]string{w}), RemoveAt: from, AddAt: KeyLocation{path, w}}
		if s.FindField(w).Spec.AcceptsShape(e.Value) || (n.Entry(w) == nil && d.NearestMappingsWithField(key) == nil) {
			c.Name = w
		}
		all = append(all, c)
	}
	all = append(all, d.correctionsIntoOtherMappings(e, from, key)...)
	for _, name := range FieldSynonyms[key] {
		if s.FindField(name) != nil {
			c := Correction{RemoveAt: from, AddAt: KeyLocation{path, name}}
			c.Caveat = synonymCaveats[[2]string{key, name}]
			c.Hint = fmt.Sprintf("write %s: %s instead", name, abbreviateValue(e.Value))
			if n.Entry(name) == nil {
				c.Name = name
			}
			all = slices.Insert(all, 0, c)
		}
		all = append(all, d.correctionsIntoOtherMappings(e, from, name)...)
	}
	unwrapped := s.correctionsByUnwrapping(n, e, from)
	if unwrapped != nil {
		for _, inner := range e.Value.Keys { // Do not also report the wrapped fields as missing.
			d.failedPaths = append(d.failedPaths, JoinPath(path, s.fieldMeantBy(inner.Key)))
		}
	}
	foreign := s.findForeignField(key)
	if foreign.translate != nil {
		all = append(all, foreign.translate(n, e, from)...)
	}
	all = slices.Concat(all, s.correctionsOfNetem(e, from), ofKind, correctionsOfEndTime(n, e, from),
		s.correctionsIntoMissingFields(n, e, from), unwrapped)
	d.offerCorrections(cmp.Or(foreign.advice, validFields), all...)
}

// correctionsIntoMissingFields returns corrections that rename the entry e to each field that the mapping n needs but
// lacks.
func (s *Spec) correctionsIntoMissingFields(n *yamldoc.Node, e yamldoc.Entry, from KeyLocation) (out []Correction) {
	for _, f := range s.mainFields() {
		isDuration := f.Spec.Scalar != nil && f.Spec.Scalar.Pattern == DurationPattern
		if isDuration && slices.Contains(CountKeys, strings.ToLower(e.Key)) {
			continue
		}

		// Any duration is a valid start time, and any word may be a name, so a value says nothing about these fields.
		if n.Entry(f.Name) == nil && f.Name != "at" && f.Name != "name" && f.Spec.AcceptsShape(e.Value) {
			out = append(out, Correction{
				Hint:     fmt.Sprintf("write %s: %s instead", f.Name, abbreviateValue(e.Value)),
				RemoveAt: from, AddAt: KeyLocation{from.Parent, f.Name}, IsGuess: true,
			})
		}
	}
	return out
}

// mainFields returns the required fields of s, and the first of its alternative fields.
func (s *Spec) mainFields() []Field {
	return slices.DeleteFunc(slices.Clone(s.Fields),
		func(f Field) bool { return !f.Required && slices.Index(s.OneOfCheckedByValidation, f.Name) != 0 })
}

// AcceptsShape reports whether s accepts a node of n's kind: a mapping, a list or a scalar.
func (s *Spec) AcceptsShape(n *yamldoc.Node) bool {
	switch n.Kind {
	case yamldoc.Mapping:
		return s.Fields != nil || s.SpecForKey != nil
	case yamldoc.List:
		return s.ItemSpec != nil || (s.Scalar != nil && s.Scalar.Separators != nil)
	}
	return s.Scalar != nil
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
func (s *Spec) correctionsIntoNestedMappings(n *yamldoc.Node, e yamldoc.Entry, from KeyLocation) (out []Correction) {
	for _, f := range s.Fields {
		inner := f.Spec.FindField(e.Key)
		if inner == nil || n.Entry(f.Name) == nil || !inner.Spec.AcceptsShape(e.Value) {
			continue
		}
		to := KeyLocation{JoinPath(from.Parent, f.Name), e.Key}
		hint := fmt.Sprintf("%s is a field of %s: write %[2]s: {%[1]s: %[3]s, ...}", e.Key, f.Name,
			abbreviateValue(e.Value))
		out = append(out, Correction{
			Hint: hint, Name: to.path(), RemoveAt: from, AddAt: to, Caveat: inner.Spec.MeaningAt(to.path()),
		})
	}
	return out
}

// correctionsIntoAncestors returns corrections that move the entry at from up into each enclosing mapping that has a
// field of the same name.
func (d *Decoder) correctionsIntoAncestors(from KeyLocation) (out []Correction) {
	for _, l := range slices.Backward(d.EnclosingMappings[:len(d.EnclosingMappings)-1]) {
		if l.Spec.FindField(from.Key) == nil {
			continue
		}
		c := Correction{RemoveAt: from, AddAt: KeyLocation{l.Path, from.Key}}
		c.Hint = fmt.Sprintf("%s is a field of %s, at the same level as %s",
			from.Key, LastFieldName(l.Path), firstFieldNameAfter(l.Path, from.Parent))
		c.Caveat = l.Spec.FindField(from.Key).Spec.MeaningAt(c.AddAt.path())
		if l.node.Entry(from.Key) == nil {
			// The user wrote the key too deep. Do not also report it as missing from the enclosing mapping.
			d.failedPaths = append(d.failedPaths, c.AddAt.path())
		}
		// Do not suggest moving the key to the top level of the file if the top level already has it, as with name or
		// version.
		if l.node.Entry(from.Key) == nil || l.Path != "" {
			c.Name = from.Key + " in " + LastFieldName(l.Path)
			out = append(out, c)
		}
	}
	return out
}

// correctionsIntoOtherMappings returns corrections that move the entry e to the field called name of another mapping.
func (d *Decoder) correctionsIntoOtherMappings(e yamldoc.Entry, from KeyLocation, name string) (out []Correction) {
	for _, l := range d.NearestMappingsWithField(name) {
		// Skip a name that contains a dot, because it would make the suggested path ambiguous.
		if l.Path == from.Parent || strings.Contains(name, ".") {
			continue
		}
		c := Correction{RemoveAt: from, AddAt: KeyLocation{l.Path, name}}
		c.Hint = "did you mean " + c.AddAt.path() + "?"
		c.Caveat = cmp.Or(synonymCaveats[[2]string{strings.ToLower(from.Key), name}],
			l.Spec.FindField(name).Spec.MeaningAt(c.AddAt.path()))
		below := IsDescendantPath(l.Path, from.Parent) && !strings.Contains(l.Path, "[")
		if below && strings.EqualFold(name, e.Key) && l.Spec.FindField(name).Spec.AcceptsShape(e.Value) {
			c.Name = c.AddAt.path()
		}
		out = append(out, c)
	}
	return out
}

// maxFieldCandidates is the maximum number of fields of the same name that are tried as corrections.
const maxFieldCandidates = 6

// NearestMappingsWithField returns the mappings that have a field called name, sorted by their distance from the
// mapping that is being decoded. Inside a list item, such as a fault, the search does not leave that item.
func (d *Decoder) NearestMappingsWithField(name string) (out []MappingRef) {
	for _, l := range slices.Backward(d.EnclosingMappings) {
		for _, found := range l.Spec.mappingsWithField(name, l.Path) {
			if !slices.ContainsFunc(out, func(o MappingRef) bool { return o.Path == found.Path }) {
				out = append(out, found)
			}
		}
		if strings.HasSuffix(l.Path, "]") {
			break
		}
	}
	return out[:min(len(out), maxFieldCandidates)]
}

// mappingsWithField returns the mappings at and below s that have a field called name, in breadth-first order. It does
// not descend into lists or into the fields of OneOf, such as fault kinds.
func (s *Spec) mappingsWithField(name, path string) (out []MappingRef) {
	for queue := []MappingRef{{Spec: s, Path: path}}; len(queue) > 0; queue = queue[1:] {
		l := queue[0]
		if l.Spec.FindField(name) != nil {
			out = append(out, l)
		}
		for _, f := range l.Spec.Fields {
			if !slices.Contains(l.Spec.OneOf, f.Name) {
				queue = append(queue, MappingRef{Spec: f.Spec, Path: JoinPath(l.Path, f.Name)})
			}
		}
	}
	return out
}

// offerShapeCorrections attaches corrections to the most recent error, which is about a value of the wrong YAML type
// (scalar, list or mapping). The corrections wrap the value in a list, make it a field of a mapping, or move it to
// another field of the same name.
func (d *Decoder) offerShapeCorrections(n *yamldoc.Node, s *Spec, path string) {
	if len(d.EnclosingMappings) == 0 || len(d.Errs) > MaxPrintedErrors {
		return
	}
	hint := d.Errs[len(d.Errs)-1].Hint
	all := slices.Concat(correctionsOfThresholds(n, path), s.correctionsOfPhrase(n, path),
		s.correctionsOfList(n, path), s.correctionsOfDashes(n, path), s.correctionsOfNamedItems(n, path),
		s.correctionsOfRequestLine(n, path), correctionsOfShares(n, path))
	from := KeyLocation{d.EnclosingMappings[len(d.EnclosingMappings)-1].Path, LastFieldName(path)}
	if hint == "" && from.path() == path && (s.ItemSpec != nil || len(s.Fields) > 0) {
		all = slices.Concat(all, d.correctionsIntoOtherMappings(yamldoc.Entry{Value: n}, from, from.Key),
			s.correctionsByWrapping(n, from))
	}
	if all != nil {
		d.offerCorrections(hint, all...)
	}
}

// correctionsOfList returns corrections for a list n in a field that takes a single value. They replace the list by its
// only item, or a list of nodes by their number.
func (s *Spec) correctionsOfList(n *yamldoc.Node, path string) (out []Correction) {
	if s.Scalar == nil || s.Fields != nil {
		return nil
	}
	replaceBy := func(value *yamldoc.Node) {
		out = append(out, Correction{
			Hint: "write " + value.FormatInline(), AddAt: KeyLocation{Parent: path}, Value: value,
		})
	}
	if len(n.Items) == 1 {
		replaceBy(n.Items[0])
	}
	if len(n.Items) > 0 && LastFieldName(path) == "nodes" {
		replaceBy(ScalarNode(strconv.Itoa(len(n.Items))))
		out[len(out)-1].Caveat = "brownout starts the nodes and names them itself"
	}
	return out
}

// correctionsByWrapping returns corrections that make n, the value at the given location, an item of a list or the
// value of a field.
func (s *Spec) correctionsByWrapping(n *yamldoc.Node, at KeyLocation) (out []Correction) {
	shown := abbreviateValue(n)
	if n.Kind == yamldoc.Scalar {
		shown = n.FormatInline()
	}
	wrap := func(text string, value *yamldoc.Node) {
		out = append(out, Correction{
			Hint: "write " + at.Key + ": " + text, AddAt: KeyLocation{Parent: at.path()}, Value: value,
		})
	}
	if s.ItemSpec != nil {
		wrap("["+shown+"]", &yamldoc.Node{Kind: yamldoc.List, Items: []*yamldoc.Node{n}})
		return out
	}
	if n.Text == "true" {
		wrap("{}", MappingNode())
	}
	fields := s.mainFields()
	if i := slices.IndexFunc(s.Fields, func(f Field) bool { return f.Spec.AcceptsShape(n) }); i >= 0 {
		fields = slices.Insert(fields, 0, s.Fields[i])
	}
	if isolate := s.FindField("isolate"); isolate != nil {
		fields = slices.Insert(fields, 0, *isolate, *s.FindField("split"))
	}
	for _, f := range slices.CompactFunc(fields, func(a, b Field) bool { return a.Name == b.Name }) {
		wrap("{"+f.Name+": "+shown+"}", MappingNode(yamldoc.Entry{Key: f.Name, Value: n}))
		if f.Name == "kind" || (n.Kind == yamldoc.Scalar && (f.Name == "on" || f.Name == "isolate")) {
			out[len(out)-1].Name = "{" + f.Name + ": " + shown + "}"
		}
	}
	return out
}

// reportMissingField records an error for the required field f, which n lacks.
func (d *Decoder) reportMissingField(n *yamldoc.Node, f Field, path string) {
	to := KeyLocation{path, f.Name}
	d.addError(to.path(), n.At, n.Width(), fmt.Sprintf("%s has no %s", LastFieldName(path), f.Name), "")
	if f.Spec.Scalar == nil {
		expected := f.Spec.DescribeExpected(JoinPath(d.schemaPath, f.Name))
		d.offerCorrections(cmp.Or(f.Spec.HintIfMissing, "add "+f.Name+", with "+expected))
		return
	}
	words := f.Name + ": " + f.Spec.Scalar.Example
	hint := "write " + words
	if to.path() != "version" { // There is only one version.
		hint += ExampleMark
	}
	if p := f.Spec.Param; p != nil && p.ExampleCaveat != "" {
		hint += " " + p.ExampleCaveat
	}
	d.offerCorrections("", Correction{
		Hint: hint, Name: words, Example: f.Name, AddAt: to,
		Value: ScalarNode(f.Spec.Scalar.Example),
	})
}
