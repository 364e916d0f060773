// Package outputdir gives the files of a run's nodes to the recipient that package owner chooses.
//
// A directory is registered with [RegisterOutputDir] while it is empty. After the nodes have stopped, [ChownOutputDir]
// changes the owner of all its contents. If the command is killed, ChownInheritedDir does that.
package outputdir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"brownout/internal/run/owner"
)

type user struct{ uid, gid int }

// A Privacy says whether the files of a directory may become readable to every user.
type Privacy int

const (
	Private Privacy = iota // the files may hold secrets, so no user but their recipient gains access
	Public                 // if root remains their owner, every user may read the files
)

// An outputDir is a directory that was passed to [RegisterOutputDir].
type outputDir struct {
	root      *os.Root // stays the same directory, even if its path is made to refer to another one
	recipient user
	privacy   Privacy
}

// registeredOutputDirs maps the absolute path of each registered directory to its *outputDir. The code that removes an
// entry must close its root.
var registeredOutputDirs sync.Map

// RegisterOutputDir declares that everything in dir is this command's output, so that [ChownOutputDir] later gives it
// to its recipient.
func RegisterOutputDir(dir string, privacy Privacy) error {
	if os.Geteuid() != 0 {
		return nil
	}
	path, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}

	ForgetOutputDir(path)
	uid, gid := owner.RecipientIn(dir)
	d := &outputDir{root: root, recipient: user{uid, gid}, privacy: privacy}
	registeredOutputDirs.Store(path, d)
	return nil
}

// ForgetOutputDir reverts [RegisterOutputDir], for a directory whose contents stay as they are or are removed.
func ForgetOutputDir(dir string) {
	path, _ := filepath.Abs(dir) // if Abs fails here, it also failed in RegisterOutputDir
	if d, ok := registeredOutputDirs.LoadAndDelete(path); ok {
		d.(*outputDir).root.Close()
	}
}

// PendingOutputDirs returns the directories that were passed to [RegisterOutputDir] and not yet to [ChownOutputDir].
func PendingOutputDirs() (dirs []string) {
	for dir := range registeredOutputDirs.Range {
		dirs = append(dirs, dir.(string))
	}
	return dirs
}

// ChownOutputDir gives the contents of dir to their recipient, if dir was passed to [RegisterOutputDir]. Call it after
// the nodes have stopped. It clears setuid and setgid bits, lets the recipient read and delete everything, and trims
// preallocated logs. It follows no symbolic link, and skips devices, other file systems, and files that also have a
// hard link outside dir.
func ChownOutputDir(dir string) error {
	path, _ := filepath.Abs(dir) // if Abs fails here, it also failed in RegisterOutputDir
	registered, ok := registeredOutputDirs.LoadAndDelete(path)
	if !ok {
		return nil
	}

	d := registered.(*outputDir)
	defer d.root.Close()
	return d.chown()
}

func (d *outputDir) chown() error {
	top, err := d.root.Stat(".")
	if err == nil {
		w := chownWalker{
			user:      d.recipient,
			isPublic:  d.privacy == Public && d.recipient.uid == 0,
			device:    inodeOf(top).device,
			linksSeen: map[inode]uint64{},
		}
		err = w.chownContents(d.root)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("give %s to user %d: %w; use sudo to read or delete it", d.root.Name(), d.recipient.uid, err)
	}
	return nil
}

// An inode identifies a file by its device and inode number, and holds its number of hard links.
type inode struct{ device, number, links uint64 }

// A chownWalker changes the owner of the files in one directory tree.
type chownWalker struct {
	user
	isPublic  bool // whether every user may read the files
	device    uint64
	linksSeen map[inode]uint64 // number of links seen so far, for each file with several hard links
}

// chownContents changes the owner of everything in dir. It continues after an error, and returns the first error.
func (w *chownWalker) chownContents(dir *os.Root) error {
	entries, firstErr := fs.ReadDir(dir.FS(), ".")
	for _, e := range entries {
		if err := w.chownEntry(dir, e.Name()); !errors.Is(err, fs.ErrNotExist) {
			firstErr = cmp.Or(firstErr, err)
		}
	}
	return firstErr
}

// chownEntry changes the owner of one entry of dir, and of its contents if it is a directory. A file with several hard
// links is changed only once all of its links have been seen in the tree.
func (w *chownWalker) chownEntry(dir *os.Root, name string) error {
	st, err := dir.Lstat(name)
	if err != nil {
		return err
	}
	ino := inodeOf(st)
	if st.IsDir() {
		if ino.device != w.device {
			return nil
		}
		sub, err := dir.OpenRoot(name)
		if err != nil {
			return err
		}
		defer sub.Close()
		if err := w.chmodAndChown(sub, ".", st, 0o700); err != nil {
			return err
		}
		return w.chownContents(sub)
	}
	if ino.links > 1 {
		w.linksSeen[ino]++
		if w.linksSeen[ino] < ino.links {
			return nil
		}
	}
	switch {
	case st.Mode().IsRegular():
		trimPreallocatedLog(dir, name, st)
		return w.chmodAndChown(dir, name, st, 0o400)
	case st.Mode()&fs.ModeDevice != 0: // owning a device file would give the user access to the device
		return nil
	}
	return dir.Lchown(name, w.uid, w.gid)
}

// chmodAndChown changes the owner of the file that st describes, clears its setuid and setgid bits, and adds the
// owner's permission bits in access.
func (w *chownWalker) chmodAndChown(dir *os.Root, name string, st fs.FileInfo, access fs.FileMode) error {
	mode := st.Mode()&(fs.ModePerm|fs.ModeSticky) | access
	if w.isPublic {
		read := access &^ 0o200
		mode = mode&^0o022 | read>>3 | read>>6
	}
	if st.Mode()&^fs.ModeType == mode && uidOf(st) == w.uid {
		return nil
	}

	f, err := openSameFile(dir, name, st, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Chmod(mode); err != nil {
		return err
	}
	return f.Chown(w.uid, w.gid)
}

// openSameFile opens the file that st describes. It fails if name has been replaced by another file since st was read.
func openSameFile(dir *os.Root, name string, st fs.FileInfo, flag int) (*os.File, error) {
	f, err := dir.OpenFile(name, flag|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	opened, err := f.Stat()
	if err != nil || !os.SameFile(opened, st) {
		f.Close()
		return nil, cmp.Or(err, fmt.Errorf("%s was replaced meanwhile", f.Name()))
	}
	return f, nil
}
