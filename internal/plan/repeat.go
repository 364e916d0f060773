package plan

import (
	"strconv"
	"strings"
	"time"
)

// Repeat records that the scenario's faults, load entries and actions are repeated. The plan lists every repetition:
// the first has the entry's id, such as f1, and later ones have the ids f1.2, f1.3, ...
type Repeat struct {
	Times int           `json:"times"`
	Every time.Duration `json:"every_ns"`
	// Spread is the most by which the time between two repetitions differs from Every, at random.
	Spread time.Duration `json:"spread_ns,omitempty"`
}

// RepeatedID returns the id of an entry's repetition n, counted from 1.
func RepeatedID(id string, n int) string {
	if n == 1 {
		return id
	}
	return id + "." + strconv.Itoa(n)
}

// EntryID returns the id of the scenario entry that the given id belongs to, such as "f1" for both "f1" and "f1.2".
func EntryID(id string) string {
	entry, _, _ := strings.Cut(id, ".")
	return entry
}

// FaultID returns the id of the fault that has the given name. It returns any other word unchanged.
func (p *Plan) FaultID(word string) string {
	for _, f := range p.Faults {
		if f.Name != "" && strings.EqualFold(f.Name, word) {
			return f.ID
		}
	}
	return word
}
