package scenarios

import (
	"cmp"
	"embed"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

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

// A built-in scenario has the name of its file, wherever that is below builtin/. Only these directories are special.
const (
	bugDir       = "builtin/bugs"     // planted bugs that brownout must find; their names begin with bug-
	lessonDir    = "builtin/culprits" // the tutorials of `brownout learn`; their names begin with lesson-
	faultFreeDir = "builtin/plain"    // the scenarios without faults, which no List function returns
)

// builtinPaths returns the file of each built-in scenario, by its name.
var builtinPaths = sync.OnceValue(func() map[string]string {
	prefixes := map[string]string{bugDir: "bug-", lessonDir: "lesson-"}
	paths := map[string]string{}
	_ = fs.WalkDir(builtinFS, ".", func(file string, entry fs.DirEntry, _ error) error { // Embedded files can be read.
		if name, ok := strings.CutSuffix(entry.Name(), ".yaml"); ok {
			paths[prefixes[path.Dir(file)]+name] = file
		}
		return nil
	})
	return paths
})

// builtinNamesIn returns the names of the scenarios in some directories, in the order of their files' names.
func builtinNamesIn(selects func(dir string) bool) (names []string) {
	for name, file := range builtinPaths() {
		if selects(path.Dir(file)) {
			names = append(names, name)
		}
	}
	slices.SortFunc(names, func(a, b string) int { return strings.Compare(a+".yaml", b+".yaml") })
	return names
}

// Steady is the name of the built-in scenario, without faults, that `brownout compare` runs by default.
const Steady = "steady"

// Hunted is the name of the built-in scenario that supplies the default target and load for `brownout hunt` (a
// randomized search for bugs) and `brownout crashtest`. A stored search resumes only with the same text of its
// scenario, so this one keeps its fixed pool of clients.
const Hunted = "hunt"

// Profiled is the name of the built-in scenario that supplies the default target and load for `brownout profile`.
const Profiled = "profile"

// List returns the general built-in scenarios: "quickstart" and "everything" first, then the others sorted by name.
func List() []Entry { return entriesForNames(builtinNames()) }

// ListBugs returns the built-in scenarios that must find a deliberately planted bug, sorted by name.
func ListBugs() []Entry { return listDir(bugDir) }

// ListLessons returns the tutorial scenarios that `brownout learn` runs, sorted by name.
func ListLessons() []Entry { return listDir(lessonDir) }

func listDir(dir string) []Entry {
	return entriesForNames(builtinNamesIn(func(other string) bool { return other == dir }))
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
	b, err := builtinFS.ReadFile(builtinPaths()[name])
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
	first := []string{"quickstart", "everything"}
	all := builtinNamesIn(func(dir string) bool { return dir != bugDir && dir != lessonDir && dir != faultFreeDir })
	return append(first, slices.DeleteFunc(all, func(name string) bool { return slices.Contains(first, name) })...)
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
