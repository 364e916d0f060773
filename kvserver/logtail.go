package kvserver

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"brownout/kvserver/internal/logstore"
)

// A LogTail reads what nodes with log: wal append to their logs, from the files
// alone, while nodes write them. It needs nothing of the nodes.
type LogTail struct {
	dir  string
	read map[string]int64 // by file: up to here, the end of a commit
}

// TailLog follows all logs below a node's data directory, from their very start.
func TailLog(dir string) *LogTail { return &LogTail{dir, map[string]int64{}} }

// ErrNoLog says that there is no file of a wal.
var ErrNoLog = errors.New("no wal")

// Next calls each for every entry of commands that was appended since the last
// call. Entries may appear twice if a node wrote them twice, as followers do
// whose leader was replaced. An entry is valid until each returns.
func (t *LogTail) Next(each func(entry []byte)) error {
	var files []string
	err := filepath.WalkDir(t.dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && strings.HasSuffix(path, ".wal") {
			files = append(files, path)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // a node deletes what it needs no more
		}
		return err
	})
	switch {
	case err != nil:
		return fmt.Errorf("look for a wal: %w", err)
	case files == nil:
		return fmt.Errorf("%s: %w", t.dir, ErrNoLog)
	}
	for _, name := range files { // in order: their names begin with an index
		end, err := logstore.ReadSegment(name, t.read[name], each)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("read %s: %w", filepath.Base(name), err)
		}
		t.read[name] = end
	}
	return nil
}

// An EntryForm is what one can see of an entry.
type EntryForm struct {
	Codec           string
	Commands, Bytes int

	ops []op
}

// ReadEntry reads an entry of any codec.
func ReadEntry(entry []byte) (EntryForm, error) {
	c, err := codecOf(entry)
	if err != nil {
		return EntryForm{}, err
	}
	ops, err := decodeEntry(entry, nil)
	return EntryForm{c.name, len(ops), len(entry), ops}, err
}

// As returns the bytes that the commands of the entry take in another form.
func (e EntryForm) As(codec string, bloat, fields int) (int, error) {
	c, err := newCoding(codec, bloat, fields)
	if err != nil {
		return 0, err
	}
	b, err := c.encode(e.ops, 0)
	return len(b), err
}
