package text

import (
	"errors"
	"os"
	"slices"
	"testing"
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
