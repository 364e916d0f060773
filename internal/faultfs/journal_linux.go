package faultfs

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A journal records the changes that are not durable yet, and how to roll them back.
//
// A file's bytes and size are durable when an fsync or fdatasync of the file that began after the change has returned,
// or when the kernel would have written them back (contents_linux.go).
//
// There are two durability models for changes of names (create, link, unlink, rename, mkdir, rmdir). The default model
// follows the journals of ext4 and xfs: a commit makes all earlier changes durable, in every directory. An fsync
// commits if its file or directory has changed; an fdatasync that covers only overwrites does not. A timer commits,
// too. The strict model also loses the names in unsynced directories, as POSIX allows (names_linux.go).
//
// Modes, owners and times are never rolled back. The names of probe files are always durable, and a probe's fsync
// covers only the probe's own bytes: measuring must not change what a node loses.
type journal struct {
	rootFD           int // descriptor of the backing directory
	tracksTornWrites bool
	// strictModel is set if the journal also keeps committed name changes until their directory is synced.
	strictModel     bool
	zeroFill        bool // the power loss in progress keeps file sizes, so lost appends read as zeros
	skipBackingSync bool // never sync the backing files; see [Options.Lean]
	epoch           time.Time

	lastExpiry       atomic.Int64  // when expire last ran, in nanoseconds since epoch
	imageBytes       atomic.Int64  // total size of the saved old file contents in memory
	durableEvents    atomic.Uint64 // incremented whenever changes of the store become durable
	writtenBackBytes atomic.Uint64 // bytes made durable early to keep the journal within its size limits

	mu            sync.Mutex    // guards the fields below; acquired before dirtyFile.mu
	nameChanges   []*nameChange // name changes that can still be rolled back, oldest first
	seq           uint64        // sequence number of the latest metadata change
	committedSeq  uint64        // changes up to this sequence number are committed, as on ext4 or xfs
	lastTrashID   uint64
	trashBytes    int64                 // total size of the removed files kept in the [TrashDir] directory
	nameChangeSeq map[uint64]uint64     // by inode: sequence number of its latest uncommitted name change
	attrChangeSeq map[uint64]uint64     // like nameChangeSeq, for mode, owner and times, which an fdatasync ignores
	files         map[uint64]*dirtyFile // files with unsynced changes, by inode
}

// Linux also makes changes durable without an fsync. These are its default timings for committing the file system's
// journal, and for writing back dirty pages.
const (
	journalCommitAge   = 30 * time.Second // as on xfs and btrfs; ext4 commits after 5 s
	dirtyPageExpiryAge = 30 * time.Second // vm.dirty_expire_centisecs
	writeBackInterval  = 5 * time.Second  // vm.dirty_writeback_centisecs
)

// Size limits of a journal. Changes beyond them are made durable, as by a kernel that is short of memory;
// [Loss.WrittenBack] counts the bytes.
const (
	maxImageBytes  = 128 << 20 // saved old file contents, held in memory
	maxTrashBytes  = 1 << 30   // removed files that only the strict durability model would restore
	maxNameChanges = 1 << 14   // name changes that only the strict durability model would roll back
)

// A Loss summarises what a simulated power loss discarded.
type Loss struct {
	Files int    `json:"files"` // number of files with unsynced bytes or size
	Bytes uint64 `json:"bytes"` // number of bytes rolled back or truncated
	Names int    `json:"names"` // number of name changes rolled back
	Torn  int    `json:"torn"`  // number of files whose last write was torn
	Own   int    `json:"own"`   // number of affected files and names of the store, without those of probes
	// WrittenBack is the number of bytes that were made durable early, to keep the journal within its size limits.
	WrittenBack uint64 `json:"written_back,omitempty"`

	// Default counts the store's files and names that would be lost under the default durability model, which follows
	// ext4 and xfs.
	Default int `json:"default,omitempty"`
	// Unsynced lists the paths of the store's files that lost bytes.
	Unsynced []string `json:"unsynced,omitempty"`
	// MaxAge is the age of the oldest bytes or name that the store lost. It is 0 after a torn write. A removed file that
	// comes back does not count, because few stores sync a removal.
	MaxAge time.Duration `json:"max_age_ns,omitempty"`
	// StrictOnly lists the paths that the strict durability model rolled back and that the default model keeps.
	StrictOnly []string `json:"strict_only,omitempty"`
	// Zeroed lists the paths of the store's files whose lost end was replaced with zeros.
	Zeroed []string `json:"zeroed,omitempty"`
	// Partial lists the paths of the store's files that kept a part of their last write.
	Partial []string `json:"partial,omitempty"`
}

func newJournal(root int, k Keep) (*journal, error) {
	j := &journal{
		rootFD: root, tracksTornWrites: k.Torn, strictModel: k.Names, epoch: time.Now(),
		nameChangeSeq: map[uint64]uint64{}, attrChangeSeq: map[uint64]uint64{}, files: map[uint64]*dirtyFile{},
	}
	if err := os.RemoveAll(j.path(TrashDir)); err != nil {
		return nil, err
	}
	if err := unix.Mkdirat(root, TrashDir, 0o700); err != nil {
		return nil, fmt.Errorf("create %s: %w", TrashDir, err)
	}
	return j, nil
}

// enableLossKinds makes the journal record, from now on, what it needs to simulate the kinds of power loss that k
// selects: torn writes and lost names.
func (j *journal) enableLossKinds(k Keep) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.tracksTornWrites = j.tracksTornWrites || k.Torn
	j.strictModel = j.strictModel || k.Names
}

// sync calls f to sync a file or directory, and then marks the changes that this covers as durable. nodeOwned is false
// for the sync of a probe's file, which makes no name changes durable.
func (j *journal) sync(ino uint64, nodeOwned, dataOnly bool, f func(dirty bool) syscall.Errno) syscall.Errno {
	j.mu.Lock()
	u := j.files[ino]
	seq := j.seq
	commits := j.nameChangeSeq[ino] > j.committedSeq || (!dataOnly && j.attrChangeSeq[ino] > j.committedSeq)
	j.mu.Unlock()
	var upTo *generation // the newest generation that f covers
	if u != nil {
		var allocated bool
		upTo, allocated = u.sealGenerations()
		commits = commits || allocated || (upTo != nil && !dataOnly) // a write changes the file's mtime
	}
	if errno := f(upTo != nil || commits); errno != 0 {
		return errno // the sync failed, so its changes are still not durable
	}
	if upTo != nil {
		u.mu.Lock()
		j.dropGenerations(u, slices.Index(u.generations, upTo)+1)
		u.mu.Unlock()
	}
	if !nodeOwned {
		return 0
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if commits {
		j.commit(seq)
	}
	if dataOnly && (commits || upTo != nil) { // after an fdatasync, the file's times may still be uncommitted
		j.seq++
		j.attrChangeSeq[ino] = j.seq
	}
	if j.strictModel && u == nil {
		j.applyDirSync(ino, seq)
	}
	return 0
}

// syncAll makes all of the store's bytes and names durable, as syncfs(2) does.
func (j *journal) syncAll() error {
	j.mu.Lock()
	files := slices.Collect(maps.Values(j.files))
	seq := j.seq
	j.mu.Unlock()
	for _, u := range files {
		if !u.nodeOwned {
			continue
		}
		u.mu.Lock()
		_, err := j.writeBack(u)
		u.mu.Unlock()
		if err != nil {
			return err
		}
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.commit(seq)
	j.makeNamesDurable(seq)
	return nil
}

// recordAttrChange records a change of an inode's mode, owner or times, so that the inode's next fsync commits all
// earlier metadata changes.
func (j *journal) recordAttrChange(ino uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.durableEvents.Add(1) // attribute changes are never rolled back
	j.seq++
	j.attrChangeSeq[ino] = j.seq
}

// commit makes the metadata changes up to seq durable in the default durability model, like a journal commit of ext4.
// The caller holds j.mu.
func (j *journal) commit(seq uint64) {
	if seq <= j.committedSeq {
		return
	}
	j.committedSeq = seq
	j.durableEvents.Add(1)
	done := func(_, at uint64) bool { return at <= seq }
	maps.DeleteFunc(j.nameChangeSeq, done)
	maps.DeleteFunc(j.attrChangeSeq, done)
	if !j.strictModel {
		j.makeNamesDurable(seq)
	}
}

// expireIfDue calls expire at most once a second, so that the journal stays small.
func (j *journal) expireIfDue() {
	now := int64(time.Since(j.epoch))
	last := j.lastExpiry.Load()
	if now-last > int64(time.Second) && j.lastExpiry.CompareAndSwap(last, now) {
		j.expire()
	}
}

// expire marks as durable the changes that Linux would have written back by now, and closes the files that have no
// unsynced changes left.
func (j *journal) expire() {
	j.mu.Lock()
	defer j.mu.Unlock()
	now := time.Since(j.epoch)
	for _, o := range slices.Backward(j.nameChanges) {
		if now-o.recordedAt >= journalCommitAge {
			j.commit(o.seq)
			break
		}
	}
	for (len(j.nameChanges) > maxNameChanges || j.trashBytes > maxTrashBytes) &&
		j.nameChanges[0].seq <= j.committedSeq {
		j.writtenBackBytes.Add(uint64(j.nameChanges[0].trashBytes))
		j.makeNamesDurable(j.nameChanges[0].seq)
	}
	for ino, u := range j.files {
		u.mu.Lock()
		// A probe's bytes never become durable with time. The probe verifies the power loss with bytes that it never
		// syncs, and they must be lost however long the fault takes to start.
		for u.nodeOwned && len(u.generations) > 0 &&
			now-u.generations[0].startTime >= dirtyPageExpiryAge+writeBackInterval {
			j.dropGenerations(u, 1)
		}
		if len(u.generations) == 0 || (!u.nodeOwned && u.isUnlinked()) {
			j.releaseFile(ino, u)
		}
		u.mu.Unlock()
	}
}

// losePower rolls back everything that is not durable. The files must not be in use, and the journal cannot be used
// afterwards.
func (j *journal) losePower(strict bool) (loss Loss, err error) {
	now := time.Since(j.epoch)
	j.expire()
	var errs []error
	for _, u := range j.files {
		if len(u.generations) == 0 || u.isUnlinked() {
			continue
		}
		age := now - u.generations[0].startTime
		lost, err := j.rollBack(u, &loss, u.undoAll)
		errs = append(errs, err)
		loss.Files++
		loss.Bytes += uint64(lost)
		if lost > 0 && u.nodeOwned {
			loss.Own++
			loss.MaxAge = max(loss.MaxAge, age)
			if name, ok := j.nameOf(u); ok {
				loss.Unsynced = append(loss.Unsynced, name)
			}
		}
	}
	slices.Sort(loss.Unsynced)
	n := j.countNameChangesUpTo(j.committedSeq)
	undone := j.nameChanges[n:]
	loss.Default = loss.Own + len(changedPaths(undone))
	if strict {
		undone, loss.StrictOnly = j.nameChanges, changedPaths(j.nameChanges[:n])
	}
	if i := slices.IndexFunc(undone, (*nameChange).addsName); i >= 0 {
		loss.MaxAge = max(loss.MaxAge, now-undone[i].recordedAt)
	}
	loss.Names = len(undone)
	loss.Own += len(undone)
	return j.finishLoss(loss, append(errs, j.undoNameChanges(undone)))
}

// tearLastWrites simulates a power loss that keeps only the given share of each file's last write, if that write is not
// durable. Everything else survives.
func (j *journal) tearLastWrites(share float64) (loss Loss, err error) {
	j.expire()
	var errs []error
	for _, u := range j.files {
		if u.lastWrite == nil {
			continue
		}
		cut := u.lastWrite.tearOffset(share)
		if name, ok := j.nameOf(u); ok && u.nodeOwned && (cut > u.lastWrite.off || u.lastWrite.continuesCall) {
			loss.Partial = append(loss.Partial, name)
		}
		lost, err := j.rollBack(u, &loss, func() (int64, error) { return u.tearLastWrite(cut) })
		errs = append(errs, err)
		loss.Files++
		loss.Torn++
		loss.Bytes += uint64(lost)
		if u.nodeOwned {
			loss.Own++
		}
	}
	return j.finishLoss(loss, errs)
}

// rollBack calls undo and syncs the file. If j.zeroFill is set and undo has shortened the file, rollBack extends it to
// its former size.
func (j *journal) rollBack(u *dirtyFile, loss *Loss, undo func() (int64, error)) (lost int64, err error) {
	defer func() { err = errors.Join(err, j.syncBackingFile(u)) }()
	if !j.zeroFill {
		return undo()
	}
	var before, after unix.Stat_t
	if err := unix.Fstat(u.fd, &before); err != nil {
		return 0, err
	}
	lost, err = undo()
	if err := errors.Join(err, unix.Fstat(u.fd, &after)); err != nil || after.Size >= before.Size {
		return lost, err
	}
	if name, ok := j.nameOf(u); ok && u.nodeOwned {
		loss.Zeroed = append(loss.Zeroed, name)
	}
	return lost, unix.Ftruncate(u.fd, before.Size)
}

// finishLoss completes the summary of a power loss, closes the journal's files and removes the [TrashDir] directory.
func (j *journal) finishLoss(loss Loss, errs []error) (Loss, error) {
	slices.Sort(loss.Zeroed)
	slices.Sort(loss.Partial)
	loss.WrittenBack = j.writtenBackBytes.Load()
	for _, u := range j.files {
		unix.Close(u.fd)
	}
	j.files = nil
	return loss, errors.Join(append(errs, os.RemoveAll(j.path(TrashDir)))...)
}

// nameOf returns the path of a file below the root, or false if the file was removed.
func (j *journal) nameOf(u *dirtyFile) (string, bool) {
	root, _ := os.Readlink(procFD(j.rootFD))
	name, _ := os.Readlink(procFD(u.fd))
	name, ok := strings.CutPrefix(name, root+"/")
	return name, ok && !strings.HasPrefix(name, TrashDir) && !strings.HasSuffix(name, " (deleted)")
}

// path converts a name below the root to a path that this process can open.
func (j *journal) path(name string) string { return path.Join(procFD(j.rootFD), name) }

func procFD(fd int) string { return "/proc/self/fd/" + strconv.Itoa(fd) }

// errnoOf returns the errno that err wraps, 0 for nil, or EIO for any other error.
func errnoOf(err error) syscall.Errno {
	if err == nil {
		return 0
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno
	}
	return syscall.EIO
}
