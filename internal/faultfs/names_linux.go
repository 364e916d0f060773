package faultfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"sort"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Trash is the directory, in the backing directory, that keeps removed or replaced files for a rollback.
const Trash = ".slowfs-undo"

// A nameChange is an unsynced system call that changed directory entries. It survives a power loss entirely or not at
// all.
type naming struct {
	seq      uint64
	at       time.Duration
	edits    []edit // one edit, or for a rename two: the old name, then the new one
	exchange bool   // a rename with RENAME_EXCHANGE
	mkdir    bool
	movesDir bool   // the call moved a directory to another parent
	trash    string // path in the Trash of the inode that the last edit removed or replaced, or ""
	bytes    int64  // disk space that the inode takes in the Trash
	lasts    bool   // the change is durable in the strict model
}

// An edit is the change of one directory entry from one inode to another. Inode 0 means that the entry does not exist.
type edit struct {
	entry
	path          string // the entry's path below the root at the time of the edit
	before, after uint64
	synced        bool // the entry's directory was synced after the edit
}

// An entry is a name in a directory. It identifies the directory by inode, because the path may change.
type entry struct {
	dir  uint64
	name string
}

func newEdit(dir uint64, name string, before, after uint64) edit {
	return edit{entry: entry{dir, path.Base(name)}, path: name, before: before, after: after}
}

// The methods create, remove and rename each make a change and record how to roll it back. Paths are below the root.

// create calls f, which adds a name for an inode, and records the change.
func (j *journal) made(dir uint64, name string, mkdir bool, f func() (ino uint64, errno syscall.Errno)) syscall.Errno {
	j.tick()
	j.mu.Lock()
	defer j.mu.Unlock()
	ino, errno := f()
	if errno == 0 {
		j.note(&naming{edits: []edit{newEdit(dir, name, 0, ino)}, mkdir: mkdir})
	}
	return errno
}

// remove implements unlink and rmdir. The kernel has already checked that the call fits the file's type.
func (j *journal) remove(dir uint64, name string) error {
	j.tick()
	j.mu.Lock()
	defer j.mu.Unlock()
	var st unix.Stat_t
	if err := unix.Fstatat(j.root, name, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	o := &naming{edits: []edit{newEdit(dir, name, st.Ino, 0)}}
	if err := j.moveAside(o, name, &st); err != nil {
		return err
	}
	j.note(o)
	return nil
}

// rename implements renameat2(2). dirs are the inodes of the old and the new directory.
func (j *journal) rename(dirs [2]uint64, from, to string, flags uint) error {
	j.tick()
	j.mu.Lock()
	defer j.mu.Unlock()
	var what, there unix.Stat_t
	if err := unix.Fstatat(j.root, from, &what, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	if err := unix.Fstatat(j.root, to, &there, unix.AT_SYMLINK_NOFOLLOW); err != nil && !errors.Is(err, unix.ENOENT) {
		return err
	}
	o := &naming{
		edits:    []edit{newEdit(dirs[0], from, what.Ino, 0), newEdit(dirs[1], to, there.Ino, what.Ino)},
		exchange: flags&unix.RENAME_EXCHANGE != 0,
		movesDir: dirs[0] != dirs[1] && (isDir(&what) || isDir(&there)),
	}
	var err error
	switch {
	case flags&unix.RENAME_WHITEOUT != 0:
		return unix.EINVAL
	case there.Ino == what.Ino: // both names refer to the same file, so the rename changes nothing
		return unix.Renameat2(j.root, from, j.root, to, flags)
	case o.exchange:
		o.edits[0].after = there.Ino
	case there.Ino == 0, flags&unix.RENAME_NOREPLACE != 0:
	case isDir(&there):
		err = j.moveAside(o, to, &there)
	default: // keep the replaced file with a hard link, so that its name never disappears
		j.aside(o, &there)
		err = unix.Linkat(j.root, to, j.root, o.trash, 0)
	}
	if err != nil {
		return err
	}
	if err := unix.Renameat2(j.root, from, j.root, to, flags); err != nil {
		if o.trash != "" && isDir(&there) {
			_ = unix.Renameat(j.root, o.trash, j.root, to)
		} else if o.trash != "" {
			_ = unix.Unlinkat(j.root, o.trash, 0)
		}
		return err
	}
	j.note(o)
	return nil
}

func isDir(st *unix.Stat_t) bool { return st.Mode&unix.S_IFMT == unix.S_IFDIR }

// assignTrashPath chooses the path in the Trash for the inode that a change removes.
func (j *journal) aside(o *naming, st *unix.Stat_t) {
	j.asides++
	o.trash = path.Join(Trash, strconv.FormatUint(j.asides, 10))
	o.bytes = st.Blocks * sector
}

// moveToTrash moves a file or an empty directory to the Trash. Its inode number thus stays in use, and is not reused
// while the journal refers to it.
func (j *journal) moveAside(o *naming, name string, st *unix.Stat_t) error {
	if isDir(st) {
		d, err := os.Open(j.path(name))
		if err != nil {
			return err
		}
		defer d.Close()
		if _, err := d.Readdirnames(1); err == nil {
			return unix.ENOTEMPTY
		} else if !errors.Is(err, io.EOF) {
			return err
		}
	}
	j.aside(o, st)
	return unix.Renameat(j.root, name, j.root, o.trash)
}

// record appends a name change. The caller holds j.mu, as for all methods below.
func (j *journal) note(o *naming) {
	j.seq++
	o.seq = j.seq
	o.at = time.Since(j.epoch)
	for _, e := range o.edits {
		j.touched[e.dir] = o.seq
		j.touched[e.before] = o.seq
		j.touched[e.after] = o.seq
	}
	j.trashed += o.bytes
	j.names = append(j.names, o)
}

// countUpTo returns the number of name changes with a sequence number of at most seq.
func (j *journal) upTo(seq uint64) int {
	return sort.Search(len(j.names), func(i int) bool { return j.names[i].seq > seq })
}

// makeNamesDurable makes the name changes up to seq durable in both models.
func (j *journal) settle(seq uint64) {
	n := j.upTo(seq)
	for _, o := range j.names[:n] {
		j.forget(o)
	}
	clear(j.names[:n])
	j.names = j.names[n:]
}

// discardUndo frees what a rollback of the change would have needed.
func (j *journal) forget(o *naming) {
	j.durable.Add(1)
	if o.trash == "" {
		return
	}
	j.trashed -= o.bytes
	_ = os.Remove(j.path(o.trash)) // on error the file is removed later, with the Trash
	ino := o.edits[len(o.edits)-1].before
	if u := j.files[ino]; u != nil {
		u.mu.Lock()
		defer u.mu.Unlock()
		if u.nameless() {
			j.release(ino, u)
		}
	}
}

// applyDirSync applies the fsync of a directory in the strict model. A change is durable when a directory that it
// changed was synced afterwards, and that directory's own creation is durable. The earlier changes that it depends on
// become durable with it. The surviving state is thus always the result of a subset of the calls, in their order.
func (j *journal) syncedDir(dir, seq uint64) {
	again := false
	for _, o := range j.names[:j.upTo(seq)] {
		for i := range o.edits {
			if e := &o.edits[i]; e.dir == dir && !e.synced {
				e.synced = true
				again = true
			}
		}
	}
	for again { // once a mkdir is durable, the synced changes in that directory become durable too
		again = false
		unborn := map[uint64]bool{}
		needed := prerequisites{}
		for _, o := range j.names {
			if o.mkdir {
				unborn[o.edits[0].after] = true
			}
		}
		saved := func(e edit) bool { return e.synced && !unborn[e.dir] }
		for _, o := range slices.Backward(j.names) {
			o.lasts = needed.has(o) || slices.ContainsFunc(o.edits, saved)
			if o.lasts {
				needed.add(o)
				j.forget(o)
				again = again || o.mkdir
			}
		}
		j.names = slices.DeleteFunc(j.names, func(o *naming) bool { return o.lasts })
	}
}

// prerequisites is the set of earlier changes that durable changes depend on. A key is either a directory entry, which
// stands for all changes of that entry, or an inode with one of the special names below, which no file can have.
type prerequisites map[entry]bool

const (
	namesOf   = "."  // every change that added or removed a name of the inode
	mkdirOf   = ".." // the creation of the directory
	changesIn = "/"  // every change in a directory that was then removed
	dirMoves  = ""   // every move of a directory, since undoing only one could create a cycle
)

func (n prerequisites) add(o *naming) {
	for _, e := range o.edits {
		n[e.entry] = true
		n[entry{e.dir, mkdirOf}] = true
		n[entry{e.before, namesOf}], n[entry{e.after, namesOf}] = true, true
	}
	delete(n, entry{0, namesOf})
	if o.trash != "" {
		n[entry{o.edits[len(o.edits)-1].before, changesIn}] = true
	}
	if o.movesDir {
		n[entry{0, dirMoves}] = true
	}
}

func (n prerequisites) has(o *naming) bool {
	return o.movesDir && n[entry{0, dirMoves}] || slices.ContainsFunc(o.edits, func(e edit) bool {
		return n[e.entry] || n[entry{e.dir, changesIn}] || o.mkdir && n[entry{e.after, mkdirOf}] ||
			n[entry{e.before, namesOf}] || n[entry{e.after, namesOf}]
	})
}

// changedPaths returns the paths of the entries that differ before and after a series of changes. If a directory is
// listed, the paths below it are omitted.
func changed(series []*naming) []string {
	net := map[entry]edit{}
	for _, o := range series {
		for _, e := range o.edits {
			if first, ok := net[e.entry]; ok {
				e.before = first.before
			}
			net[e.entry] = e
		}
	}
	paths := map[string]bool{}
	for _, e := range net {
		if e.before != e.after {
			paths[e.path] = true
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(paths)), func(p string) bool { return paths[path.Dir(p)] })
}

// undo rolls back a series of name changes, the latest first.
func (j *journal) undo(series []*naming) error {
	dirs, err := j.openDirs(series)
	defer func() {
		for _, fd := range dirs {
			unix.Close(fd)
		}
	}()
	if err != nil {
		return fmt.Errorf("find the directories of unsynced names: %w", err)
	}
	for _, o := range slices.Backward(series) {
		first, last := o.edits[0], o.edits[len(o.edits)-1]
		switch {
		case o.exchange:
			err = unix.Renameat2(dirs[last.dir], last.name, dirs[first.dir], first.name, unix.RENAME_EXCHANGE)
		case len(o.edits) == 2:
			err = unix.Renameat(dirs[last.dir], last.name, dirs[first.dir], first.name)
		case o.mkdir:
			err = unix.Unlinkat(dirs[last.dir], last.name, unix.AT_REMOVEDIR)
		case last.after != 0:
			err = unix.Unlinkat(dirs[last.dir], last.name, 0)
		}
		if err == nil && o.trash != "" {
			err = unix.Renameat(j.root, o.trash, dirs[last.dir], last.name)
		}
		if err != nil {
			return fmt.Errorf("roll back the change of %s: %w", last.path, err)
		}
	}
	return nil
}

// openDirs opens the directories in which changes were made, wherever they are now.
func (j *journal) openDirs(series []*naming) (map[uint64]int, error) {
	missing := map[uint64]bool{}
	dirs := map[uint64]int{}
	for _, o := range series {
		for _, e := range o.edits {
			missing[e.dir] = true
		}
	}
	err := fs.WalkDir(os.DirFS(procFD(j.root)), ".", func(name string, e fs.DirEntry, err error) error {
		if len(missing) == 0 {
			return fs.SkipAll
		}
		if err != nil || !e.IsDir() {
			return err
		}
		var st unix.Stat_t
		if err := unix.Fstatat(j.root, name, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil || !missing[st.Ino] {
			return err
		}
		fd, err := unix.Openat(j.root, name, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
		if err == nil {
			dirs[st.Ino] = fd
			delete(missing, st.Ino)
		}
		return err
	})
	if err == nil && len(missing) > 0 {
		err = fmt.Errorf("%d were removed from the backing directory", len(missing))
	}
	return dirs, err
}
