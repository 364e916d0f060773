package search

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// One bug can corrupt data in ways that different checks notice, after different faults. What stays the same is the
// kind of request that triggers it, which shrinking finds among the features of the workload.

// minSharedFeatures is the number of needed features that make two findings one. Unrelated bugs often share one, such
// as deletes.
const minSharedFeatures = 2

// features returns those of the needed settings that change the workload, and not the store.
func (c Cause) features() []Setting {
	changesStore := func(override string) bool { return !strings.HasPrefix(override, "workload.") }
	return slices.DeleteFunc(slices.Clone(c.Settings), func(s Setting) bool {
		return slices.ContainsFunc(s, changesStore)
	})
}

// sharesFeaturesWith reports whether two shrunk findings are both wrong data from the same kind of request.
func (f *Finding) sharesFeaturesWith(other *Finding) bool {
	shared := Case{Settings: f.Cause.features()}.CountSettings(other.Cause.features())
	return f.Property == Safety && other.Property == Safety && shared >= minSharedFeatures
}

// mergeLatestViolation counts the latest violation under an earlier one that needs the same features, and removes its
// files. It returns the finding that remains.
func (f *Findings) mergeLatestViolation() (*Finding, error) {
	last := len(f.Violations) - 1
	latest := f.Violations[last]
	i := slices.IndexFunc(f.Violations[:last], func(v Finding) bool { return v.sharesFeaturesWith(&latest) })
	if i < 0 {
		return &f.Violations[last], nil
	}

	f.Violations = f.Violations[:last]
	earlier := &f.Violations[i]
	earlier.Cause.Symptoms = appendNew(earlier.symptoms(), latest.symptoms()...)
	earlier.Cause.Repeats = append(earlier.Cause.Repeats, latest.Run)

	if err := os.Remove(latest.chartFile()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return earlier, err
	}
	return earlier, os.Remove(latest.File)
}
