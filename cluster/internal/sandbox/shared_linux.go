package sandbox

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/mount"
)

// This file implements the volumes and bind mounts that several nodes share, and mounts of their subdirectories.

// SharedBindsDir, in the run directory, holds the shared copies of bind mounts until the cluster goes down.
const SharedBindsDir = "bo-binds"

// attachSharedMount mounts the host's file or directory at a new path.
func attachSharedMount(host, at string) error {
	mount.AllowExec(host)
	tree, err := mount.Clone(host)
	if err != nil {
		return err
	}
	defer tree.Close()
	return mount.Attach(tree, at)
}

// cloneMount returns a detached copy of the mount tree for m, which the caller attaches inside the container. A subpath
// is looked up at each start, because another service may create it.
func (c *ContainerSpec) cloneMount(m MountSpec) (*os.File, error) {
	if m.Subpath == "" {
		return mount.Clone(m.From)
	}
	part, err := OpenSubpath(m.From, m.Subpath, c.UID, c.GID)
	if err != nil {
		return nil, err
	}
	defer part.Close()
	return mount.Clone(fmt.Sprintf("/proc/self/fd/%d", part.Fd()))
}

// OpenSubpath opens a path below top without following symlinks out of top. It creates missing directories with the
// owner uid and gid.
func OpenSubpath(top, subpath string, uid, gid int) (*os.File, error) {
	root, err := os.OpenRoot(top)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	var path string
	for name := range strings.SplitSeq(subpath, "/") {
		path = filepath.Join(path, name)
		err := root.Mkdir(path, 0o755)
		if err == nil {
			err = root.Lchown(path, uid, gid)
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, err
		}
	}
	return root.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
}
