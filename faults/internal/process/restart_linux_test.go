package process

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"brownout/internal/faultfs"
)

// The slowfs file system keeps the files that it needs to simulate a power loss in a trash directory next to the node's
// files. That directory is not part of the node's data, and must not be copied with it.
func TestCopyTreeSkipsTheTrashDirectory(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	for _, name := range []string{faultfs.TrashDir + "/1", "wal/log", "meta"} {
		path := filepath.Join(from, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir(filepath.Join(to, faultfs.TrashDir), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("wal", filepath.Join(from, "link")); err != nil {
		t.Fatal(err)
	}
	if err := copyTree(from, to); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{
		"link/log": true, faultfs.TrashDir + "/1": false, "wal/log": true,
		"meta": true,
	} {
		if _, err := os.Stat(filepath.Join(to, name)); (err == nil) != want {
			t.Errorf("%s: %v, want there = %v", name, err, want)
		}
	}
}

// The copy has the same contents as its source, but stores runs of zeros as holes.
func TestCopyTreeStoresZerosAsHoles(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	log := make([]byte, 40*copyChunkSize+100) // explicitly written zeros, not a hole
	copy(log[3*copyChunkSize-2:], "entry")    // spans two chunks of copyChunkSize bytes
	copy(log[len(log)-3:], "end")
	if err := os.WriteFile(filepath.Join(from, "log"), log, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := copyTree(from, to); err != nil {
		t.Fatal(err)
	}
	at := filepath.Join(to, "log")
	got, err := os.ReadFile(at)
	if err != nil || !bytes.Equal(got, log) {
		t.Fatalf("%d bytes (%v) are not the %d that were copied", len(got), err, len(log))
	}
	var st unix.Stat_t
	if err := unix.Stat(at, &st); err != nil || st.Blocks*512 > 4*copyChunkSize {
		t.Errorf("the copy takes %d bytes (%v), want some %d", st.Blocks*512, err, 3*copyChunkSize)
	}
}

// Copying again brings an existing copy up to date with every kind of change to its source.
func TestCopyTreeUpdatesAnExistingCopy(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	write := func(name string, size, at int64, what string) {
		t.Helper()
		path := filepath.Join(from, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
			t.Fatal(err)
		}
		f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if err := f.Truncate(size); err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt([]byte(what), at); err != nil {
			t.Fatal(err)
		}
	}
	copyAndCompare := func() {
		t.Helper()
		if err := copyTree(from, to); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command("diff", "-r", from, to).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	write("log", 10*copyChunkSize, 3*copyChunkSize-2, "entry")
	write("shrinks", 5000, 0, "long")
	write("hole", 9*copyChunkSize, 4*copyChunkSize, "data")
	write("goes", 1, 0, "x")
	write("file-then-dir", 1, 0, "x")
	write("dir-then-file/a", 1, 0, "x")
	copyAndCompare()

	write("log", 20*copyChunkSize, 15*copyChunkSize, "another")
	write("shrinks", 7, 2, "ort")
	write("hole", 0, 0, "")
	write("hole", 9*copyChunkSize, 8*copyChunkSize, "data")
	for _, name := range []string{"goes", "file-then-dir", "dir-then-file"} {
		if err := os.RemoveAll(filepath.Join(from, name)); err != nil {
			t.Fatal(err)
		}
	}
	write("file-then-dir/new", 1, 0, "y")
	write("dir-then-file", 1, 0, "y")
	copyAndCompare()
	copyAndCompare() // once more, with no changes to copy
}
