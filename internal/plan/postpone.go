package plan

import (
	"slices"
	"time"
)

// PutOff returns a copy of the plan in which all times at or after from are postponed by the given duration. This
// applies to the starts and ends of phases and faults, and to the times of actions and fixes.
func (p *Plan) PutOff(from, by time.Duration) *Plan {
	out := *p
	move := func(times ...*time.Duration) {
		for _, t := range times {
			if *t >= from {
				*t += by
			}
		}
	}
	out.Phases = slices.Clone(p.Phases)
	out.Faults = slices.Clone(p.Faults)
	out.Fixes = slices.Clone(p.Fixes)
	for i := range out.Phases {
		move(&out.Phases[i].Start, &out.Phases[i].End)
	}
	for i := range out.Faults {
		move(&out.Faults[i].Start, &out.Faults[i].End)
	}
	out.Actions = slices.Clone(p.Actions)
	for i := range out.Actions {
		move(&out.Actions[i].At)
	}
	for i := range out.Fixes {
		move(&out.Fixes[i].At)
	}
	return &out
}
