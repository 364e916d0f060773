package doctest

import (
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestArchitectureStaysShort(t *testing.T) {
	const maxWords = 1600
	if words := len(strings.Fields(readFile(t, repoRoot+"ARCHITECTURE.md"))); words > maxWords {
		t.Errorf("%d words, want at most %d; move lists of files to package comments", words, maxWords)
	}
}

var (
	pathSpan    = regexp.MustCompile("`([a-z]+/[\\w/.*-]*)`")
	packageSpan = regexp.MustCompile("`([a-z]+)`")
	goNameSpan  = regexp.MustCompile("`([a-z]+)\\.([A-Z]\\w*)[\\w.]*`")
)

func TestPathsAndGoNamesInTheDevelopersPagesExist(t *testing.T) {
	architecture := readFile(t, repoRoot+"ARCHITECTURE.md")
	both := architecture + readFile(t, repoRoot+"CONTRIBUTING.md")

	outsideTheTree := []string{"runs/", "bin/linked", "testing/synctest"}
	placeholders := strings.NewReplacer("FAMILY", "*", "NAME", "*")
	spans := slices.Concat(pathSpan.FindAllStringSubmatch(both, -1),
		packageSpan.FindAllStringSubmatch(architecture, -1))
	for _, m := range spans {
		pattern := path.Clean(placeholders.Replace(m[1]))
		atRoot, _ := filepath.Glob(repoRoot + pattern)
		inInternal, _ := filepath.Glob(repoRoot + "internal/" + pattern)
		if atRoot == nil && inInternal == nil && !slices.Contains(outsideTheTree, m[1]) {
			t.Errorf("%s does not exist", m[1])
		}
	}

	sources := findFiles(t, repoRoot, ".go")
	for _, m := range goNameSpan.FindAllStringSubmatch(both, -1) {
		declaration := regexp.MustCompile(`(?m)^(func |type |var |const |\t)` + m[2] + `\b`)
		declares := func(file string) bool {
			return path.Base(path.Dir(file)) == m[1] && declaration.MatchString(readFile(t, file))
		}
		if m[1] != "errors" && !slices.ContainsFunc(sources, declares) {
			t.Errorf("package %s does not declare %s", m[1], m[2])
		}
	}
}
