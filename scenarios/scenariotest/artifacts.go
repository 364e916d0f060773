package scenariotest

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/run/owner"
)

// An artifactTree is the directory _artifacts, which package testing fills as root under "go test -exec sudo".
type artifactTree struct {
	root    string          // "" without -artifacts
	existed map[string]bool // the directories from before the tests, which keep their owners
}

// artifacts is set by [Main].
var artifacts artifactTree

func newArtifactTree(outputDir string) artifactTree {
	tree := artifactTree{existed: map[string]bool{}}

	// Package testing repeats both steps, and reports their errors.
	tree.root, _ = filepath.Abs(filepath.Join(outputDir, "_artifacts"))
	_ = owner.MkdirAll(tree.root, 0o777)

	_ = fs.WalkDir(os.DirFS(tree.root), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			tree.existed[filepath.Join(tree.root, path)] = true
		}
		return nil
	})
	return tree
}

// dirFor returns a directory for a test's runs, which belongs to the user who ran sudo. Without -artifacts, it
// outlives the test only if the test fails.
func (a artifactTree) dirFor(t testing.TB) string {
	t.Helper()
	if a.root != "" {
		a.chownNewDirs(t.ArtifactDir())
		return t.ArtifactDir()
	}

	dir, err := os.MkdirTemp(os.Getenv("GOTMPDIR"), "scenariotest-")
	if err != nil {
		t.Fatal(err)
	}
	chownDir(dir)
	t.Cleanup(func() {
		if t.Failed() {
			_ = os.Remove(dir) // succeeds only if no run started
			return
		}
		t.Log("the run directory is deleted, since the test did not fail; go test -artifacts keeps it")
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// chownNewDirs gives dir and its parents to their recipient, as far as the tests created them.
func (a artifactTree) chownNewDirs(dir string) {
	if strings.HasPrefix(dir, a.root+string(filepath.Separator)) && !a.existed[dir] {
		a.chownNewDirs(filepath.Dir(dir)) // parents first, since each passes its owner on
		chownDir(dir)
	}
}

// chownDir gives a directory to its recipient. It does not follow a symbolic link.
func chownDir(path string) {
	dir, err := os.Open(path)
	if err != nil {
		return // the run reports an unusable directory
	}
	defer dir.Close()

	opened, openedErr := dir.Stat()
	named, namedErr := os.Lstat(path)
	if errors.Join(openedErr, namedErr) == nil && os.SameFile(opened, named) {
		owner.ChownNewFile(dir)
	}
}
