package scenarios

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/nearest"
	"brownout/internal/plan"
)

// userKey stands for a key that the user chooses, in the path of a [FieldHelp].
const userKey = "NAME"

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

// pathIndexRegexp matches a list index, or a placeholder for one.
var pathIndexRegexp = regexp.MustCompile(`\[[^\]]*\]|\.[0-9]+\b`)

func plainPath(path string) string {
	return strings.ToLower(pathIndexRegexp.ReplaceAllString(path, ""))
}

// DescribeFields returns the fields that path may mean, the most likely first. The path may lack its beginning, list
// indexes and user-chosen keys. The empty path means the whole file.
func DescribeFields(path string) (found []FieldHelp) {
	root := describeField(field{spec: fileSpec()}, "")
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
	for _, f := range describeField(field{spec: fileSpec()}, "").descendants() {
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
func describeField(f field, path string) FieldHelp {
	s := f.spec
	help := FieldHelp{
		Name: f.name, Path: path, Doc: s.doc, Param: s.param, InTimeline: isDescendantPath(path, "timeline"),
		Required: f.required && s.optionalWithField == "" && !s.mayBeImplied,
	}
	if s.schemaAcceptsAny {
		return help
	}

	for _, form := range append([]*spec{s}, s.extraSchemaForms...) {
		if form != s && form.doc != "" {
			help.Doc += "; " + form.doc
		}
		for _, text := range form.describeForms() {
			if !slices.Contains(help.Forms, text) {
				help.Forms = append(help.Forms, text)
			}
		}
	}

	if s.itemSpec != nil && s.fields == nil && s.specForKey == nil {
		s, path = s.itemSpec(0), itemPath(path, 0)
	}
	help.OneOf = s.oneOf
	for _, inner := range s.fields {
		help.Fields = append(help.Fields, describeField(inner, joinPath(path, inner.name)))
	}
	if specForKey := s.userKeySpec(); specForKey != nil {
		value := describeField(field{userKey, false, specForKey(userKey)}, joinPath(path, userKey))
		if value.Fields == nil {
			value.Doc = "one entry of " + path + ": " + s.doc
		}
		help.Fields = append(help.Fields, value)
	}
	return help
}

// describeForms returns the ways to write a value of s.
func (s *spec) describeForms() (forms []string) {
	if s.scalar != nil {
		example := strings.TrimSuffix("a value such as "+s.scalar.example, " such as ")
		forms = append(forms, cmp.Or(strings.Join(s.scalar.enum, ", "), example))
	}
	if s.fields != nil || s.specForKey != nil {
		forms = append(forms, "a mapping")
	}
	if s.itemSpec == nil {
		return forms
	}

	if item := s.itemSpec(0); item.scalar != nil && s.scalar == nil && !item.schemaAcceptsAny {
		return append(forms, "a list of values such as "+item.scalar.example)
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
		if inner.Name != userKey {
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
	if !ok || f.Name == userKey {
		return FieldHelp{}, false
	}
	return f.find(strings.TrimSuffix(rest, "."))
}
