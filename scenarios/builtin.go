package scenarios

import (
	"cmp"
	"embed"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/nearest"
	"brownout/scenarios/internal/yamldoc"
)

//go:embed builtin
var builtinFS embed.FS

// An Entry describes one built-in scenario in a listing.
type Entry struct {
	Name    string   `json:"name"`
	Summary string   `json:"summary"`        // one-line description
	Kinds   []string `json:"kinds"`          // distinct fault kinds in the timeline
	Tags    []string `json:"tags,omitempty"` // the scenario's own tags, its target kind and its fault families
}

// Name prefixes and subdirectories of related scenarios. For example, bug-NAME is stored in bugs/NAME.yaml.
const (
	bugPrefix = "bug-" // Scenarios with this prefix test brownout itself: it must find a deliberately planted bug.
	bugDir    = "bugs/"
	// Scenarios with this prefix are the tutorials of `brownout learn`. Each shows a cause of slowness, its diagnosis
	// and a fix.
	lessonPrefix = "lesson-"
	lessonDir    = "culprits/"
	faultFreeDir = "plain/" // This directory holds the scenarios without faults. No List function returns them.
)

// Steady is the name of the built-in scenario, without faults, that `brownout compare` runs by default.
const Steady = "steady"

// Hunted is the name of the built-in scenario that supplies the default target and load for `brownout hunt` (a
// randomized search for bugs) and `brownout crashtest`.
const Hunted = "hunt"

// Profiled is the name of the built-in scenario that supplies the default target and load for `brownout profile`.
const Profiled = "profile"

// List returns the general built-in scenarios: "quickstart" and "everything" first, then the others sorted by name.
func List() []Entry { return entriesForNames(builtinNames()) }

// ListBugs returns the built-in scenarios that must find a deliberately planted bug, sorted by name.
func ListBugs() []Entry { return listDir(bugDir, bugPrefix) }

// ListLessons returns the tutorial scenarios that `brownout learn` runs, sorted by name.
func ListLessons() []Entry { return listDir(lessonDir, lessonPrefix) }

// listDir returns the built-in scenarios in the subdirectory dir. The name of each is prefix plus its file name without
// the extension.
func listDir(dir, prefix string) []Entry {
	files, _ := fs.Glob(builtinFS, "builtin/"+dir+"*.yaml") // Glob fails only for a malformed pattern
	for i := range files {
		files[i] = prefix + strings.TrimSuffix(filepath.Base(files[i]), ".yaml")
	}
	return entriesForNames(files)
}

// entriesForNames returns an [Entry] for each of the named built-in scenarios.
func entriesForNames(names []string) []Entry {
	var out []Entry
	for _, name := range names {
		src, _ := Get(name)
		e := Entry{Name: name, Summary: firstCommentLine(string(src)), Kinds: []string{}}
		if s, err := Parse(src, "builtin:"+name); err == nil { // a test ensures that every built-in scenario parses
			e.Summary = cmp.Or(s.Description, e.Summary)
			e.Tags = append(s.Tags, s.Target.Kind)
			if s.Timeline.Load != nil {
				e.Tags = append(e.Tags, "load")
			}
			for _, f := range s.Timeline.Faults {
				if family, _, _ := strings.Cut(f.Kind, "."); !slices.Contains(e.Tags, family) {
					e.Tags = append(e.Tags, family)
				}
				if !slices.Contains(e.Kinds, f.Kind) {
					e.Kinds = append(e.Kinds, f.Kind)
				}
			}
		}
		out = append(out, e)
	}
	return out
}

// Get returns the source of a built-in scenario.
func Get(name string) ([]byte, bool) {
	if strings.ContainsAny(name, `/\.`) {
		return nil, false
	}
	if bug, ok := strings.CutPrefix(name, bugPrefix); ok {
		name = bugDir + bug
	} else if lesson, ok := strings.CutPrefix(name, lessonPrefix); ok {
		name = lessonDir + lesson
	} else if name == Steady || name == Hunted || name == Profiled {
		name = faultFreeDir + name
	}
	b, err := builtinFS.ReadFile("builtin/" + name + ".yaml")
	return b, err == nil
}

// LoadBuiltin is like [Load] for a built-in scenario that the user wants to edit. The scenario's own passwords are
// public, so the source keeps them.
func LoadBuiltin(name string, set []string) (*Scenario, []byte, error) {
	original, ok := Get(name)
	if !ok {
		return nil, nil, notFoundError(name)
	}
	doc, errs := openDocument(original, "builtin:"+name)
	if errs != nil {
		return nil, nil, errs
	}

	passwords := doc.findSecrets()
	s, source, err := doc.load(original, set)
	if err != nil {
		return nil, nil, err
	}

	isSecret := func(reference string) bool { return strings.HasPrefix(reference, yamldoc.SecretPrefix) }
	text, _, err := expandSelectedVariables(string(source), passwords.Lookup, isSecret)
	return s, []byte(text), err
}

// builtinNames returns the names of the scenarios that [List] returns, in the same order.
func builtinNames() []string {
	files, _ := fs.Glob(builtinFS, "builtin/*.yaml") // Glob fails only for a malformed pattern
	out := []string{"quickstart", "everything"}
	for _, f := range files {
		if n := strings.TrimSuffix(filepath.Base(f), ".yaml"); !slices.Contains(out, n) {
			out = append(out, n)
		}
	}
	return slices.DeleteFunc(out, func(n string) bool { _, ok := Get(n); return !ok })
}

// firstCommentLine returns the text of a scenario's first comment line, skipping the directive for the YAML language
// server.
func firstCommentLine(src string) string {
	for line := range strings.Lines(src) {
		if text, ok := strings.CutPrefix(line, "# "); ok && !strings.HasPrefix(text, "yaml-language-server") {
			return strings.TrimSpace(text)
		}
	}
	return ""
}

// notFoundError returns the error for a name that is neither a file nor a built-in scenario. It suggests a similar
// file, or else similar built-in scenarios.
func notFoundError(arg string) *Error {
	dir, base := filepath.Split(arg)
	stem := strings.TrimSuffix(base, filepath.Ext(base))
	entries, _ := os.ReadDir(cmp.Or(dir, ".")) // if the directory is unreadable, no file is suggested
	files := map[string]string{}
	var stems []string
	for _, e := range entries {
		if ext := filepath.Ext(e.Name()); (ext == ".yaml" || ext == ".yml") && e.Name() != base && !e.IsDir() {
			name := strings.TrimSuffix(e.Name(), ext)
			stems = append(stems, name)
			files[name] = dir + e.Name()
		}
	}
	e := &Error{File: arg, Msg: "no such file or built-in scenario", Err: os.ErrNotExist}
	similar := nearest.MultiWordMatches(stem, builtinNames())
	if _, ok := Get(stem); ok {
		similar = []string{stem}
	}
	e.Hint = cmp.Or(nearest.DidYouMean(similar),
		"brownout list shows the built-in scenarios; brownout init writes a file")
	if file := cmp.Or(files[stem], files[nearest.BestMatch(stem, stems)]); file != "" {
		e.Hint = "did you mean " + file + "?"
	}
	return e
}
