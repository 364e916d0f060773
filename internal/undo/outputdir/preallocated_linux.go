package outputdir

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"golang.org/x/sys/unix"
)

// A logFormat is a kind of log that a store preallocates, and that the store also opens without its unused end. The
// files of other stores keep their length, because they may depend on it, as PostgreSQL's WAL and mapped files do.
type logFormat struct {
	path *regexp.Regexp
	// hasEndMarker is set if the last bytes of each record include one that is not zero. Written zeros after it are then
	// unused too. Otherwise only a hole is.
	hasEndMarker bool
}

var logFormats = []logFormat{
	{regexp.MustCompile(`/\d{20}-[0-9a-f]{16}\.wal$`), true},                        // kvserver, by hashicorp/raft-wal
	{regexp.MustCompile(`/wal/([0-9a-f]{16}-[0-9a-f]{16}\.wal|[01]\.tmp)$`), false}, // etcd
	{regexp.MustCompile(`/version-2/log\.[0-9a-f]+$`), true},                        // ZooKeeper
}

// keptZeroBytes of the unused end remain. They complete the last record's padding, and mark the end of the log.
const keptZeroBytes = 4096

// trimPreallocatedLog removes the unused end of a preallocated log, which an archive would hold as 64 MiB of zeros.
// It ignores errors, because they only leave the file as it was.
func trimPreallocatedLog(dir *os.Root, name string, st fs.FileInfo) {
	path := filepath.Join(dir.Name(), name)
	i := slices.IndexFunc(logFormats, func(f logFormat) bool { return f.path.MatchString(path) })
	if i < 0 {
		return
	}
	f, err := openSameFile(dir, name, st, os.O_RDWR)
	if err != nil {
		return
	}
	defer f.Close()

	if !logFormats[i].hasEndMarker {
		_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) // preallocated pages count as data while they are cached
	}
	end := endOfData(f, st.Size())
	if logFormats[i].hasEndMarker {
		end = endOfNonZeros(f, end)
	}
	if end+keptZeroBytes < st.Size() {
		_ = f.Truncate(end + keptZeroBytes)
	}
}

// endOfData returns the offset of the hole at the end of a file, or size if it has none.
func endOfData(f *os.File, size int64) (end int64) {
	for {
		at, err := f.Seek(end, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			return end
		}
		if err == nil {
			end, err = f.Seek(at, unix.SEEK_HOLE)
		}
		if err != nil || end <= at {
			return size // the file system does not report holes
		}
	}
}

// endOfNonZeros returns the offset of the zeros that precede end.
func endOfNonZeros(f *os.File, end int64) int64 {
	buf := make([]byte, 256<<10)
	for end > 0 {
		start := max(0, end-int64(len(buf)))
		chunk := buf[:end-start]
		if _, err := f.ReadAt(chunk, start); err != nil {
			return end
		}
		if n := len(bytes.TrimRight(chunk, "\x00")); n > 0 {
			return start + int64(n)
		}
		end = start
	}
	return 0
}
