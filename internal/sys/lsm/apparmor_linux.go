package lsm

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// AppArmorEnabled reports whether the kernel enforces AppArmor profiles.
func AppArmorEnabled() bool { return readTrimmed("/sys/module/apparmor/parameters/enabled") == "Y" }

// SELinuxEnforcing reports whether the kernel enforces an SELinux policy.
func SELinuxEnforcing() bool { return readTrimmed("/sys/fs/selinux/enforce") == "1" }

// readTrimmed returns the content of a small file, or "" if it cannot be read.
func readTrimmed(path string) string {
	b, _ := os.ReadFile(path)
	return strings.TrimSpace(string(b))
}

// attributePath returns the path of one of the calling thread's AppArmor attributes.
func attributePath(name string) string {
	const dir = "/proc/thread-self/attr/"
	if _, err := os.Stat(dir + "apparmor"); err != nil { // kernels before Linux 5.8 have no apparmor subdirectory
		return dir + name
	}
	return dir + "apparmor/" + name
}

// CreateNamespace creates an AppArmor policy namespace, which has no profiles.
//
// AppArmor attaches a profile by a program's path, even below another root. A profile that describes the host's MySQL
// thus denies a container's MySQL access to its own files. The host's profiles do not apply in another namespace; see
// [SetExecNamespace].
//
// CreateNamespace fails if a profile confines this process, because the host's administrator then wants the process's
// children to be confined too.
func CreateNamespace(name string) error {
	if label := readTrimmed(attributePath("current")); label != "unconfined" {
		return fmt.Errorf("brownout itself runs under the AppArmor profile %s", label)
	}
	dir, err := openNamespaces()
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := unix.Mkdirat(int(dir.Fd()), name, 0o755); err != nil {
		return fmt.Errorf("create AppArmor namespace %s: %w", name, err)
	}
	return nil
}

// RemoveNamespace removes an AppArmor namespace. The error matches [os.ErrNotExist] if there is none of that name.
func RemoveNamespace(name string) error {
	dir, err := openNamespaces()
	if err != nil {
		return os.ErrNotExist // no namespace can have been created, so there is none to remove
	}
	defer dir.Close()
	if err := unix.Unlinkat(int(dir.Fd()), name, unix.AT_REMOVEDIR); err != nil {
		return fmt.Errorf("remove AppArmor namespace %s: %w", name, err)
	}
	return nil
}

// Namespaces returns the names of the AppArmor namespaces that this process can see.
func Namespaces() []string {
	dir, err := openNamespaces()
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(0)
	return names
}

// SetExecNamespace makes the calling thread's children execute their programs unconfined, in an AppArmor namespace.
// Their descendants stay in that namespace. The setting cannot be cleared, so SetExecNamespace locks the goroutine to
// its thread permanently.
func SetExecNamespace(namespace string) error {
	runtime.LockOSThread()
	if err := os.WriteFile(attributePath("exec"), []byte("exec :"+namespace+":unconfined"), 0); err != nil {
		return fmt.Errorf("enter AppArmor namespace %s: %w", namespace, err)
	}
	return nil
}

// openNamespaces opens the securityfs directory that lists the AppArmor namespaces. Containers do not mount securityfs,
// so openNamespaces creates a detached mount of it.
func openNamespaces() (*os.File, error) {
	const path = "apparmor/policy/namespaces"
	if !AppArmorEnabled() {
		return nil, errors.New("AppArmor is not enabled")
	}
	config, err := unix.Fsopen("securityfs", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("mount securityfs: %w", err)
	}
	defer unix.Close(config)
	if err := unix.FsconfigCreate(config); err != nil {
		return nil, fmt.Errorf("mount securityfs: %w", err)
	}
	mount, err := unix.Fsmount(config, unix.FSMOUNT_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("mount securityfs: %w", err)
	}
	defer unix.Close(mount)
	fd, err := unix.Openat(mount, path, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open %s in securityfs: %w", path, err)
	}
	return os.NewFile(uintptr(fd), path), nil
}
