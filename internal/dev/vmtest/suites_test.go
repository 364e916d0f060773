package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The tests that run in the virtual machine are selected by name. Renaming a test must not silently exclude it.
func TestVMTestPatternsMatchExistingTests(t *testing.T) {
	all := slices.Concat(selection{}.suites(), selection{fullRuns: true, quick: true}.suites()[:1])
	for _, s := range all {
		names := testNames(t, filepath.Join("../../..", strings.TrimPrefix(s.pkg, module)))
		for pattern := range strings.SplitSeq(s.run, "|") {
			top, _, _ := strings.Cut(pattern, "/")
			if !slices.ContainsFunc(names, regexp.MustCompile(top).MatchString) {
				t.Errorf("%s has no test that matches %q", s.pkg, top)
			}
		}
	}
}

func testNames(t *testing.T, dir string) (names []string) {
	files, _ := filepath.Glob(filepath.Join(dir, "*_test.go"))
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range regexp.MustCompile(`(?m)^func (Test\w+)`).FindAllSubmatch(source, -1) {
			names = append(names, string(match[1]))
		}
	}
	return names
}
