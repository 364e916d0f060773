package run

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"brownout/internal/escape/secret"
	"brownout/internal/run/owner"
)

// FS returns a file system for reading the directory of a run or a campaign, whose content is untrusted. The file
// system opens only regular files and directories, and follows no symbolic link that leads out of dir. dir itself may
// be a symbolic link, such as runs/latest.
func FS(dir string) fs.FS { return confinedFS(dir) }

// A confinedFS is the path of a directory, and implements the file system that [FS] returns.
type confinedFS string

// withRoot opens dir as an [os.Root], calls use with the root and name, and closes the root. Because the directory is
// opened for each call, an FS needs no Close method.
func withRoot[T any](dir confinedFS, name string, use func(*os.Root, string) (T, error)) (v T, err error) {
	if !fs.ValidPath(name) || dir == "" {
		return v, &fs.PathError{Op: "open", Path: name, Err: fs.ErrInvalid}
	}
	root, err := os.OpenRoot(string(dir) + "/.") // with "/." appended, a FIFO is rejected without being opened
	if err == nil {
		defer root.Close()
		v, err = use(root, name)
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		cause := e.Err
		if cause.Error() == "path escapes from parent" { // package os does not export this error
			cause = errLinkLeavesDir
		}
		err = &fs.PathError{Op: "open", Path: name, Err: cause}
	}
	return v, err
}

var (
	errLinkLeavesDir = errors.New("a symbolic link leads out of the directory; replace the link with a copy")
	errSpecialFile   = errors.New("not a regular file or directory")
)

func (dir confinedFS) Open(name string) (fs.File, error) {
	return withRoot(dir, name, func(root *os.Root, name string) (fs.File, error) {
		if _, err := statFileOrDir(root, name); err != nil { // even opening a device can have an effect
			return nil, err
		}
		f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
		if err != nil {
			return nil, err
		}
		return f, nil
	})
}

func (dir confinedFS) Stat(name string) (fs.FileInfo, error) {
	return withRoot(dir, name, statFileOrDir)
}

func (dir confinedFS) Lstat(name string) (fs.FileInfo, error) {
	return withRoot(dir, name, (*os.Root).Lstat)
}

func (dir confinedFS) ReadLink(name string) (string, error) {
	return withRoot(dir, name, (*os.Root).Readlink)
}

// statFileOrDir is [os.Root.Stat], but returns an error for anything other than a regular file or a directory.
func statFileOrDir(root *os.Root, name string) (fs.FileInfo, error) {
	st, err := root.Stat(name)
	if err == nil && !st.Mode().IsRegular() && !st.IsDir() {
		return nil, &fs.PathError{Op: "open", Path: name, Err: errSpecialFile}
	}
	return st, err
}

// CheckInsideDir returns an error if the [FS] of dir refuses name, for example because it is a link that leads out of
// dir. A name that does not exist is no error. Call CheckInsideDir before using a path below dir as a directory of its
// own.
func CheckInsideDir(dir, name string) error {
	_, err := fs.Stat(FS(dir), filepath.ToSlash(name))
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return &fs.PathError{Op: "open", Path: filepath.Join(dir, name), Err: errors.Unwrap(err)}
}

// ListRunsInside returns the ids of the runs in dir, which is either a run store (see [StoreDir]) or a campaign's
// directory. Unlike [List], it follows links to runs outside dir only if dir is a run store.
func ListRunsInside(dir string) []string {
	ids, _ := List(dir) // an unreadable directory counts as empty
	if filepath.Base(dir) == StoreDir {
		return ids
	}
	return slices.DeleteFunc(ids, func(id string) bool { return CheckInsideDir(dir, id) != nil })
}

// Create creates a new file at path, replacing any existing file or link. It never writes through a link.
func Create(path string) (*os.File, error) {
	_ = syscall.Unlink(path) // if this fails, O_EXCL makes the open below fail
	return owner.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o644)
}

// WriteFile replaces a file atomically, and never writes through a link. It masks the secrets in a JSON file.
func WriteFile(path string, b []byte) error {
	return owner.WriteAtomically(path, func(f *os.File) error { return writeMasked(f, path, b) })
}

// WriteFileDurably is like [WriteFile], and also syncs the file.
func WriteFileDurably(path string, b []byte) error {
	err := owner.WriteAtomically(path, func(f *os.File) error { return errors.Join(writeMasked(f, path, b), f.Sync()) })
	if err != nil {
		return fmt.Errorf("write %s: %w", filepath.Base(path), err)
	}
	return nil
}

func writeMasked(f *os.File, path string, b []byte) error {
	if filepath.Ext(path) == ".json" {
		b = secret.MaskJSON(b)
	}
	_, err := f.Write(b)
	return err
}
