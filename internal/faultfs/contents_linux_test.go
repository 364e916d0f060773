package faultfs

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// The saved old contents must not include the file's holes.
func TestUndoingUnsyncedChangesRestoresATruncatedSparseFile(t *testing.T) {
	const size = 8 * maxDenseImageSize
	f := createFile(t, filepath.Join(t.TempDir(), "log"))
	defer f.Close()
	fd := int(f.Fd())
	err := errors.Join(writeFull(fd, []byte("head"), 0), writeFull(fd, []byte("middle"), size/2), f.Truncate(size))
	want, _ := os.ReadFile(f.Name())
	g := &generation{sizeBefore: size}
	held, saveErr := g.saveBeforeImages(fd, 2, size)
	err = errors.Join(err, saveErr, f.Truncate(2), writeFull(fd, []byte("unsynced"), size/4))
	_, loseErr := (&dirtyFile{fd: fd, generations: []*generation{g}}).undoAll()
	got, _ := os.ReadFile(f.Name())
	if err = errors.Join(err, loseErr); err != nil || held > size/2 || len(got) != size || !bytes.Equal(got, want) {
		t.Errorf("%v; %d bytes held, restored: %v", err, held, bytes.Equal(got, want))
	}
}
