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

// findSameCause returns the earlier violation with the finding's cause, or nil. Such a violation has shown the
// finding's main symptom. The finding's other symptoms are no evidence, since its runs can meet the earlier bug too.
//
// c is a step in shrinking the finding.
func (s *shrinker) findSameCause(c Case) *Finding {
	var later Cause
	later.setNeeds(c)

	for i := range s.earlier {
		earlier := &s.earlier[i]
		// The finding would have explained the earlier one, had it come first.
		explainsEarlier := isSimplerThan(c, earlier) && later.IsSuspectedIn(earlier.Cause.outline())
		if earlier.hasSymptomOf(*s.finding) && (explainsEarlier || later.sharesFeatureWith(earlier.Cause)) {
			return earlier
		}
	}
	return nil
}

// sharesFeatureWith reports whether two causes need a common feature. A crash can damage the data in any way, so both
// or neither must need one.
func (c Cause) sharesFeatureWith(other Cause) bool {
	return Case{Settings: c.Settings}.CountSettings(other.features()) > 0 && c.needsCrash() == other.needsCrash()
}

// isSimplerThan reports whether a case does without the faults that a finding needs.
func isSimplerThan(c Case, f *Finding) bool { return len(c.Faults) == 0 && len(f.Faults) > 0 }

var errKnownCause = errors.New("the finding repeats an earlier one")

// stopAtKnownCause makes shrinking end with errKnownCause as soon as the finding turns out to repeat an earlier one,
// unless its scenario is going to replace that one's.
func (s *shrinker) stopAtKnownCause(fails FailFunc) FailFunc {
	return func(c Case) (bool, error) {
		if same := s.findSameCause(c); same != nil && !isSimplerThan(c, same) {
			return false, errKnownCause
		}
		return fails(c)
	}
}

// mergeInto makes one entry of the finding and an earlier one. The entry has the simpler scenario, and the other takes
// the name of its run. The cause needs only the settings that both have, so it explains the next such failure at once.
func (s *shrinker) mergeInto(earlier *Finding) error {
	err := os.Remove(s.finding.File)
	listed, repeat := earlier, s.finding
	name := filepath.Base(repeat.Run)
	if isSimplerThan(s.smallest, earlier) {
		listed, repeat = repeat, listed
		name = strings.TrimSuffix(filepath.Base(earlier.File), ".yaml")
		renameErr := os.Rename(earlier.File, filepath.Join(s.Dir, filepath.Base(earlier.Run)+".yaml"))
		err = errors.Join(err, renameErr, os.RemoveAll(s.chartFile(name)))
	}
	err = errors.Join(err, s.writeScenario(name))

	ofRepeat := repeat.Cause.outline().Settings
	isNeedless := func(setting Setting) bool { return !slices.ContainsFunc(ofRepeat, setting.Equal) }
	merged := *listed
	merged.After, merged.Plans = earlier.After, earlier.Plans
	merged.Cause.Settings = slices.DeleteFunc(slices.Clone(listed.Cause.Settings), isNeedless)
	merged.Cause.Symptoms = appendNew(listed.symptoms(), earlier.symptoms()...)
	merged.Cause.Repeats = append(earlier.Cause.Repeats, repeat.Run)

	s.Logf("%s: counted under %s, which has that symptom and similar needs", filepath.Base(repeat.Run), merged.File)
	*earlier = merged
	return err
}
