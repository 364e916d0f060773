package owner

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// IsStream reports whether path names something that cannot be replaced, such as a pipe or /dev/stdout.
func IsStream(path string) bool {
	for _, prefix := range []string{"/dev/std", "/dev/fd/", "/proc/"} {
		if strings.HasPrefix(path, prefix) { // the descriptor may refer to a regular file, which others also write
			return true
		}
	}
	st, err := os.Stat(path)
	return err == nil && !st.Mode().IsRegular()
}

// ReplaceFile sets the content of a file that the user has named, atomically where that is possible. An existing file
// keeps its owner and mode, and a symbolic link its target.
func ReplaceFile(path string, content []byte) error {
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) && renameInto(path, content, nil) == nil {
		return nil
	}

	// Opening the file first applies its permissions, and the kernel's protection of sticky directories.
	f, err := OpenFile(path, os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()

	if !IsStream(path) {
		if replaceOpenFile(f, content) == nil {
			return nil
		}
		// The file is a mount point, or its directory is not writable.
		if err := f.Truncate(0); err != nil {
			return err
		}
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Close())
}

// replaceOpenFile atomically replaces the regular file f.
func replaceOpenFile(f *os.File, content []byte) error {
	opened, openedErr := f.Stat()
	target, linkErr := filepath.EvalSymlinks(f.Name())
	named, namedErr := os.Lstat(target)
	if err := errors.Join(openedErr, linkErr, namedErr); err != nil {
		return err
	}
	if !os.SameFile(opened, named) {
		return fs.ErrNotExist
	}
	return renameInto(target, content, opened)
}

// renameInto replaces path with content. old describes the file at path, whose mode and owner are kept, or is nil.
func renameInto(path string, content []byte, old fs.FileInfo) error {
	return WriteAtomically(path, func(f *os.File) error {
		_, err := f.Write(content)
		if old != nil {
			u := ownerOf(old)
			err = errors.Join(err, f.Chmod(old.Mode().Perm()), f.Chown(u.uid, u.gid))
		}
		return err
	})
}

// TemporarySuffix ends the name of each file from [CreateTemporary].
const TemporarySuffix = ".tmp"

// CreateTemporary creates a new, hidden file beside path, which the caller renames to path once it is complete.
func CreateTemporary(path string) (*os.File, error) {
	return OpenFile(filepath.Join(filepath.Dir(path), "."+rand.Text()+TemporarySuffix), os.O_RDWR|os.O_EXCL, 0o644)
}

// WriteAtomically has write fill a temporary file, and then renames that to path. A reader thus sees the old content or
// the new one. A link at path is replaced, and not followed.
func WriteAtomically(path string, write func(*os.File) error) error {
	f, err := CreateTemporary(path)
	if err != nil {
		return err
	}

	if err = errors.Join(write(f), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name())
	}
	return err
}
