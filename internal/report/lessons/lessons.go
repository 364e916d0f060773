// Package lessons holds the text of `brownout learn` and docs/reference/diagnosis.md.
package lessons

import (
	"slices"
)

// A Lesson is a tutorial that explains one cause of slowness, such as a slow disk.
type Lesson struct {
	Culprit   string `json:"culprit"` // the name that a diagnosis gives to the cause
	Title     string `json:"title"`
	Mechanism string `json:"inside"` // how the cause slows down a Raft store
	Symptoms  string `json:"looks"`  // the symptoms that an operator sees
	Tools     []Tool `json:"tools"`  // commands that reveal the cause on a production system
	Remedy    string `json:"cure"`   // the remedy on a production system
	Demos     []Demo `json:"plays"`  // the demonstration scenarios; the one with a fault on the leader comes first
}

// A Tool is a diagnostic command for a production system, with a description of what its output shows.
type Tool struct {
	Command     string `json:"command"`
	Description string `json:"shows"` // continues a sentence whose subject is the command
}

// A Demo is one scenario that demonstrates the cause of slowness that a [Lesson] explains, with the text that
// accompanies its run.
type Demo struct {
	Name   string `json:"name"`   // the scenario's name without the prefix "lesson-"
	Fault  string `json:"breaks"` // description of the injected fault
	Effect string `json:"so"`     // description of the fault's effect
	Fix    string `json:"fix"`    // description of the applied fix
}

// Get returns a lesson and one of its demonstration scenarios. name is either the name of such a scenario, such as
// disk-follower, or a cause of slowness, such as disk, which selects the first scenario of its lesson.
func Get(name string) (Lesson, Demo, bool) {
	for _, l := range All {
		i := slices.IndexFunc(l.Demos, func(p Demo) bool { return p.Name == name })
		if l.Culprit == name {
			i = 0
		}
		if i >= 0 {
			return l, l.Demos[i], true
		}
	}
	return Lesson{}, Demo{}, false
}

// Names returns the names of the demonstration scenarios of all lessons.
func Names() (names []string) {
	for _, l := range All {
		for _, p := range l.Demos {
			names = append(names, p.Name)
		}
	}
	return names
}

// ScenarioPrefix turns the name of a [Demo] into the name of the built-in scenario that it runs.
const ScenarioPrefix = "lesson-"
