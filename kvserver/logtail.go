package kvserver

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"brownout/kvserver/internal/logstore"
)

// A LogTail follows the WAL files of a running node, without contacting the node.
type LogTail struct {
	dir     string
	offsets map[string]int64 // the offset up to which each file has been read; always the end of a WAL commit
}

// TailLog returns a LogTail that reads all WAL files below a node's data directory from their start.
func TailLog(dir string) *LogTail { return &LogTail{dir, map[string]int64{}} }

// ErrNoLog reports that there is no WAL file.
var ErrNoLog = errors.New("no WAL")

// Next calls each for every command entry appended since the last call; the entry is valid until each returns. An entry
// may appear twice if a follower rewrote it after a leader change.
func (t *LogTail) Next(each func(entry []byte)) error {
	var files []string
	err := filepath.WalkDir(t.dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && strings.HasSuffix(path, ".wal") {
			files = append(files, path)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the node deletes old segments concurrently
		}
		return err
	})
	switch {
	case err != nil:
		return fmt.Errorf("find WAL files: %w", err)
	case files == nil:
		return fmt.Errorf("%s: %w", t.dir, ErrNoLog)
	}
	for _, name := range files { // the files are in log order, because their names begin with an index
		end, err := logstore.ReadSegment(name, t.offsets[name], each)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("read %s: %w", filepath.Base(name), err)
		}
		t.offsets[name] = end
	}
	return nil
}

// An EntryForm describes a log entry: its codec, its number of commands and its size in bytes.
type EntryForm struct {
	Codec           string
	Commands, Bytes int

	ops []op
}

// ReadEntry decodes a log entry of any codec and returns its description.
func ReadEntry(entry []byte) (EntryForm, error) {
	c, err := codecOf(entry)
	if err != nil {
		return EntryForm{}, err
	}
	ops, err := decodeEntry(entry, nil)
	return EntryForm{c.name, len(ops), len(entry), ops}, err
}

// As returns the size in bytes that the entry would have if it were encoded with the given codec. bloat is the bytes of
// padding, and fields the number of unused fields, to add to each command.
func (e EntryForm) As(codec string, bloat, fields int) (int, error) {
	c, err := newEntryEncoder(codec, bloat, fields)
	if err != nil {
		return 0, err
	}
	b, err := c.encode(e.ops, 0)
	return len(b), err
}
