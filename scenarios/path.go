package scenarios

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// A pathStep is one field name or list index of a path such as timeline.faults[0].at.
type pathStep struct {
	key    string // "" for a list index
	index  int
	path   string // the path up to and including this step, in its canonical spelling
	spec   *spec  // describes the value at path
	parent *spec  // describes the mapping or list that holds the value
}

// An unknownStepError reports a path that is valid up to prefix, and continues with rest. spec is the spec at prefix.
type unknownStepError struct {
	spec         *spec
	prefix, rest string
}

func (e *unknownStepError) Error() string { return fmt.Sprintf("%s has no field %q", e.prefix, e.rest) }

// listIndexRegexp matches a leading list index, which is written as in load[0] or load.0.
var listIndexRegexp = regexp.MustCompile(`^(?:\[([0-9]{1,9})\]|([0-9]{1,9})\b)`)

// parsePath splits a path below s into at least one step. It consults only the schema, and no file.
func (s *spec) parsePath(path string) (steps []pathStep, err error) {
	last := pathStep{spec: s}
	for rest := strings.TrimSpace(path); rest != "" || steps == nil; rest = strings.TrimPrefix(rest, ".") {
		if last, rest, err = last.spec.cutStep(last.path, rest); err != nil {
			return nil, err
		}
		steps = append(steps, last)
	}
	return steps, nil
}

// cutStep splits the first step off rest, which is a path below s. prefix is the path of s.
func (s *spec) cutStep(prefix, rest string) (step pathStep, after string, err error) {
	if m := listIndexRegexp.FindStringSubmatch(rest); m != nil && s.itemSpec != nil {
		i, _ := strconv.Atoi(m[1] + m[2]) // the pattern allows only digits
		return pathStep{index: i, path: itemPath(prefix, i), spec: s.itemSpec(i), parent: s}, rest[len(m[0]):], nil
	}

	if s.ignoreCase {
		rest = strings.ToLower(rest)
	}
	switch f := s.matchField(rest); {
	case f != nil:
		return pathStep{key: f.name, path: joinPath(prefix, f.name), spec: f.spec, parent: s}, rest[len(f.name):], nil
	case len(s.fields) > 0:
		return step, "", &unknownStepError{s, prefix, rest}
	case s.itemSpec != nil:
		return step, "", missingIndexError(prefix)
	}
	return step, "", fmt.Errorf("%s is a value and has no fields", prefix)
}

func missingIndexError(list string) error {
	return &hintedError{list + " is a list", "add an index, such as " + itemPath(list, 0)}
}

// matchField returns the field that path begins with, or nil. A field name may contain dots, as disk.delay does.
func (s *spec) matchField(path string) *field {
	for i, f := range s.fields {
		if path == f.name || isDescendantPath(path, f.name) {
			return &s.fields[i]
		}
	}

	specForKey := s.userKeySpec()
	if specForKey == nil {
		return nil
	}
	// A user-chosen key may contain dots, unless its value has fields.
	if i := strings.IndexByte(path, '.'); i > 0 && len(specForKey("").fields) > 0 {
		path = path[:i]
	}
	return &field{path, false, specForKey(path)}
}

// userKeySpec returns the specForKey of s or of one of its other forms. It returns nil if the user chooses no keys.
func (s *spec) userKeySpec() func(key string) *spec {
	for _, form := range s.extraSchemaForms {
		if form.specForKey != nil {
			return form.specForKey
		}
	}
	return s.specForKey
}
