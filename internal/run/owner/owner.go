// Package owner gives a command's output to the user who ran it with sudo. Without sudo it changes no owner.
//
// A file or directory changes its owner when it is created, so what existed before keeps its own. A directory in which
// nodes write is adopted while it is empty, and released with all its contents after the nodes have stopped.
package owner

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strconv"
)

type user struct{ uid, gid int }

// invoker returns the user who ran sudo, if this process is root on that user's behalf.
func invoker() (user, bool) {
	uid, badUID := strconv.ParseUint(os.Getenv("SUDO_UID"), 10, 32)
	gid, badGID := strconv.ParseUint(os.Getenv("SUDO_GID"), 10, 32)
	valid := badUID == nil && badGID == nil && uid != 0 && max(uid, gid) < math.MaxUint32
	return user{int(uid), int(gid)}, valid && os.Geteuid() == 0
}

// Give hands over a file that the caller has just created. A file system without owners is no error.
func Give(f *os.File) {
	if u, ok := invoker(); ok {
		_ = f.Chown(u.uid, u.gid)
	}
}

func giveName(path string) {
	if u, ok := invoker(); ok {
		_ = os.Lchown(path, u.uid, u.gid) // see Give
	}
}

// OpenFile is [os.OpenFile] with O_CREATE. It hands the file over only if it is new.
//
// In a sticky directory such as /tmp, fs.protected_regular, fs.protected_fifos and fs.protected_symlinks keep root from
// using a name that another user has planted. OpenFile makes one exception: a file of the user who ran sudo.
func OpenFile(path string, flag int, perm fs.FileMode) (*os.File, error) {
	f, err := os.OpenFile(path, flag|os.O_CREATE|os.O_EXCL, perm)
	if err == nil {
		Give(f)
		return f, nil
	}
	f, err = os.OpenFile(path, flag|os.O_CREATE, perm)
	if !errors.Is(err, fs.ErrPermission) || os.Geteuid() != 0 {
		return f, err
	}
	dir, dirErr := os.Stat(filepath.Dir(path))
	file, fileErr := os.Lstat(path)
	if dirErr != nil || fileErr != nil || dir.Mode()&fs.ModeSticky == 0 {
		return nil, err
	}
	if u, ok := invoker(); ok && uidOf(file) == u.uid && file.Mode()&fs.ModeSymlink == 0 {
		return os.OpenFile(path, flag&^os.O_CREATE, perm) // in a sticky directory, no other user can replace it
	}
	return nil, fmt.Errorf("%w: it belongs to user %d and is in a sticky directory, which the host's fs.protected_* "+
		"sysctls guard even against root; remove it, or choose another path", err, uidOf(file))
}

// Symlink is [os.Symlink], and hands over the link.
func Symlink(to, path string) error {
	err := os.Symlink(to, path)
	if err == nil {
		giveName(path)
	}
	return err
}

// MkdirAll is [os.MkdirAll], and hands over each directory that it creates.
func MkdirAll(dir string, perm fs.FileMode) error {
	for end := 1; end <= len(dir); end++ {
		if end < len(dir) && !os.IsPathSeparator(dir[end]) {
			continue
		}
		if os.Mkdir(dir[:end], perm) == nil {
			giveName(dir[:end])
		}
	}
	return os.MkdirAll(dir, perm) // reports what failed above
}
