// Package suite selects scenarios by pattern, runs them in sequence and combines their results.
package suite

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"brownout/internal/escape/textfile"
	"brownout/internal/run"
	"brownout/scenarios"
)

// Match returns the file paths and built-in names that the patterns select, without duplicates. A pattern is a path,
// a built-in name, a glob of either, a directory, or DIR/... for a directory tree.
func Match(patterns []string) (found []string, err error) {
	seen := map[string]bool{}
	for _, p := range patterns {
		matched, err := matchPattern(p)
		if err == nil && len(matched) == 0 {
			err = fmt.Errorf("%s: no scenario matches (brownout list shows the built-in scenarios)", p)
		}
		if err != nil {
			return nil, err
		}
		for _, s := range matched {
			if key := filepath.Clean(s); !seen[key] {
				seen[key] = true
				found = append(found, s)
			}
		}
	}
	return found, nil
}

func matchPattern(pattern string) ([]string, error) {
	if _, ok := scenarios.Get(pattern); ok {
		return []string{pattern}, nil
	}
	pattern = strings.Replace(pattern, "…", "...", 1) // Some keyboards replace three dots with an ellipsis.
	if dir, ok := strings.CutSuffix(pattern, "..."); ok && (dir == "" || strings.HasSuffix(dir, "/")) {
		return scenarioFiles(path.Clean(dir), true)
	}
	if st, err := os.Stat(pattern); err == nil {
		if st.IsDir() {
			return scenarioFiles(pattern, false)
		}
		return []string{pattern}, nil
	}
	switch {
	case !strings.ContainsAny(pattern, "*?["):
		return []string{pattern}, nil // Treat it as a file name; loading the file reports the error.
	case strings.ContainsAny(pattern, "./"): // No built-in name contains a dot or a slash.
		return filepath.Glob(pattern)
	}
	all := append(scenarios.List(), scenarios.ListLessons()...)
	// The bug-* scenarios violate consistency on purpose, so only a pattern with this prefix selects them.
	if strings.HasPrefix(pattern, "bug-") {
		all = scenarios.ListBugs()
	}
	var names []string
	for _, s := range all {
		ok, err := path.Match(pattern, s.Name)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", pattern, err)
		}
		if ok {
			names = append(names, s.Name)
		}
	}
	return names, nil
}

// scenarioFiles returns the scenario files in a directory and, if recursive is set, in its subdirectories. Like the go
// command, it skips directories that are named testdata or begin with . or _. It also skips run directories, which hold
// copies of their scenarios.
func scenarioFiles(dir string, recursive bool) (files []string, err error) {
	if _, err := os.Stat(dir); err != nil {
		return nil, fmt.Errorf("look for scenarios: %w", err)
	}
	err = fs.WalkDir(os.DirFS(dir), ".", func(rel string, d fs.DirEntry, err error) error {
		if err != nil {
			return fmt.Errorf("look for scenarios: %w", err)
		}
		file := filepath.Join(dir, rel)
		if d.IsDir() {
			hidden := strings.HasPrefix(d.Name(), ".") || strings.HasPrefix(d.Name(), "_") || d.Name() == "testdata"
			if rel != "." && (!recursive || hidden || exists(filepath.Join(file, run.PlanFile))) {
				return fs.SkipDir
			}
			return nil
		}
		if ext := path.Ext(rel); ext != ".yaml" && ext != ".yml" {
			return nil
		}
		ok, err := looksLikeScenario(file)
		if ok {
			files = append(files, file)
		}
		return err
	})
	return files, err
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

var (
	versionLinePattern  = regexp.MustCompile(`(?m)^version\s*:`)
	scenarioLinePattern = regexp.MustCompile(`(?m)^(timeline|workload|expect)\s*:`)
	extendsLinePattern  = regexp.MustCompile(`(?m)^extends\s*:.*\.ya?ml\b`)
	sweepLinePattern    = regexp.MustCompile(`(?m)^vary:`)
)

// looksLikeScenario reports whether a YAML file is a scenario, as opposed to a sweep or an unrelated file. An invalid
// scenario still counts, so that loading it reports its errors.
func looksLikeScenario(file string) (bool, error) {
	f, err := os.Open(file)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil // a dangling symbolic link
	}
	if err != nil {
		return false, err
	}
	defer f.Close()
	if st, err := f.Stat(); err != nil || !st.Mode().IsRegular() {
		return false, err
	}
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(f), 1<<20))
	standalone := versionLinePattern.Match(text) && scenarioLinePattern.Match(text)
	return (standalone || extendsLinePattern.Match(text)) && !sweepLinePattern.Match(text), err
}
