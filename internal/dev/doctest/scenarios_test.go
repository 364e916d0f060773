package doctest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"brownout/internal/campaign/sweep"
	"brownout/scenarios"
)

var yamlBlockPattern = regexp.MustCompile("(?ms)^```yaml\n(.*?)^```$")

// completeScenario adds the required fields that an excerpt of a scenario leaves out.
func completeScenario(excerpt string) string {
	for _, field := range []string{
		"version: 1",
		"name: example",
		"timeline: {baseline: 5s, recovery: 5s, faults: [{at: 0s, for: 5s, disk.delay: {on: all, add: 5ms}}]}",
	} {
		name, _, _ := strings.Cut(field, " ")
		if !strings.Contains("\n"+excerpt, "\n"+name) {
			excerpt += field + "\n"
		}
	}
	return excerpt
}

func loadSweep(file string) error {
	s, err := scenarios.LoadSweep(file, nil)
	if err != nil {
		return err
	}
	_, err = sweep.New(s, sweep.Shard{}, 1000)
	return err
}

func TestScenarioExamplesInTheDocsAreValid(t *testing.T) {
	file := filepath.Join(t.TempDir(), "sweep.yaml")
	for _, page := range append(findFiles(t, docsDir, ".md"), repoRoot+"README.md") {
		// This page's YAML blocks are CI workflows, which the tests of cmd/brownout run.
		if page == docsDir+"automate/ci.md" {
			continue
		}
		for _, m := range yamlBlockPattern.FindAllStringSubmatch(readFile(t, page), -1) {
			source := []byte(completeScenario(m[1]))
			_, err := scenarios.Parse(source, "example")
			if strings.Contains("\n"+m[1], "\nvary:") {
				if err := os.WriteFile(file, source, 0o644); err != nil {
					t.Fatal(err)
				}
				err = loadSweep(file)
			}
			if err != nil {
				t.Errorf("%s: %v", page, err)
			}
		}
	}
}

func TestParameterSweepExamplesInTheDocsAreValid(t *testing.T) {
	for _, file := range findFiles(t, docsDir+"sweep", ".yaml") {
		if filepath.Base(file) == "kubernetes.yaml" {
			continue
		}
		if err := loadSweep(file); err != nil {
			t.Errorf("%s: %v", file, err)
		}
	}
}
