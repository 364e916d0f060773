// Package owner gives the output of a command that runs as root to its recipient: the user who ran sudo or, without
// sudo, the owner of the directory in which the output is created. That is the user of a CI runner whose workspace is
// mounted into a container.
//
// A file or directory changes its owner when it is created, so existing files keep their owners. Package outputdir
// handles the directories in which nodes write.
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

func (u user) isRoot() bool { return u.uid == 0 }

// lookupSudoUser returns the user who ran sudo. It returns false unless this process runs as root on that user's
// behalf.
func lookupSudoUser() (user, bool) {
	uid, uidErr := strconv.ParseUint(os.Getenv("SUDO_UID"), 10, 32)
	gid, gidErr := strconv.ParseUint(os.Getenv("SUDO_GID"), 10, 32)
	valid := uidErr == nil && gidErr == nil && uid != 0 && max(uid, gid) < math.MaxUint32
	return user{int(uid), int(gid)}, valid && os.Geteuid() == 0
}

// recipientIn returns the user who gets what this process creates in dir. That is root if no other user has a claim, or
// if this process cannot give files away.
func recipientIn(dir string) user {
	if u, ok := lookupSudoUser(); ok {
		return u
	}
	if os.Geteuid() != 0 {
		return user{}
	}

	st, err := os.Stat(dir)
	if err != nil {
		return user{}
	}
	isShared := st.Mode()&fs.ModeSticky != 0 // as in /tmp, whose owner has no claim on the files of others
	if isShared || ownerOf(st).isRoot() {
		return user{}
	}
	return ownerOf(st)
}

// RecipientIn returns the IDs of the user who gets what this process creates in dir. They are 0 if root keeps it.
func RecipientIn(dir string) (uid, gid int) {
	u := recipientIn(dir)
	return u.uid, u.gid
}

// recipientOf returns the user who gets a new file at path.
func recipientOf(path string) user {
	dir, _ := filepath.Split(path) // filepath.Dir would resolve ".." without regard to symbolic links
	return recipientIn(dir + ".")
}

// ChownNewFile gives a file that the caller has just created to its recipient. It ignores errors, because some file
// systems have no owners.
func ChownNewFile(f *os.File) {
	if u := recipientOf(f.Name()); !u.isRoot() {
		_ = f.Chown(u.uid, u.gid)
	}
}

// chownNewPath is like [ChownNewFile] for a path. It does not follow a symbolic link.
func chownNewPath(path string) {
	if u := recipientOf(path); !u.isRoot() {
		_ = os.Lchown(path, u.uid, u.gid) // some file systems have no owners
	}
}

// OpenFile is [os.OpenFile] with O_CREATE. If the file is new, its recipient becomes its owner.
//
// In a sticky directory such as /tmp, fs.protected_regular, fs.protected_fifos and fs.protected_symlinks keep root from
// opening a file that another user has created there. OpenFile makes one exception: it opens a file of the user who ran
// sudo.
func OpenFile(path string, flag int, perm fs.FileMode) (*os.File, error) {
	f, err := os.OpenFile(path, flag|os.O_CREATE|os.O_EXCL, perm)
	if err == nil {
		ChownNewFile(f)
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
	if u, ok := lookupSudoUser(); ok && ownerOf(file).uid == u.uid && file.Mode()&fs.ModeSymlink == 0 {
		// This is safe, because no other user can replace the file in a sticky directory.
		return os.OpenFile(path, flag&^os.O_CREATE, perm)
	}
	return nil, fmt.Errorf("%w: it belongs to user %d and is in a sticky directory, which the host's fs.protected_* "+
		"sysctls guard even against root; remove it, or choose another path", err, ownerOf(file).uid)
}

// Symlink is [os.Symlink], and gives the link to its recipient.
func Symlink(to, path string) error {
	err := os.Symlink(to, path)
	if err == nil {
		chownNewPath(path)
	}
	return err
}

// MkdirAll is [os.MkdirAll], and gives each directory that it creates to its recipient.
func MkdirAll(dir string, perm fs.FileMode) error {
	for end := 1; end <= len(dir); end++ {
		if end < len(dir) && !os.IsPathSeparator(dir[end]) {
			continue
		}
		if os.Mkdir(dir[:end], perm) == nil {
			chownNewPath(dir[:end])
		}
	}
	return os.MkdirAll(dir, perm) // returns any error that the loop above ignored
}
