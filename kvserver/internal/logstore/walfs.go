package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
)

// A walFS is a file system for the WAL that makes segments cheap to sync.
//
// The WAL preallocates its segments with fallocate, which marks the extents as unwritten. The first write to such an
// extent makes the next fsync commit the file system's journal, which doubles the cost. A walFS therefore writes zeros
// a little ahead of the WAL's writes, which does not change what a reader sees. It skips the zeros after a write that
// is larger than they would be, so at most half of the bytes that reach the disk are zeros. It also uses fdatasync,
// since neither the file's size nor its timestamps matter.
type walFS struct {
	*fs.FS
	times        *DiskTimes
	syncDir      func(dir string) error // replaces the package's syncDir function if not nil
	syncInterval time.Duration          // the minimum interval between syncs, for a planted bug; normally 0
	// injectFault, if not nil, is called before each create, write and sync, and can make that operation fail.
	injectFault func() error
}

// syncDirEntries makes the entries of a directory durable.
func (w walFS) syncDirEntries(dir string) error {
	if w.syncDir == nil {
		return syncDir(dir)
	}
	return w.syncDir(dir)
}

// injectedError returns the error that the fault injection hook wants the next operation to fail with, if any.
func (w walFS) injectedError() error {
	if w.injectFault == nil {
		return nil
	}
	return w.injectFault()
}

// These constants bound how many bytes are zeroed ahead of a write. Large writes zero further ahead, because their
// journal commits cost more. The upper bound is kept low, because the next writer also waits for the zeros.
const (
	minZeroAheadBytes = 256 << 10
	maxZeroAheadBytes = 512 << 10
)

var zeros [maxZeroAheadBytes]byte

// Create implements [types.VFS]. The WAL creates a segment file after adding it to the metadata, and writes to it only
// after it has been created. An existing file is therefore the empty leftover of a failed attempt, and is removed.
func (w walFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	if err := w.injectedError(); err != nil {
		return nil, err
	}
	path := filepath.Join(dir, name)
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("remove a leftover segment: %w", err)
	}
	f, err := w.FS.Create(dir, name, size)
	if err != nil {
		_ = os.Remove(path) // the partial file may have taken the last free blocks
		return nil, err
	}
	file, ok := f.(*fs.File)
	if !ok {
		return f, nil
	}
	return &walFile{walFS: w, File: &file.File, dir: dir, size: int64(size)}, nil
}

// OpenWriter implements [types.VFS]. The WAL calls it for the segment that it wrote to last.
func (w walFS) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := w.FS.OpenWriter(dir, name)
	if err != nil {
		return nil, err
	}
	file, ok := f.(*os.File)
	if !ok {
		return f, nil
	}
	size, err := w.zeroAfterLastCommit(file)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("truncate after the last commit: %w", err), file.Close())
	}
	return &walFile{walFS: w, File: file, dir: dir, size: size}, nil
}

// zeroAfterLastCommit overwrites everything after the last complete commit with zeros. Those bytes were being written
// when the machine lost power, and were never acknowledged. If they held a partial index frame, the WAL would use it as
// the segment's index (raft-wal@v0.4.1 segment/writer.go:139) and could then not find the entries.
//
// It also syncs the commits. After a kill or a failed fsync, the last commit may be only in the page cache, and the WAL
// does not sync a segment that it finds sealed.
func (w walFS) zeroAfterLastCommit(f *os.File) (size int64, err error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	size = info.Size()
	written := dataEnd(f, size)
	end, err := readCommits(f, 0, size, func([]byte) error { return nil })
	if err != nil {
		return size, err
	}
	for b := make([]byte, len(zeros)); end < written; end += int64(len(b)) {
		b = b[:min(int64(len(b)), written-end)]
		if _, err := io.ReadFull(io.NewSectionReader(f, end, int64(len(b))), b); err != nil {
			return size, err
		}
		if bytes.Equal(b, zeros[:len(b)]) {
			continue
		}
		if err := w.injectedError(); err != nil {
			return size, err
		}
		if _, err := f.WriteAt(zeros[:len(b)], end); err != nil {
			return size, err
		}
	}
	return size, f.Sync()
}

// A walFile is one segment, which the WAL writes sequentially.
type walFile struct {
	*os.File
	walFS      walFS
	dir        string
	mu         sync.Mutex
	dirSynced  bool // whether the file's directory entry is durable; set by the first Sync
	size       int64
	lastSync   time.Time
	zeroedUpTo int64 // this process has written neither data nor zeros at or after this offset
}

// WriteAt implements [io.WriterAt].
func (f *walFile) WriteAt(p []byte, off int64) (int, error) {
	f.walFS.times.recordWrite(time.Now())
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.walFS.injectedError(); err != nil {
		return 0, err
	}
	n, err := writeRetrying(f.File, p, off)
	end := off + int64(len(p))
	if err != nil || end <= f.zeroedUpTo {
		return n, err
	}
	// The WAL has not yet written past end, so that range can be zeroed.
	ahead := min(max(minZeroAheadBytes, 8*int64(len(p))), maxZeroAheadBytes, f.size-end)
	if ahead > 0 && len(p) < maxZeroAheadBytes {
		if _, err := writeRetrying(f.File, zeros[:ahead], end); err != nil {
			return n, err
		}
		end += ahead
	}
	f.zeroedUpTo = end
	return n, nil
}

// A write that fails with ENOMEM is retried for enomemRetryTimeout. Under memory pressure the kernel fails a write
// immediately, whereas a page fault would wait, and a leader that cannot write its log steps down.
const (
	enomemRetryTimeout  = time.Second
	enomemRetryInterval = time.Millisecond
)

// writeRetrying writes p at offset off, and retries on ENOMEM until enomemRetryTimeout has passed.
func writeRetrying(f io.WriterAt, p []byte, off int64) (n int, err error) {
	var retry *time.Ticker
	for began := time.Now(); ; <-retry.C {
		more, err := f.WriteAt(p[n:], off+int64(n))
		n += more
		if !errors.Is(err, syscall.ENOMEM) || time.Since(began) > enomemRetryTimeout {
			return n, err
		}
		if retry == nil {
			retry = time.NewTicker(enomemRetryInterval)
			defer retry.Stop()
		}
	}
}

// Sync implements [types.WritableFile].
func (f *walFile) Sync() error {
	start := time.Now()
	defer func() { f.walFS.times.recordSync(start, time.Now()) }()
	if err := f.walFS.injectedError(); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.dirSynced {
		// Sync the directory even if the file already existed: the process that created it may have exited before doing
		// so.
		if err := errors.Join(f.File.Sync(), f.walFS.syncDirEntries(f.dir)); err != nil {
			return err
		}
		f.dirSynced = true
		f.lastSync = start
		return nil
	}
	if start.Sub(f.lastSync) < f.walFS.syncInterval && f.walFS.syncInterval > 0 {
		return nil
	}
	f.lastSync = start
	return datasync(f.File)
}
