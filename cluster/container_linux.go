package cluster

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/mount"
	"brownout/internal/sys/unsupported"
)

// A node that runs a container has the same sandbox as any other node, so its init process and the fault probes find
// /data, /run and this binary in the usual places. For each command, the container's file system is assembled from
// containerDir; see [containerSpec.enter].
const (
	// layerDir is the subdirectory of the node's directory that holds the container's writable layer and the copies of
	// its bind mounts.
	layerDir      = "layer"
	containerDir  = "/container" // where layerDir is mounted in the sandbox
	containerRoot = containerDir + "/root"
	sharedDir     = "shared" // subdirectory of the run directory with the shared volumes

	memoryLayerBytes = 4 << 30 // size of a writable layer on tmpfs
)

// A containerSpec is a [Container] whose mounts have been resolved to paths in the sandbox.
type containerSpec struct {
	Container
	Mounts     []mountSpec // sorted so that a directory precedes the mounts inside it
	RootOnDisk bool        // the container's root is on the node's disk; see splitRoot
}

// A mountSpec is a [Mount] together with From, the path of its content in the sandbox. Kind is empty if the sandbox
// already provides the content, as for /proc.
type mountSpec struct {
	Mount
	From string
	Host string // for a shared mount, the host path that is mounted at From

	hasSoleWriter bool // set if only this node writes the shared directory, which is then moved to this node's disk
}

// isOnDisk reports whether the mount is on the node's disk.
func (m mountSpec) isOnDisk() bool { return strings.HasPrefix(m.From, "/data/") }

// checkContainerSupport returns an unsupported error unless this host can create a container's user namespace.
func checkContainerSupport() error {
	// Try to execute an empty path in a new user namespace. ENOENT means that everything before the exec succeeded.
	_, err := syscall.ForkExec("", []string{""}, &syscall.ProcAttr{Sys: withUserNamespace(&syscall.SysProcAttr{})})
	if errors.Is(err, syscall.ENOENT) {
		return nil
	}
	return userNamespaceError(err)
}

func userNamespaceError(err error) error {
	return &unsupported.Error{
		What: "containers",
		Why:  fmt.Sprintf("cannot create a user namespace with ids from %d: %v", ContainerIDBase, err),
		Cure: "sysctl -w user.max_user_namespaces=16384; in a container: --privileged, and not rootless",
	}
}

// newContainerSpec validates f.Container and adds the mounts that every container has. hosts is the content of its
// /etc/hosts.
func newContainerSpec(f Furniture, hostname, hosts, runDir string) (*containerSpec, error) {
	c := &containerSpec{Container: *f.Container}
	c.Dir = filepath.Join("/", c.Dir)
	c.Container.Mounts = nil
	if st, err := os.Stat(c.Root); err != nil || !st.IsDir() || !filepath.IsAbs(c.Root) {
		return nil, fmt.Errorf("image %q is not the absolute path of a directory", c.Root)
	}
	for _, id := range append([]int{c.UID, c.GID}, c.Groups...) {
		if id < 0 || id >= ContainerIDs {
			return nil, fmt.Errorf("user or group %d is not in 0..%d", id, ContainerIDs-1)
		}
	}
	for name := range c.Ulimits {
		if _, ok := rlimitByName[name]; !ok {
			return nil, fmt.Errorf("ulimit %q does not exist; see setrlimit(2)", name)
		}
	}
	for _, dir := range []string{"/proc", "/sys", "/dev"} {
		c.Mounts = append(c.Mounts, mountSpec{Mount: Mount{Target: dir}, From: dir})
	}
	c.Mounts = append(c.Mounts, mountSpec{Mount: Mount{Target: "/proc/1/fd"}, From: outputDir})
	file := func(path, content string) Mount {
		return Mount{Kind: MountFile, Target: path, Content: []byte(content), Mode: 0o644}
	}
	mounts := append([]Mount{
		{Kind: MountTmpfs, Target: "/dev/shm", Bytes: cmp.Or(f.ShmBytes, DefaultShmBytes)},
		file("/etc/hostname", hostname+"\n"), file("/etc/hosts", hosts), file("/etc/resolv.conf", ""),
	}, f.Container.Mounts...)
	for i, m := range mounts {
		m.Target = filepath.Clean(m.Target)
		if !filepath.IsAbs(m.Target) || m.Target == "/" {
			return nil, fmt.Errorf("mount at %q: the target must be an absolute path below /", m.Target)
		}
		spec, err := resolveMount(m, fmt.Sprintf("%s/mount-%d", containerDir, i), runDir)
		if err != nil {
			return nil, fmt.Errorf("mount at %s: %w", m.Target, err)
		}
		c.Mounts = append(c.Mounts, spec)
	}
	c.sortMounts()
	return c, nil
}

// sortMounts sorts the mounts by depth, so that a directory precedes the mounts inside it.
func (c *containerSpec) sortMounts() {
	slices.SortStableFunc(c.Mounts, func(a, b mountSpec) int {
		return strings.Count(a.Target, "/") - strings.Count(b.Target, "/")
	})
}

// hashedName returns a file name that identifies a path: its base name and a short hash.
func hashedName(path string) string {
	sum := sha256.Sum256([]byte(path))
	return fmt.Sprintf("%.40s-%x", filepath.Base(path), sum[:4])
}

// resolveMount validates a mount and decides where its content is in the sandbox: on the node's disk, or else at the
// path inLayer.
func resolveMount(m Mount, inLayer, runDir string) (mountSpec, error) {
	if m.Subpath != "" && !filepath.IsLocal(m.Subpath) {
		return mountSpec{}, fmt.Errorf("subpath %q leaves the volume", m.Subpath)
	}
	spec := mountSpec{Mount: m, From: inLayer}
	switch m.Kind {
	case MountTmpfs, MountFile:
	case MountVolume, MountShared:
		if m.Source != filepath.Base(m.Source) || strings.HasPrefix(m.Source, ".") || m.Source == "/" {
			return mountSpec{}, fmt.Errorf("%q is not a volume name", m.Source)
		}
		if m.Kind == MountVolume {
			spec.From = "/data/" + m.Source
		} else {
			spec.Host = filepath.Join(runDir, sharedDir, m.Source)
		}
	case MountBind:
		st, err := os.Stat(m.Source)
		switch {
		case !filepath.IsAbs(m.Source):
			return mountSpec{}, fmt.Errorf("source %q is not an absolute path", m.Source)
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return mountSpec{}, err
		case err == nil && !st.IsDir() && !st.Mode().IsRegular():
			return mountSpec{}, fmt.Errorf("%s is a socket or a device, and a node gets only copies of files; "+
				"remove the mount", m.Source)
		case m.Shared:
			spec.Host = filepath.Join(runDir, sharedBindsDir, "bind-"+hashedName(m.Source))
		case !m.ReadOnly && (err != nil || st.IsDir()):
			spec.From = "/data/bind-" + hashedName(m.Source)
		}
	default:
		return mountSpec{}, fmt.Errorf("unknown kind %q", m.Kind)
	}
	return spec, nil
}

// diskPaths returns the container's mount points, and for each whether it is on the node's disk.
func (c *containerSpec) diskPaths() diskPaths {
	paths := diskPaths{"/": c.RootOnDisk}
	for _, m := range c.Mounts {
		paths[m.Target] = m.isOnDisk()
		paths[resolveInRoot(c.Root, m.Target)] = m.isOnDisk()
	}
	return paths
}

// createLayerDir creates the directory layer with the container's root and mounts, in init's mount namespace. It
// returns how the writable layer is stored.
func (c *containerSpec) createLayerDir(layer string) (storage rootLayer, err error) {
	if err := makeOwnedDir(layer, 0o700, ContainerIDBase, ContainerIDBase); err != nil {
		return storage, err
	}
	if storage, err = c.mountRoot(layer); err != nil {
		return storage, err
	}
	for _, m := range c.Mounts {
		name, inLayer := strings.CutPrefix(m.From, containerDir)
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
			err = c.populateMount(m, at)
		}
		if err != nil {
			return storage, fmt.Errorf("mount at %s: %w", m.Target, err)
		}
	}
	for name, limit := range c.Ulimits { // only the host's root can raise a hard limit
		var current syscall.Rlimit
		if syscall.Getrlimit(rlimitByName[name], &current) == nil && current.Max < uint64(limit[1]) {
			current.Max = uint64(limit[1])
			_ = syscall.Setrlimit(rlimitByName[name], &current) // if the host refuses, its hard limit applies
		}
	}
	return storage, nil
}

// A layerKind specifies how a container's writable layer is stored.
type layerKind string

const (
	overlayOnDisk   layerKind = "overlay"
	overlayInMemory layerKind = "overlay in memory"
	copyOfImage     layerKind = "copy of the image"
)

// A rootLayer describes how the writable layer of a container's root file system is stored.
type rootLayer struct {
	Kind           layerKind `json:"kind"`
	FallbackReason string    `json:"fallback,omitempty"` // why an overlay on disk was not possible
}

func (l rootLayer) String() string {
	if l.FallbackReason == "" {
		return string(l.Kind)
	}
	return fmt.Sprintf("%s (%s)", l.Kind, l.FallbackReason)
}

// containerLayer returns the kind of the containers' writable layers; "" until a container has started.
func (c *Cluster) containerLayer() layerKind {
	if kind := c.layerKind.Load(); kind != nil {
		return *kind
	}
	return ""
}

// mountRoot makes layer/root a writable view of the image. Overlayfs refuses an upper directory on some file systems,
// including overlayfs, and the writable layer is then kept in memory. If no overlay works, the image is copied.
func (c *containerSpec) mountRoot(layer string) (storage rootLayer, err error) {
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
		return rootLayer{Kind: overlayOnDisk}, nil
	}
	if mount.Tmpfs(memory, memoryLayerBytes, 0o700) == nil && overlay(memory) == nil {
		return rootLayer{overlayInMemory, err.Error()}, nil
	}
	storage = rootLayer{copyOfImage, err.Error()}
	if err := os.Remove(root); err != nil {
		return storage, err
	}
	return storage, (&treeCopier{}).copy(c.Root, root)
}

func (m mountSpec) mountTmpfs(at string) error {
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
func (c *containerSpec) resetTmpfsMounts() error {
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
