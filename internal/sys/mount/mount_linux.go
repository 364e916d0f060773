package mount

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// MakePrivate stops the propagation of mounts between this namespace and all others, in both directions. That is needed
// because systemd makes / a shared mount, and new namespaces inherit the setting.
func MakePrivate() error {
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}
	return nil
}

// Bind recursively bind-mounts the path from onto the path to. Both must exist, and be both files or both directories.
func Bind(from, to string) error {
	if err := unix.Mount(from, to, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
		return fmt.Errorf("bind %s to %s: %w", from, to, err)
	}
	return nil
}

// BindReadOnly is like [Bind], but makes the mounts read-only and nosuid. Before Linux 5.12, mounts nested below from
// keep their original flags.
func BindReadOnly(from, to string) error {
	if err := Bind(from, to); err != nil {
		return err
	}
	attr := unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY | unix.MOUNT_ATTR_NOSUID}
	err := unix.MountSetattr(-1, to, unix.AT_RECURSIVE, &attr)
	if errors.Is(err, unix.ENOSYS) {
		err = unix.Mount("", to, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY|unix.MS_NOSUID, "")
	}
	if err != nil {
		return errors.Join(fmt.Errorf("make %s read-only: %w", to, err), unix.Unmount(to, unix.MNT_DETACH))
	}
	return nil
}

// IsNoExec reports whether path is on a mount that forbids executing its files.
func IsNoExec(path string) bool {
	var st unix.Statfs_t
	return unix.Statfs(path, &st) == nil && st.Flags&unix.ST_NOEXEC != 0
}

// AllowExec removes noexec from a file or directory in this mount namespace, by mounting it over itself. It needs Linux
// 5.12. If the kernel or the container refuses, noexec stays in place.
func AllowExec(path string) {
	if IsNoExec(path) && Bind(path, path) == nil {
		_ = unix.MountSetattr(-1, path, 0, &unix.MountAttr{Attr_clr: unix.MOUNT_ATTR_NOEXEC})
	}
}

// Tmpfs mounts a tmpfs that holds at most size bytes. Its root directory gets the permissions in mode.
func Tmpfs(at string, size int64, mode os.FileMode) error {
	if err := unix.Mount("brownout", at, "tmpfs", unix.MS_NOSUID,
		fmt.Sprintf("mode=%o,size=%d", mode.Perm(), size)); err != nil {
		return fmt.Errorf("mount tmpfs at %s: %w", at, err)
	}
	return nil
}

// Proc mounts the /proc of this process's PID namespace at a directory.
func Proc(at string) error {
	if err := unix.Mount("proc", at, "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return fmt.Errorf("mount proc at %s: %w", at, err)
	}
	return nil
}

// A deviceNode describes a character device node that programs expect in /dev.
type deviceNode struct {
	name         string
	major, minor uint32
	mode         uint32
}

var knownDevices = []deviceNode{
	{"null", 1, 3, 0o666},
	{"zero", 1, 5, 0o666},
	{"full", 1, 7, 0o666},
	{"random", 1, 8, 0o666},
	{"urandom", 1, 9, 0o666},
	{"tty", 5, 0, 0o666},
	{"fuse", 10, 229, 0o600},
}

// CreateDevices creates the named device nodes (null, zero, full, random, urandom, tty, fuse) in a directory on a file
// system without nodev. In a container that may not create device nodes, it bind-mounts them from /dev instead; the
// error matches [os.ErrNotExist] if /dev lacks one.
func CreateDevices(dir string, names ...string) error {
	for _, name := range names {
		i := slices.IndexFunc(knownDevices, func(d deviceNode) bool { return d.name == name })
		if i < 0 {
			return fmt.Errorf("make device %s: not known", name)
		}
		d := knownDevices[i]
		p := filepath.Join(dir, name)
		err := unix.Mknod(p, unix.S_IFCHR|d.mode, int(unix.Mkdev(d.major, d.minor)))
		if err == nil {
			err = os.Chmod(p, os.FileMode(d.mode)) // Mknod applied the umask to the mode
		} else if errors.Is(err, unix.EPERM) {
			err = bindDevice(filepath.Join("/dev", name), p)
		}
		if err != nil {
			return fmt.Errorf("make device %s: %w", name, err)
		}
	}
	return nil
}

func bindDevice(from, to string) error {
	if _, err := os.Stat(from); err != nil {
		return err
	}
	if err := os.WriteFile(to, nil, 0o600); err != nil {
		return err
	}
	return Bind(from, to)
}

// BindSubpath bind-mounts from/path read-only at root/path. If the source is a symbolic link (such as /bin to usr/bin),
// BindSubpath recreates the link instead. It does nothing if the source does not exist.
func BindSubpath(from, root, path string) error {
	source := filepath.Join(from, path)
	to := filepath.Join(root, path)
	st, err := os.Lstat(source)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	if st.Mode()&os.ModeSymlink != 0 {
		link, err := os.Readlink(source)
		if err != nil {
			return err
		}
		return os.Symlink(link, to)
	}
	return createAndBindReadOnly(source, to, st)
}

// BindHostPath bind-mounts a host file or directory read-only below root, at the same path, following links. A path
// that is already visible there is left alone.
func BindHostPath(root, path string) error {
	to := filepath.Join(root, path)
	if _, err := os.Lstat(to); err == nil {
		return nil
	}
	st, err := os.Stat(path)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	// A program finds its libraries relative to its real path, so keep a symlink to a file as a symlink.
	if link, err := os.Lstat(path); err == nil && link.Mode()&os.ModeSymlink != 0 && !st.IsDir() {
		if real, err := filepath.EvalSymlinks(path); err == nil {
			return errors.Join(BindHostPath(root, real), os.Symlink(real, to))
		}
	}
	return createAndBindReadOnly(path, to, st)
}

func createAndBindReadOnly(from, to string, st os.FileInfo) error {
	if st.IsDir() {
		if err := os.Mkdir(to, 0o755); err != nil {
			return err
		}
	} else if err := os.WriteFile(to, nil, 0o644); err != nil {
		return err
	}
	return BindReadOnly(from, to)
}

// PivotRoot makes dir, which must be a mount point, the root of this namespace, and detaches the old root.
func PivotRoot(dir string) error {
	// Use the same directory as new_root and put_old. The old root is then mounted over the new one and detached again,
	// so it needs no directory of its own; see pivot_root(2).
	if err := os.Chdir(dir); err != nil {
		return fmt.Errorf("pivot to %s: %w", dir, err)
	}
	if err := unix.PivotRoot(".", "."); err != nil {
		return fmt.Errorf("pivot to %s: %w", dir, err)
	}
	if err := unix.Unmount(".", unix.MNT_DETACH); err != nil {
		return fmt.Errorf("detach the old root: %w", err)
	}
	return os.Chdir("/")
}

// ListMountPoints returns the mount points that this process sees at or below dir, in
// the order they were mounted.
func ListMountPoints(dir string) ([]string, error) {
	table, err := ReadTable("self")
	var points []string
	for _, m := range table {
		if m.Mountpoint == dir || strings.HasPrefix(m.Mountpoint, strings.TrimSuffix(dir, "/")+"/") {
			points = append(points, m.Mountpoint)
		}
	}
	return points, err
}
