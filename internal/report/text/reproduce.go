package text

import (
	"cmp"
	"io"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"brownout/internal/run"
)

// ReproduceFile is the file in a run's directory that holds its [CustomReproduceCommand].
const ReproduceFile = "reproduce.txt"

// CustomReproduceCommand returns the command that the run in dir was given to repeat it, such as "go test -run X". It
// returns "" if "brownout run" repeats the run.
func CustomReproduceCommand(dir string) string {
	const maxBytes = 16 << 10

	f, err := run.FS(dir).Open(ReproduceFile)
	if err != nil {
		return ""
	}
	defer f.Close()

	command, _ := io.ReadAll(io.LimitReader(f, maxBytes)) // an unreadable file counts as empty
	return strings.TrimSpace(string(command))
}

// ReproduceArgs returns the arguments with which brownout repeats the plan of the run in dir.
func ReproduceArgs(dir string) []string {
	dir = run.ResolveLatestLink(dir) // The command must still name this run after the next one.
	// Without "./", the directory could be mistaken for a built-in scenario or for a flag.
	if !strings.ContainsRune(dir, filepath.Separator) || strings.HasPrefix(dir, "-") {
		dir = "./" + dir
	}

	manifest, _ := run.ReadManifest(run.FS(dir)) // without a manifest, the plan is all that can be repeated
	return append([]string{"run", dir}, flagsOutsidePlan(manifest.Argv)...)
}

// flagsOutsidePlan returns those flags of a recorded command line that change a run, but that its plan does not hold.
func flagsOutsidePlan(argv []string) (flags []string) {
	values := map[string]string{}
	for i, arg := range argv {
		if !strings.HasPrefix(arg, "-") {
			continue
		}
		name, value, hasValue := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		switch {
		case hasValue:
			values[name] = value
		case name == "on-violation" && i+1 < len(argv):
			values[name] = argv[i+1]
		default:
			values[name] = "true"
		}
	}

	for _, name := range []string{"keep", "no-stacks", "statements"} {
		if isOn, _ := strconv.ParseBool(values[name]); isOn {
			flags = append(flags, "--"+name)
		}
	}
	if values["on-violation"] == "continue" {
		flags = append(flags, "--on-violation", "continue")
	}
	return flags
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
	r.Reproduce = cmp.Or(CustomReproduceCommand(dir), r.Reproduce)

	for i := range r.Consistency.Violations {
		r.Consistency.Violations[i].Again = r.Reproduce
	}
	for _, c := range r.Checks {
		for i := range c.Violations {
			c.Violations[i].Again = r.Reproduce
		}
	}
}
