package scenarios

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/scenarios/internal/yamldoc"
)

// itemNameRegexp matches a leading name of a list item, which is written as in faults[freeze] or faults.freeze.
var itemNameRegexp = regexp.MustCompile(`^(?:\[([^\]]+)\]|([^.\[]+))`)

// itemIDs holds, for each list whose items have IDs, the function that returns the ID for an index.
var itemIDs = map[string]func(int) string{
	"timeline.faults": faultID, "timeline.load": loadEntryID, "timeline.actions": plan.ActionID, "timeline.fixes": fixID,
}

// indexedPath replaces each name or ID of a list item in path by the item's index. It leaves other mistakes in the path
// to [spec.parsePath]. It returns a path even if it fails.
func (doc *document) indexedPath(path string) (string, error) {
	last := pathStep{spec: scenarioSpec(new(Scenario))}
	for rest := path; rest != ""; {
		step, after, err := last.spec.cutStep(last.path, rest)
		if err == nil {
			last, rest = step, strings.TrimPrefix(after, ".")
			continue
		}

		m := itemNameRegexp.FindStringSubmatch(rest)
		if m == nil || last.spec.itemSpec == nil {
			break
		}
		name := m[1] + m[2]
		matches, known := doc.findItems(last.path, name)
		lacksIndex := last.spec.itemSpec(0).matchField(rest) != nil // as in timeline.faults.at

		switch {
		case len(matches) == 1:
			return doc.indexedPath(matches[0] + rest[len(m[0]):])
		case len(matches) > 1:
			msg := fmt.Sprintf("%s has %d entries called %s", last.path, len(matches), name)
			return path, &hintedError{msg, "write " + strings.Join(matches, " or ")}
		case known != nil && !lacksIndex:
			msg := fmt.Sprintf("%s has no entry %q", last.path, name)
			return path, &hintedError{msg, "write an index, or one of " + strings.Join(known, ", ")}
		}
		break
	}
	return path, nil
}

// findItems returns the paths of the items of a list that have the given name or ID, and all names and IDs in the list.
func (doc *document) findItems(list, name string) (matches, known []string) {
	n := doc.root.Find(list)
	if n == nil {
		return nil, nil
	}

	for i, item := range n.Items {
		names := itemNames(list, i, item)
		if slices.ContainsFunc(names, func(own string) bool { return strings.EqualFold(own, name) }) {
			matches = append(matches, itemPath(list, i))
		}
		known = append(known, names...)
	}
	return matches, known
}

// itemNames returns the words that select item i of a list.
func itemNames(list string, i int, item *yamldoc.Node) (names []string) {
	if id := itemIDs[list]; id != nil {
		names = append(names, id(i))
	}

	if name := valueOfKey(item, "name"); name != nil {
		names = append(names, name.Text)
	} else if list == "workload.requests" { // A request has a default name.
		var r Request
		d := newDecoder()
		d.decode(item, requestSpec(&r), itemPath(list, i))
		names = append(names, r.toPlan(nil).Name)
	}
	return names
}
