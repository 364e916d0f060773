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

// TrashDir is the name of the directory, in the backing directory, that keeps removed or replaced files so that a
// simulated power loss can restore them.
const TrashDir = ".slowfs-undo"

// A nameChange is an unsynced system call that changed directory entries. It survives a power loss entirely or not at
// all.
type nameChange struct {
	seq        uint64
	recordedAt time.Duration
	edits      []entryEdit // one edit, or two for a rename: the old name, then the new name
	isExchange bool        // the call was a rename with RENAME_EXCHANGE
	isMkdir    bool
	movesDir   bool   // the call moved a directory to another parent
	trashPath  string // path in the [TrashDir] directory of the inode that the last edit removed or replaced, or ""
	trashBytes int64  // disk space that the inode at trashPath takes
	durable    bool   // the change is durable even in the strict durability model
}

func (c *nameChange) addsName() bool {
	return slices.ContainsFunc(c.edits, func(e entryEdit) bool { return e.newIno != 0 })
}

// An entryEdit is the change of one directory entry from one inode to another. Inode 0 means that the entry does not
// exist.
type entryEdit struct {
	dirEntry
	path           string // the entry's path below the root at the time of the edit
	oldIno, newIno uint64
	synced         bool // the entry's directory was synced after the edit
}

// A dirEntry is a name in a directory. It identifies the directory by inode, because the path may change.
type dirEntry struct {
	dir  uint64
	name string
}

func newEntryEdit(dir uint64, name string, before, after uint64) entryEdit {
	return entryEdit{dirEntry: dirEntry{dir, path.Base(name)}, path: name, oldIno: before, newIno: after}
}

// The methods create, remove and rename each make a change and record how to roll it back. Paths are below the root.

// create calls f, which adds a name for an inode, and records the change.
func (j *journal) create(
	dir uint64, name string, mkdir bool, f func() (ino uint64, errno syscall.Errno),
) syscall.Errno {
	j.expireIfDue()
	j.mu.Lock()
	defer j.mu.Unlock()
	ino, errno := f()
	if errno == 0 {
		j.recordNameChange(&nameChange{edits: []entryEdit{newEntryEdit(dir, name, 0, ino)}, isMkdir: mkdir})
	}
	return errno
}

// remove implements unlink and rmdir. The kernel has already checked that the call fits the file's type.
func (j *journal) remove(dir uint64, name string) error {
	j.expireIfDue()
	j.mu.Lock()
	defer j.mu.Unlock()
	var st unix.Stat_t
	if err := unix.Fstatat(j.rootFD, name, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	o := &nameChange{edits: []entryEdit{newEntryEdit(dir, name, st.Ino, 0)}}
	if err := j.moveToTrash(o, name, &st); err != nil {
		return err
	}
	j.recordNameChange(o)
	return nil
}

// rename implements renameat2(2). dirs are the inodes of the old and the new directory.
func (j *journal) rename(dirs [2]uint64, from, to string, flags uint) error {
	j.expireIfDue()
	j.mu.Lock()
	defer j.mu.Unlock()
	var source, target unix.Stat_t
	if err := unix.Fstatat(j.rootFD, from, &source, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	if err := unix.Fstatat(j.rootFD, to, &target, unix.AT_SYMLINK_NOFOLLOW); err != nil &&
		!errors.Is(err, unix.ENOENT) {
		return err
	}
	o := &nameChange{
		edits: []entryEdit{
			newEntryEdit(dirs[0], from, source.Ino, 0),
			newEntryEdit(dirs[1], to, target.Ino, source.Ino),
		},
		isExchange: flags&unix.RENAME_EXCHANGE != 0,
		movesDir:   dirs[0] != dirs[1] && (isDir(&source) || isDir(&target)),
	}
	var err error
	switch {
	case flags&unix.RENAME_WHITEOUT != 0:
		return unix.EINVAL
	case target.Ino == source.Ino: // both names refer to the same file, so the rename changes nothing
		return unix.Renameat2(j.rootFD, from, j.rootFD, to, flags)
	case o.isExchange:
		o.edits[0].newIno = target.Ino
	case target.Ino == 0, flags&unix.RENAME_NOREPLACE != 0:
	case isDir(&target):
		err = j.moveToTrash(o, to, &target)
	default: // keep the replaced file with a hard link, so that its name never disappears
		j.assignTrashPath(o, &target)
		err = unix.Linkat(j.rootFD, to, j.rootFD, o.trashPath, 0)
	}
	if err != nil {
		return err
	}
	if err := unix.Renameat2(j.rootFD, from, j.rootFD, to, flags); err != nil {
		if o.trashPath != "" && isDir(&target) {
			_ = unix.Renameat(j.rootFD, o.trashPath, j.rootFD, to)
		} else if o.trashPath != "" {
			_ = unix.Unlinkat(j.rootFD, o.trashPath, 0)
		}
		return err
	}
	j.recordNameChange(o)
	return nil
}

func isDir(st *unix.Stat_t) bool { return st.Mode&unix.S_IFMT == unix.S_IFDIR }

// assignTrashPath chooses the path in the [TrashDir] directory for the inode that a change removes.
func (j *journal) assignTrashPath(o *nameChange, st *unix.Stat_t) {
	j.lastTrashID++
	o.trashPath = path.Join(TrashDir, strconv.FormatUint(j.lastTrashID, 10))
	o.trashBytes = st.Blocks * sectorSize
}

// moveToTrash moves a file or an empty directory to the [TrashDir] directory. Its inode number thus stays in use, and
// is not reused while the journal refers to it.
func (j *journal) moveToTrash(o *nameChange, name string, st *unix.Stat_t) error {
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
	j.assignTrashPath(o, st)
	return unix.Renameat(j.rootFD, name, j.rootFD, o.trashPath)
}

// recordNameChange appends a name change to the journal. The caller holds j.mu, as for all methods below.
func (j *journal) recordNameChange(o *nameChange) {
	j.seq++
	o.seq = j.seq
	o.recordedAt = time.Since(j.epoch)
	for _, e := range o.edits {
		j.nameChangeSeq[e.dir] = o.seq
		j.nameChangeSeq[e.oldIno] = o.seq
		j.nameChangeSeq[e.newIno] = o.seq
	}
	j.trashBytes += o.trashBytes
	j.nameChanges = append(j.nameChanges, o)
}

// countNameChangesUpTo returns the number of name changes with a sequence number of at most seq.
func (j *journal) countNameChangesUpTo(seq uint64) int {
	return sort.Search(len(j.nameChanges), func(i int) bool { return j.nameChanges[i].seq > seq })
}

// makeNamesDurable makes the name changes up to seq durable, in both the default and the strict durability model.
func (j *journal) makeNamesDurable(seq uint64) {
	n := j.countNameChangesUpTo(seq)
	for _, o := range j.nameChanges[:n] {
		j.discardUndoData(o)
	}
	clear(j.nameChanges[:n])
	j.nameChanges = j.nameChanges[n:]
}

// discardUndoData deletes the removed file that the journal kept in order to roll back the change, if there is one.
func (j *journal) discardUndoData(o *nameChange) {
	j.durableEvents.Add(1)
	if o.trashPath == "" {
		return
	}
	j.trashBytes -= o.trashBytes
	_ = os.Remove(j.path(o.trashPath)) // on error the file is removed later, with the whole directory
	ino := o.edits[len(o.edits)-1].oldIno
	if u := j.files[ino]; u != nil {
		u.mu.Lock()
		defer u.mu.Unlock()
		if u.isUnlinked() {
			j.releaseFile(ino, u)
		}
	}
}

// applyDirSync applies the fsync of a directory in the strict durability model. A change is durable when a directory
// that it changed was synced afterwards, and that directory's own creation is durable. The earlier changes that it
// depends on become durable with it. The surviving state is thus always the result of a subset of the calls, in their
// order.
func (j *journal) applyDirSync(dir, seq uint64) {
	again := false
	for _, o := range j.nameChanges[:j.countNameChangesUpTo(seq)] {
		for i := range o.edits {
			if e := &o.edits[i]; e.dir == dir && !e.synced {
				e.synced = true
				again = true
			}
		}
	}
	for again { // once a mkdir is durable, the synced changes in that directory become durable too
		again = false
		undurableDirs := map[uint64]bool{}
		needed := prerequisites{}
		for _, o := range j.nameChanges {
			if o.isMkdir {
				undurableDirs[o.edits[0].newIno] = true
			}
		}
		saved := func(e entryEdit) bool { return e.synced && !undurableDirs[e.dir] }
		for _, o := range slices.Backward(j.nameChanges) {
			o.durable = needed.includes(o) || slices.ContainsFunc(o.edits, saved)
			if o.durable {
				needed.addFor(o)
				j.discardUndoData(o)
				again = again || o.isMkdir
			}
		}
		j.nameChanges = slices.DeleteFunc(j.nameChanges, func(o *nameChange) bool { return o.durable })
	}
}

// prerequisites is a set of earlier name changes that must become durable because a durable change depends on them.
// Each key stands for a group of changes. An ordinary directory entry stands for all changes of that entry. An inode
// with one of the special names below, which no file can have, stands for the changes described there.
type prerequisites map[dirEntry]bool

const (
	keyInodeNames  = "."  // every change that added or removed a name of the inode
	keyMkdir       = ".." // the creation of the directory
	keyDirContents = "/"  // every change in a directory that was then removed
	keyDirMoves    = ""   // every move of a directory, since undoing only one could create a cycle
)

// addFor adds the prerequisites of the change o to the set.
func (p prerequisites) addFor(o *nameChange) {
	for _, e := range o.edits {
		p[e.dirEntry] = true
		p[dirEntry{e.dir, keyMkdir}] = true
		p[dirEntry{e.oldIno, keyInodeNames}], p[dirEntry{e.newIno, keyInodeNames}] = true, true
	}
	delete(p, dirEntry{0, keyInodeNames})
	if o.trashPath != "" {
		p[dirEntry{o.edits[len(o.edits)-1].oldIno, keyDirContents}] = true
	}
	if o.movesDir {
		p[dirEntry{0, keyDirMoves}] = true
	}
}

// includes reports whether the change o is one of the prerequisites.
func (p prerequisites) includes(o *nameChange) bool {
	return (o.movesDir && p[dirEntry{0, keyDirMoves}]) || slices.ContainsFunc(o.edits, func(e entryEdit) bool {
		return p[e.dirEntry] || p[dirEntry{e.dir, keyDirContents}] || (o.isMkdir && p[dirEntry{e.newIno, keyMkdir}]) ||
			p[dirEntry{e.oldIno, keyInodeNames}] || p[dirEntry{e.newIno, keyInodeNames}]
	})
}

// changedPaths returns the paths of the entries that differ before and after a series of changes. If a directory is
// listed, the paths below it are omitted.
func changedPaths(series []*nameChange) []string {
	net := map[dirEntry]entryEdit{}
	for _, o := range series {
		for _, e := range o.edits {
			if first, ok := net[e.dirEntry]; ok {
				e.oldIno = first.oldIno
			}
			net[e.dirEntry] = e
		}
	}
	paths := map[string]bool{}
	for _, e := range net {
		if e.oldIno != e.newIno {
			paths[e.path] = true
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(paths)), func(p string) bool { return paths[path.Dir(p)] })
}

// undoNameChanges rolls back a series of name changes, the latest first.
func (j *journal) undoNameChanges(series []*nameChange) error {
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
		case o.isExchange:
			err = unix.Renameat2(dirs[last.dir], last.name, dirs[first.dir], first.name, unix.RENAME_EXCHANGE)
		case len(o.edits) == 2:
			err = unix.Renameat(dirs[last.dir], last.name, dirs[first.dir], first.name)
		case o.isMkdir:
			err = unix.Unlinkat(dirs[last.dir], last.name, unix.AT_REMOVEDIR)
		case last.newIno != 0:
			err = unix.Unlinkat(dirs[last.dir], last.name, 0)
		}
		if err == nil && o.trashPath != "" {
			err = unix.Renameat(j.rootFD, o.trashPath, dirs[last.dir], last.name)
		}
		if err != nil {
			return fmt.Errorf("roll back the change of %s: %w", last.path, err)
		}
	}
	return nil
}

// openDirs opens each directory that the series of changes modified, even if the directory has been renamed since.
func (j *journal) openDirs(series []*nameChange) (map[uint64]int, error) {
	missing := map[uint64]bool{}
	dirs := map[uint64]int{}
	for _, o := range series {
		for _, e := range o.edits {
			missing[e.dir] = true
		}
	}
	err := fs.WalkDir(os.DirFS(procFD(j.rootFD)), ".", func(name string, e fs.DirEntry, err error) error {
		if len(missing) == 0 {
			return fs.SkipAll
		}
		if err != nil || !e.IsDir() {
			return err
		}
		var st unix.Stat_t
		if err := unix.Fstatat(j.rootFD, name, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil || !missing[st.Ino] {
			return err
		}
		fd, err := unix.Openat(j.rootFD, name, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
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
