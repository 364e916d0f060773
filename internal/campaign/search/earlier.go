package search

import (
	"fmt"
	"path/filepath"

	"brownout/internal/campaign/shard"
	"brownout/internal/quantity"
	"brownout/internal/report/summary"
	"brownout/internal/run"
	"brownout/internal/run/owner"
)

// An EarlierSearch is a search in the same directory whose programs or files have changed since, as after a fix. Its
// failures are counted apart, and do not affect the verdict.
type EarlierSearch struct {
	Dir      string   `json:"dir"` // the name of the subdirectory that holds it
	Failures int      `json:"failures"`
	Changed  []string `json:"changed"`
}

// AsEarlierSearch describes the search that has these findings, once it has been moved to the subdirectory dir.
func (f Findings) AsEarlierSearch(dir string, changed []string) EarlierSearch {
	failures := len(f.Violations) + len(f.FailedRecoveries) + len(f.UnconfirmedOrPending())
	return EarlierSearch{Dir: dir, Failures: failures, Changed: changed}
}

// Describe says what changed, and where the earlier failures are.
func (e EarlierSearch) Describe() string {
	return fmt.Sprintf("%s before %s changed, kept in %s", quantity.Plural(e.Failures, "failure"),
		quantity.List(e.Changed, "and"), e.Dir)
}

// SetAside moves the search's files, which match the patterns, from dir into its subdirectory. The relative paths in
// its scenarios then still lead to the user's files.
func (e EarlierSearch) SetAside(dir string, patterns []string) error {
	to := filepath.Join(dir, e.Dir)
	moved := map[string][]byte{}
	for _, name := range owner.Matching(dir, patterns...) {
		if filepath.Ext(name) != ".yaml" {
			continue
		}
		if source, err := ScenarioForDir(filepath.Join(dir, name), to); err == nil { // Otherwise it moves unchanged.
			moved[name] = source
		}
	}

	if err := shard.SetAside(dir, e.Dir, patterns...); err != nil {
		return err
	}
	for name, source := range moved {
		if err := run.WriteFile(filepath.Join(to, name), source); err != nil {
			return err
		}
	}
	return nil
}

// earlierSections returns a section that lists the earlier searches, if there are any.
func (f Findings) earlierSections() []summary.Section {
	if f.Earlier == nil {
		return nil
	}

	section := summary.Section{Title: "Earlier builds"}
	for _, e := range f.Earlier {
		section.Rows = append(section.Rows, summary.Row{Label: "Earlier", Text: e.Describe()})
	}
	return []summary.Section{section}
}
