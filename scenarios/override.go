package scenarios

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"brownout/scenarios/internal/yamldoc"
)

// An override is a --set argument that has been applied.
type override struct {
	path string
	text string // PATH=VALUE as the user wrote it
	// newParents lists the paths of the mappings and lists that the override had to create around its value.
	newParents []string
}

// applyOverrides applies the --set arguments in set to the YAML tree. As long as an edit of doc.text gives the same
// tree, it edits the text too, so that the stored scenario keeps the user's comments and layout.
func (doc *document) applyOverrides(set []string) (errs Errors) {
	maskOverrides(set)
	for _, text := range set {
		if err := doc.applyOverride(text); err != nil {
			e := &Error{File: "--set " + text, Msg: err.Error()}
			if h, ok := errors.AsType[*hintedError](err); ok {
				e.Msg = h.msg
				e.Hint = h.hint
			}
			if u, ok := err.(*unknownPathError); ok {
				_, value, _ := strings.Cut(text, "=")
				e.Hint = doc.hintForUnknownPath(u, value)
			}
			errs = append(errs, e)
		}
	}
	return errs
}

// applyOverride applies one PATH=VALUE override.
func (doc *document) applyOverride(text string) error {
	path, value, ok := strings.Cut(text, "=")
	if !ok || path == "" {
		return &hintedError{"expected PATH=VALUE", "for example workload.load.rate=500/s"}
	}
	steps, err := doc.parsePath(path)
	if err != nil {
		return err
	}
	last := steps[len(steps)-1]

	yaml, err := last.spec.overrideAsYAML(value)
	if err != nil {
		return err
	}
	node, err := yamldoc.Parse(yaml)
	if err != nil {
		return fmt.Errorf("%s is not valid here: %w", value, err)
	}
	root := doc.root.Clone()
	if err := setInTree(root, steps, node); err != nil {
		return err
	}

	applied := override{path: last.path, text: text}
	for _, step := range steps[:len(steps)-1] {
		if doc.root.Find(step.path) == nil {
			applied.newParents = append(applied.newParents, step.path)
		}
	}

	if edited := doc.withEditedText(steps, yaml); edited != nil && edited.root.Equal(root) {
		*doc = *edited
	} else {
		doc.root = root
		doc.treeDiffersFromText = true
	}
	doc.overrides = append(doc.overrides, applied)
	return nil
}

// overrideToBlame returns the override that has set the value at path, or else the one that has created the mapping in
// which that value is missing. It returns nil if there is neither.
func (doc *document) overrideToBlame(path string) *override {
	for _, o := range doc.overrides {
		if path == o.path || isDescendantPath(path, o.path) {
			return &o
		}
	}

	parent := strings.TrimSuffix(path, "."+lastFieldName(path))
	for _, o := range doc.overrides {
		if slices.Contains(o.newParents, path) || slices.Contains(o.newParents, parent) {
			return &o
		}
	}
	return nil
}

// isOverridden reports whether an override has set the value at path, or a list or mapping that contains it.
func (doc *document) isOverridden(path string) bool {
	return slices.ContainsFunc(doc.overrides, func(o override) bool {
		return path == o.path || isDescendantPath(path, o.path)
	})
}

// parsePath splits the path of an override into steps. An error for an unknown field suggests other paths.
func (doc *document) parsePath(path string) ([]pathStep, error) {
	root := scenarioSpec(new(Scenario))
	if doc.root.Entry("vary") != nil && isSweepPath(path) {
		root = sweepSpec(new(Sweep))
	}

	path, err := doc.indexedPath(path)
	if err != nil {
		return nil, err
	}
	steps, err := root.parsePath(path)
	if e, ok := errors.AsType[*unknownStepError](err); ok {
		return nil, doc.newUnknownPathError(e.spec, e.rest, e.prefix)
	}
	return steps, err
}

// overrideAsYAML returns the value of an override of s as YAML that is valid in both block and flow context. A value
// that starts with a brace or bracket is a mapping or list, unless the field takes only free text, such as a JSON body.
func (s *spec) overrideAsYAML(value string) (string, error) {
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

func (s *spec) takesOnlyText() bool {
	if s.acceptsShape(mappingNode()) || s.acceptsShape(&yamldoc.Node{Kind: yamldoc.List}) {
		return false
	}
	return s.scalar != nil && s.scalar.pattern == "" && s.scalar.enum == nil
}
