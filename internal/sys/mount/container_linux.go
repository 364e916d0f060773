package mount

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Overlay mounts a writable overlay of the directory lower on the directory at. Changes are written to upper; work must
// be an empty directory on the same file system as upper. If the kernel allows it, the overlay is volatile (never
// synced), because the unmount would otherwise sync that whole file system.
func Overlay(lower, upper, work, at string) error {
	var fds []any
	for _, dir := range []string{lower, upper, work} { // pass descriptors, since a path may contain a comma or a colon
		f, err := os.OpenFile(dir, unix.O_PATH|unix.O_DIRECTORY, 0)
		if err != nil {
			return err
		}
		defer f.Close()
		fds = append(fds, f.Fd())
	}
	options := fmt.Sprintf("lowerdir=/proc/self/fd/%d,upperdir=/proc/self/fd/%d,workdir=/proc/self/fd/%d", fds...)
	err := unix.Mount("overlay", at, "overlay", unix.MS_NOSUID|unix.MS_NODEV, options+",volatile")
	if errors.Is(err, unix.EINVAL) { // kernels before Linux 5.10 reject the volatile option
		err = unix.Mount("overlay", at, "overlay", unix.MS_NOSUID|unix.MS_NODEV, options)
	}
	if err != nil {
		return fmt.Errorf("mount overlayfs: %w", err)
	}
	// Overlayfs falls back to read-only if it cannot use its work directory.
	if err := unix.Access(at, unix.W_OK); err != nil {
		return errors.Join(fmt.Errorf("write to overlayfs: %w", err), unix.Unmount(at, unix.MNT_DETACH))
	}
	return nil
}

// Clone returns a recursive bind mount of path that is not attached anywhere; see [Attach].
func Clone(path string) (*os.File, error) {
	fd, err := unix.OpenTree(unix.AT_FDCWD, path, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_RECURSIVE)
	if err != nil {
		return nil, fmt.Errorf("clone the mount of %s: %w", path, err)
	}
	return os.NewFile(uintptr(fd), path), nil
}

// Attach mounts a tree returned by [Clone] at a path, which it creates if needed.
func Attach(tree *os.File, at string) error {
	st, err := tree.Stat()
	if err != nil {
		return err
	}
	switch point, statErr := os.Stat(at); {
	case statErr == nil && point.IsDir() && !st.IsDir():
		err = fmt.Errorf("%s is a directory, and the source is a file", at)
	case statErr == nil && !point.IsDir() && st.IsDir():
		err = fmt.Errorf("%s is a file, and the source is a directory or missing", at)
	case statErr != nil && st.IsDir():
		err = os.MkdirAll(at, 0o755)
	case statErr != nil:
		err = errors.Join(os.MkdirAll(filepath.Dir(at), 0o755), os.WriteFile(at, nil, 0o644))
	}
	if err != nil {
		return err
	}
	return os.NewSyscallError("move_mount",
		unix.MoveMount(int(tree.Fd()), "", unix.AT_FDCWD, at, unix.MOVE_MOUNT_F_EMPTY_PATH))
}

// RemountReadOnly remounts one mount as read-only. It preserves the nosuid, nodev and noexec flags, which a process in
// a user namespace may not clear.
func RemountReadOnly(at string) error {
	var st unix.Statfs_t
	err := unix.Statfs(at, &st)
	if err == nil {
		kept := uintptr(st.Flags) & (unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC)
		err = unix.Mount("", at, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY|kept, "")
	}
	if err != nil {
		return fmt.Errorf("make %s read-only: %w", at, err)
	}
	return nil
}
