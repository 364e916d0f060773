package search

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// One bug can corrupt data in ways that different checks notice, after different faults. What stays the same is the
// kind of request that triggers it, which shrinking finds among the features of the workload.

// minSharedFeatures is the least number of needed features that can make two findings one. Unrelated bugs often share
// one, such as deletes.
const minSharedFeatures = 2

// features returns those of the needed settings that change the workload, and not the store.
func (c Cause) features() []Setting {
	changesStore := func(override string) bool { return !strings.HasPrefix(override, "workload.") }
	return slices.DeleteFunc(slices.Clone(c.Settings), func(s Setting) bool {
		return slices.ContainsFunc(s, changesStore)
	})
}

// findSameCause returns the earlier violation that is wrong data from the same kind of request as c, or nil. That is so
// if one of the two needs all the features that the other needs. c is a step in shrinking the finding.
func (s *shrinker) findSameCause(c Case) *Finding {
	features := Cause{Settings: c.neededSettings}.features()
	for i, earlier := range s.earlier {
		shared := Case{Settings: features}.CountSettings(earlier.Cause.features())
		if s.finding.Property != Safety || earlier.Property != Safety || shared < minSharedFeatures {
			continue
		}

		needsAll := shared == len(earlier.Cause.features())
		needsNoOther := shared == len(features) && c.hasTriedAllSettings
		if needsAll || needsNoOther {
			return &s.earlier[i]
		}
	}
	return nil
}

var errKnownCause = errors.New("an earlier finding needs the same features")

// stopAtKnownCause makes shrinking end with errKnownCause as soon as the finding turns out to repeat an earlier one.
func (s *shrinker) stopAtKnownCause(fails FailFunc) FailFunc {
	return func(c Case) (bool, error) {
		if s.findSameCause(c) != nil {
			return false, errKnownCause
		}
		return fails(c)
	}
}

// countUnder turns the finding into a repeat of an earlier one. Its scenario takes the name of its run.
func (s *shrinker) countUnder(earlier *Finding) error {
	earlier.Cause.Symptoms = appendNew(earlier.symptoms(), s.finding.symptoms()...)
	earlier.Cause.Repeats = append(earlier.Cause.Repeats, s.finding.Run)

	removeErr := os.Remove(s.finding.File)
	writeErr := s.writeScenario(filepath.Base(s.finding.Run))
	s.Logf("%s: counted under %s, which needs the same features of the workload", s.finding.File, earlier.File)
	return errors.Join(removeErr, writeErr)
}
