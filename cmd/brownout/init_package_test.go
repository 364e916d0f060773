package main

import (
	"strings"
	"testing"
)

func TestManualQuotesTheGoRaftExample(t *testing.T) {
	e, err := findExample("go-raft", defaultScenarioFile)
	if err != nil {
		t.Fatal(err)
	}
	for file, quote := range map[string]string{
		"raftkv_test.go":      codeBlocks(t, "docs/automate/go-api.md", "go")[0],
		"github-workflow.yml": codeBlocks(t, "docs/automate/ci.md", "yaml")[2],
	} {
		if source, err := e.readFile(file); err != nil || !strings.Contains(string(source), quote) {
			t.Errorf("%s (error %v) lacks:\n%s", file, err, quote)
		}
	}
}
