package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/faultfs"
)

// diskRoot is the root directory of a container with [Config.LayersOnDisk], which this file implements.
//
// slowfs cannot be the upper directory of an overlay. The container's root is therefore a directory on the node's disk,
// with a copy of the image's small directories. The rest of the image is mounted into it from the overlay, because a
// copy would take too long and a disk fault must not damage code.

const diskRoot = "/data/" + faultfs.ContainerLayerDir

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
		spec.splitRoot()
		if err := spec.copyRoot(n.dir + diskRoot); err != nil {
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
func (c *containerSpec) hiddenPaths() (paths []string) {
	for _, m := range c.Mounts {
		paths = append(paths, filepath.Join(c.Root, resolveInRoot(c.Root, m.Target)))
	}
	return paths
}

// splitRoot moves the container's root directory to the node's disk (diskRoot). It adds a mount for each part of the
// image that is not copied there and so stays in the overlay.
func (c *containerSpec) splitRoot() {
	var mounts []mountSpec
	root := filepath.Clean(c.Root)
	hidden := c.hiddenPaths()
	entries, _ := os.ReadDir(root) // copyRoot reports the error
	for _, e := range entries {
		stay := []string{filepath.Join(root, e.Name())}
		if !e.IsDir() || !slices.Contains(systemDirs, "/"+e.Name()) {
			stay = pathsToKeepInOverlay(stay[0], hidden)
		}
		for _, path := range stay {
			path = strings.TrimPrefix(path, root)
			mounts = append(mounts, mountSpec{Mount: Mount{Target: path}, From: containerRoot + path})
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
func (c *containerSpec) copyRoot(to string) error {
	err := (&treeCopier{omittedPaths: c.hiddenPaths()}).copy(c.Root, to)
	if err == nil {
		err = errors.Join(os.Lchown(to, ContainerIDBase, ContainerIDBase), os.Chmod(to, 0o755))
	}
	if err != nil {
		return errors.Join(fmt.Errorf("create the writable layer on the disk: %w", err), os.RemoveAll(to))
	}
	return nil
}
