package faultfs

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// A dirtyFile is the journal's record of a file with bytes that are not durable.
//
// mu guards the fields below it, and is held from saving the old bytes until the change is made. Undoing the
// generations, newest first, therefore always restores the durable contents. The journal may release a record before a
// caller gets its lock: a caller that finds the record closed looks the file up again.
type dirtyFile struct {
	nodeOwned bool // the file belongs to the store under test, not to a probe that verifies a fault

	mu     sync.Mutex
	fd     int // the backing file, open for reading and writing
	closed bool
	// generations holds the file's unsynced changes, oldest first.
	generations []*generation
	lastWrite   *writeRecord // the last write, which a power loss can tear; nil if it is durable
}

// A generation is a series of changes to a file that become durable together. It ends when an fsync begins, or after
// [writeBackInterval].
type generation struct {
	startTime    time.Duration
	sizeBefore   int64 // size of the file before the generation's first change
	beforeImages []beforeImage
	sealed       bool // an fsync has begun that covers the generation, so it takes no more changes
	allocChanged bool // the file's size or blocks changed, so even an fdatasync commits the journal
}

// A beforeImage holds the contents of a byte range of a file before a change. The images of a generation are sorted by
// offset and do not overlap.
type beforeImage struct {
	off, end int64
	data     []byte // nil for a hole
}

// restore writes the saved bytes back to the file fd, or recreates the hole.
func (i beforeImage) restore(fd int) error {
	if i.data != nil {
		return writeFull(fd, i.data, i.off)
	}
	if unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, i.off, i.end-i.off) == nil {
		return nil
	}
	return writeFull(fd, make([]byte, i.end-i.off), i.off)
}

// maxDenseImageSize is the size in bytes of the largest file range that readImage copies without looking for holes.
// Larger ranges are worth the search, because a store may truncate a large preallocated log at each start.
const maxDenseImageSize = 1 << 20

// readImage returns the current contents of the file from off to end, as a beforeImage. For a large range it may return
// only the first hole or the first run of data.
func readImage(fd int, off, end int64) (beforeImage, error) {
	if end-off > maxDenseImageSize {
		// Preallocated blocks count as data while they are in the page cache.
		_ = unix.Fadvise(fd, off, end-off, unix.FADV_DONTNEED)
		_ = unix.Fadvise(fd, 0, 0, unix.FADV_RANDOM)
		data, err := unix.Seek(fd, off, unix.SEEK_DATA)
		switch {
		case errors.Is(err, unix.ENXIO):
			return beforeImage{off: off, end: end}, nil
		case err == nil && data > off:
			return beforeImage{off: off, end: min(data, end)}, nil
		}
		if hole, err := unix.Seek(fd, off, unix.SEEK_HOLE); err == nil && hole > off {
			end = min(hole, end)
		}
	}
	m := beforeImage{off, end, newImageBuffer(end - off)}
	n, err := readFull(fd, m.data, off)
	clear(m.data[n:])
	return m, err
}

// blockBuffers recycles the images of single blocks. A B-tree overwrites several for each commit, and the garbage
// collection of their images took a tenth of the server's CPU time.
var blockBuffers = sync.Pool{New: func() any { return new([blockSize]byte) }}

// newImageBuffer returns a buffer that may hold old data.
func newImageBuffer(size int64) []byte {
	if size == blockSize {
		return blockBuffers.Get().(*[blockSize]byte)[:]
	}
	return make([]byte, size)
}

// releaseImageBuffer allows the reuse of a buffer from newImageBuffer.
func releaseImageBuffer(data []byte) {
	if len(data) == blockSize {
		blockBuffers.Put((*[blockSize]byte)(data))
	}
}

// A writeRecord records the latest write to a file, so that a power loss can tear it.
type writeRecord struct {
	gen              *generation
	off, end         int64
	overwritten      []byte // the overwritten bytes, from off up to end or the former end of the file
	sizeWithoutWrite int64  // size of the file without this write
	continuesCall    bool   // see [contentChange]
}

// A contentChange describes a modification of a file's bytes from off to end, and perhaps of its size.
type contentChange struct {
	ino       uint64
	path      string // a path by which the file can be opened
	nodeOwned bool
	off, end  int64 // a negative end means the end of the file
	isWrite   bool  // true for a write, which can be torn; false for truncate and fallocate
	durable   bool  // the change is durable at once, together with the file's earlier changes
	// continuesCall is set for a write that is not the first request of its system call; see [Call.Part].
	continuesCall bool
}

const (
	sectorSize = 512
	blockSize  = 4096
)

// applyChange saves the bytes that c will overwrite, and calls f to make the change. For a write, f returns how many
// bytes it wrote.
func (j *journal) applyChange(c contentChange, f func() (int, error)) (int, error) {
	j.expireIfDue()
	u, err := j.lockFile(c)
	if err != nil {
		return 0, fmt.Errorf("journal the old contents: %w", err)
	}
	defer u.mu.Unlock()
	if c.durable {
		j.durableEvents.Add(1)
		j.dropGenerations(u, len(u.generations))
		return f()
	}
	var st unix.Stat_t
	if err := unix.Fstat(u.fd, &st); err != nil {
		return 0, err
	}
	if c.end < 0 {
		c.end = st.Size
	}
	if u.nodeOwned && j.imageBytes.Load() > maxImageBytes {
		n, err := j.writeBack(u)
		if err != nil {
			return 0, err
		}
		j.writtenBackBytes.Add(uint64(n))
	}
	g := u.currentGeneration(time.Since(j.epoch), st.Size)
	g.allocChanged = g.allocChanged || !c.isWrite || c.end > st.Size
	copied, err := g.saveBeforeImages(u.fd, c.off, min(c.end, st.Size, g.sizeBefore))
	j.imageBytes.Add(copied)
	switch {
	case err != nil:
		return 0, err
	case !j.tracksTornWrites:
		return f()
	case !c.isWrite:
		return u.applyResize(c, f)
	}

	before := newImageBuffer(max(min(c.end, st.Size)-c.off, 0))
	read, err := readFull(u.fd, before, c.off)
	if err != nil {
		return 0, err
	}
	clear(before[read:])

	n, err := f()
	if n > 0 {
		u.replaceLastWrite(&writeRecord{
			gen: g, off: c.off, end: c.off + int64(n), overwritten: before,
			sizeWithoutWrite: st.Size, continuesCall: c.continuesCall,
		})
	}
	return n, err
}

// replaceLastWrite sets the file's last write to w, which may be nil, and recycles the previous write's buffer.
func (d *dirtyFile) replaceLastWrite(w *writeRecord) {
	if d.lastWrite != nil {
		releaseImageBuffer(d.lastWrite.overwritten)
	}
	d.lastWrite = w
}

// lockFile returns the locked record of the file that c changes, and creates the record if there is none.
func (j *journal) lockFile(c contentChange) (*dirtyFile, error) {
	for {
		j.mu.Lock()
		u := j.files[c.ino]
		if u == nil {
			fd, err := unix.Open(c.path, unix.O_RDWR|unix.O_CLOEXEC, 0)
			if err != nil {
				j.mu.Unlock()
				return nil, err
			}
			makeReadsCheap(fd)
			u = &dirtyFile{fd: fd, nodeOwned: c.nodeOwned}
			j.files[c.ino] = u
		}
		j.mu.Unlock()
		u.mu.Lock()
		if !u.closed {
			return u, nil
		}
		u.mu.Unlock()
	}
}

// makeReadsCheap keeps the read of a before-image from updating the access time, and from reading ahead. Both are only
// hints, so their errors do not matter.
func makeReadsCheap(fd int) {
	_, _ = unix.FcntlInt(uintptr(fd), unix.F_SETFL, unix.O_NOATIME)
	_ = unix.Fadvise(fd, 0, 0, unix.FADV_RANDOM)
}

// releaseFile closes and removes the record of a file. The caller holds j.mu and u.mu.
func (j *journal) releaseFile(ino uint64, u *dirtyFile) {
	j.dropGenerations(u, len(u.generations))
	u.closed = true
	unix.Close(u.fd)
	delete(j.files, ino)
}

// writeBack makes a file durable and returns how many bytes of before-images that frees. The caller holds u.mu.
func (j *journal) writeBack(u *dirtyFile) (freed int64, err error) {
	if len(u.generations) == 0 {
		return 0, nil
	}
	if err := j.syncBackingFile(u); err != nil {
		return 0, err
	}
	return j.dropGenerations(u, len(u.generations)), nil
}

// syncBackingFile calls fdatasync on a backing file, unless [Options.Lean] has turned off real syncs.
func (j *journal) syncBackingFile(u *dirtyFile) error {
	if j.skipBackingSync {
		return nil
	}
	return unix.Fdatasync(u.fd)
}

// dropGenerations discards the undo data of a file's oldest n generations of changes, so that a power loss keeps those
// changes. It returns the number of bytes freed. The caller holds u.mu.
func (j *journal) dropGenerations(u *dirtyFile, n int) (freed int64) {
	for _, g := range u.generations[:n] {
		for _, m := range g.beforeImages {
			freed += int64(len(m.data))
			releaseImageBuffer(m.data)
		}
		if u.lastWrite != nil && u.lastWrite.gen == g {
			u.replaceLastWrite(nil)
		}
	}
	if u.nodeOwned && n > 0 {
		j.durableEvents.Add(1)
	}
	j.imageBytes.Add(-freed)
	u.generations = slices.Delete(u.generations, 0, n)
	return freed
}

// countTearableFiles returns how many of the store's files have an unsynced last write, which a power loss could tear.
func (j *journal) countTearableFiles() (n int) {
	j.expireIfDue()
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, u := range j.files {
		u.mu.Lock()
		if u.nodeOwned && u.lastWrite != nil {
			n++
		}
		u.mu.Unlock()
	}
	return n
}

// currentGeneration returns the generation that a new change belongs to, and starts a generation if necessary.
func (d *dirtyFile) currentGeneration(now time.Duration, size int64) *generation {
	n := len(d.generations)
	// The changes to a probe's file never become durable with time, so only an fsync ends their generation.
	if n == 0 || d.generations[n-1].sealed || (d.nodeOwned && now-d.generations[n-1].startTime >= writeBackInterval) {
		d.generations = append(d.generations, &generation{startTime: now, sizeBefore: size})
	}
	return d.generations[len(d.generations)-1]
}

// sealGenerations closes the file's generations to further changes when an fsync begins. It returns the newest
// generation, or nil if the file is durable. allocated reports whether any generation changed the file's size or
// blocks.
func (d *dirtyFile) sealGenerations() (newest *generation, allocated bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, g := range d.generations {
		g.sealed, newest, allocated = true, g, allocated || g.allocChanged
	}
	return newest, allocated
}

// isUnlinked reports whether the file has no name left, not even in the [TrashDir] directory.
func (d *dirtyFile) isUnlinked() bool {
	var st unix.Stat_t
	return unix.Fstat(d.fd, &st) == nil && st.Nlink == 0
}

// applyResize calls f to truncate the file or allocate space in it, and updates the record of the last write. A power
// loss that tears the last write must keep the resize. So applyResize forgets that write if f changes its bytes, and
// otherwise records the new size, below which a tear must not shrink the file.
func (d *dirtyFile) applyResize(c contentChange, f func() (int, error)) (int, error) {
	n, err := f()
	var st unix.Stat_t
	switch w := d.lastWrite; {
	case w == nil || err != nil:
	case c.off < w.end && c.end > w.off, unix.Fstat(d.fd, &st) != nil, st.Size < w.end:
		d.replaceLastWrite(nil)
	default:
		w.sizeWithoutWrite = st.Size
	}
	return n, err
}

// undoAll rolls back all generations and returns the number of bytes lost.
func (d *dirtyFile) undoAll() (lost int64, err error) {
	var st unix.Stat_t
	if err := unix.Fstat(d.fd, &st); err != nil {
		return 0, err
	}
	for _, g := range slices.Backward(d.generations) {
		if err := unix.Ftruncate(d.fd, g.sizeBefore); err != nil {
			return lost, err
		}
		for _, m := range g.beforeImages {
			if err := m.restore(d.fd); err != nil {
				return lost, err
			}
			lost += m.end - m.off
		}
	}
	return lost + max(st.Size-d.generations[0].sizeBefore, 0), nil
}

// nextSectorStart returns the first sector boundary after a file offset.
func nextSectorStart(off int64) int64 { return (off/sectorSize + 1) * sectorSize }

// tearOffset returns the file offset up to which the write survives. That is the given share of it, rounded down to a
// sector boundary, but at least its first sector. A write within one sector is lost whole, as is any with the share 0.
func (w *writeRecord) tearOffset(share float64) int64 {
	firstBoundary := nextSectorStart(w.off)
	if share == 0 || firstBoundary >= w.end {
		return w.off
	}
	return max((w.off+int64(share*float64(w.end-w.off)))/sectorSize*sectorSize, firstBoundary)
}

// tearLastWrite rolls back the last write from the file offset cut on, and returns the number of bytes lost.
func (d *dirtyFile) tearLastWrite(cut int64) (lost int64, err error) {
	w := d.lastWrite
	size := w.sizeWithoutWrite
	if cut > w.off {
		size = max(size, cut)
	}
	old := make([]byte, w.end-w.off) // bytes past the file's former end stay zero
	copy(old, w.overwritten)
	return w.end - cut, errors.Join(writeFull(d.fd, old[cut-w.off:], cut), unix.Ftruncate(d.fd, size))
}

// saveBeforeImages copies those parts of the file range from off to end that the generation has not saved yet. It
// returns the number of bytes that it copied into memory.
func (g *generation) saveBeforeImages(fd int, off, end int64) (copied int64, err error) {
	for off < end {
		i, _ := slices.BinarySearchFunc(g.beforeImages, off, func(m beforeImage, off int64) int {
			if m.end <= off {
				return -1
			}
			return 1
		})
		// images[i] is the first image that ends after off.
		to := end
		if i < len(g.beforeImages) {
			if g.beforeImages[i].off <= off {
				off = g.beforeImages[i].end
				continue
			}
			to = min(end, g.beforeImages[i].off)
		}
		m, err := readImage(fd, off, to)
		if err != nil {
			return copied, err
		}
		g.allocChanged = g.allocChanged || m.data == nil || hasHole(m.data, off)
		g.beforeImages = slices.Insert(g.beforeImages, i, m)
		copied += int64(len(m.data))
		off = m.end
	}
	return copied, nil
}

// hasHole reports whether data, which starts at the file offset off, has only zeros in one of its blocks. Such a block
// may be a hole or preallocated, and writing to it then changes the file's extents.
func hasHole(data []byte, off int64) bool {
	for len(data) > 0 {
		n := min(blockSize-int(off%blockSize), len(data))
		if len(bytes.TrimLeft(data[:n], "\x00")) == 0 {
			return true
		}
		data = data[n:]
		off = 0
	}
	return false
}

func readFull(fd int, b []byte, off int64) (n int, err error) {
	for n < len(b) {
		m, err := unix.Pread(fd, b[n:], off+int64(n))
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return n, err
		}
		if m == 0 { // end of file
			return n, nil
		}
		n += m
	}
	return n, nil
}

func writeFull(fd int, b []byte, off int64) error {
	for len(b) > 0 {
		n, err := unix.Pwrite(fd, b, off)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return err
		}
		b = b[n:]
		off += int64(n)
	}
	return nil
}
