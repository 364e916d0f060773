package inputs

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"brownout/scenarios"
)

var projectFiles = map[string]string{
	"store":                "#!/bin/sh\n",
	"conf/store.conf":      "size 1",
	"conf/__pycache__/pyc": "1",
	"check.py":             "pass",
	"out.csv":              "",
	"trace.txt":            "1ms\n2ms\n",
	"notes.txt":            "",
	"s.yaml": `version: 1
name: s
target: {kind: exec, nodes: 1, port: 1, command: ./store, client: redis, show: [./conf]}
timeline: {baseline: 1s, faults: [{at: 0s, for: 2s, disk.delay: {on: n1, trace: "@trace.txt"}}]}
checks: [{name: c, command: "cat check.py >> out.csv"}]
`,
}

// newProject writes projectFiles into a new directory.
func newProject(t *testing.T) string {
	dir := t.TempDir()
	for name, text := range projectFiles {
		mode := os.FileMode(0o644)
		if name == "store" {
			mode = 0o755
		}
		path := filepath.Join(dir, name)
		err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), mode), os.Chmod(path, mode))
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func appendTo(t *testing.T, dir, name, text string) {
	if err := os.WriteFile(filepath.Join(dir, name), []byte(projectFiles[name]+text), 0); err != nil {
		t.Fatal(err)
	}
}

func inputsOf(dir string) (*Set, error) {
	sc, _, err := scenarios.Load(filepath.Join(dir, "s.yaml"), nil)
	if err != nil {
		return nil, err
	}
	p, err := scenarios.ResolveBrief(sc, 1, "v")
	if err != nil {
		return nil, err
	}
	return Of(p)
}

func mustFindInputs(t *testing.T, dir string) *Set {
	set, err := inputsOf(dir)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func TestChangeOfAProgramOrAFileIsNamed(t *testing.T) {
	before := mustFindInputs(t, newProject(t)).Hashes()
	for _, tt := range []struct{ file, text, want string }{
		{"store", "# rebuilt", "./store"},
		{"conf/store.conf", "0", "./conf"},
		{"check.py", "\n", "./check.py"},
		{"trace.txt", "3ms\n", Referenced},
		{"s.yaml", "seed: 2\n", Scenario},
		{"conf/__pycache__/pyc", "2", ""},
		{"notes.txt", "mine", ""},
	} {
		dir := newProject(t) // another checkout, as on another host
		appendTo(t, dir, tt.file, tt.text)
		if got := strings.Join(before.ChangedIn(mustFindInputs(t, dir).Hashes()), ","); got != tt.want {
			t.Errorf("after a change of %s: %q, want %q", tt.file, got, tt.want)
		}
	}
}

func TestFileThatARunWritesIsNoInput(t *testing.T) {
	dir := newProject(t)
	set := mustFindInputs(t, dir)
	stored := set.Hashes()

	appendTo(t, dir, "out.csv", "1")
	if err := set.CheckUnchanged(stored, "sweep"); err != nil {
		t.Errorf("the output of a check stops the campaign: %v", err)
	}

	appendTo(t, dir, "out.csv", "12")
	if changed := stored.ChangedIn(mustFindInputs(t, dir).Hashes()); changed != nil {
		t.Errorf("the output of a check keeps the campaign from resuming: %v", changed)
	}

	appendTo(t, dir, "store", "# rebuilt")
	err := set.CheckUnchanged(stored, "sweep")
	if changed, ok := errors.AsType[*ChangedError](err); !ok || !slices.Equal(changed.Inputs, []string{"./store"}) {
		t.Errorf("after a rebuild during a run: %v", err)
	}
}

func TestMissingProgramIsAnError(t *testing.T) {
	dir := newProject(t)
	if err := os.Remove(filepath.Join(dir, "store")); err != nil {
		t.Fatal(err)
	}
	if _, err := inputsOf(dir); err == nil || !strings.Contains(err.Error(), "./store: no such file") {
		t.Errorf("error %v", err)
	}
}
