package run

import "strings"

// Label returns the fault's id, followed by its name if it has one.
func (f Fault) Label() string { return strings.TrimSpace(f.ID + " " + f.Name) }

// Label returns the action's id, followed by its name if it has one.
func (a Action) Label() string { return strings.TrimSpace(a.ID + " " + a.Name) }
