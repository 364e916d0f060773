package cluster

import (
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"brownout/internal/faultfs"
)

// minHolePunchFileBytes is the size of the smallest file that punchHoles processes. Searching a file for holes starts a
// write-back, which is not worth it for smaller files.
const minHolePunchFileBytes = 1 << 20

// punchHoles frees the space that a stopped node has allocated but never written, as in log files that are preallocated
// with 64 MiB. The files' contents do not change. Errors are ignored, because they only leave the run directory larger
// than necessary.
//
// Unwritten ranges that are in the page cache look like data. If evict is set, punchHoles first evicts the cached
// pages, so that those ranges are freed too. Eviction starts a write-back, which would delay a later removal of the
// files.
func punchHoles(data string, evict bool) {
	// These deleted files were kept only so that a power loss could restore them.
	_ = os.RemoveAll(filepath.Join(data, faultfs.TrashDir))
	_ = filepath.WalkDir(data, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return nil
		}
		if st, err := e.Info(); err == nil && st.Size() >= minHolePunchFileBytes {
			punchHolesInFile(path, evict)
		}
		return nil
	})
}

// punchHolesInFile deallocates the ranges of one file that hold no data; see punchHoles.
func punchHolesInFile(path string, evict bool) {
	f, err := os.OpenFile(path, os.O_RDWR|unix.O_NOFOLLOW, 0)
	if err != nil {
		return
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return
	}
	fd := int(f.Fd())
	if evict {
		_ = unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) // cached pages count as data even if they were only read
	}
	for at := int64(0); at < st.Size(); {
		written, err := unix.Seek(fd, at, unix.SEEK_DATA)
		if err != nil { // ENXIO: the rest of the file has no data
			written = st.Size()
		}
		if written > at && unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, at,
			written-at) != nil {
			return
		}
		if at, err = unix.Seek(fd, written, unix.SEEK_HOLE); err != nil {
			return
		}
	}
}
