package search

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/report/summary"
	"brownout/internal/run"
)

func TestFailuresOfAnEarlierBuildAreKeptAndCountedApart(t *testing.T) {
	t.Chdir(t.TempDir())
	const found = "version: 1\nname: s\ntarget: {kind: exec, nodes: 1, port: 1, command: ../store, client: redis}\n"
	if err := os.Mkdir("hunt", 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"store": "#!/bin/sh\n", "hunt/found-1.yaml": found, "hunt/notes.txt": ""} {
		if err := os.WriteFile(name, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}

	earlier := Findings{Violations: []Finding{{}}}.AsEarlierSearch("earlier-1", []string{"./store"})
	if err := earlier.SetAside("hunt", []string{"found-[0-9]*"}); err != nil {
		t.Fatal(err)
	}
	moved, err := os.ReadFile("hunt/earlier-1/found-1.yaml")
	left, _ := filepath.Glob("hunt/*")
	if err != nil || !strings.Contains(string(moved), "../../store") || fmt.Sprint(left) != "[hunt/earlier-1 hunt/notes.txt]" {
		t.Errorf("%v; the directory has %v, and the finding is:\n%s", err, left, moved)
	}

	fresh := Findings{Earlier: []EarlierSearch{earlier}}
	fresh.Resume()
	s := fresh.Summarize(Effort{Command: "hunt", Unit: "plan", Tested: 1, Runs: 1}, summary.Section{})
	const want = "1 failure before ./store changed, kept in earlier-1"
	if s.Verdict != run.Pass || !strings.Contains(fmt.Sprint(s.Sections), want) {
		t.Errorf("%s, with the sections %v", s.Verdict, s.Sections)
	}
}
