package cluster

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"brownout/cluster/internal/sandbox"
	"brownout/internal/faultfs"
	"brownout/internal/sys/unsupported"
)

// checkContainerSupport returns an unsupported error unless this host can create a container's user namespace.
func checkContainerSupport() error {
	// Try to execute an empty path in a new user namespace. ENOENT means that everything before the exec succeeded.
	_, err := syscall.ForkExec("", []string{""},
		&syscall.ProcAttr{Sys: sandbox.WithUserNamespace(&syscall.SysProcAttr{})})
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
func newContainerSpec(f Furniture, hostname, hosts, runDir string) (*sandbox.ContainerSpec, error) {
	c := &sandbox.ContainerSpec{Container: *f.Container}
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
		if _, ok := sandbox.RlimitByName[name]; !ok {
			return nil, fmt.Errorf("ulimit %q does not exist; see setrlimit(2)", name)
		}
	}
	for _, dir := range []string{"/proc", "/sys", "/dev"} {
		c.Mounts = append(c.Mounts, sandbox.MountSpec{Mount: Mount{Target: dir}, From: dir})
	}
	c.Mounts = append(c.Mounts, sandbox.MountSpec{Mount: Mount{Target: "/proc/1/fd"}, From: sandbox.OutputDir})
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
		spec, err := resolveMount(m, fmt.Sprintf("%s/mount-%d", sandbox.ContainerDir, i), runDir)
		if err != nil {
			return nil, fmt.Errorf("mount at %s: %w", m.Target, err)
		}
		c.Mounts = append(c.Mounts, spec)
	}
	sortMounts(c)
	return c, nil
}

// sortMounts sorts the mounts by depth, so that a directory precedes the mounts inside it.
func sortMounts(c *sandbox.ContainerSpec) {
	slices.SortStableFunc(c.Mounts, func(a, b sandbox.MountSpec) int {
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
func resolveMount(m Mount, inLayer, runDir string) (sandbox.MountSpec, error) {
	if m.Subpath != "" && !filepath.IsLocal(m.Subpath) {
		return sandbox.MountSpec{}, fmt.Errorf("subpath %q leaves the volume", m.Subpath)
	}
	spec := sandbox.MountSpec{Mount: m, From: inLayer}
	switch m.Kind {
	case MountTmpfs, MountFile:
	case MountVolume, MountShared:
		if m.Source != filepath.Base(m.Source) || strings.HasPrefix(m.Source, ".") || m.Source == "/" {
			return sandbox.MountSpec{}, fmt.Errorf("%q is not a volume name", m.Source)
		}
		if m.Kind == MountVolume {
			spec.From = "/data/" + m.Source
		} else {
			spec.Host = filepath.Join(runDir, sandbox.SharedDir, m.Source)
		}
	case MountBind:
		st, err := os.Stat(m.Source)
		switch {
		case !filepath.IsAbs(m.Source):
			return sandbox.MountSpec{}, fmt.Errorf("source %q is not an absolute path", m.Source)
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return sandbox.MountSpec{}, err
		case err == nil && !st.IsDir() && !st.Mode().IsRegular():
			return sandbox.MountSpec{}, fmt.Errorf("%s is a socket or a device, and a node gets only copies of files; "+
				"remove the mount", m.Source)
		case m.Shared:
			spec.Host = filepath.Join(runDir, sandbox.SharedBindsDir, "bind-"+hashedName(m.Source))
		case !m.ReadOnly && (err != nil || st.IsDir()):
			spec.From = "/data/bind-" + hashedName(m.Source)
		}
	default:
		return sandbox.MountSpec{}, fmt.Errorf("unknown kind %q", m.Kind)
	}
	return spec, nil
}

// containerLayer returns the kind of the containers' writable layers; "" until a container has started.
func (c *Cluster) containerLayer() sandbox.LayerKind {
	if kind := c.layerKind.Load(); kind != nil {
		return *kind
	}
	return ""
}

// prepareDisk makes the node's disk ready for cmd: it creates missing volumes, and runs [Command.Init] if the disk is
// empty. The result is durable. A preparation that did not finish is discarded at the next start.
func (n *Node) prepareDisk(ctx context.Context, cmd Command) error {
	b := &n.sandbox
	if len(cmd.Init) == 0 && b.container == nil {
		return nil
	}
	entries, err := os.ReadDir(n.Data())
	if err != nil {
		return err
	}
	empty := true
	for _, e := range entries {
		switch {
		case strings.HasPrefix(e.Name(), faultfs.ProbeFilePrefix), e.Name() == faultfs.ContainerLayerDir:
		case b.prepareIncomplete:
			err = errors.Join(err, os.RemoveAll(filepath.Join(n.Data(), e.Name())))
		default:
			empty = false
		}
	}
	if err != nil {
		return fmt.Errorf("remove what an unfinished init left: %w", err)
	}
	b.prepareIncomplete = empty
	changed, err := n.makeVolumes()
	if err == nil && empty && len(cmd.Init) > 0 {
		changed = true
		cmd.Argv = cmd.Init
		defer StartWait(b.cluster.emit, "init on "+n.name).End()
		if r, cause := n.runJob(ctx, sandbox.VerbRunInitCommand, cmd); cause != nil || r.Code != 0 {
			err = n.notReadyError(&StepError{Step: "init", Node: n.name, Argv: cmd.Init, Result: r, Err: cause})
		}
		n.killLeftoverProcesses()
	}
	if err == nil && changed {
		err = n.SyncDisk(ctx)
	}
	b.prepareIncomplete = b.prepareIncomplete && err != nil
	return err
}

// makeVolumes creates the container's missing volumes on the node's disk, and reports whether there were any.
func (n *Node) makeVolumes() (changed bool, err error) {
	c := n.sandbox.container
	if c == nil {
		return false, nil
	}
	if _, err := os.Lstat(n.Root() + sandbox.DiskRoot); c.RootOnDisk && errors.Is(err, fs.ErrNotExist) {
		changed = true
		if err := copyRoot(c, n.Root()+sandbox.DiskRoot); err != nil {
			return true, err
		}
	}
	for _, m := range c.Mounts {
		if !m.IsOnDisk() {
			continue
		}
		at := n.Root() + m.From
		if _, err := os.Lstat(at); !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		changed = true
		if err := c.PopulateMount(m, at); err != nil {
			return true, errors.Join(fmt.Errorf("create the volume at %s: %w", m.Target, err), os.RemoveAll(at))
		}
	}
	return changed, nil
}
