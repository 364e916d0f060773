package scenarios

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/scenarios/internal/spec"
)

// schemaID is the $id of the JSON schema. The URL is never fetched.
const schemaID = "https://brownout.invalid/schema/scenario-1.json"

// Schema returns the JSON schema (draft 2020-12) of scenario and sweep files, for editors. It is generated from the
// tables that the parser reads. The parser may reject a file that the schema accepts, because it also knows how fields
// depend on each other.
func Schema() ([]byte, error) {
	needsVary := spec.JSONObject{}
	for _, f := range sweepSpec(new(Sweep)).Fields {
		needsVary[f.Name] = spec.JSONObject{"anyOf": []any{
			spec.RequiredFieldSchema("vary"),
			spec.RequiredFieldSchema("extends"),
		}}
	}
	s := spec.SchemaOf(fileSpec(), true)
	s["type"] = "object"
	s["if"], s["else"] = spec.RequiredFieldSchema("extends"), spec.JSONObject{"required": s["required"]}
	delete(s, "required")
	s["dependentSchemas"] = needsVary
	s["patternProperties"] = spec.JSONObject{"^x-": spec.JSONObject{"description": "ignored: a place to " +
		"define YAML anchors"}}
	defs := spec.JSONObject{}
	for pattern, name := range spec.SharedPatternNames {
		defs[name] = spec.JSONObject{"type": "string", "pattern": spec.MakeCaseInsensitive(pattern)}
	}
	s["$defs"] = defs
	s["$schema"] = "https://json-schema.org/draft/2020-12/schema"
	s["$id"] = schemaID
	s["title"] = "brownout scenario"
	b, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode schema: %w", err)
	}
	return append(b, '\n'), nil
}

// fileSpec returns a spec with the fields of both scenario and sweep files.
func fileSpec() *spec.Spec {
	whole := scenarioSpec(new(Scenario))
	for _, f := range sweepSpec(new(Sweep)).Fields {
		f.Spec.Doc = "in a sweep, " + f.Spec.Doc
		whole.Fields = append(whole.Fields, spec.Optional(f.Name, f.Spec))
	}
	return whole
}

// ScenarioTopic is the topic of "brownout help" for a whole scenario file, and an optional prefix of a field's path.
const ScenarioTopic = spec.ScenarioTopic

// FieldHelp describes one field of scenario and sweep files.
type FieldHelp struct {
	Name     string
	Path     string // such as timeline.faults[0].at or target.groups.NAME.nodes; "" for the whole file
	Doc      string
	Required bool
	Forms    []string    // the ways to write the value, such as "a list"
	Param    *plan.Param // the definition of the field if it is a parameter of a fault, a fix or an action
	Fields   []FieldHelp // the fields of the value, or of its items if it is a list
	OneOf    []string    // the names of the Fields of which exactly one must be present

	InTimeline bool // whether the field is below timeline, where a Name such as exec is the kind of an entry
}

// Topic returns the argument of "brownout help" that describes the field.
func (f FieldHelp) Topic() string { return spec.HelpTopic(f.Path) }

// pathIndexRegexp matches a list index, or a placeholder for one.
var pathIndexRegexp = regexp.MustCompile(`\[[^\]]*\]|\.[0-9]+\b`)

func plainPath(path string) string {
	return strings.ToLower(pathIndexRegexp.ReplaceAllString(path, ""))
}

// DescribeFields returns the fields that path may mean, the most likely first. The path may lack its beginning, list
// indexes and user-chosen keys. The empty path means the whole file.
func DescribeFields(path string) (found []FieldHelp) {
	root := describeField(spec.Field{Spec: fileSpec()}, "")
	path = plainPath(path)
	if f, ok := root.find(path); ok {
		return []FieldHelp{f}
	}

	for _, start := range root.descendants() {
		if f, ok := start.findFromName(path); ok {
			found = append(found, f)
		}
	}
	// An action is defined in the timeline. target.actions only maps it to a command.
	rank := func(f FieldHelp) int {
		if strings.HasPrefix(f.Path, "target.actions") {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(found, func(a, b FieldHelp) int { return rank(a) - rank(b) })
	return found
}

// SimilarField returns a path for [DescribeFields] that resembles an unknown path, or else the longest beginning of the
// path that is valid. It returns "" if there is neither.
func SimilarField(path string) string {
	path = plainPath(path)
	var candidates []string
	for _, f := range describeField(spec.Field{Spec: fileSpec()}, "").descendants() {
		candidates = append(candidates, f.Name, plainPath(f.Path))
	}

	for end := strings.LastIndexByte(path, '.'); end > 0; end = strings.LastIndexByte(path[:end], '.') {
		parents := DescribeFields(path[:end])
		if parents == nil {
			continue
		}
		var below []string
		for _, f := range parents[0].descendants() {
			below = append(below, strings.TrimPrefix(plainPath(f.Path), plainPath(parents[0].Path)+"."))
		}
		if match := nearest.BestMatch(path[end+1:], below); match != "" {
			return path[:end+1] + match
		}
		return cmp.Or(nearest.BestMatch(path, candidates), path[:end])
	}
	return nearest.BestMatch(path, candidates)
}

// describeField describes f, which is at path, and all fields below it.
func describeField(f spec.Field, path string) FieldHelp {
	s := f.Spec
	help := FieldHelp{
		Name: f.Name, Path: path, Doc: s.Doc, Param: s.Param, InTimeline: spec.IsDescendantPath(path, "timeline"),
		Required: f.Required && s.OptionalWithField == "" && !s.MayBeImplied,
	}
	if s.SchemaAcceptsAny {
		return help
	}

	for _, form := range append([]*spec.Spec{s}, s.ExtraSchemaForms...) {
		if form != s && form.Doc != "" {
			help.Doc += "; " + form.Doc
		}
		for _, text := range describeForms(form) {
			if !slices.Contains(help.Forms, text) {
				help.Forms = append(help.Forms, text)
			}
		}
	}

	if s.ItemSpec != nil && s.Fields == nil && s.SpecForKey == nil {
		s, path = s.ItemSpec(0), spec.ItemPath(path, 0)
	}
	help.OneOf = s.OneOf
	for _, inner := range s.Fields {
		help.Fields = append(help.Fields, describeField(inner, spec.JoinPath(path, inner.Name)))
	}
	if specForKey := s.UserKeySpec(); specForKey != nil {
		const key = spec.UserKey
		value := describeField(spec.Optional(key, specForKey(key)), spec.JoinPath(path, key))
		if value.Fields == nil {
			value.Doc = "one entry of " + path + ": " + s.Doc
		}
		help.Fields = append(help.Fields, value)
	}
	return help
}

// describeForms returns the ways to write a value of s.
func describeForms(s *spec.Spec) (forms []string) {
	if s.Scalar != nil {
		example := strings.TrimSuffix("a value such as "+s.Scalar.Example, " such as ")
		forms = append(forms, cmp.Or(strings.Join(s.Scalar.Enum, ", "), example))
	}
	if s.Fields != nil || s.SpecForKey != nil {
		forms = append(forms, "a mapping")
	}
	if s.ItemSpec == nil {
		return forms
	}

	if item := s.ItemSpec(0); item.Scalar != nil && s.Scalar == nil && !item.SchemaAcceptsAny {
		return append(forms, "a list of values such as "+item.Scalar.Example)
	}
	return append(forms, "a list")
}

// descendants returns all fields below f, in breadth-first order.
func (f FieldHelp) descendants() []FieldHelp {
	all := slices.Clone(f.Fields)
	for i := 0; i < len(all); i++ {
		all = append(all, all[i].Fields...)
	}
	return all
}

// find returns the field at a path below f. The path is in lower case, and has no indexes.
func (f FieldHelp) find(path string) (FieldHelp, bool) {
	if path == "" {
		return f, true
	}
	for _, inner := range f.Fields {
		if found, ok := inner.findFromName(path); ok {
			return found, true
		}
		if inner.Name != spec.UserKey {
			continue
		}

		if inner.Fields == nil {
			return inner, true
		}
		if found, ok := inner.find(path); ok { // the path omits the key
			return found, true
		}
		_, afterKey, _ := strings.Cut(path, ".")
		return inner.find(afterKey)
	}
	return FieldHelp{}, false
}

// findFromName is like find for a path that begins with the name of f.
func (f FieldHelp) findFromName(path string) (FieldHelp, bool) {
	rest, ok := strings.CutPrefix(path+".", strings.ToLower(f.Name)+".")
	if !ok || f.Name == spec.UserKey {
		return FieldHelp{}, false
	}
	return f.find(strings.TrimSuffix(rest, "."))
}
