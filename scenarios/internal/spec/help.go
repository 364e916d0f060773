package spec

import (
	"slices"
	"strings"
)

// UserKey stands for a key that the user chooses, in a path of the schema.
const UserKey = "NAME"

// ScenarioTopic is the help topic for a whole scenario file. As a prefix, it selects a field that has the name of a
// command, as in scenario.target.
const ScenarioTopic = "scenario"

// HelpTopic returns the argument of "brownout help" that describes a field, in a form that needs no quotes in a shell.
// schemaPath is the field's path with [UserKey] for each user-chosen key, and with 0 or nothing for each list index.
func HelpTopic(schemaPath string) string {
	path := strings.ReplaceAll(schemaPath, "[0]", "")
	kind, isInFault := strings.CutPrefix(path, "timeline.faults.")

	switch {
	case path == "":
		return ScenarioTopic
	case !strings.Contains(path, "."):
		return ScenarioTopic + "." + path
	case isInFault && slices.Contains(FaultKindNames(), kind):
		return kind
	}
	return path
}

// SeeHelp returns the words that point to the help of the field at schemaPath.
func SeeHelp(schemaPath string) string { return "see brownout help " + HelpTopic(schemaPath) }

// SchemaPath converts a valid path below s to the form that [HelpTopic] takes.
func (s *Spec) SchemaPath(path string) (schemaPath string) {
	steps, _ := s.ParsePath(path) // the empty path has no steps
	for _, step := range steps {
		if step.Parent.FindField(step.Key) != nil {
			schemaPath = JoinPath(schemaPath, step.Key)
		} else if step.Key != "" {
			schemaPath = JoinPath(schemaPath, UserKey)
		}
	}
	return schemaPath
}
