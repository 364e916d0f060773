package doctest

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var clientCountPattern = regexp.MustCompile(`\bclients: \d`)

// Users copy these scenarios. With a fixed pool, a slower store fails them because of brownout's own queue.
func TestShippedOpenLoopsFixTheirClientsOnlyWithAReason(t *testing.T) {
	const builtinDir = repoRoot + "scenarios/builtin/"
	files := slices.Concat(
		findFiles(t, builtinDir, ".yaml"),
		findFiles(t, repoRoot+"cmd/brownout/internal/scaffold/", ".tmpl"),
		findFiles(t, docsDir, ".yaml"),
		findFiles(t, docsDir, ".md"),
		[]string{repoRoot + "README.md"},
	)

	for _, file := range files {
		// Even a new comment in this file would keep the stored searches from resuming; see scenarios.Hunted.
		if file == builtinDir+"plain/hunt.yaml" {
			continue
		}

		for i, line := range strings.Split(readFile(t, file), "\n") {
			isJustified := strings.Contains(line, "closed: true") || strings.Contains(line, "# fixed pool: ")
			if clientCountPattern.MatchString(line) && !isJustified {
				t.Errorf(`%s:%d: remove clients, or end the line with "# fixed pool: REASON"`, file, i+1)
			}
		}
	}
}
