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

// A model makes random file system calls in a directory, and tracks what must survive a power loss according to POSIX
// and to the fault reference. It shares no code with the journal.
type model struct {
	t      *testing.T
	rng    *rand.Rand
	dir    string
	syncfs func()
	calls  []string

	history []names // the state of the tree after each name change
	commit  int     // index in history of the latest state that the default model keeps
	forced  int     // index in history at the latest directory fsync; ext4 commits even if the directory is unchanged

	mtimes map[*inode]bool // files whose data was synced, but whose mtime is not committed
}

// A snapshot maps every path of a tree to its inode. The root's path is "".
type names map[string]*inode

type inode struct {
	dir  bool
	link string // target of a symbolic link

	now, durable []byte
	posix        []byte // the durable bytes, with 0 for each byte changed since; the model never writes a 0
	written      bool   // the file was written since its last fsync
	allocated    bool   // the file's size or blocks changed since its last fsync
	named        int    // index in history of the latest change of the inode's names or directory entries

	synced map[string]*inode // a directory's entries that were synced and not changed since
}

func newModel(t *testing.T, seed uint64, dir string, syncfs func()) *model {
	m := &model{t: t, rng: rand.New(rand.NewPCG(1, seed)), dir: dir, syncfs: syncfs}
	m.history = []names{{"": {dir: true}}}
	m.must(os.Mkdir(dir, 0o755))
	syncfs()
	m.commitAll()
	for range 5 + m.rng.IntN(50) {
		m.step()
	}
	return m
}

func (m *model) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatalf("%v, after %s", err, m)
	}
}

func (m *model) String() string { return strings.Join(m.calls, "; ") }

func (m *model) call(format string, a ...any) { m.calls = append(m.calls, fmt.Sprintf(format, a...)) }
func (m *model) now() names                   { return m.history[len(m.history)-1] }
func (m *model) at(p string) string           { return path.Join(m.dir, p) }
func parent(p string) string                  { return strings.TrimPrefix(path.Dir("/"+p), "/") }
func within(p, dir string) bool               { return dir == "" || p == dir || strings.HasPrefix(p, dir+"/") }

// pick returns a random path for which fits is true, and its inode.
func (m *model) pick(fits func(string, *inode) bool) (string, *inode) {
	paths := slices.DeleteFunc(slices.Sorted(maps.Keys(m.now())), func(p string) bool { return !fits(p, m.now()[p]) })
	if len(paths) == 0 {
		return "", nil
	}
	p := paths[m.rng.IntN(len(paths))]
	return p, m.now()[p]
}

func (m *model) empty(dir string) bool {
	_, in := m.pick(func(p string, _ *inode) bool { return p != dir && within(p, dir) })
	return in == nil
}

// recordNameChange appends a snapshot, modified by f, for a call that changed the entries at the given paths.
func (m *model) change(f func(next names), paths ...string) {
	next := maps.Clone(m.now())
	f(next)
	for _, p := range paths {
		delete(next[parent(p)].synced, path.Base(p))
		for _, in := range []*inode{next[parent(p)], m.now()[p], next[p]} {
			if in != nil {
				in.named = len(m.history)
			}
		}
	}
	m.history = append(m.history, next)
}

// move copies a subtree of the current snapshot to a new path in next.
func (m *model) move(next names, from, to string) {
	for p, in := range m.now() {
		if within(p, from) {
			next[to+p[len(from):]] = in
		}
	}
}

func (in *inode) write(off int, data []byte) {
	end := off + len(data)
	in.written, in.allocated = true, in.allocated || end > len(in.now)
	for at := off; at < min(end, len(in.now)); at = (at/4096 + 1) * 4096 {
		piece := in.now[at:min(end, len(in.now), (at/4096+1)*4096)]
		in.allocated = in.allocated || bytes.Count(piece, []byte{0}) == len(piece)
	}
	in.now = append(in.now, make([]byte, max(end-len(in.now), 0))...)
	copy(in.now[off:], data)
	clear(in.posix[min(off, len(in.posix)):min(end, len(in.posix))])
}

func (in *inode) resize(size int) {
	in.written, in.allocated = true, true
	in.now = append(in.now, make([]byte, max(size-len(in.now), 0))...)[:size]
	in.posix = in.posix[:min(size, len(in.posix))]
}

// sync records an fsync, or an fdatasync.
func (m *model) sync(in *inode, dataOnly bool) {
	commits := in.named > m.commit || in.allocated || !dataOnly && (in.written || m.mtimes[in])
	if commits {
		m.commitAll()
	}
	if dataOnly && (commits || in.written) {
		m.mtimes[in] = true
	}
	if in.dir {
		m.forced = len(m.history) - 1
	}
	m.flush(in)
}

func (m *model) commitAll() {
	m.commit, m.mtimes = len(m.history)-1, map[*inode]bool{}
}

func (m *model) flush(in *inode) {
	in.durable, in.posix, in.written, in.allocated = bytes.Clone(in.now), bytes.Clone(in.now), false, false
	in.synced = map[string]*inode{}
	for p, child := range m.now() {
		if p != "" && m.now()[parent(p)] == in {
			in.synced[path.Base(p)] = child
		}
	}
}

func (m *model) with(p string, flags int, f func(fd int) error) {
	m.t.Helper()
	fd, err := unix.Open(m.at(p), flags|unix.O_CLOEXEC, 0o644)
	m.must(err)
	m.must(errors.Join(f(fd), unix.Close(fd)))
}

func (m *model) data() []byte {
	return bytes.Repeat([]byte{byte(1 + m.rng.IntN(255))}, 1+m.rng.IntN(9000))
}

func (m *model) step() {
	p, file := m.pick(func(_ string, in *inode) bool { return !in.dir && in.link == "" })
	d, dir := m.pick(func(_ string, in *inode) bool { return in.dir })
	switch op := m.rng.IntN(40); {
	case op < 8 || file == nil:
		m.create(path.Join(d, fmt.Sprint("n", m.rng.IntN(6))), p, file)
	case op < 16:
		m.rename(path.Join(d, fmt.Sprint("n", m.rng.IntN(6))))
	case op < 19:
		p, in := m.pick(func(p string, _ *inode) bool { return p != "" })
		if m.empty(p) && in != nil {
			m.call("remove %s", p)
			m.must(os.Remove(m.at(p)))
			m.change(func(next names) { delete(next, p) }, p)
		}
	case op < 31:
		m.modify(p, file)
	case op < 35:
		dataOnly := m.rng.IntN(2) == 0
		m.call("fsync %s (data only: %v)", p, dataOnly)
		m.with(p, unix.O_RDONLY, map[bool]func(int) error{false: unix.Fsync, true: unix.Fdatasync}[dataOnly])
		m.sync(file, dataOnly)
	case op < 39:
		m.call("fsync /%s", d)
		m.with(d, unix.O_RDONLY, unix.Fsync)
		m.sync(dir, false)
	default:
		m.call("syncfs")
		m.syncfs()
		for _, in := range m.now() {
			m.flush(in)
		}
		m.commitAll()
	}
}

// create creates a file, directory or symbolic link at the path to, or a hard link to an existing file.
func (m *model) create(to, from string, file *inode) {
	if m.now()[to] != nil {
		return
	}
	in := &inode{}
	switch how := m.rng.IntN(10); {
	case how < 3:
		m.call("mkdir %s", to)
		in.dir = true
		m.must(os.Mkdir(m.at(to), 0o755))
	case how == 3 && file != nil:
		m.call("link %s %s", from, to)
		in = file
		m.must(os.Link(m.at(from), m.at(to)))
	case how == 4:
		m.call("symlink %s", to)
		in.link = fmt.Sprint("target", len(m.calls))
		m.must(os.Symlink(in.link, m.at(to)))
	case how == 5:
		m.call("O_TMPFILE, write, fsync, link %s", to)
		data := m.data()
		m.with(parent(to), unix.O_TMPFILE|unix.O_WRONLY, func(fd int) error {
			return errors.Join(writeFull(fd, data, 0), unix.Fsync(fd),
				unix.Linkat(unix.AT_FDCWD, procFD(fd), unix.AT_FDCWD, m.at(to), unix.AT_SYMLINK_FOLLOW))
		})
		in.write(0, data)
		m.sync(in, false)
	default:
		m.call("create %s", to)
		m.with(to, unix.O_CREAT|unix.O_EXCL|unix.O_WRONLY, func(int) error { return nil })
	}
	m.change(func(next names) { next[to] = in }, to)
}

func (m *model) rename(to string) {
	from, in := m.pick(func(p string, _ *inode) bool { return !within(to, p) && !within(p, to) })
	there := m.now()[to]
	exchange := there != nil && m.rng.IntN(3) == 0
	if in == nil || in == there || !exchange && there != nil && (in.dir != there.dir || !m.empty(to)) {
		return
	}
	m.call("rename %s %s (exchange: %v)", from, to, exchange)
	flags := map[bool]uint{true: unix.RENAME_EXCHANGE}[exchange]
	m.must(unix.Renameat2(unix.AT_FDCWD, m.at(from), unix.AT_FDCWD, m.at(to), flags))
	m.change(func(next names) {
		maps.DeleteFunc(next, func(p string, _ *inode) bool { return within(p, from) || within(p, to) })
		if m.move(next, from, to); exchange {
			m.move(next, to, from)
		}
	}, from, to)
}

// modify changes a file's bytes or size.
func (m *model) modify(p string, file *inode) {
	off, data := m.rng.IntN(len(file.now)+2000), m.data()
	if len(file.now) > 0 && m.rng.IntN(3) == 0 { // stay within the file, so that the write only overwrites
		off = m.rng.IntN(len(file.now))
		data = data[:min(len(data), len(file.now)-off)]
	}
	write := func(fd int) error { return writeFull(fd, data, int64(off)) }
	switch how := m.rng.IntN(12); {
	case how == 0:
		m.call("truncate %s %d", p, off)
		m.must(os.Truncate(m.at(p), int64(off)))
		file.resize(off)
	case how == 1:
		m.call("fallocate %s %d+%d", p, off, len(data))
		m.with(p, unix.O_WRONLY, func(fd int) error { return unix.Fallocate(fd, 0, int64(off), int64(len(data))) })
		file.resize(max(len(file.now), off+len(data)))
	case how == 2 && off+len(data) <= len(file.now):
		m.call("punch %s %d+%d", p, off, len(data))
		m.with(p, unix.O_WRONLY, func(fd int) error {
			return unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, int64(off), int64(len(data)))
		})
		file.write(off, make([]byte, len(data)))
		file.resize(len(file.now))
	case (how == 3 || how == 4) && !file.written:
		// only on a clean file: a kernel syncs just this write, but slowfs syncs the whole file
		m.call("write %s %d+%d with O_SYNC (data only: %v)", p, off, len(data), how == 4)
		m.with(p, unix.O_WRONLY|map[int]int{3: unix.O_SYNC, 4: unix.O_DSYNC}[how], write)
		file.write(off, data)
		m.sync(file, how == 4)
	default:
		m.call("write %s %d+%d", p, off, len(data))
		m.with(p, unix.O_WRONLY, write)
		file.write(off, data)
	}
}
