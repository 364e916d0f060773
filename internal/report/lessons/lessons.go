// Package lessons holds the text of `brownout learn` and docs/diagnose/causes.md.
package lessons

import (
	"slices"
)

// A Lesson explains one culprit.
type Lesson struct {
	Culprit string `json:"culprit"` // the culprit's name in a diagnosis
	Title   string `json:"title"`
	Inside  string `json:"inside"` // the mechanism inside a Raft store
	Looks   string `json:"looks"`  // the symptoms
	Tools   []Tool `json:"tools"`  // commands that reveal the culprit on a production system
	Cure    string `json:"cure"`   // the remedy on a production system
	Plays   []Play `json:"plays"`  // the lesson's scenarios; the one with a fault on the leader comes first
}

// A Tool is a diagnostic command for a production system.
type Tool struct {
	Command string `json:"command"`
	Shows   string `json:"shows"`
}

// A Play is one scenario that demonstrates a lesson's culprit, with the text that explains it.
type Play struct {
	Name   string `json:"name"`   // scenario name without "lesson-"
	Breaks string `json:"breaks"` // description of the injected fault
	So     string `json:"so"`     // description of the fault's effect
	Fix    string `json:"fix"`    // description of the applied fix
}

// Get returns a lesson and one of its plays. name is a play's name, such as disk-follower, or a culprit, which selects
// the first play of its lesson.
func Get(name string) (Lesson, Play, bool) {
	for _, l := range All {
		i := slices.IndexFunc(l.Plays, func(p Play) bool { return p.Name == name })
		if l.Culprit == name {
			i = 0
		}
		if i >= 0 {
			return l, l.Plays[i], true
		}
	}
	return Lesson{}, Play{}, false
}

// Names returns the names of the plays of all lessons.
func Names() (names []string) {
	for _, l := range All {
		for _, p := range l.Plays {
			names = append(names, p.Name)
		}
	}
	return names
}

// ScenarioPrefix is the prefix that turns a play's name into its scenario's.
const ScenarioPrefix = "lesson-"
