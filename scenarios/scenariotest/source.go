package scenariotest

import (
	"os"
	"path/filepath"
	"strings"

	"brownout/scenarios"
)

// loadScenario reads a scenario that is given as YAML text, a file name or the name of a built-in scenario.
func loadScenario(scenario string, set []string) (*scenarios.Scenario, []byte, error) {
	if !strings.Contains(scenario, "\n") && !strings.HasPrefix(scenario, "{") {
		return scenarios.Load(scenario, set)
	}
	text := dedent(scenario)
	sc, source, err := scenarios.LoadText([]byte(text), "scenario text", set)
	if err == nil {
		return sc, source, nil
	}
	// Load the text again with leading empty lines, so that the errors have the line numbers of the Go file.
	if file, linesBefore := findLiteral(scenario); file != "" {
		return scenarios.LoadText([]byte(strings.Repeat("\n", linesBefore)+text), file, set)
	}
	return nil, nil, err
}

// dedent removes the common leading tabs of an indented Go string literal, since YAML does not allow tabs for
// indentation.
func dedent(text string) string {
	first := strings.TrimLeft(text, "\r\n")
	indent := strings.TrimSuffix(first, strings.TrimLeft(first, "\t"))
	var b strings.Builder
	for line := range strings.Lines(strings.TrimRight(text, "\t")) {
		b.WriteString(strings.TrimPrefix(line, indent))
	}
	return b.String()
}

// findLiteral searches the Go files in the current directory for text. It returns the first file that contains text,
// and the number of lines before the text. file is "" if no file contains it.
func findLiteral(text string) (file string, linesBefore int) {
	files, _ := filepath.Glob("*.go") // Glob fails only for a malformed pattern
	for _, file := range files {
		src, _ := os.ReadFile(file) // an unreadable file is treated as empty
		if head, _, found := strings.Cut(string(src), text); found {
			return file, strings.Count(head, "\n")
		}
	}
	return "", 0
}
