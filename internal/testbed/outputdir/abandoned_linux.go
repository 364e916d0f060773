package outputdir

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// claimPrefix begins the path of each file that holds a [claim]. Only root can write there.
var claimPrefix = "/run/bo-output-"

// A claim records a registered directory outside of the process, which may be killed. The process holds a shared lock
// on the claim's file, so a claim that can be locked exclusively is abandoned.
type claim struct {
	Path    string  `json:"path"`
	DirID   string  `json:"dir_id"` // from dirID
	PID     int     `json:"pid"`
	UID     int     `json:"uid"`
	GID     int     `json:"gid"`
	Privacy Privacy `json:"privacy"`
}

// dirID identifies a directory. It includes the time of creation, because inode numbers are reused.
func dirID(root *os.Root) (string, error) {
	dir, err := root.Open(".")
	if err != nil {
		return "", err
	}
	defer dir.Close()

	var st unix.Statx_t
	if err := unix.Statx(int(dir.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_INO|unix.STATX_BTIME, &st); err != nil {
		return "", err
	}
	if st.Mask&unix.STATX_BTIME == 0 {
		return "", errors.ErrUnsupported
	}
	return fmt.Sprintf("%d-%d-%d-%d.%d", st.Dev_major, st.Dev_minor, st.Ino, st.Btime.Sec, st.Btime.Nsec), nil
}

// writeClaim stores and locks the claim to d. It returns nil if it cannot, which matters only after kill -9.
func writeClaim(path string, d *outputDir) *os.File {
	id, err := dirID(d.root)
	if err != nil {
		return nil
	}
	f, err := os.OpenFile(claimPrefix+id, os.O_WRONLY|os.O_CREATE|os.O_TRUNC|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil
	}

	c := claim{Path: path, DirID: id, PID: os.Getpid(), UID: d.recipient.uid, GID: d.recipient.gid, Privacy: d.privacy}
	if errors.Join(unix.Flock(int(f.Fd()), unix.LOCK_SH), json.NewEncoder(f).Encode(c)) != nil {
		_ = os.Remove(f.Name())
		f.Close()
		return nil
	}
	return f
}

// AnyProcess makes [ChownAbandonedDirs] handle the directories of all killed processes.
const AnyProcess = -1

// ChownAbandonedDirs is [ChownOutputDir] for the directories that the process pid had registered when it was killed.
// It returns their paths. The directories of a living process are left alone.
func ChownAbandonedDirs(pid int) (dirs []string, err error) {
	files, _ := filepath.Glob(claimPrefix + "*") // the pattern is valid
	for _, file := range files {
		if d := takeAbandonedDir(file, pid); d != nil {
			dirs = append(dirs, d.root.Name())
			err = errors.Join(err, d.chown())
			d.close()
		}
	}
	return dirs, err
}

// takeAbandonedDir locks a claim of the process pid, and opens its directory. It returns nil if there is nothing to do.
func takeAbandonedDir(file string, pid int) *outputDir {
	f, err := os.Open(file)
	if err != nil {
		return nil
	}

	var c claim
	_ = json.NewDecoder(f).Decode(&c) // an incomplete claim names no directory
	isWanted := pid == AnyProcess || pid == c.PID
	if !isWanted || unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		f.Close()
		return nil
	}

	root := c.openDir()
	if root == nil {
		_ = os.Remove(file)
		f.Close()
		return nil
	}
	return &outputDir{root: root, recipient: user{c.UID, c.GID}, privacy: c.Privacy, claim: f}
}

// openDir opens the claimed directory. It returns nil if the directory was removed, replaced or emptied since, because
// its files are then not brownout's.
func (c claim) openDir() *os.Root {
	if st, err := os.Stat(c.Path); err != nil || !st.IsDir() {
		return nil
	}
	root, err := os.OpenRoot(c.Path)
	if err != nil {
		return nil
	}

	id, idErr := dirID(root)
	_, nodesErr := root.Lstat("nodes")
	if id != c.DirID || errors.Join(idErr, nodesErr) != nil {
		root.Close()
		return nil
	}
	return root
}
