package search

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"brownout/internal/quantity"
	"brownout/internal/report/summary"
)

// A Note is a failure that is listed, but that neither ends a search nor changes its verdict. Either an earlier search
// has found it, or it needs the strict power-loss model.
type Note struct {
	Finding
	IsKnown bool `json:"known,omitempty"`
}

// AddKnown adds the confirmed failures of an earlier search as notes, with those that were known to that search.
func (f *Findings) AddKnown(earlier Findings) {
	known := earlier.Confirmed()
	for _, n := range earlier.Notes {
		if n.IsKnown {
			known = append(known, n.Finding)
		}
	}

	for _, finding := range known {
		isListed := func(n Note) bool { return n.IsKnown && n.Run == finding.Run && n.Why == finding.Why }
		if !slices.ContainsFunc(f.Notes, isListed) {
			finding.Cause.Repeats = nil
			finding.Timeline = nil
			finding.Story = nil
			f.Notes = append(f.Notes, Note{Finding: finding, IsKnown: true})
		}
	}
}

// HasStrictModelNote reports whether a failure has needed the strict power-loss model. More such power losses would
// only repeat it.
func (f *Findings) HasStrictModelNote() bool {
	return slices.ContainsFunc(f.Notes, func(n Note) bool { return n.needsStrictModel() })
}

// checkModel finds out whether a reproduced failure needs the strict power-loss model. If the default model shows it
// too, the failing case gets that model.
func (s *shrinker) checkModel(ctx context.Context) (err error) {
	if !s.smallest.usesStrictModel() {
		return nil
	}

	s.beginStep("trying the default power-loss model")
	fails := s.newFailFunc(ctx, 1)
	// The passes under the default model prove something only against a known rate.
	more, err := MeasureFailureRate(s.smallest, max(triesPerCase+1-s.rate.N, 0), fails)
	s.rate = FailureRate{Hits: s.rate.Hits + more.Hits, N: s.rate.N + more.N}
	if err != nil {
		return err
	}

	s.finding.Model, err = retryWithDefaultModel(s.smallest, s.rate, fails)
	if s.finding.Model.RequiredModel == "ordered" {
		s.smallest.Faults = WithDefaultPowerLossModel(s.smallest.Faults)
		s.rate = FailureRate{Hits: 1, N: s.finding.Model.DefaultRuns.Tries}
	}
	return err
}

// addStrictModelNote records the shrinker's failure as a note with its scenario, or as a repeat of such a note.
func (s *shrinker) addStrictModelNote(all *Findings) error {
	if all.addRepeat(*s.finding, s.smallest) {
		return nil
	}

	err := s.writeScenario(fmt.Sprint("note-", len(all.Notes)+1))
	all.Notes = append(all.Notes, Note{Finding: *s.finding})
	s.Logf("%s: only a note, since it needs %s", filepath.Base(s.finding.Run), StrictModelParam)
	return err
}

// noteSections returns a section that lists the notes, if there are any.
func (f Findings) noteSections() []summary.Section {
	if f.Notes == nil {
		return nil
	}

	section := summary.Section{Title: "Failures that do not count"}
	for _, n := range f.Notes {
		what := nameFailure(n.Kind, n.StuckReplica)
		if n.IsKnown {
			text := fmt.Sprintf("%s, seen again in %s", what, quantity.Plural(len(n.Cause.Repeats), "run"))
			section.Rows = append(section.Rows, summary.Row{Label: "Known", Text: text})
		} else {
			text := fmt.Sprintf("%s in %s: %s", what, quantity.Plural(len(n.Cause.Repeats)+1, "run"), n.Model)
			section.Rows = append(section.Rows, summary.Row{Label: "Note", Text: text})
		}

		section.Rows = append(section.Rows, summary.Row{Text: n.Why, IsDetail: true})
		if n.File != "" {
			section.Rows = append(section.Rows, summary.Row{Command: []string{"run", n.File}, NeedsRoot: true})
		}
	}
	return []summary.Section{section}
}

// repeatRows says how often a failure has occurred, if that is more than once.
func (c Cause) repeatRows() []summary.Row {
	if c.Repeats == nil {
		return nil
	}

	rows := []summary.Row{{Label: "Count", Text: fmt.Sprintf("%d runs failed in this way", len(c.Repeats)+1)}}
	for _, dir := range c.Repeats {
		rows = append(rows, summary.Row{Text: dir, IsDetail: true})
	}
	return rows
}
