package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"brownout/cluster/internal/sandbox"
)

// systemDirs are the directories of an image that always stay in the overlay and are never copied to the node's disk.
var systemDirs = []string{"/bin", "/etc", "/lib", "/lib32", "/lib64", "/libx32", "/nix", "/run", "/sbin", "/usr"}

// Limits on the size of a top-level directory of the image. A directory that exceeds any of them is not copied to the
// node's disk.
const (
	maxCopiedDirBytes    = 64 << 20
	maxCopiedDirFiles    = 5000
	maxCopiedDirPrograms = 16
)

// moveContainerFilesToDisks puts the containers' root directories and shared volumes on the nodes' disks. It runs
// before the disks are mounted.
func (c *Cluster) moveContainerFilesToDisks() error {
	layers := c.cfg.LayersOnDisk || c.cfg.WatchFiles
	if (!layers && !c.cfg.Resources.LimitsDisk()) || c.cfg.Disk != DiskSlowFS || c.cfg.Block != "" {
		return nil
	}
	if err := c.moveSharedDirsToWriters(); err != nil || !layers {
		return err
	}
	for _, n := range c.allNodes {
		spec := n.sandbox.container
		if spec == nil || spec.ReadOnly {
			continue
		}
		splitRoot(spec)
		if err := copyRoot(spec, n.dir+sandbox.DiskRoot); err != nil {
			return fmt.Errorf("%s: %w", n.name, err)
		}
	}
	return nil
}

// isWithin reports whether path is one of dirs or is inside one of them.
func isWithin(path string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return path == dir || strings.HasPrefix(path, dir+"/") })
}

// hiddenPaths returns the host paths of the parts of the image that mounts hide.
func hiddenPaths(c *sandbox.ContainerSpec) (paths []string) {
	for _, m := range c.Mounts {
		paths = append(paths, filepath.Join(c.Root, sandbox.ResolveInRoot(c.Root, m.Target)))
	}
	return paths
}

// splitRoot moves the container's root directory to the node's disk (DiskRoot). It adds a mount for each part of the
// image that is not copied there and so stays in the overlay.
func splitRoot(c *sandbox.ContainerSpec) {
	var mounts []sandbox.MountSpec
	root := filepath.Clean(c.Root)
	hidden := hiddenPaths(c)
	entries, _ := os.ReadDir(root) // copyRoot reports the error
	for _, e := range entries {
		stay := []string{filepath.Join(root, e.Name())}
		if !e.IsDir() || !slices.Contains(systemDirs, "/"+e.Name()) {
			stay = pathsToKeepInOverlay(stay[0], hidden)
		}
		for _, path := range stay {
			path = strings.TrimPrefix(path, root)
			mounts = append(mounts, sandbox.MountSpec{Mount: Mount{Target: path}, From: sandbox.ContainerRoot + path})
		}
	}
	c.Mounts = append(mounts, c.Mounts...)
	c.RootOnDisk = true
}

// pathsToKeepInOverlay returns the paths under the directory top that are not copied to the node's disk. Those are the
// programs and libraries, or top as a whole if it is too large to copy.
func pathsToKeepInOverlay(top string, hidden []string) (programs []string) {
	var files, size int64
	err := filepath.Walk(top, func(path string, st fs.FileInfo, err error) error {
		switch {
		case err != nil || isWithin(path, hidden...):
			return err
		case st.Mode().IsRegular() && isProgram(path):
			programs = append(programs, path)
		default:
			files++
			size += st.Size()
		}
		if files > maxCopiedDirFiles || size > maxCopiedDirBytes || len(programs) > maxCopiedDirPrograms {
			return errors.New("too large")
		}
		return nil
	})
	if err != nil {
		return []string{top}
	}
	return programs
}

// isProgram reports whether path is an ELF file or a Java archive.
func isProgram(path string) bool {
	return strings.HasSuffix(path, ".jar") || strings.HasPrefix(readFileHead(os.OpenFile, path), elfMagic)
}

// copyRoot creates the container's root directory at the host path to, as a copy of the image without the parts that
// mounts hide.
func copyRoot(c *sandbox.ContainerSpec, to string) error {
	err := (&sandbox.TreeCopier{OmittedPaths: hiddenPaths(c)}).Copy(c.Root, to)
	if err == nil {
		err = errors.Join(os.Lchown(to, ContainerIDBase, ContainerIDBase), os.Chmod(to, 0o755))
	}
	if err != nil {
		return errors.Join(fmt.Errorf("create the writable layer on the disk: %w", err), os.RemoveAll(to))
	}
	return nil
}

// makeSharedMounts creates the container's shared volumes and shared bind mounts, unless another node has already
// created them.
func makeSharedMounts(c *sandbox.ContainerSpec) error {
	for _, m := range c.Mounts {
		if _, err := os.Lstat(m.Host); m.Host == "" || err == nil {
			continue
		}
		if err := errors.Join(os.MkdirAll(filepath.Dir(m.Host), 0o700), c.PopulateMount(m, m.Host)); err != nil {
			return fmt.Errorf("create the shared volume at %s: %w", m.Target, err)
		}
	}
	return nil
}

// A sharedMount is one node's mount of a shared volume or a shared bind mount.
type sharedMount struct {
	*sandbox.MountSpec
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
					filepath.Join(m.Host, sandbox.ResolveInRoot(m.Host, m.Subpath)),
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
		u.HasSoleWriter = u.isSoleWriter(before)
	}
	for {
		uses := c.sharedMounts()
		i := slices.IndexFunc(uses, func(u sharedMount) bool { return u.HasSoleWriter })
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
	own := *s.MountSpec
	at := "/data/" + filepath.Base(own.Host)
	if own.Subpath != "" {
		at += "-" + hashedName(own.Subpath)
		spec := s.node.sandbox.container
		dir, err := sandbox.OpenSubpath(own.Host, own.Subpath, ContainerIDBase+spec.UID, ContainerIDBase+spec.GID)
		if err != nil {
			return err
		}
		dir.Close()
	}
	backingPath := s.node.dir + at
	nested := map[*sandbox.ContainerSpec][]Mount{}
	for _, o := range all {
		switch spec := o.node.sandbox.container; {
		case isWithin(o.path, s.path):
			o.Subpath = strings.TrimPrefix(strings.TrimPrefix(o.path, s.path), "/")
			o.Host = backingPath
			o.HasSoleWriter = false
			if o.node == s.node {
				o.Host = ""
				o.From = at
				// The source path is needed to copy a bind mount again onto an empty disk.
				o.Source = filepath.Join(own.Source, own.Subpath)
			}
		case isWithin(s.path, o.path):
			target := o.Target + strings.TrimPrefix(s.path, o.path)
			hides := func(m sandbox.MountSpec) bool {
				return len(m.Target) > len(o.Target) && isWithin(target, m.Target)
			}
			if !slices.ContainsFunc(spec.Mounts, hides) {
				nested[spec] = append(nested[spec], Mount{Kind: o.Kind, Target: target, ReadOnly: o.ReadOnly})
			}
		}
	}
	for spec, mounts := range nested {
		for _, m := range mounts {
			from := fmt.Sprintf("%s/nested-%d", sandbox.ContainerDir, len(spec.Mounts))
			made := sandbox.MountSpec{Mount: m, From: from, Host: backingPath}
			if spec == s.node.sandbox.container {
				made = sandbox.MountSpec{Mount: m, From: at}
			}
			spec.Mounts = append(spec.Mounts, made)
		}
		sortMounts(spec)
	}
	return os.Rename(s.path, backingPath)
}
