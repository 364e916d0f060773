package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/mount"
)

// This file implements the volumes and bind mounts that several nodes share, and mounts of their subdirectories.

// sharedBindsDir, in the run directory, holds the shared copies of bind mounts until the cluster goes down.
const sharedBindsDir = "bo-binds"

// makeSharedMounts creates the container's shared volumes and shared bind mounts, unless another node has already
// created them.
func (c *containerSpec) makeSharedMounts() error {
	for _, m := range c.Mounts {
		if _, err := os.Lstat(m.Host); m.Host == "" || err == nil {
			continue
		}
		if err := errors.Join(os.MkdirAll(filepath.Dir(m.Host), 0o700), c.populateMount(m, m.Host)); err != nil {
			return fmt.Errorf("create the shared volume at %s: %w", m.Target, err)
		}
	}
	return nil
}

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
func (c *containerSpec) cloneMount(m mountSpec) (*os.File, error) {
	if m.Subpath == "" {
		return mount.Clone(m.From)
	}
	part, err := openSubpath(m.From, m.Subpath, c.UID, c.GID)
	if err != nil {
		return nil, err
	}
	defer part.Close()
	return mount.Clone(fmt.Sprintf("/proc/self/fd/%d", part.Fd()))
}

// openSubpath opens a path below top without following symlinks out of top. It creates missing directories with the
// owner uid and gid.
func openSubpath(top, subpath string, uid, gid int) (*os.File, error) {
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

// A sharedMount is one node's mount of a shared volume or a shared bind mount.
type sharedMount struct {
	*mountSpec
	node *Node
	path string // host path of the mounted file or directory, with symlinks resolved
}

// sharedMounts returns the shared mounts of all nodes, parent directories first. The results point into the containers'
// mount lists, so they are valid only until a mount is added.
func (c *Cluster) sharedMounts() (uses []sharedMount) {
	for _, n := range c.allNodes {
		spec := n.sandbox.container
		if spec == nil {
			continue
		}
		for i, m := range spec.Mounts {
			if m.Host != "" {
				uses = append(uses, sharedMount{
					&spec.Mounts[i], n,
					filepath.Join(m.Host, resolveInRoot(m.Host, m.Subpath)),
				})
			}
		}
	}
	slices.SortStableFunc(uses, func(a, b sharedMount) int { return len(a.path) - len(b.path) })
	return uses
}

// moveSharedDirsToWriters moves each shared directory that only one node writes to that node's disk, where disk faults
// affect it. The other nodes mount the disk's backing files.
func (c *Cluster) moveSharedDirsToWriters() error {
	before := c.sharedMounts()
	for _, u := range before {
		u.hasSoleWriter = u.isSoleWriter(before)
	}
	for {
		uses := c.sharedMounts()
		i := slices.IndexFunc(uses, func(u sharedMount) bool { return u.hasSoleWriter })
		if i < 0 {
			return nil
		}
		if err := uses[i].moveToDisk(uses); err != nil {
			return fmt.Errorf("%s: move %s to its disk: %w", uses[i].node.name, uses[i].Target, err)
		}
	}
}

// isSoleWriter reports whether s.node is the only node that writes to the directory that s mounts. One-shot jobs do not
// count as writers, nor do nodes that mount a parent directory, such as the whole project.
//
// The result is false if any node mounts the directory under /run, /var/run or /tmp, where Unix sockets usually are.
// After a move to the writer's disk, the other nodes would see only the backing files and could not use those sockets.
func (s sharedMount) isSoleWriter(all []sharedMount) bool {
	if s.ReadOnly || s.node.group.Job || (!s.node.Serves() && s.Kind != MountBind && s.Subpath == "") {
		return false
	}
	if st, err := os.Lstat(s.path); err == nil && !st.IsDir() {
		return false
	}
	return !slices.ContainsFunc(all, func(o sharedMount) bool {
		writes := !o.ReadOnly && o.node != s.node && !o.node.group.Job
		return isWithin(o.path, s.path) && (writes || isWithin(o.Target, "/run", "/var/run", "/tmp"))
	})
}

// moveToDisk moves s's directory to its node's disk, and redirects all mounts that include the directory.
func (s sharedMount) moveToDisk(all []sharedMount) error {
	own := *s.mountSpec
	at := "/data/" + filepath.Base(own.Host)
	if own.Subpath != "" {
		at += "-" + hashedName(own.Subpath)
		spec := s.node.sandbox.container
		dir, err := openSubpath(own.Host, own.Subpath, ContainerIDBase+spec.UID, ContainerIDBase+spec.GID)
		if err != nil {
			return err
		}
		dir.Close()
	}
	backingPath := s.node.dir + at
	nested := map[*containerSpec][]Mount{}
	for _, o := range all {
		switch spec := o.node.sandbox.container; {
		case isWithin(o.path, s.path):
			o.Subpath = strings.TrimPrefix(strings.TrimPrefix(o.path, s.path), "/")
			o.Host = backingPath
			o.hasSoleWriter = false
			if o.node == s.node {
				o.Host = ""
				o.From = at
				// The source path is needed to copy a bind mount again onto an empty disk.
				o.Source = filepath.Join(own.Source, own.Subpath)
			}
		case isWithin(s.path, o.path):
			target := o.Target + strings.TrimPrefix(s.path, o.path)
			hides := func(m mountSpec) bool { return len(m.Target) > len(o.Target) && isWithin(target, m.Target) }
			if !slices.ContainsFunc(spec.Mounts, hides) {
				nested[spec] = append(nested[spec], Mount{Kind: o.Kind, Target: target, ReadOnly: o.ReadOnly})
			}
		}
	}
	for spec, mounts := range nested {
		for _, m := range mounts {
			from := fmt.Sprintf("%s/nested-%d", containerDir, len(spec.Mounts))
			made := mountSpec{Mount: m, From: from, Host: backingPath}
			if spec == s.node.sandbox.container {
				made = mountSpec{Mount: m, From: at}
			}
			spec.Mounts = append(spec.Mounts, made)
		}
		spec.sortMounts()
	}
	return os.Rename(s.path, backingPath)
}
