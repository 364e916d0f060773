package sandbox

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"brownout/internal/faultfs"
	"brownout/internal/sys/mount"
)

// A node that runs a container has the same sandbox as any other node, so its init process and the fault probes find
// /data, /run and this binary in the usual places. For each command, the container's file system is assembled from
// ContainerDir; see [ContainerSpec.enter].
const (
	// LayerDir is the subdirectory of the node's directory that holds the container's writable layer and the copies of
	// its bind mounts.
	LayerDir      = "layer"
	ContainerDir  = "/container" // where LayerDir is mounted in the sandbox
	ContainerRoot = ContainerDir + "/root"
	SharedDir     = "shared" // subdirectory of the run directory with the shared volumes

	memoryLayerBytes = 4 << 30 // size of a writable layer on tmpfs
)

// A ContainerSpec is a [Container] whose mounts have been resolved to paths in the sandbox.
type ContainerSpec struct {
	Container
	Mounts     []MountSpec // sorted so that a directory precedes the mounts inside it
	RootOnDisk bool        // the container's root is on the node's disk; see splitRoot in package cluster
}

// A MountSpec is a [Mount] together with From, the path of its content in the sandbox. Kind is empty if the sandbox
// already provides the content, as for /proc.
type MountSpec struct {
	Mount
	From string
	Host string // for a shared mount, the host path that is mounted at From

	// set if only this node writes the shared directory, which is then moved to this node's disk
	HasSoleWriter bool `json:"-"`
}

// IsOnDisk reports whether the mount is on the node's disk.
func (m MountSpec) IsOnDisk() bool { return strings.HasPrefix(m.From, "/data/") }

// diskPaths returns the container's mount points, and for each whether it is on the node's disk.
func (c *ContainerSpec) diskPaths() diskPaths {
	paths := diskPaths{"/": c.RootOnDisk}
	for _, m := range c.Mounts {
		paths[m.Target] = m.IsOnDisk()
		paths[ResolveInRoot(c.Root, m.Target)] = m.IsOnDisk()
	}
	return paths
}

// createLayerDir creates the directory layer with the container's root and mounts, in init's mount namespace. It
// returns how the writable layer is stored.
func (c *ContainerSpec) createLayerDir(layer string) (storage rootLayer, err error) {
	if err := makeOwnedDir(layer, 0o700, ContainerIDBase, ContainerIDBase); err != nil {
		return storage, err
	}
	if storage, err = c.mountRoot(layer); err != nil {
		return storage, err
	}
	for _, m := range c.Mounts {
		name, inLayer := strings.CutPrefix(m.From, ContainerDir)
		if !inLayer || m.Kind == "" {
			continue
		}
		switch at := layer + name; {
		case m.Kind == MountTmpfs:
			err = os.Mkdir(at, 0o700)
			if err == nil {
				err = m.mountTmpfs(at)
			}
		case m.Kind == MountFile:
			err = errors.Join(os.WriteFile(at, m.Content, 0o600), os.Chmod(at, cmp.Or(m.Mode.Perm(), 0o444)),
				os.Chown(at, ContainerIDBase+c.UID, ContainerIDBase+c.GID))
		case m.Host != "":
			err = attachSharedMount(m.Host, at)
		default:
			err = c.PopulateMount(m, at)
		}
		if err != nil {
			return storage, fmt.Errorf("mount at %s: %w", m.Target, err)
		}
	}
	for name, limit := range c.Ulimits { // only the host's root can raise a hard limit
		var current syscall.Rlimit
		if syscall.Getrlimit(RlimitByName[name], &current) == nil && current.Max < uint64(limit[1]) {
			current.Max = uint64(limit[1])
			_ = syscall.Setrlimit(RlimitByName[name], &current) // if the host refuses, its hard limit applies
		}
	}
	return storage, nil
}

// A LayerKind specifies how a container's writable layer is stored.
type LayerKind string

const (
	OverlayOnDisk   LayerKind = "overlay"
	OverlayInMemory LayerKind = "overlay in memory"
	copyOfImage     LayerKind = "copy of the image"
)

// A rootLayer describes how the writable layer of a container's root file system is stored.
type rootLayer struct {
	Kind           LayerKind `json:"kind"`
	FallbackReason string    `json:"fallback,omitempty"` // why an overlay on disk was not possible
}

func (l rootLayer) String() string {
	if l.FallbackReason == "" {
		return string(l.Kind)
	}
	return fmt.Sprintf("%s (%s)", l.Kind, l.FallbackReason)
}

// mountRoot makes layer/root a writable view of the image. Overlayfs refuses an upper directory on some file systems,
// including overlayfs, and the writable layer is then kept in memory. If no overlay works, the image is copied.
func (c *ContainerSpec) mountRoot(layer string) (storage rootLayer, err error) {
	root := filepath.Join(layer, "root")
	memory := filepath.Join(layer, "memory")
	if err := errors.Join(os.Mkdir(root, 0o700), os.Mkdir(memory, 0o700)); err != nil {
		return storage, err
	}
	overlay := func(dir string) error {
		upper := filepath.Join(dir, "upper")
		work := filepath.Join(dir, "work")
		err := errors.Join(makeOwnedDir(upper, 0o755, ContainerIDBase, ContainerIDBase), os.Mkdir(work, 0o700))
		if err != nil {
			return err
		}
		return mount.Overlay(c.Root, upper, work, root)
	}
	if err = overlay(layer); err == nil {
		return rootLayer{Kind: OverlayOnDisk}, nil
	}
	if mount.Tmpfs(memory, memoryLayerBytes, 0o700) == nil && overlay(memory) == nil {
		return rootLayer{OverlayInMemory, err.Error()}, nil
	}
	storage = rootLayer{copyOfImage, err.Error()}
	if err := os.Remove(root); err != nil {
		return storage, err
	}
	return storage, (&TreeCopier{}).Copy(c.Root, root)
}

func (m MountSpec) mountTmpfs(at string) error {
	if err := mount.Tmpfs(at, cmp.Or(m.Bytes, DefaultTmpBytes), 0o700); err != nil {
		return err
	}
	mode := cmp.Or(m.Mode, 0o777|fs.ModeSticky)
	if mode&0o1000 != 0 { // accept the sticky bit in the octal notation of chmod(1)
		mode |= fs.ModeSticky
	}
	return errors.Join(os.Chown(at, ContainerIDBase, ContainerIDBase), os.Chmod(at, mode))
}

// resetTmpfsMounts gives the container new tmpfs mounts, as Docker does at each start.
func (c *ContainerSpec) resetTmpfsMounts() error {
	for _, m := range c.Mounts {
		if m.Kind != MountTmpfs {
			continue
		}
		if err := errors.Join(unix.Unmount(m.From, unix.MNT_DETACH), m.mountTmpfs(m.From)); err != nil {
			return fmt.Errorf("empty the tmpfs at %s: %w", m.Target, err)
		}
	}
	return nil
}

// DiskRoot is the root directory of a container with [cluster.Config.LayersOnDisk], which this file implements.
//
// slowfs cannot be the upper directory of an overlay. The container's root is therefore a directory on the node's disk,
// with a copy of the image's small directories. The rest of the image is mounted into it from the overlay, because a
// copy would take too long and a disk fault must not damage code.

const DiskRoot = "/data/" + faultfs.ContainerLayerDir
