package faultfs

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// A referenceModel makes random file system calls in a directory, and tracks what must survive a power loss according
// to POSIX and to the manual's fault reference. It shares no code with the journal.
type referenceModel struct {
	t      *testing.T
	rng    *rand.Rand
	dir    string
	syncfs func()
	calls  []string

	history        []treeSnapshot // the state of the tree after each name change
	committedIndex int            // index in history of the latest state that the default durability model keeps
	dirSyncIndex   int            // index in history at the latest directory fsync; ext4 commits even if the directory is unchanged

	dirtyMtimes map[*modelInode]bool // files whose data was synced, but whose mtime is not committed
}

// A treeSnapshot maps every path of a tree to its inode. The root's path is "".
type treeSnapshot map[string]*modelInode

// A modelInode is the state of a file, directory or symbolic link in a referenceModel.
type modelInode struct {
	dir  bool
	link string // target of a symbolic link

	contents, durable []byte
	posixGuaranteed   []byte // the durable bytes, with 0 for each byte changed since; the model never writes a 0
	written           bool   // the file was written since its last fsync
	allocChanged      bool   // the file's size or blocks changed since its last fsync
	lastNameChange    int    // index in history of the latest change of the inode's names or directory entries

	syncedEntries map[string]*modelInode // a directory's entries that were synced and not changed since
}

func newReferenceModel(t *testing.T, seed uint64, dir string, syncfs func()) *referenceModel {
	m := &referenceModel{t: t, rng: rand.New(rand.NewPCG(1, seed)), dir: dir, syncfs: syncfs}
	m.history = []treeSnapshot{{"": {dir: true}}}
	m.must(os.Mkdir(dir, 0o755))
	syncfs()
	m.commitAll()
	for range 5 + m.rng.IntN(50) {
		m.makeRandomCall()
	}
	return m
}

func (m *referenceModel) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatalf("%v, after %s", err, m)
	}
}

func (m *referenceModel) String() string { return strings.Join(m.calls, "; ") }

func (m *referenceModel) log(format string, a ...any) {
	m.calls = append(m.calls, fmt.Sprintf(format, a...))
}
func (m *referenceModel) current() treeSnapshot   { return m.history[len(m.history)-1] }
func (m *referenceModel) absPath(p string) string { return path.Join(m.dir, p) }
func parentDir(p string) string                   { return strings.TrimPrefix(path.Dir("/"+p), "/") }

func isAtOrBelow(p, dir string) bool { return dir == "" || p == dir || strings.HasPrefix(p, dir+"/") }

// pickRandomPath returns a random path for which fits is true, and its inode. The inode is nil if no path fits.
func (m *referenceModel) pickRandomPath(fits func(string, *modelInode) bool) (string, *modelInode) {
	paths := slices.DeleteFunc(slices.Sorted(maps.Keys(m.current())),
		func(p string) bool { return !fits(p, m.current()[p]) })
	if len(paths) == 0 {
		return "", nil
	}
	p := paths[m.rng.IntN(len(paths))]
	return p, m.current()[p]
}

func (m *referenceModel) isEmptyDir(dir string) bool {
	_, in := m.pickRandomPath(func(p string, _ *modelInode) bool { return p != dir && isAtOrBelow(p, dir) })
	return in == nil
}

// recordNameChange appends a snapshot, modified by f, for a call that changed the entries at the given paths.
func (m *referenceModel) recordNameChange(f func(next treeSnapshot), paths ...string) {
	next := maps.Clone(m.current())
	f(next)
	for _, p := range paths {
		delete(next[parentDir(p)].syncedEntries, path.Base(p))
		for _, in := range []*modelInode{next[parentDir(p)], m.current()[p], next[p]} {
			if in != nil {
				in.lastNameChange = len(m.history)
			}
		}
	}
	m.history = append(m.history, next)
}

// copySubtree copies a subtree of the current snapshot to a new path in next.
func (m *referenceModel) copySubtree(next treeSnapshot, from, to string) {
	for p, in := range m.current() {
		if isAtOrBelow(p, from) {
			next[to+p[len(from):]] = in
		}
	}
}

func (in *modelInode) write(off int, data []byte) {
	end := off + len(data)
	in.written, in.allocChanged = true, in.allocChanged || end > len(in.contents)
	for at := off; at < min(end, len(in.contents)); at = (at/4096 + 1) * 4096 {
		piece := in.contents[at:min(end, len(in.contents), (at/4096+1)*4096)]
		in.allocChanged = in.allocChanged || bytes.Count(piece, []byte{0}) == len(piece)
	}
	in.contents = append(in.contents, make([]byte, max(end-len(in.contents), 0))...)
	copy(in.contents[off:], data)
	clear(in.posixGuaranteed[min(off, len(in.posixGuaranteed)):min(end, len(in.posixGuaranteed))])
}

func (in *modelInode) resize(size int) {
	in.written, in.allocChanged = true, true
	in.contents = append(in.contents, make([]byte, max(size-len(in.contents), 0))...)[:size]
	in.posixGuaranteed = in.posixGuaranteed[:min(size, len(in.posixGuaranteed))]
}

// sync records an fsync of the inode, or an fdatasync if dataOnly is set.
func (m *referenceModel) sync(in *modelInode, dataOnly bool) {
	commits := in.lastNameChange > m.committedIndex || in.allocChanged ||
		(!dataOnly && (in.written || m.dirtyMtimes[in]))
	if commits {
		m.commitAll()
	}
	if dataOnly && (commits || in.written) {
		m.dirtyMtimes[in] = true
	}
	if in.dir {
		m.dirSyncIndex = len(m.history) - 1
	}
	m.markDurable(in)
}

func (m *referenceModel) commitAll() {
	m.committedIndex, m.dirtyMtimes = len(m.history)-1, map[*modelInode]bool{}
}

func (m *referenceModel) markDurable(in *modelInode) {
	in.durable, in.posixGuaranteed, in.written, in.allocChanged = bytes.Clone(in.contents), bytes.Clone(in.contents), false, false
	in.syncedEntries = map[string]*modelInode{}
	for p, child := range m.current() {
		if p != "" && m.current()[parentDir(p)] == in {
			in.syncedEntries[path.Base(p)] = child
		}
	}
}

func (m *referenceModel) withFile(p string, flags int, f func(fd int) error) {
	m.t.Helper()
	fd, err := unix.Open(m.absPath(p), flags|unix.O_CLOEXEC, 0o644)
	m.must(err)
	m.must(errors.Join(f(fd), unix.Close(fd)))
}

func (m *referenceModel) randomData() []byte {
	return bytes.Repeat([]byte{byte(1 + m.rng.IntN(255))}, 1+m.rng.IntN(9000))
}

func (m *referenceModel) makeRandomCall() {
	p, file := m.pickRandomPath(func(_ string, in *modelInode) bool { return !in.dir && in.link == "" })
	d, dir := m.pickRandomPath(func(_ string, in *modelInode) bool { return in.dir })
	switch op := m.rng.IntN(40); {
	case op < 8 || file == nil:
		m.create(path.Join(d, fmt.Sprint("n", m.rng.IntN(6))), p, file)
	case op < 16:
		m.rename(path.Join(d, fmt.Sprint("n", m.rng.IntN(6))))
	case op < 19:
		p, in := m.pickRandomPath(func(p string, _ *modelInode) bool { return p != "" })
		if m.isEmptyDir(p) && in != nil {
			m.log("remove %s", p)
			m.must(os.Remove(m.absPath(p)))
			m.recordNameChange(func(next treeSnapshot) { delete(next, p) }, p)
		}
	case op < 31:
		m.modifyRandomly(p, file)
	case op < 35:
		dataOnly := m.rng.IntN(2) == 0
		m.log("fsync %s (data only: %v)", p, dataOnly)
		m.withFile(p, unix.O_RDONLY, map[bool]func(int) error{false: unix.Fsync, true: unix.Fdatasync}[dataOnly])
		m.sync(file, dataOnly)
	case op < 39:
		m.log("fsync /%s", d)
		m.withFile(d, unix.O_RDONLY, unix.Fsync)
		m.sync(dir, false)
	default:
		m.log("syncfs")
		m.syncfs()
		for _, in := range m.current() {
			m.markDurable(in)
		}
		m.commitAll()
	}
}

// create creates a file, directory or symbolic link at the path to, or a hard link to an existing file.
func (m *referenceModel) create(to, from string, file *modelInode) {
	if m.current()[to] != nil {
		return
	}
	in := &modelInode{}
	switch how := m.rng.IntN(10); {
	case how < 3:
		m.log("mkdir %s", to)
		in.dir = true
		m.must(os.Mkdir(m.absPath(to), 0o755))
	case how == 3 && file != nil:
		m.log("link %s %s", from, to)
		in = file
		m.must(os.Link(m.absPath(from), m.absPath(to)))
	case how == 4:
		m.log("symlink %s", to)
		in.link = fmt.Sprint("target", len(m.calls))
		m.must(os.Symlink(in.link, m.absPath(to)))
	case how == 5:
		m.log("O_TMPFILE, write, fsync, link %s", to)
		data := m.randomData()
		m.withFile(parentDir(to), unix.O_TMPFILE|unix.O_WRONLY, func(fd int) error {
			return errors.Join(writeFull(fd, data, 0), unix.Fsync(fd),
				unix.Linkat(unix.AT_FDCWD, procFD(fd), unix.AT_FDCWD, m.absPath(to), unix.AT_SYMLINK_FOLLOW))
		})
		in.write(0, data)
		m.sync(in, false)
	default:
		m.log("create %s", to)
		m.withFile(to, unix.O_CREAT|unix.O_EXCL|unix.O_WRONLY, func(int) error { return nil })
	}
	m.recordNameChange(func(next treeSnapshot) { next[to] = in }, to)
}

func (m *referenceModel) rename(to string) {
	from, in := m.pickRandomPath(func(p string, _ *modelInode) bool { return !isAtOrBelow(to, p) && !isAtOrBelow(p, to) })
	existing := m.current()[to]
	exchange := existing != nil && m.rng.IntN(3) == 0
	if in == nil || in == existing || (!exchange && existing != nil && (in.dir != existing.dir || !m.isEmptyDir(to))) {
		return
	}
	m.log("rename %s %s (exchange: %v)", from, to, exchange)
	flags := map[bool]uint{true: unix.RENAME_EXCHANGE}[exchange]
	m.must(unix.Renameat2(unix.AT_FDCWD, m.absPath(from), unix.AT_FDCWD, m.absPath(to), flags))
	m.recordNameChange(func(next treeSnapshot) {
		maps.DeleteFunc(next, func(p string, _ *modelInode) bool { return isAtOrBelow(p, from) || isAtOrBelow(p, to) })
		if m.copySubtree(next, from, to); exchange {
			m.copySubtree(next, to, from)
		}
	}, from, to)
}

// modifyRandomly changes a file's bytes or size.
func (m *referenceModel) modifyRandomly(p string, file *modelInode) {
	off, data := m.rng.IntN(len(file.contents)+2000), m.randomData()
	if len(file.contents) > 0 && m.rng.IntN(3) == 0 { // stay within the file, so that the write only overwrites
		off = m.rng.IntN(len(file.contents))
		data = data[:min(len(data), len(file.contents)-off)]
	}
	write := func(fd int) error { return writeFull(fd, data, int64(off)) }
	switch how := m.rng.IntN(12); {
	case how == 0:
		m.log("truncate %s %d", p, off)
		m.must(os.Truncate(m.absPath(p), int64(off)))
		file.resize(off)
	case how == 1:
		m.log("fallocate %s %d+%d", p, off, len(data))
		m.withFile(p, unix.O_WRONLY, func(fd int) error { return unix.Fallocate(fd, 0, int64(off), int64(len(data))) })
		file.resize(max(len(file.contents), off+len(data)))
	case how == 2 && off+len(data) <= len(file.contents):
		m.log("punch %s %d+%d", p, off, len(data))
		m.withFile(p, unix.O_WRONLY, func(fd int) error {
			return unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, int64(off), int64(len(data)))
		})
		file.write(off, make([]byte, len(data)))
		file.resize(len(file.contents))
	case (how == 3 || how == 4) && !file.written:
		// This needs a file without unsynced writes: a kernel syncs just this write, but slowfs syncs the whole file.
		m.log("write %s %d+%d with O_SYNC (data only: %v)", p, off, len(data), how == 4)
		m.withFile(p, unix.O_WRONLY|map[int]int{3: unix.O_SYNC, 4: unix.O_DSYNC}[how], write)
		file.write(off, data)
		m.sync(file, how == 4)
	default:
		m.log("write %s %d+%d", p, off, len(data))
		m.withFile(p, unix.O_WRONLY, write)
		file.write(off, data)
	}
}
