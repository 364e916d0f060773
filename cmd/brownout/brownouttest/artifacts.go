package brownouttest

import (
	"errors"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
)

const maxNameLength = 60

var unsafeInFileName = regexp.MustCompile(`[^\w-]+`)

// newRunDir creates the directory of a run. Unless the user keeps artifacts, it is deleted after a test that passes.
func newRunDir(t testing.TB) string {
	t.Helper()
	parent, err := artifactDir(t)
	if err != nil {
		t.Fatalf("create the directory for artifacts: %v", err)
	}

	name := unsafeInFileName.ReplaceAllString(t.Name(), "-")
	dir, err := os.MkdirTemp(parent, "brownout-"+name[:min(len(name), maxNameLength)]+"-")
	if err != nil {
		t.Fatalf("create the run's directory: %v", err)
	}
	chownToRecipient(dir)

	t.Cleanup(func() {
		t.Helper()
		wasEmpty := os.Remove(dir) == nil
		if wasEmpty || parent != "" || hasFailed(t) {
			return
		}
		t.Log("deleting the run's directory; BROWNOUT_ARTIFACTS=DIR keeps it")
		if err := os.RemoveAll(dir); err != nil {
			t.Log(err)
		}
	})
	return dir
}

// artifactDir creates the directory in which the user wants to keep all runs. It returns "" if there is none.
func artifactDir(t testing.TB) (string, error) {
	if dir := os.Getenv("BROWNOUT_ARTIFACTS"); dir != "" {
		dir, err := filepath.Abs(dir)
		if err != nil {
			return "", err
		}
		return dir, mkdirAllForRecipient(dir)
	}

	go126, ok := t.(interface{ ArtifactDir() string })
	if !ok || testFlag("artifacts") != "true" {
		return "", nil
	}

	// Package testing has created _artifacts and the directories below it.
	dir := go126.ArtifactDir()
	top := strings.LastIndex(dir, "/_artifacts/")
	for end := top + 1; top > 0 && end <= len(dir); end++ { // parents first, since each passes its owner on
		if end == len(dir) || dir[end] == '/' {
			chownToRecipient(dir[:end])
		}
	}
	return dir, nil
}

// mkdirAllForRecipient is like [os.MkdirAll] for an absolute path, and hands over each directory that it creates.
func mkdirAllForRecipient(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := mkdirAllForRecipient(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil { // a parallel test may have created it
		return err
	}
	chownToRecipient(dir)
	return nil
}

// chownToRecipient gives a new directory to the user who ran sudo or, without sudo, to the owner of its parent.
func chownToRecipient(path string) {
	uid, uidErr := strconv.Atoi(os.Getenv("SUDO_UID"))
	gid, gidErr := strconv.Atoi(os.Getenv("SUDO_GID"))
	hasRecipient := uidErr == nil && gidErr == nil
	if !hasRecipient {
		uid, gid, hasRecipient = ownerOfUnsharedDir(filepath.Dir(path))
	}
	if hasRecipient {
		_ = os.Lchown(path, uid, gid) // only root may, and some file systems have no owners
	}
}

// hasFailed is t.Failed for a cleanup function. A test that panics is marked as failed only after its cleanup.
func hasFailed(t testing.TB) bool {
	for depth := 1; ; depth++ {
		pc, _, _, ok := runtime.Caller(depth)
		if !ok {
			return t.Failed()
		}
		if runtime.FuncForPC(pc).Name() == "runtime.gopanic" {
			return true
		}
	}
}

// testFlag returns the value of a flag of go test, or "" if this version of Go lacks it.
func testFlag(name string) string {
	if f := flag.Lookup("test." + name); f != nil {
		return f.Value.String()
	}
	return ""
}
