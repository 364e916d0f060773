package search

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// One bug can show under different settings, and after different faults. What stays the same is the kind of request
// that triggers it, which shrinking finds among the features of the workload.

// features returns those of the needed settings that change the workload, and not the store.
func (c Cause) features() []Setting {
	changesStore := func(override string) bool { return !strings.HasPrefix(override, "workload.") }
	return slices.DeleteFunc(slices.Clone(c.Settings), func(s Setting) bool {
		return slices.ContainsFunc(s, changesStore)
	})
}

// findSameCause returns the earlier violation that the finding repeats, or nil. Such a violation has shown the
// finding's main symptom, and needs one of its features. The finding's other symptoms are no evidence, since its runs
// can meet the earlier bug too. A crash can damage the data in any way, so both or neither must need one.
//
// c is a step in shrinking the finding.
func (s *shrinker) findSameCause(c Case) *Finding {
	var later Cause
	later.setNeeds(c)

	for i := range s.earlier {
		earlier := &s.earlier[i]
		sharesFeature := Case{Settings: later.Settings}.CountSettings(earlier.Cause.features()) > 0
		if earlier.hasSymptomOf(*s.finding) && sharesFeature && later.needsCrash() == earlier.Cause.needsCrash() {
			return earlier
		}
	}
	return nil
}

var errKnownCause = errors.New("the finding repeats an earlier one")

// stopAtKnownCause makes shrinking end with errKnownCause as soon as the finding turns out to repeat an earlier one.
func (s *shrinker) stopAtKnownCause(fails FailFunc) FailFunc {
	return func(c Case) (bool, error) {
		if s.findSameCause(c) != nil {
			return false, errKnownCause
		}
		return fails(c)
	}
}

// countUnder turns the finding into a repeat of an earlier one, which then needs only what both have. So it explains
// the next such failure at once. The repeat's scenario takes the name of its run.
func (s *shrinker) countUnder(earlier *Finding) error {
	earlier.Cause.Repeats = append(earlier.Cause.Repeats, s.finding.Run)

	isNeedless := func(setting Setting) bool { return !slices.ContainsFunc(s.smallest.Settings, setting.Equal) }
	earlier.Cause.Settings = slices.DeleteFunc(slices.Clone(earlier.Cause.Settings), isNeedless)
	if len(s.smallest.Faults) == 0 {
		earlier.Cause.Needs = nil
	}

	removeErr := os.Remove(s.finding.File)
	writeErr := s.writeScenario(filepath.Base(s.finding.Run))
	s.Logf("%s: counted under %s, which has that symptom and needs the same feature", s.finding.File, earlier.File)
	return errors.Join(removeErr, writeErr)
}
