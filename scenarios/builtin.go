package scenarios

import (
	"cmp"
	"embed"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
)

//go:embed builtin
var library embed.FS

// An Entry is one built-in scenario.
type Entry struct {
	Name    string   `json:"name"`
	Summary string   `json:"summary"`        // one-line description
	Kinds   []string `json:"kinds"`          // distinct fault kinds in the timeline
	Tags    []string `json:"tags,omitempty"` // its own, its target kind and its fault families
}

// Folders of scenarios that belong together: bug-NAME is in bugs/NAME.yaml.
const (
	bugPrefix    = "bug-" // finds a planted bug: a test of the testbed
	bugDir       = "bugs/"
	lessonPrefix = "lesson-" // shows a culprit, its diagnosis and a fix
	lessonDir    = "culprits/"
	plainDir     = "plain/" // hurts nothing, and is in no list
)

// Steady is the default scenario of `brownout compare`.
const Steady = "steady"

// Hunted is the scenario whose target and load `brownout hunt` uses by default.
const Hunted = "hunt"

// List returns the built-in scenarios: quickstart and everything first, the
// others by name.
func List() []Entry { return entries(names()) }

// ListBugs returns the scenarios of planted bugs, by name.
func ListBugs() []Entry { return folder(bugDir, bugPrefix) }

// ListLessons returns the scenarios of `brownout learn`, by name.
func ListLessons() []Entry { return folder(lessonDir, lessonPrefix) }

// folder returns the scenarios in a folder.
func folder(dir, prefix string) []Entry {
	files, _ := fs.Glob(library, "builtin/"+dir+"*.yaml") // the pattern is good
	for i := range files {
		files[i] = prefix + strings.TrimSuffix(filepath.Base(files[i]), ".yaml")
	}
	return entries(files)
}

func entries(names []string) []Entry {
	var out []Entry
	for _, name := range names {
		src, _ := Get(name)
		e := Entry{Name: name, Summary: summary(string(src)), Kinds: []string{}}
		if s, err := Parse(src, "builtin:"+name); err == nil { // a test parses them all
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
	} else if name == Steady || name == Hunted {
		name = plainDir + name
	}
	b, err := library.ReadFile("builtin/" + name + ".yaml")
	return b, err == nil
}

func names() []string {
	files, _ := fs.Glob(library, "builtin/*.yaml") // the pattern is good
	out := []string{"quickstart", "everything"}
	for _, f := range files {
		if n := strings.TrimSuffix(filepath.Base(f), ".yaml"); !slices.Contains(out, n) {
			out = append(out, n)
		}
	}
	return slices.DeleteFunc(out, func(n string) bool { _, ok := Get(n); return !ok })
}

// summary is the first comment line of a scenario.
func summary(src string) string {
	for line := range strings.Lines(src) {
		if text, ok := strings.CutPrefix(line, "# "); ok && !strings.HasPrefix(text, "yaml-language-server") {
			return strings.TrimSpace(text)
		}
	}
	return ""
}
