package causes

import (
	"slices"

	"brownout/internal/run"
)

// outOfMemorySuspects returns the suspects of a window that began with an OOM kill, or in which an OOM kill took a node
// down. It returns nil for any other window.
func (e *Evidence) outOfMemorySuspects(w Window) []run.Suspect {
	for _, kill := range e.events().oomKills {
		effect := func(s run.Suspect) bool {
			return s.Node == kill.Node && (s.Culprit == run.CulpritDown || s.Culprit == run.CulpritMemory)
		}
		s := run.Suspect{Node: kill.Node, Onset: kill.T, End: w.End}
		if i := slices.IndexFunc(w.Suspects, effect); i >= 0 && w.Widen(second).Contains(kill.T) {
			s = w.Suspects[i]
		} else if !(run.Span{Start: w.Start, End: w.Start}).Widen(second).Contains(kill.T) {
			continue
		}
		s.Culprit = run.CulpritMemory
		s.Confidence = confidenceLikely
		s.Evidence = slices.Concat([]string{kill.Node + ": " + kill.Text}, s.Evidence)
		s.Remedy = ""
		return append([]run.Suspect{s.WithRemedy()}, slices.DeleteFunc(slices.Clone(w.Suspects), effect)...)
	}
	return nil
}
