package logstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"
)

// A File is a log that is stored in a single file. The file does not shrink when entries are deleted.
type File interface {
	Stat() (fs.FileInfo, error)
	// Defragment rewrites the file without its free pages. All other operations wait meanwhile.
	Defragment() error
}

// FileOf returns a log that [Open] returned as a [File], or nil if the log is a WAL, which has many files.
func FileOf(s Store) File {
	f, _ := s.(*deferredTruncation).suffixReplacer.(File)
	return f
}

// defragmentSuffix ends the name of the copy that Defragment builds. A crash may leave the copy behind, and it is never
// read.
const defragmentSuffix = ".defragment"

// Stat implements [File].
func (b *boltLog) Stat() (fs.FileInfo, error) { return os.Stat(b.path) }

// Defragment implements [File]. The copy is complete and synced before it replaces the file.
func (b *boltLog) Defragment() error {
	b.dbMu.Lock()
	defer b.dbMu.Unlock()
	path := b.path + defragmentSuffix
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	db, err := bbolt.Open(path, 0o644, boltOptions)
	if err != nil {
		return fmt.Errorf("create %s: %w", path, err)
	}
	if err = bbolt.Compact(db, b.db, 16<<20); err == nil {
		err = os.Rename(path, b.path)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("rewrite %s: %w", b.path, err), db.Close(), os.Remove(path))
	}
	old := b.db
	b.db = db
	b.needsDirSync.Store(true)
	return errors.Join(b.syncRename(), old.Close())
}

// syncRename makes the file's new name durable. Until then, a power loss would bring back the old file.
func (b *boltLog) syncRename() error {
	if !b.needsDirSync.Load() {
		return nil
	}
	err := syncDir(filepath.Dir(b.path))
	if err == nil {
		b.needsDirSync.Store(false)
	}
	return err
}

func (b *boltLog) view(f func(*bbolt.Tx) error) error {
	b.dbMu.RLock()
	defer b.dbMu.RUnlock()
	return b.db.View(f)
}

func (b *boltLog) update(f func(*bbolt.Tx) error) error {
	b.dbMu.RLock()
	defer b.dbMu.RUnlock()
	if err := b.syncRename(); err != nil {
		return err
	}
	return b.db.Update(f)
}
