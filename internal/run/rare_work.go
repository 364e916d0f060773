package run

import (
	"cmp"
	"strings"
)

// RareWork says whether a store was seen to do the work that it does only now and then. A pass says nothing about the
// code for the rest.
type RareWork struct {
	Snapshot     Sighting `json:"snapshot,omitempty"`
	Delete       Sighting `json:"delete,omitempty"`
	MemberChange Sighting `json:"member_change,omitempty"`
}

// A Sighting says whether something was seen. It is empty if that does not apply, or if nobody has looked.
type Sighting string

// Values of [Sighting].
const (
	Seen    Sighting = "seen"
	NotSeen Sighting = "not_seen"
)

// SightingOf returns [Seen] or [NotSeen].
func SightingOf(isSeen bool) Sighting {
	if isSeen {
		return Seen
	}
	return NotSeen
}

func (s Sighting) plus(other Sighting) Sighting {
	if other == Seen {
		return Seen
	}
	return cmp.Or(s, other)
}

// Plus returns what two runs were seen to do together.
func (w RareWork) Plus(other RareWork) RareWork {
	return RareWork{
		Snapshot:     w.Snapshot.plus(other.Snapshot),
		Delete:       w.Delete.plus(other.Delete),
		MemberChange: w.MemberChange.plus(other.MemberChange),
	}
}

// Gaps lists what a test has not reached, and what its user can change to reach it.
type Gaps struct{ missing, remedies []string }

// AddIf adds a gap if isMissing is true.
func (g *Gaps) AddIf(isMissing bool, what, remedy string) {
	if isMissing {
		g.missing = append(g.missing, what)
		g.remedies = append(g.remedies, remedy)
	}
}

// AddRareWork adds the work that was not seen.
func (g *Gaps) AddRareWork(w RareWork) {
	g.AddIf(w.Snapshot == NotSeen, "a snapshot in a node's log",
		"let the store take and log a snapshot every 100 writes, and keep about 200 log entries")
	g.AddIf(w.Delete == NotSeen, "a delete", "add delete to workload.mix")
	g.AddIf(w.MemberChange == NotSeen, "a change of members", "use the actions member.add and member.remove")
}

// Texts returns the gaps and their remedies. Both are empty without a gap.
func (g *Gaps) Texts() (missing, remedies string) {
	return strings.Join(g.missing, "; "), strings.Join(g.remedies, "; ")
}
