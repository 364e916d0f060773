package text

import (
	"io/fs"
	"path/filepath"
	"strings"

	"brownout/internal/run"
)

// ReproduceArgs returns the arguments with which brownout repeats the plan of the run in dir.
func ReproduceArgs(dir string) []string {
	dir = run.ResolveLatestLink(dir) // The command must still name this run after the next one.
	// Without "./", the directory could be mistaken for a built-in scenario or for a flag.
	if !strings.ContainsRune(dir, filepath.Separator) || strings.HasPrefix(dir, "-") {
		dir = "./" + dir
	}
	return []string{"run", dir}
}

// SetReproduceCommand stores the command that repeats the run in dir in its result r, and in each of its violations.
// The command is "" if dir lacks a file that the command needs.
func SetReproduceCommand(r *run.Result, dir string) {
	r.Reproduce = QuoteCommand(append([]string{"brownout"}, ReproduceArgs(dir)...)...)
	for _, name := range []string{run.PlanFile, run.ScenarioFile} {
		if _, err := fs.Stat(run.FS(dir), name); err != nil {
			r.Reproduce = ""
		}
	}
	for i := range r.Consistency.Violations {
		r.Consistency.Violations[i].Again = r.Reproduce
	}
	for _, c := range r.Checks {
		for i := range c.Violations {
			c.Violations[i].Again = r.Reproduce
		}
	}
}
