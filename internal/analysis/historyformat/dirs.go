package historyformat

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/quantity"
)

// A Source is the location of one history on disk.
type Source struct {
	Path        string   // a file, or the directory of an etcd report
	ClientFiles []string // client files of an etcd report, which are checked together
	Err         error    // set if the test's directory has no readable history
}

// jepsenHistoryFiles are the files that hold the history of a Jepsen test, the most detailed one first.
var jepsenHistoryFiles = []string{"history.edn", "history.json", "history.txt", "jepsen.log"}

// jepsenBinaryFiles are the files that hold the history in binary formats, which only Jepsen can read.
var jepsenBinaryFiles = []string{"test.jepsen", "test.fressian"}

const (
	etcdOperationsFile = "operations.json"
	maxSearchDepth     = 3 // directory levels that Find descends: store/NAME/DATE, from the directory above store
)

// Find returns the histories at path, if path is output of Jepsen or of etcd's robustness tests: a test directory, a
// directory of test directories, or one client of an etcd report, which is checked together with the other clients. For
// any other path it returns no sources. Directories for which skip returns true are ignored.
func Find(path string, skip func(dir string) bool) ([]Source, error) {
	if client := etcdClientDir(path); client != "" {
		path = filepath.Join(client, "..")
	}
	f := historyFinder{skip: skip, visited: map[string]bool{}}
	err := f.walk(path, maxSearchDepth)
	return f.found, err
}

// etcdClientDir returns the directory of a client in an etcd report, if path is that directory or its operations file.
// Otherwise it returns "".
func etcdClientDir(path string) string {
	if strings.TrimSuffix(filepath.Base(path), ".gz") == etcdOperationsFile {
		path = filepath.Dir(path)
	}
	if !strings.HasPrefix(filepath.Base(absolutePath(path)), "client-") ||
		firstExistingFile(path, etcdOperationsFile) == "" {
		return ""
	}
	return path
}

func absolutePath(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// firstExistingFile returns the path of the first name that is a regular file in dir, with or without the suffix .gz.
// It returns "" if there is no such file.
func firstExistingFile(dir string, names ...string) string {
	for _, name := range names {
		for _, path := range []string{filepath.Join(dir, name), filepath.Join(dir, name+".gz")} {
			if st, err := os.Stat(path); err == nil && st.Mode().IsRegular() {
				return path
			}
		}
	}
	return ""
}

// A historyFinder searches a directory tree for the histories of Jepsen and etcd tests.
type historyFinder struct {
	skip func(dir string) bool
	// visited holds the real paths of the directories that were already searched. Jepsen's symlinks "latest" and
	// "current" point to tests that are also found under their own names.
	visited map[string]bool
	found   []Source
}

func (f *historyFinder) walk(dir string, depth int) error {
	real, err := filepath.EvalSymlinks(absolutePath(dir))
	if st, statErr := os.Stat(dir); err != nil || statErr != nil || !st.IsDir() || f.visited[real] || f.skip(dir) {
		return nil
	}
	f.visited[real] = true
	// this history already includes the per-key histories in the subdirectory independent/
	if path := firstExistingFile(dir, jepsenHistoryFiles...); path != "" {
		f.found = append(f.found, Source{Path: path})
		return nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	report := Source{Path: dir}
	for _, e := range entries {
		if path := firstExistingFile(filepath.Join(dir, e.Name()), etcdOperationsFile); path != "" &&
			strings.HasPrefix(e.Name(), "client-") {
			report.ClientFiles = append(report.ClientFiles, path)
		}
	}
	if report.ClientFiles != nil {
		f.found = append(f.found, report)
		return nil
	}
	// Visit symlinks last, so that a test is reported under the name of its real directory.
	slices.SortStableFunc(entries, func(a, b os.DirEntry) int {
		return int(a.Type()&os.ModeSymlink) - int(b.Type()&os.ModeSymlink)
	})
	foundBefore := len(f.found)
	for _, e := range entries {
		if depth == 0 {
			break
		}
		if err := f.walk(filepath.Join(dir, e.Name()), depth-1); err != nil {
			return err
		}
	}
	if path := firstExistingFile(dir, jepsenBinaryFiles...); path != "" && len(f.found) == foundBefore {
		err := fmt.Errorf("%s: only Jepsen reads this format: want %s in the same directory", path,
			quantity.List(jepsenHistoryFiles, "or"))
		f.found = append(f.found, Source{Path: path, Err: err})
	}
	return nil
}

// ReadEtcdClientFile returns one client file of an etcd report, decompressed and ending in one newline, ready for
// concatenation.
func ReadEtcdClientFile(client string) ([]byte, error) {
	f, err := os.Open(client)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	br, _, err := decodeInput(f)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", client, err)
	}
	text, err := io.ReadAll(br)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", client, err)
	}
	return append(bytes.TrimRight(text, "\r\n"), '\n'), nil
}
