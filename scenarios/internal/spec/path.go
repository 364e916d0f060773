package spec

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"brownout/internal/plan"
	"brownout/scenarios/internal/yamldoc"
)

// A PathStep is one field name or list index of a path such as timeline.faults[0].at.
type PathStep struct {
	Key    string // "" for a list index
	Index  int
	Path   string // the path up to and including this step, in its canonical spelling
	Spec   *Spec  // describes the value at path
	Parent *Spec  // describes the mapping or list that holds the value
}

// An UnknownStepError reports a path that is valid up to prefix, and continues with rest. spec is the spec at prefix.
type UnknownStepError struct {
	Spec         *Spec
	Prefix, Rest string
}

func (e *UnknownStepError) Error() string { return fmt.Sprintf("%s has no field %q", e.Prefix, e.Rest) }

// listIndexRegexp matches a leading list index, which is written as in load[0] or load.0.
var listIndexRegexp = regexp.MustCompile(`^(?:\[([0-9]{1,9})\]|([0-9]{1,9})\b)`)

// ParsePath splits a path below s into at least one step. It consults only the schema, and no file.
func (s *Spec) ParsePath(path string) (steps []PathStep, err error) {
	last := PathStep{Spec: s}
	for rest := strings.TrimSpace(path); rest != "" || steps == nil; rest = strings.TrimPrefix(rest, ".") {
		if last, rest, err = last.Spec.CutStep(last.Path, rest); err != nil {
			return nil, err
		}
		steps = append(steps, last)
	}
	return steps, nil
}

// CutStep splits the first step off rest, which is a path below s. prefix is the path of s.
func (s *Spec) CutStep(prefix, rest string) (step PathStep, after string, err error) {
	if m := listIndexRegexp.FindStringSubmatch(rest); m != nil && s.ItemSpec != nil {
		i, _ := strconv.Atoi(m[1] + m[2]) // the pattern allows only digits
		return PathStep{Index: i, Path: ItemPath(prefix, i), Spec: s.ItemSpec(i), Parent: s}, rest[len(m[0]):], nil
	}

	if s.IgnoreCase {
		rest = strings.ToLower(rest)
	}
	switch f := s.MatchField(rest); {
	case f != nil:
		return PathStep{Key: f.Name, Path: JoinPath(prefix, f.Name), Spec: f.Spec, Parent: s}, rest[len(f.Name):], nil
	case len(s.Fields) > 0:
		return step, "", &UnknownStepError{s, prefix, rest}
	case s.ItemSpec != nil:
		return step, "", MissingIndexError(prefix)
	}
	return step, "", fmt.Errorf("%s is a value and has no fields", prefix)
}

func MissingIndexError(list string) error {
	return &HintedError{list + " is a list", "add an index, such as " + ItemPath(list, 0)}
}

// MatchField returns the field that path begins with, or nil. A field name may contain dots, as disk.delay does.
func (s *Spec) MatchField(path string) *Field {
	for i, f := range s.Fields {
		if path == f.Name || IsDescendantPath(path, f.Name) {
			return &s.Fields[i]
		}
	}

	specForKey := s.UserKeySpec()
	if specForKey == nil {
		return nil
	}
	// A user-chosen key may contain dots, unless its value has fields.
	if i := strings.IndexByte(path, '.'); i > 0 && len(specForKey("").Fields) > 0 {
		path = path[:i]
	}
	return &Field{path, false, specForKey(path)}
}

// UserKeySpec returns the SpecForKey of s or of one of its other forms. It returns nil if the user chooses no keys.
func (s *Spec) UserKeySpec() func(key string) *Spec {
	for _, form := range s.ExtraSchemaForms {
		if form.SpecForKey != nil {
			return form.SpecForKey
		}
	}
	return s.SpecForKey
}

func FaultKindNames() []string {
	var names []string
	for _, k := range plan.Kinds {
		names = append(names, k.Name)
	}
	return names
}

func FixKindNames() []string { return KindNames(plan.FixKinds) }

func KindNames(kinds []plan.FixKind) (names []string) {
	for _, k := range kinds {
		names = append(names, k.Name)
	}
	return names
}

// OverrideAsYAML returns the value of an override of s as YAML that is valid in both block and flow context. A value
// that starts with a brace or bracket is a mapping or list, unless the field takes only free text, such as a JSON body.
func (s *Spec) OverrideAsYAML(value string) (string, error) {
	if yamldoc.NeedsNoQuotes(value) {
		return value, nil
	}
	if strings.IndexAny(value, "{[") != 0 || s.takesOnlyText() {
		return strconv.Quote(value), nil
	}

	n, err := yamldoc.Parse(value)
	if err != nil {
		return "", err
	}
	if !n.FlowStyle || strings.Contains(value, "\n") {
		return "", fmt.Errorf("%s is not one YAML mapping or list on one line", value)
	}
	return value, nil
}

func (s *Spec) takesOnlyText() bool {
	if s.AcceptsShape(MappingNode()) || s.AcceptsShape(&yamldoc.Node{Kind: yamldoc.List}) {
		return false
	}
	return s.Scalar != nil && s.Scalar.Pattern == "" && s.Scalar.Enum == nil
}

// ItemsOfShorthand returns the items of the list that n, which is not a list, stands for.
func (s *Spec) ItemsOfShorthand(n *yamldoc.Node) (items []*yamldoc.Node, err error) {
	isOtherForm := n.Kind == yamldoc.Mapping && s.OneOf != nil // such as a built-in client in place of a command
	if n.Kind == yamldoc.Null || isOtherForm {
		return nil, nil
	}
	if n.Kind == yamldoc.Mapping || s.SplitScalar == nil {
		return []*yamldoc.Node{n.Clone()}, nil
	}

	words, err := s.SplitScalar(n.Text)
	for _, word := range words {
		items = append(items, &yamldoc.Node{At: n.At, Text: word, Variables: n.Variables})
	}
	return items, err
}
