package scenarios

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/scenarios/internal/yamldoc"
)

// setInTree stores value at the path that steps describe. On the way, it creates what is absent and expands shorthands.
// New nodes get the source position of the node that they replace or are added to.
func setInTree(root *yamldoc.Node, steps []pathStep, value *yamldoc.Node) (err error) {
	if root.Kind != yamldoc.Mapping {
		return fmt.Errorf("the file is %s and has no fields", root.Kind)
	}

	n, path := root, ""
	for i, step := range steps {
		if step.key == "" {
			n, err = ensureItem(n, path, step, i == len(steps)-1)
		} else {
			n, err = ensureField(n, path, step)
		}
		if err != nil {
			return err
		}
		path = step.path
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
	lowerCaseMixKeys(root)

	// As with extends, a rate replaces a closed loop, and the reverse.
	if key, ok := strings.CutPrefix(path, "workload.load."); ok {
		load, change := root.Find("workload.load"), mappingNode(yamldoc.Entry{Key: key, Value: value})
		isClosed := func(e yamldoc.Entry) bool {
			return slices.Contains(boolSpellings[0], strings.ToLower(e.Value.Text))
		}
		load.Keys = slices.DeleteFunc(load.Keys, func(e yamldoc.Entry) bool {
			return isSuperseded(load, change, "workload.load", e.Key) && (e.Key == "rate" || isClosed(e))
		})
	}
	return nil
}

// ensureItem turns n, the node at path, into a list and returns the item that step selects. The index after the last
// item appends one.
func ensureItem(n *yamldoc.Node, path string, step pathStep, setsWholeItem bool) (*yamldoc.Node, error) {
	if n.Kind != yamldoc.List {
		items, err := step.parent.itemsOfShorthand(n)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		*n = yamldoc.Node{Kind: yamldoc.List, At: n.At, Items: items}
	}

	count := len(n.Items)
	// A single field of the item after the last is more likely a count from 1, as in f1, than a new item.
	mayAppend := step.index == count && (setsWholeItem || count == 0)
	if step.index >= count && !mayAppend {
		entries := "entries"
		if count == 1 {
			entries = "entry"
		}
		return nil, &hintedError{
			fmt.Sprintf("%s does not exist: %s has %d %s", step.path, path, count, entries),
			"indexes count from 0; to add an entry, set " + itemPath(path, count) + " as a whole",
		}
	}
	if step.index == count {
		n.Items = append(n.Items, &yamldoc.Node{Kind: yamldoc.Null, At: n.At})
	}
	return n.Items[step.index], nil
}

// itemsOfShorthand returns the items of the list that n, which is not a list, stands for.
func (s *spec) itemsOfShorthand(n *yamldoc.Node) (items []*yamldoc.Node, err error) {
	isOtherForm := n.Kind == yamldoc.Mapping && s.oneOf != nil // such as a built-in client in place of a command
	if n.Kind == yamldoc.Null || isOtherForm {
		return nil, nil
	}
	if n.Kind == yamldoc.Mapping || s.splitScalar == nil {
		return []*yamldoc.Node{n.Clone()}, nil
	}

	words, err := s.splitScalar(n.Text)
	for _, word := range words {
		items = append(items, &yamldoc.Node{At: n.At, Text: word, Variables: n.Variables})
	}
	return items, err
}

// ensureField turns n, the node at path, into a mapping and returns the value of the field that step selects.
func ensureField(n *yamldoc.Node, path string, step pathStep) (*yamldoc.Node, error) {
	if err := step.parent.convertToMapping(n, path); err != nil {
		return nil, err
	}
	if e := n.Entry(step.key); e != nil {
		return e.Value, nil
	}

	alternatives := step.parent.oneOf
	i := slices.IndexFunc(n.Keys, func(e yamldoc.Entry) bool { return slices.Contains(alternatives, e.Key) })
	if i >= 0 && slices.Contains(alternatives, step.key) {
		// Another kind of timeline entry is more likely a wrong index than a wish to replace the entry.
		if other := n.Keys[i].Key; isEntryKind(other) {
			return nil, &hintedError{
				fmt.Sprintf("%s is %s, not %s", path, other, step.key),
				fmt.Sprintf("name a field of %s, or set %s as a whole", other, path),
			}
		}
		n.Keys = slices.Delete(n.Keys, i, i+1)
	}

	value := &yamldoc.Node{Kind: yamldoc.Null, At: n.At}
	n.Keys = append(n.Keys, yamldoc.Entry{Key: step.key, At: n.At, Value: value})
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
func (s *spec) convertToMapping(n *yamldoc.Node, path string) error {
	if len(n.Items) > 0 && n.Items[0].Kind == yamldoc.Mapping {
		if len(n.Items) > 1 {
			return missingIndexError(path)
		}
		*n = *n.Items[0]
	}

	*n = *expandShorthand(n, path)
	if n.Kind == yamldoc.Mapping {
		return nil
	}
	if n.Kind != yamldoc.Null && !s.acceptsShape(n) {
		return fmt.Errorf("%s is %s in this file; expected %s", path, n.Kind, s.describeExpected())
	}

	mapping := yamldoc.Node{Kind: yamldoc.Mapping, At: n.At}
	i := slices.IndexFunc(s.fields, func(f field) bool { return f.spec.scalar == s.scalar })
	if n.Kind == yamldoc.Scalar && i >= 0 {
		mapping.Keys = []yamldoc.Entry{{Key: s.fields[i].name, At: n.At, Value: n.Clone()}}
	}
	*n = mapping
	return nil
}
