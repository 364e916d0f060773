package sandbox

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"brownout/internal/run"
)

// PopulateMount creates a mount's initial content at the path to. The content is a copy of the host's files for a bind
// mount, and of the image's files for a volume.
func (c *ContainerSpec) PopulateMount(m MountSpec, to string) error {
	from := filepath.Join(c.Root, ResolveInRoot(c.Root, m.Target))
	cp := TreeCopier{}
	if m.Kind == MountBind {
		from, _ = filepath.EvalSymlinks(m.Source) // from is "" if the source is missing
		cp.limitSize = true
		cp.OmittedPaths = slices.DeleteFunc(slices.Clone(c.Omit), func(path string) bool { return path == from })
	}
	if st, err := os.Lstat(from); err != nil || (m.Kind != MountBind && (m.NoCopy || m.Subpath != "" || !st.IsDir())) {
		return makeOwnedDir(to, 0o755, ContainerIDBase+c.UID, ContainerIDBase+c.GID)
	}
	return cp.Copy(from, to)
}

// makeOwnedDir creates a directory with the given mode and owner, regardless of the umask.
func makeOwnedDir(dir string, mode fs.FileMode, uid, gid int) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	return errors.Join(os.Lchown(dir, uid, gid), os.Chmod(dir, mode))
}

// Limits on the size of a bind mount's copy.
const (
	maxBindBytes = 2 << 30
	maxBindFiles = 200_000
)

// A TreeCopier copies directories, files and symlinks for a container. It does not follow symlinks. It skips sockets,
// devices and the contents of run directories, because the source of a bind mount often contains the run directory that
// receives the copy.
type TreeCopier struct {
	// limitSize limits the copy to maxBindBytes and maxBindFiles.
	limitSize    bool
	OmittedPaths []string // source paths to skip
	files, bytes int64
}

func (c *TreeCopier) Copy(from, to string) error {
	st, err := os.Lstat(from)
	if err != nil || slices.Contains(c.OmittedPaths, from) {
		return err
	}
	c.files++
	c.bytes += st.Size()
	if c.limitSize && (c.files > maxBindFiles || c.bytes > maxBindBytes) {
		return fmt.Errorf("each node gets a copy of a bind mount, and this one exceeds %d GiB or %d files at %s; "+
			"mount a smaller directory, or put the files into the image", maxBindBytes>>30, maxBindFiles, from)
	}
	mode := st.Mode().Perm()
	switch st.Mode().Type() {
	case fs.ModeDir:
		mode |= st.Mode() & (fs.ModeSticky | fs.ModeSetgid)
		err = c.copyDir(from, to)
	case 0:
		err = copyFile(from, to)
	case fs.ModeSymlink:
		var link string
		if link, err = os.Readlink(from); err == nil {
			err = os.Symlink(link, to)
		}
	default:
		return nil
	}
	if owner := st.Sys().(*syscall.Stat_t); err == nil {
		err = os.Lchown(to, hostOwnerID(owner.Uid), hostOwnerID(owner.Gid))
	}
	if err != nil || st.Mode().Type() == fs.ModeSymlink {
		return err
	}
	return errors.Join(os.Chmod(to, mode), os.Chtimes(to, time.Time{}, st.ModTime()))
}

func (c *TreeCopier) copyDir(from, to string) error {
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	if isRunDir(from) {
		return nil
	}
	entries, err := os.ReadDir(from)
	for _, e := range entries {
		err := c.Copy(filepath.Join(from, e.Name()), filepath.Join(to, e.Name()))
		// A series of runs may remove its run directories during the copy.
		vanished := c.limitSize && errors.Is(err, fs.ErrNotExist)
		if err != nil && !vanished {
			return err
		}
	}
	return err
}

// isRunDir reports whether dir looks like the output directory of a brownout run.
func isRunDir(dir string) bool {
	has := func(name string) bool { _, err := os.Lstat(filepath.Join(dir, name)); return err == nil }
	return has(SharedBindsDir) || (has("nodes") && (has(run.CleanupFile) || has(run.PlanFile)))
}

func copyFile(from, to string) error {
	in, err := os.OpenFile(from, os.O_RDONLY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}

// hostOwnerID maps a file's user or group ID to the host ID that a container sees as the same owner, as it would in
// Docker.
func hostOwnerID(id uint32) int {
	const nobody = 65534
	switch {
	case id < ContainerIDs:
		return ContainerIDBase + int(id)
	case id >= ContainerIDBase && id < ContainerIDBase+ContainerIDs: // the IDs of an image's files are already shifted
		return int(id)
	}
	return ContainerIDBase + nobody
}

// ResolveInRoot follows the symlinks in path as if root were /, and returns an absolute path without symlinks. The path
// need not exist. A loop of symlinks resolves to a name that is too long to exist.
func ResolveInRoot(root, path string) string {
	const maxLinks = 40
	done := "/"
	rest := strings.Split(path, "/")
	for links := 0; len(rest) > 0; {
		next := filepath.Join(done, rest[0])
		rest = rest[1:]
		link, err := os.Readlink(filepath.Join(root, next))
		if err != nil || next == "/" {
			done = next
			continue
		}
		links++
		if links > maxLinks {
			return "/" + strings.Repeat("loop", 64)
		}
		rest = append(strings.Split(link, "/"), rest...)
		if filepath.IsAbs(link) {
			done = "/"
		}
	}
	return done
}
