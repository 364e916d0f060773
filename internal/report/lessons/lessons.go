// Package lessons holds what brownout teaches about each culprit: the words of
// `brownout learn` and of docs/concepts/culprits.md. The figures beside them come from runs.
package lessons

import (
	"slices"
)

// A Lesson explains one culprit.
type Lesson struct {
	Culprit string `json:"culprit"` // as diagnoses name it
	Title   string `json:"title"`
	Inside  string `json:"inside"` // what happens inside a Raft store, and why
	Looks   string `json:"looks"`  // what it looks like in brownout
	Tools   []Tool `json:"tools"`  // that show it on a real system
	Cure    string `json:"cure"`   // what helps on a real system
	Plays   []Play `json:"plays"`  // the leader's first
}

// A Tool is a command for a real system.
type Tool struct {
	Command string `json:"command"`
	Shows   string `json:"shows"`
}

// A Play is a scenario that shows the culprit.
type Play struct {
	Name   string `json:"name"`   // of the scenario, without lesson-
	Breaks string `json:"breaks"` // what is broken
	So     string `json:"so"`     // what follows from it
	Fix    string `json:"fix"`    // what the fix does
}

// Get returns the lesson and the play called name: a culprit, which means its first
// play, or a play of its own as in disk-follower.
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

// Names are the names of all plays.
func Names() (names []string) {
	for _, l := range All {
		for _, p := range l.Plays {
			names = append(names, p.Name)
		}
	}
	return names
}

// ScenarioPrefix stands before a play's name in the name of its scenario.
const ScenarioPrefix = "lesson-"
