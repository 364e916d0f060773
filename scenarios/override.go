package scenarios

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/textedit"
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
			if h, ok := errors.AsType[*spec.HintedError](err); ok {
				e.Msg = h.Msg
				e.Hint = h.Hint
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
		return &spec.HintedError{Msg: "expected PATH=VALUE", Hint: "for example workload.load.rate=500/s"}
	}
	if concernsTimeline(path) {
		doc.neededLeader = doc.neededLeader || doc.needsLeaderByWrites()
	}
	if source, isBuiltin := Get(value); isBuiltin && path == "timeline" {
		return doc.useTimelineOf(value, source)
	}

	steps, err := doc.parsePath(path)
	if err != nil {
		return err
	}
	last := steps[len(steps)-1]

	yaml, err := last.Spec.OverrideAsYAML(value)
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

	applied := override{path: last.Path, text: text}
	for _, step := range steps[:len(steps)-1] {
		if doc.root.Find(step.Path) == nil {
			applied.newParents = append(applied.newParents, step.Path)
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
		if path == o.path || spec.IsDescendantPath(path, o.path) {
			return &o
		}
	}

	for _, o := range doc.overrides {
		parent := strings.TrimSuffix(path, "."+spec.LastFieldName(path))
		if slices.Contains(o.newParents, path) || slices.Contains(o.newParents, parent) {
			return &o
		}
	}
	return nil
}

// isOverridden reports whether an override has set the value at path, or a list or mapping that contains it.
func (doc *document) isOverridden(path string) bool {
	return slices.ContainsFunc(doc.overrides, func(o override) bool {
		return path == o.path || spec.IsDescendantPath(path, o.path)
	})
}

// parsePath splits the path of an override into steps. An error for an unknown field suggests other paths.
func (doc *document) parsePath(path string) ([]spec.PathStep, error) {
	if steps := doc.factorSteps[path]; steps != nil {
		return steps, nil
	}

	root := scenarioSpec(new(Scenario))
	if doc.root.Entry("vary") != nil && isSweepPath(path) {
		root = sweepSpec(new(Sweep))
	}

	path, err := doc.indexedPath(path)
	if err != nil {
		return nil, err
	}
	steps, err := root.ParsePath(path)
	if e, ok := errors.AsType[*spec.UnknownStepError](err); ok {
		return nil, doc.newUnknownPathError(e.Spec, e.Rest, e.Prefix)
	}
	return steps, err
}

// setInTree stores value at the path that steps describe. On the way, it creates what is absent and expands shorthands.
// New nodes get the source position of the node that they replace or are added to.
func setInTree(root *yamldoc.Node, steps []spec.PathStep, value *yamldoc.Node) (err error) {
	if root.Kind != yamldoc.Mapping {
		return fmt.Errorf("the file is %s and has no fields", root.Kind)
	}

	n, path := root, ""
	for i, step := range steps {
		if step.Key == "" {
			n, err = ensureItem(n, path, step, i == len(steps)-1)
		} else {
			n, err = ensureField(n, path, step)
		}
		if err != nil {
			return err
		}
		path = step.Path
	}

	value.EachNode(func(added *yamldoc.Node) {
		added.At = n.At
		added.Raw = ""
		added.FlowStyle = false
		for i := range added.Keys {
			added.Keys[i].At = n.At
		}
	})
	*n = *value
	spec.LowerCaseMixKeys(root)

	// As with extends, a rate replaces a closed loop, and the reverse.
	if key, ok := strings.CutPrefix(path, "workload.load."); ok {
		load, change := root.Find("workload.load"), spec.MappingNode(yamldoc.Entry{Key: key, Value: value})
		isClosed := func(e yamldoc.Entry) bool {
			return slices.Contains(spec.BoolSpellings[0], strings.ToLower(e.Value.Text))
		}
		load.Keys = slices.DeleteFunc(load.Keys, func(e yamldoc.Entry) bool {
			return isSuperseded(load, change, "workload.load", e.Key) && (e.Key == "rate" || isClosed(e))
		})
	}
	return nil
}

// ensureItem turns n, the node at path, into a list and returns the item that step selects. The index after the last
// item appends one.
func ensureItem(n *yamldoc.Node, path string, step spec.PathStep, setsWholeItem bool) (*yamldoc.Node, error) {
	if n.Kind != yamldoc.List {
		items, err := step.Parent.ItemsOfShorthand(n)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		*n = yamldoc.Node{Kind: yamldoc.List, At: n.At, Items: items}
	}

	count := len(n.Items)
	// A single field of the item after the last is more likely a count from 1, as in f1, than a new item.
	mayAppend := step.Index == count && (setsWholeItem || count == 0)
	if step.Index >= count && !mayAppend {
		entries := "entries"
		if count == 1 {
			entries = "entry"
		}
		return nil, &spec.HintedError{
			Msg:  fmt.Sprintf("%s does not exist: %s has %d %s", step.Path, path, count, entries),
			Hint: "indexes count from 0; to add an entry, set " + spec.ItemPath(path, count) + " as a whole",
		}
	}
	if step.Index == count {
		n.Items = append(n.Items, &yamldoc.Node{Kind: yamldoc.Null, At: n.At})
	}
	return n.Items[step.Index], nil
}

// ensureField turns n, the node at path, into a mapping and returns the value of the field that step selects.
func ensureField(n *yamldoc.Node, path string, step spec.PathStep) (*yamldoc.Node, error) {
	if err := convertToMapping(step.Parent, n, path); err != nil {
		return nil, err
	}
	if e := n.Entry(step.Key); e != nil {
		return e.Value, nil
	}

	alternatives := step.Parent.OneOf
	i := slices.IndexFunc(n.Keys, func(e yamldoc.Entry) bool { return slices.Contains(alternatives, e.Key) })
	if i >= 0 && slices.Contains(alternatives, step.Key) {
		// Another kind of timeline entry is more likely a wrong index than a wish to replace the entry.
		if other := n.Keys[i].Key; isEntryKind(other) {
			return nil, &spec.HintedError{
				Msg:  fmt.Sprintf("%s is %s, not %s", path, other, step.Key),
				Hint: fmt.Sprintf("name a field of %s, or set %s as a whole", other, path),
			}
		}
		n.Keys = slices.Delete(n.Keys, i, i+1)
	}

	value := &yamldoc.Node{Kind: yamldoc.Null, At: n.At}
	n.Keys = append(n.Keys, yamldoc.Entry{Key: step.Key, At: n.At, Value: value})
	return value, nil
}

// isEntryKind reports whether name is a kind of fault, fix or action.
func isEntryKind(name string) bool {
	_, isFault := plan.LookupKind(name)
	_, isFix := plan.LookupFixKind(name)
	return isFault || isFix
}

// convertToMapping replaces n, the node at path, by the mapping that it stands for. A form that no mapping can express,
// such as the name of a fixed leader in place of a probe, becomes an empty mapping.
func convertToMapping(s *spec.Spec, n *yamldoc.Node, path string) error {
	if len(n.Items) > 0 && n.Items[0].Kind == yamldoc.Mapping {
		if len(n.Items) > 1 {
			return spec.MissingIndexError(path)
		}
		*n = *n.Items[0]
	}

	*n = *expandShorthand(n, path)
	if n.Kind == yamldoc.Mapping {
		return nil
	}
	if n.Kind != yamldoc.Null && !s.AcceptsShape(n) {
		expected := s.DescribeExpected(scenarioSpec(new(Scenario)).SchemaPath(path))
		return fmt.Errorf("%s is %s in this file; expected %s", path, n.Kind, expected)
	}

	mapping := yamldoc.Node{Kind: yamldoc.Mapping, At: n.At}
	i := slices.IndexFunc(s.Fields, func(f spec.Field) bool { return f.Spec.Scalar == s.Scalar })
	if n.Kind == yamldoc.Scalar && i >= 0 {
		mapping.Keys = []yamldoc.Entry{{Key: s.Fields[i].Name, At: n.At, Value: n.Clone()}}
	}
	*n = mapping
	return nil
}

// withEditedText returns a copy of the document whose text has the YAML value at the path that steps describe. It
// returns nil if the layout of the text does not allow that.
func (doc *document) withEditedText(steps []spec.PathStep, value string) *document {
	file := textedit.Document{Text: doc.text, InsertedLines: slices.Clone(doc.insertedLines)}
	if doc.treeDiffersFromText || !file.Set(doc.root, steps, value) {
		return nil
	}

	edited := *doc
	edited.text = file.Text
	edited.insertedLines = file.InsertedLines
	if edited.parseText() != nil {
		return nil
	}
	return &edited
}
