package text

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestReproduceCommandNamesTheRunUnambiguously(t *testing.T) {
	t.Chdir(t.TempDir())
	err := errors.Join(os.MkdirAll("runs/first", 0o755), os.MkdirAll("own/latest", 0o755),
		os.Symlink("first", "runs/latest"))
	if err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]string{
		"runs/first":   "runs/first",
		"runs/latest":  "runs/first",
		"runs/latest/": "runs/first",
		"own/latest":   "own/latest",
		"quickstart":   "./quickstart",
		"-out/1":       "./-out/1",
	} {
		if got := ReproduceArgs(dir); !slices.Equal(got, []string{"run", want}) {
			t.Errorf("%s: got %q, want run %s", dir, got, want)
		}
	}
}

func TestReproduceCommandKeepsTheFlagsThatThePlanLacks(t *testing.T) {
	for argv, want := range map[string][]string{
		`"test", "-no-stacks", "--seed", "7", "--keep=true"`:        {"--keep", "--no-stacks"},
		`"run", "--on-violation", "continue", "--statements"`:       {"--statements", "--on-violation", "continue"},
		`"run", "keep", "--no-stacks=false", "--on-violation=stop"`: nil,
	} {
		dir := t.TempDir()
		manifest := `{"schema": "brownout.manifest/1", "argv": ["brownout", ` + argv + `]}`
		if err := os.WriteFile(dir+"/manifest.json", []byte(manifest), 0o644); err != nil {
			t.Fatal(err)
		}
		if got := ReproduceArgs(dir)[2:]; !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", argv, got, want)
		}
	}
}

func TestCustomCommandReplacesBrownoutRunAndItsFlags(t *testing.T) {
	const command = "go test -run '^TestX$' ."
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, ReproduceFile), []byte(command+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	r := run.Result{Verdict: run.Violation, Stopped: &run.Stopped{}}
	SetReproduceCommand(&r, dir)

	for _, term := range []Terminal{{}, {Details: true}} {
		var out strings.Builder
		if err := term.ForRun(dir).PrintResult(&out, r); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(out.String(), command) || strings.Contains(out.String(), "--on-violation") {
			t.Errorf("want the command, and no flag of brownout run:\n%s", &out)
		}
	}
}
