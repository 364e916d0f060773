package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// A manifest names the files that hold the engine's data. A flush or a compaction commits by replacing the manifest.
type manifest struct {
	Tables       []int // the numbers of the live tables, oldest first
	NextTable    int   // the number for the next new table
	FirstSegment int   // the first segment whose changes are in no table
}

func (e *engine) tablePath(number int) string {
	return e.path(fmt.Sprintf("%s/%06d.tbl", tableDir, number))
}

// loadTables reads the manifest and its tables. There is no manifest before the first flush.
func (e *engine) loadTables() error {
	if err := readDocument(e.path(manifestName), &e.manifest); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, number := range e.manifest.Tables {
		if err := readDocument(e.tablePath(number), &e.values); err != nil {
			return err
		}
	}
	return nil
}

// maintainTables flushes and compacts if it is time to. The last segment must be empty.
func (e *engine) maintainTables() error {
	if e.segmentNumber-e.manifest.FirstSegment < segmentsPerTable {
		return nil
	}
	if err := e.flush(); err != nil {
		return err
	}
	if len(e.manifest.Tables) <= maxTables {
		return nil
	}
	return e.compact()
}

// flush moves the changes of all full segments to a new table.
func (e *engine) flush() error {
	if err := e.addTable(e.memtable, writeFile); err != nil {
		return err
	}
	clear(e.memtable)
	e.manifest.FirstSegment = e.segmentNumber
	return e.commitManifest()
}

// compact replaces all tables with one. The memtable must be empty.
func (e *engine) compact() error {
	if e.isOn("compacts-in-place") { // correct if the write is atomic, because the newer tables repeat what it adds
		e.manifest.Tables = e.manifest.Tables[:1]
		if err := overwriteFile(e.tablePath(e.manifest.Tables[0]), encodeDocument(e.values)); err != nil {
			return err
		}
		return e.commitManifest()
	}
	write := writeFile
	if e.isOn("compaction-not-synced") {
		write = writeFileWithoutSync
	}
	e.manifest.Tables = nil
	if err := e.addTable(e.values, write); err != nil {
		return err
	}
	return e.commitManifest()
}

// addTable writes a new table, and adds it to the manifest in memory.
func (e *engine) addTable(values map[string]string, write func(path string, data []byte) error) error {
	if err := write(e.tablePath(e.manifest.NextTable), encodeDocument(values)); err != nil {
		return err
	}
	e.manifest.Tables = append(e.manifest.Tables, e.manifest.NextTable)
	e.manifest.NextTable++
	return syncDir(e.path(tableDir))
}

// commitManifest replaces the manifest on the disk, and removes the files that only the old one needed.
func (e *engine) commitManifest() error {
	path := e.path(manifestName)
	write := writeFile
	if e.isOn("renames-without-fsync") {
		write = writeFileWithoutSync
	}
	if err := write(path+".tmp", encodeDocument(e.manifest)); err != nil {
		return err
	}
	if err := os.Rename(path+".tmp", path); err != nil {
		return err
	}
	if e.isOn("unlinks-overtake-rename") {
		return errors.Join(e.removeObsoleteFiles(), syncDir(e.dir))
	}
	if err := syncDir(e.dir); err != nil {
		return err
	}
	return e.removeObsoleteFiles()
}

// removeObsoleteFiles removes the segments, tables and temporary files that recovery would not read.
func (e *engine) removeObsoleteFiles() error {
	var live []string
	for _, number := range e.manifest.Tables {
		live = append(live, e.tablePath(number))
	}
	for number := e.manifest.FirstSegment; number <= e.segmentNumber; number++ {
		live = append(live, e.segmentPath(number))
	}
	if err := removeAllExcept(e.path(walDir), live); err != nil {
		return err
	}
	return removeAllExcept(e.path(tableDir), live)
}

// removeAllExcept removes the files of a directory whose paths are not in keep, and syncs the directory if it changed.
func removeAllExcept(dir string, keep []string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	changed := false
	for _, entry := range entries {
		if path := filepath.Join(dir, entry.Name()); !slices.Contains(keep, path) {
			if err := os.Remove(path); err != nil {
				return err
			}
			changed = true
		}
	}
	if !changed {
		return nil
	}
	return syncDir(dir)
}
