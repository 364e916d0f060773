package scenarios

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/analysis/metric"
	"brownout/internal/selector"
)

// entryNameSpec returns the spec of the name of a fault or an action.
func entryNameSpec(noun, exampleID, example string, name *string) *spec {
	doc := fmt.Sprintf("a name for the %s. Results show it, and you can write it in place of an id such as `%s`, as "+
		"in `errors during %s < 1%%`", noun, exampleID, example)
	return withLowerCasing(textSpec(doc, example, name))
}

// entryID returns the ID of the timeline entry that has the given name. It returns any other word unchanged.
func (t Timeline) entryID(word string) string {
	for _, e := range t.entries() {
		if e.name != "" && strings.EqualFold(e.name, word) {
			return e.id
		}
	}
	return word
}

// validateEntryNames checks that the name of each fault and action can mean nothing else.
func (s *Scenario) validateEntryNames() (out []problem) {
	owners := map[string]string{} // the path of the entry that has each name
	// Load entries may share a name with each other. It then selects all of them.
	for i, e := range s.Timeline.Load {
		owners[e.Name] = itemPath("timeline.load", i)
	}

	check := func(entry, name string) {
		if name == "" {
			return
		}
		p := problem{path: entry + ".name", hint: "choose another name"}
		switch meaning := s.otherMeaningOf(name); {
		case !entryNameRegexp().MatchString(name):
			p.msg = fmt.Sprintf("invalid name %q", name)
			p.hint = "begin with a letter, and use at most 32 of a-z, 0-9, _ and -"
			if word := strings.Join(strings.Fields(name), "-"); word != name {
				p.corrections = []correction{{
					hint: "write name: " + word, addAt: keyLocation{parent: p.path}, value: scalarNode(word),
				}}
			}
		case meaning != "":
			p.msg = fmt.Sprintf("the name %s is ambiguous: it is also %s", name, meaning)
		case owners[name] != "":
			p.msg = fmt.Sprintf("duplicate name %s: %s has it too", name, owners[name])
		default:
			owners[name] = entry
			return
		}
		out = append(out, p)
	}

	for i, f := range s.Timeline.Faults {
		check(itemPath("timeline.faults", i), f.Name)
	}
	for i, a := range s.Timeline.Actions {
		check(itemPath("timeline.actions", i), a.Name)
	}
	return out
}

// entryIDRegexp matches the ID of a fault, a load entry, an action, a fix, or a fault from "brownout fault add".
var entryIDRegexp = regexp.MustCompile(`^(f|l|a|fix|h)[0-9]+$`)

// otherMeaningOf describes what a word means in a place where the name of an entry may stand, or returns "".
func (s *Scenario) otherMeaningOf(word string) string {
	switch {
	case entryIDRegexp.MatchString(word):
		return "an id"
	case metric.IsReservedWord(word) || slices.Contains([]string{"after", "during", "in"}, word):
		return "a phase or another keyword of expectations"
	case selector.Parse(word).Check(s.selectorCluster()) == nil: // time_to_catch_up takes nodes or a fault
		return "a node, a group or a role"
	}
	return ""
}
