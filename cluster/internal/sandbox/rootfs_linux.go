package sandbox

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"brownout/internal/plan"
	"brownout/internal/sys/dm"
	"brownout/internal/sys/mount"
)

// Paths that brownout uses inside a sandbox. The node's program cannot access PrivateDir.
const (
	PrivateDir = "/.brownout"         // owned by root, with mode 0700
	backingDir = PrivateDir + "/disk" // the directory that holds the files that are served at /data
	hostEtcDir = PrivateDir + ".etc"  // read-only mount of the host's or the image's /etc
	SelfPath   = "/brownout"          // this binary, which a Command calls /bin/brownout; see findProgram
	rootBytes  = 64 << 20             // size of the sandbox's root tmpfs, which holds /run and /etc
)

// hostProgramDirs are mounted read-only in a sandbox, so that any program of the host can run there.
var hostProgramDirs = []string{"/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/libx32", "/opt", "/nix"}

// buildRoot gives this process, which is alone in a new mount namespace, its own root directory of tmpfs and read-only
// views of the host. The mounts are invisible outside the namespace and disappear with it.
func buildRoot(s *Spec) error {
	r := s.Dir // the new root is mounted over this existing directory, in this mount namespace only
	if err := mount.MakePrivate(); err != nil {
		return err
	}
	mount.AllowExec(r) // the node's disk and a container's scripts may be in a /tmp with noexec
	var layer *os.File
	if s.Container != nil {
		var err error
		if s.layer, err = s.Container.createLayerDir(filepath.Join(r, LayerDir)); err == nil {
			layer, err = mount.Clone(filepath.Join(r, LayerDir))
		}
		if err != nil {
			return err
		}
		defer layer.Close()
	}
	if s.Block != "" {
		if err := mountBlockDevice(s.Block, filepath.Join(r, "data")); err != nil {
			return err
		}
	}
	data, err := os.OpenFile(filepath.Join(r, "data"), unix.O_PATH|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer data.Close()
	if s.UseLoopDevice {
		if s.loop, err = dm.AttachLoop(filepath.Join(r, LoopImageFile)); err != nil {
			return err
		}
	}
	notes, err := os.OpenFile(filepath.Join(r, NotesDir), unix.O_PATH|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer notes.Close()
	disk := "data"
	devices := []string{"null", "zero", "full", "random", "urandom", "tty"}
	if s.Disk == plan.DiskSlowFS {
		disk = backingDir
		devices = append(devices, "fuse") // /dev/fuse is used only by the init process, which serves slowfs
	}
	at := func(p string) string { return filepath.Join(r, p) }
	for _, step := range []func() error{
		func() error { return mount.Tmpfs(r, rootBytes, 0o755) },
		func() error { return makeRootDirs(r, s) },
		func() error { return mountTempDirs(r, s) },
		func() error { return mountSys(r, s) },
		func() error { return mountPrograms(r, s) },
		func() error {
			if layer != nil {
				return mount.Attach(layer, at(ContainerDir))
			} else if s.IsExternalProgram {
				makeServiceDirs(r, s)
			}
			return nil
		},
		func() error { return makeEtc(r, s) },
		func() error { return mount.CreateDevices(at("dev"), devices...) },
		func() error { return makeDevLinks(at("dev")) },
		func() error { return mountTerminals(at("dev")) },
		func() error { return mount.Proc(at("proc")) },
		func() error { return mountOwnBinary(at(SelfPath)) },
		func() error {
			if s.loop != nil {
				return mountLoop(s.loop, r, s.UID)
			}
			return mount.Bind(fmt.Sprintf("/proc/self/fd/%d", data.Fd()), at(disk))
		},
		func() error {
			return mount.Bind(fmt.Sprintf("/proc/self/fd/%d", notes.Fd()), at(NotesDir))
		},
		func() error { return unix.Sethostname([]byte(s.Hostname)) },
		func() error { return mount.PivotRoot(r) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// mountPrograms mounts the programs and libraries of the host or of an image, and the other host paths that the target
// requests.
func mountPrograms(r string, s *Spec) error {
	parts := hostProgramDirs
	if s.Image != "" {
		entries, err := os.ReadDir(s.Image)
		if err != nil {
			return fmt.Errorf("image: %w", err)
		}
		parts = nil
		for _, e := range entries {
			// Keep the directories that the sandbox already has, such as /etc and /tmp.
			if _, err := os.Lstat(filepath.Join(r, e.Name())); err != nil {
				parts = append(parts, e.Name())
			}
		}
	}
	for _, p := range parts {
		if err := mount.BindSubpath(cmp.Or(s.Image, "/"), r, p); err != nil {
			return err
		}
	}
	for _, p := range slices.Sorted(slices.Values(s.HostPaths)) { // sorted so that a directory precedes its contents
		if err := mount.BindHostPath(r, p); err != nil {
			return fmt.Errorf("mount %s: %w", p, err)
		}
	}
	return nil
}

// makeRootDirs creates the top-level directories in the new root r.
func makeRootDirs(r string, s *Spec) error {
	for _, d := range []struct {
		path string
		mode os.FileMode
		uid  int
	}{
		{PrivateDir, 0o700, 0},
		{backingDir, 0o700, s.UID},
		{hostEtcDir, 0o755, 0},
		{"etc", 0o755, 0},
		{"dev", 0o755, 0},
		{"proc", 0o555, 0},
		{"sys", 0o555, 0},
		{"run", 0o755, s.UID}, // holds the socket on which the target accepts admin requests
		{"data", 0o700, s.UID},
		{NotesDir, 0o755, s.UID},
		{"root", 0o711, 0}, // the user's programs may be mounted below /root
	} {
		if err := makeOwnedDir(filepath.Join(r, d.path), d.mode, d.uid, d.uid); err != nil {
			return err
		}
	}
	return nil
}

// mountOwnBinary mounts this binary at the path at. The binary's own path leads to a mount of the parent namespace,
// which cannot be bind-mounted here, so the supervisor passes a detached mount as fdExe.
func mountOwnBinary(at string) error {
	if err := os.WriteFile(at, nil, 0o555); err != nil {
		return err
	}
	defer unix.Close(fdExe)
	var st unix.Stat_t
	if err := unix.Fstat(fdExe, &st); err != nil {
		return fmt.Errorf("mount this binary: %w", err)
	}
	if st.Mode&0o005 != 0o005 { // other users cannot run it, as after a build with a umask of 027
		return mountCopyOfOwnBinary(at, st.Size)
	}
	if err := unix.MoveMount(fdExe, "", unix.AT_FDCWD, at, unix.MOVE_MOUNT_F_EMPTY_PATH); err != nil {
		return fmt.Errorf("mount this binary: %w", err)
	}
	return nil
}

// mountCopyOfOwnBinary mounts a copy of this binary, which the node's user may execute.
func mountCopyOfOwnBinary(at string, size int64) error {
	dir := filepath.Join(filepath.Dir(at), PrivateDir, "bin")
	if err := errors.Join(os.Mkdir(dir, 0o700), mount.Tmpfs(dir, size, 0o700)); err != nil {
		return err
	}
	from, err := os.Open(fmt.Sprintf("/proc/self/fd/%d", fdExe))
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := os.OpenFile(filepath.Join(dir, "brownout"), os.O_WRONLY|os.O_CREATE, 0o555)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	if err := errors.Join(err, to.Close()); err != nil {
		return fmt.Errorf("copy this binary for the node's user: %w", err)
	}
	return mount.BindReadOnly(to.Name(), at)
}

// makeEtc fills /etc with symlinks to the files of the host or the image, except for the files from identityFiles.
func makeEtc(r string, s *Spec) error {
	own := identityFiles(s)
	etc := filepath.Join(r, "etc")
	for name, content := range own {
		if err := os.WriteFile(filepath.Join(etc, name), []byte(content), 0o644); err != nil {
			return err
		}
	}
	from := filepath.Join("/", s.Image, "etc")
	entries, err := os.ReadDir(from)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := mount.BindReadOnly(from, filepath.Join(r, hostEtcDir)); err != nil {
		return err
	}
	for _, e := range entries {
		if _, is := own[e.Name()]; is {
			continue
		}
		if err := os.Symlink(filepath.Join(hostEtcDir, e.Name()), filepath.Join(etc, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// makeDevLinks creates the symlinks in /dev that point into /proc.
func makeDevLinks(dev string) error {
	for _, l := range [][2]string{
		{"/proc/self/fd", "fd"},
		{"/proc/self/fd/0", "stdin"},
		{"/proc/self/fd/1", "stdout"},
		{"/proc/self/fd/2", "stderr"},
	} {
		if err := os.Symlink(l[0], filepath.Join(dev, l[1])); err != nil {
			return err
		}
	}
	return nil
}
