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

// A walFS makes the wal's files cheap to sync.
//
// The wal preallocates its files with fallocate, whose extents are marked
// unwritten: the first write into each makes the next fsync commit the file
// system's journal, which costs as much again as the data. So this file system
// writes zeros a little ahead of the wal, which reads the same as before, unless
// one write is larger than they are: so at most half of what reaches the disk is
// zeros. And it uses fdatasync, since neither size nor any time of the file matters.
type walFS struct {
	*fs.FS
	times     *DiskTimes
	syncDir   func(dir string) error // nil: the function of that name
	syncEvery time.Duration          // see Options.SyncEvery
	inject    func() error           // if not nil, what a write or a sync says before it is done
}

// syncNames makes the names in a directory durable.
func (w walFS) syncNames(dir string) error {
	if w.syncDir == nil {
		return syncDir(dir)
	}
	return w.syncDir(dir)
}

func (w walFS) injected() error {
	if w.inject == nil {
		return nil
	}
	return w.inject()
}

// Zeros reach so far ahead: for several large writes further, for their journal is
// dearer, but no further than must be, for whoever writes next waits for them too.
const (
	leastAhead = 256 << 10
	mostAhead  = 512 << 10
)

var zeros [mostAhead]byte

// Create implements [types.VFS]. The wal makes a file after it has noted that there
// is one, and writes nothing to it before it is made. So one that is there already
// is what an attempt has left that failed, and holds nothing.
func (w walFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	if err := w.injected(); err != nil {
		return nil, err
	}
	path := filepath.Join(dir, name)
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("remove a leftover segment: %w", err)
	}
	f, err := w.FS.Create(dir, name, size)
	if err != nil {
		_ = os.Remove(path) // it may have taken the last free blocks
		return nil, err
	}
	file, ok := f.(*fs.File)
	if !ok {
		return f, nil
	}
	return &walFile{walFS: w, File: &file.File, dir: dir, size: int64(size)}, nil
}

// OpenWriter implements [types.VFS]. The wal opens the file that it wrote to last.
func (w walFS) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := w.FS.OpenWriter(dir, name)
	if err != nil {
		return nil, err
	}
	file, ok := f.(*os.File)
	if !ok {
		return f, nil
	}
	size, err := w.endAtCommit(file)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("truncate after the last commit: %w", err), file.Close())
	}
	return &walFile{walFS: w, File: file, dir: dir, size: size}, nil
}

// endAtCommit overwrites with zeros whatever follows the last whole commit: it was
// being written when the machine lost power, and was never acknowledged. The wal
// would take an index among it for the file's, though it is not whole
// (raft-wal@v0.4.1 segment/writer.go:139), and could then find no entry by it.
//
// It also syncs the commits. The last may be in the page cache only, after a kill or a failed fsync, and the wal does
// not sync a file again that it finds sealed.
func (w walFS) endAtCommit(f *os.File) (size int64, err error) {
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
		if err := w.injected(); err != nil {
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
	walFS  walFS
	dir    string
	mu     sync.Mutex
	named  bool // its name in the directory is durable, by the first sync of this process
	size   int64
	synced time.Time
	zeroed int64 // everything from here to size has never been written by this process
}

// WriteAt implements [io.WriterAt].
func (f *walFile) WriteAt(p []byte, off int64) (int, error) {
	f.walFS.times.write(time.Now())
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.walFS.injected(); err != nil {
		return 0, err
	}
	n, err := writeRetrying(f.File, p, off)
	end := off + int64(len(p))
	if err != nil || end <= f.zeroed {
		return n, err
	}
	// What lies behind the end is not the wal's yet, so it may be overwritten.
	ahead := min(max(leastAhead, 8*int64(len(p))), mostAhead, f.size-end)
	if ahead > 0 && len(p) < mostAhead {
		if _, err := writeRetrying(f.File, zeros[:ahead], end); err != nil {
			return n, err
		}
		end += ahead
	}
	f.zeroed = end
	return n, nil
}

// A write that finds no memory is tried again for so long: the kernel fails it at once where it has
// a program that touches new memory wait, and a leader whose log cannot be written steps down.
const (
	memoryWithin = time.Second
	memoryAgain  = time.Millisecond
)

func writeRetrying(f io.WriterAt, p []byte, off int64) (n int, err error) {
	var again *time.Ticker
	for began := time.Now(); ; <-again.C {
		more, err := f.WriteAt(p[n:], off+int64(n))
		n += more
		if !errors.Is(err, syscall.ENOMEM) || time.Since(began) > memoryWithin {
			return n, err
		}
		if again == nil {
			again = time.NewTicker(memoryAgain)
			defer again.Stop()
		}
	}
}

// Sync implements [types.WritableFile].
func (f *walFile) Sync() error {
	asked := time.Now()
	defer func() { f.walFS.times.sync(asked, time.Now()) }()
	if err := f.walFS.injected(); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.named {
		// Also if the file was there: the process that made it may have ended before it came to this.
		if err := errors.Join(f.File.Sync(), f.walFS.syncNames(f.dir)); err != nil {
			return err
		}
		f.named = true
		f.synced = asked
		return nil
	}
	if asked.Sub(f.synced) < f.walFS.syncEvery && f.walFS.syncEvery > 0 {
		return nil
	}
	f.synced = asked
	return datasync(f.File)
}
