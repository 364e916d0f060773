package owner

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// No command replaces a file that brownout did not write. Each checks its output with one of these functions first.

// CheckUnused returns an error if dir has an entry that matches one of the patterns; see [filepath.Match]. A
// command calls it with the names of its files, unless dir holds an earlier result of that command.
func CheckUnused(dir string, patterns ...string) error {
	if names := Matching(dir, patterns...); names != nil {
		return foreignFileError(filepath.Join(dir, names[0]))
	}
	return nil
}

// Matching returns the names of the entries of dir that match the patterns, in the order of the patterns.
func Matching(dir string, patterns ...string) (names []string) {
	entries, _ := os.ReadDir(dir) // If dir is unusable, the first write reports that.
	for _, pattern := range patterns {
		for _, e := range entries {
			if isMatch, _ := filepath.Match(pattern, e.Name()); isMatch { // The patterns are constants.
				names = append(names, e.Name())
			}
		}
	}
	return names
}

// markedBytes is how much of each end of a file is searched for a mark.
const markedBytes = 256 << 10

// CheckReplaceable returns an error if path is a file with content that has none of the marks. A mark is a text that
// every file of one of brownout's formats has near its start or its end.
func CheckReplaceable(path string, marks ...string) error {
	st, err := os.Stat(path)
	if err != nil || st.Size() == 0 || IsStream(path) || HasMark(path, marks...) {
		return nil
	}
	return foreignFileError(path)
}

// HasMark reports whether path is a regular file that has one of the marks; see [CheckReplaceable].
func HasMark(path string, marks ...string) bool {
	st, err := os.Stat(path)
	if err != nil || !st.Mode().IsRegular() {
		return false
	}
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()

	end := make([]byte, markedBytes)
	for _, offset := range []int64{0, max(st.Size()-markedBytes, 0)} {
		n, _ := f.ReadAt(end, offset) // A short read only has less to search.
		for _, mark := range marks {
			if bytes.Contains(end[:n], []byte(mark)) {
				return true
			}
		}
	}
	return false
}

func foreignFileError(path string) error {
	return fmt.Errorf("%s: %w, and is not an earlier result of this command; move it, or choose another place for "+
		"the output", path, fs.ErrExist)
}
