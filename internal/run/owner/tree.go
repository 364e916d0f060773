package owner

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
)

// registeredOutputDirs maps the absolute path of each directory passed to [RegisterOutputDir] to its open *os.Root.
// [ChownOutputDir] works on the open directory, even if the path has since been made to refer to another directory. The
// code that removes an entry must close the entry's root.
var registeredOutputDirs sync.Map

// RegisterOutputDir declares that everything in dir is this command's output, so that [ChownOutputDir] later transfers
// its ownership to the user who ran sudo.
func RegisterOutputDir(dir string) error {
	if _, ok := lookupSudoUser(); !ok {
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
	if earlier, ok := registeredOutputDirs.Swap(path, root); ok {
		return earlier.(*os.Root).Close()
	}
	return nil
}

// PendingOutputDirs returns the directories that were passed to [RegisterOutputDir] and not yet to [ChownOutputDir].
func PendingOutputDirs() (dirs []string) {
	for dir := range registeredOutputDirs.Range {
		dirs = append(dirs, dir.(string))
	}
	return dirs
}

// ChownOutputDir makes the user who ran sudo the owner of the contents of dir, if dir was passed to
// [RegisterOutputDir]. Call it after the nodes have stopped. It clears setuid and setgid bits, and lets the user read
// and delete everything. It follows no symbolic link, and skips devices, other file systems, and files that also have a
// hard link outside dir.
func ChownOutputDir(dir string) error {
	path, _ := filepath.Abs(dir) // if Abs fails here, it also failed in RegisterOutputDir
	openRoot, ok := registeredOutputDirs.LoadAndDelete(path)
	if !ok {
		return nil
	}
	root := openRoot.(*os.Root)
	defer root.Close()
	u, _ := lookupSudoUser()
	top, err := root.Stat(".")
	if err == nil {
		w := chownWalker{user: u, device: inodeOf(top).device, linksSeen: map[inode]uint64{}}
		err = w.chownContents(root)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("give %s to user %d: %w; use sudo to read or delete it", dir, u.uid, err)
	}
	return nil
}

// An inode identifies a file by its device and inode number, and holds its number of hard links.
type inode struct{ device, number, links uint64 }

// A chownWalker changes the owner of the files in one directory tree.
type chownWalker struct {
	user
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
		return w.chmodAndChown(dir, name, st, 0o400)
	case st.Mode()&fs.ModeDevice != 0: // owning a device file would give the user access to the device
		return nil
	}
	return dir.Lchown(name, w.uid, w.gid)
}

// chmodAndChown changes the owner of the file that st describes, clears its setuid and setgid bits, and adds the
// permission bits in access. It fails if name has been replaced by another file since st was read.
func (w *chownWalker) chmodAndChown(dir *os.Root, name string, st fs.FileInfo, access fs.FileMode) error {
	f, err := dir.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	opened, err := f.Stat()
	if err != nil || !os.SameFile(opened, st) {
		return cmp.Or(err, fmt.Errorf("%s was replaced meanwhile", f.Name()))
	}
	if err := f.Chmod(st.Mode()&(fs.ModePerm|fs.ModeSticky) | access); err != nil {
		return err
	}
	return f.Chown(w.uid, w.gid)
}
