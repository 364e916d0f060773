// Package owner makes the user who ran a command with sudo the owner of the command's output. Without sudo it changes
// no ownership.
//
// A file or directory changes its owner when it is created, so existing files keep their owners. A directory in which
// nodes write is registered with [RegisterOutputDir] while it is empty. After the nodes have stopped, [ChownOutputDir]
// changes the owner of all its contents.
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

// lookupSudoUser returns the user who ran sudo. It returns false unless this process runs as root on that user's
// behalf.
func lookupSudoUser() (user, bool) {
	uid, uidErr := strconv.ParseUint(os.Getenv("SUDO_UID"), 10, 32)
	gid, gidErr := strconv.ParseUint(os.Getenv("SUDO_GID"), 10, 32)
	valid := uidErr == nil && gidErr == nil && uid != 0 && max(uid, gid) < math.MaxUint32
	return user{int(uid), int(gid)}, valid && os.Geteuid() == 0
}

// ChownToSudoUser makes the user who ran sudo the owner of a file that the caller has just created. It ignores errors,
// because some file systems have no owners.
func ChownToSudoUser(f *os.File) {
	if u, ok := lookupSudoUser(); ok {
		_ = f.Chown(u.uid, u.gid)
	}
}

// chownToSudoUser is like [ChownToSudoUser] for a path. It does not follow a symbolic link.
func chownToSudoUser(path string) {
	if u, ok := lookupSudoUser(); ok {
		_ = os.Lchown(path, u.uid, u.gid) // some file systems have no owners
	}
}

// OpenFile is [os.OpenFile] with O_CREATE. If the file is new, the user who ran sudo becomes its owner.
//
// In a sticky directory such as /tmp, fs.protected_regular, fs.protected_fifos and fs.protected_symlinks keep root from
// opening a file that another user has created there. OpenFile makes one exception: it opens a file of the user who ran
// sudo.
func OpenFile(path string, flag int, perm fs.FileMode) (*os.File, error) {
	f, err := os.OpenFile(path, flag|os.O_CREATE|os.O_EXCL, perm)
	if err == nil {
		ChownToSudoUser(f)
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
	if u, ok := lookupSudoUser(); ok && uidOf(file) == u.uid && file.Mode()&fs.ModeSymlink == 0 {
		// This is safe, because no other user can replace the file in a sticky directory.
		return os.OpenFile(path, flag&^os.O_CREATE, perm)
	}
	return nil, fmt.Errorf("%w: it belongs to user %d and is in a sticky directory, which the host's fs.protected_* "+
		"sysctls guard even against root; remove it, or choose another path", err, uidOf(file))
}

// Symlink is [os.Symlink], and makes the user who ran sudo the owner of the link.
func Symlink(to, path string) error {
	err := os.Symlink(to, path)
	if err == nil {
		chownToSudoUser(path)
	}
	return err
}

// MkdirAll is [os.MkdirAll], and makes the user who ran sudo the owner of each directory that it creates.
func MkdirAll(dir string, perm fs.FileMode) error {
	for end := 1; end <= len(dir); end++ {
		if end < len(dir) && !os.IsPathSeparator(dir[end]) {
			continue
		}
		if os.Mkdir(dir[:end], perm) == nil {
			chownToSudoUser(dir[:end])
		}
	}
	return os.MkdirAll(dir, perm) // returns any error that the loop above ignored
}
