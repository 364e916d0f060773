package history

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
)

// maxInMemoryBytes is the number of bytes that a spillBuffer keeps in memory before it writes to a file.
const maxInMemoryBytes = 2 << 20

// A spillBuffer stores byte slices: the first ones in memory, and the rest in an unlinked temporary file. If that file
// cannot be written, as on a full disk, the slices stay in memory. Calls of get may run concurrently with each other,
// but not with put.
type spillBuffer struct {
	memory       [][]byte
	memoryBytes  int // the total size of the slices in memory
	file         *os.File
	fileBytes    int64
	fileUnusable bool // the file could not be created or written
	readErr      atomic.Pointer[error]
}

// An extent locates n bytes in a spillBuffer. If at is not negative, it is an offset in the file. Otherwise ^at is an
// index into spillBuffer.memory.
type extent struct {
	at int64
	n  int
}

// put stores a copy of b.
func (s *spillBuffer) put(b []byte) extent {
	if s.memoryBytes >= maxInMemoryBytes && !s.fileUnusable {
		if s.file == nil {
			s.file = createUnlinkedFile()
		}
		if _, err := s.file.WriteAt(b, s.fileBytes); err == nil { // a nil file returns an error
			s.fileBytes += int64(len(b))
			return extent{s.fileBytes - int64(len(b)), len(b)}
		}
		s.fileUnusable = true
	}
	s.memory = append(s.memory, slices.Clone(b))
	s.memoryBytes += len(b)
	return extent{^int64(len(s.memory) - 1), len(b)}
}

// createUnlinkedFile creates a temporary file and removes its name. It prefers $TMPDIR or /var/tmp to /tmp, which is
// often in memory. It returns nil if no directory is writable.
func createUnlinkedFile() *os.File {
	for _, dir := range []string{cmp.Or(os.Getenv("TMPDIR"), "/var/tmp"), "/tmp"} {
		if f, err := os.CreateTemp(dir, "brownout-"); err == nil {
			_ = os.Remove(f.Name()) // this is unlikely to fail, because the file was just created there
			return f
		}
	}
	return nil
}

// get returns the bytes of an extent, which never change afterwards. If the read fails, get returns nil, and
// [spillBuffer.err] returns the error.
func (s *spillBuffer) get(e extent) []byte {
	if e.at < 0 {
		return s.memory[^e.at]
	}
	b := make([]byte, e.n)
	if _, err := s.file.ReadAt(b, e.at); err != nil {
		s.readErr.Store(new(fmt.Errorf("read a temporary copy of the history: %w", err)))
		return nil
	}
	return b
}

func (s *spillBuffer) err() error {
	if err := s.readErr.Load(); err != nil {
		return *err
	}
	return nil
}

// close releases the file and returns the error of a read that failed.
func (s *spillBuffer) close() error {
	_ = s.file.Close() // the file may be nil, and its content is not needed any more
	return s.err()
}
