package sandbox

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/mount"
)

// This file gives a sandbox the mounts and files that ordinary servers expect of a machine. The parameter r is the
// sandbox's future root directory.

// mountTempDirs mounts a separate tmpfs at each of /tmp, /var and /dev/shm, so that filling one affects neither the
// others nor /run.
func mountTempDirs(r string, s *Spec) error {
	const worldWritable = 0o777 | fs.ModeSticky
	for _, d := range []struct {
		path  string
		bytes int64
		mode  fs.FileMode
	}{{"tmp", s.TmpBytes, worldWritable}, {"var", s.TmpBytes, 0o755}, {"dev/shm", s.ShmBytes, worldWritable}} {
		at := filepath.Join(r, d.path)
		if err := errors.Join(os.Mkdir(at, 0o700), mount.Tmpfs(at, d.bytes, 0o700), os.Chmod(at, d.mode)); err != nil {
			return err
		}
	}
	return makeOwnedDir(filepath.Join(r, "var/tmp"), worldWritable, 0, 0)
}

// mountSys mounts a read-only /sys with the sandbox's own network devices and cgroup.
func mountSys(r string, s *Spec) error {
	const flags = unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
	// Some containers forbid mounting sysfs. In that case, mount only the host's /sys/devices/system.
	if unix.Mount("sysfs", filepath.Join(r, "sys"), "sysfs", flags, "") != nil {
		return mount.BindSubpath("/", r, "/sys/devices/system")
	}
	top := filepath.Join(r, "sys/fs/cgroup")
	switch {
	case len(s.Cgroups) == 0:
		return nil
	case len(s.Cgroups[0].Controllers) == 0:
		return mount.BindReadOnly(s.Cgroups[0].Path, top)
	}
	if err := mount.Tmpfs(top, 1<<16, 0o755); err != nil {
		return err
	}
	for _, g := range s.Cgroups {
		if err := mountV1Cgroup(top, g); err != nil {
			return err
		}
	}
	return mount.RemountReadOnly(top)
}

// mountV1Cgroup mounts a v1 cgroup as systemd would: at a name such as cpu,cpuacct, with a symlink for each controller.
func mountV1Cgroup(top string, g cgroup.View) error {
	name := strings.Join(g.Controllers, ",")
	at := filepath.Join(top, name)
	errs := []error{os.Mkdir(at, 0o755), mount.BindReadOnly(g.Path, at)}
	for _, c := range g.Controllers {
		if c != name {
			errs = append(errs, os.Symlink(name, filepath.Join(top, c)))
		}
	}
	return errors.Join(errs...)
}

// mountTerminals gives the sandbox its own pseudo-terminals, if the kernel supports them.
func mountTerminals(dev string) error {
	pts := filepath.Join(dev, "pts")
	if err := os.Mkdir(pts, 0o755); err != nil {
		return err
	}
	const options = "newinstance,ptmxmode=0666,mode=0620"
	if unix.Mount("devpts", pts, "devpts", unix.MS_NOSUID|unix.MS_NOEXEC, options) != nil {
		return nil
	}
	return os.Symlink("pts/ptmx", filepath.Join(dev, "ptmx"))
}

// makeServiceDirs creates empty copies of the directories in which the host's packages keep their sockets, logs and
// caches, such as /run/postgresql. It omits /var/lib, because a store that wrote there would escape every disk fault.
//
// Errors are ignored: a directory that cannot be created is one that the scenario already mounts.
func makeServiceDirs(r string, s *Spec) {
	_ = os.Symlink("../run", filepath.Join(r, "var/run"))
	dirs := []string{"/run/lock", "/var/log", "/var/cache"}
	for _, parent := range []string{"/run", "/var/log", "/var/cache"} {
		entries, _ := os.ReadDir(filepath.Join("/", s.Image, parent))
		for _, e := range entries {
			if e.IsDir() {
				dirs = append(dirs, filepath.Join(parent, e.Name()))
			}
		}
	}
	// The host's /run has a service's directory only once systemd has created it, so also read tmpfiles.d(5).
	files, _ := filepath.Glob(filepath.Join("/", s.Image, "usr/lib/tmpfiles.d/*.conf"))
	for _, file := range files {
		text, _ := os.ReadFile(file)
		for line := range strings.Lines(string(text)) {
			if f := strings.Fields(line); len(f) > 1 && strings.EqualFold(f[0], "d") {
				if dir := filepath.Clean(strings.TrimPrefix(f[1], "/var")); filepath.Dir(dir) == "/run" {
					dirs = append(dirs, dir)
				}
			}
		}
	}
	for _, dir := range dirs {
		if dir != "/run/systemd" { // programs take this directory as a sign that systemd is running
			_ = makeOwnedDir(filepath.Join(r, dir), 0o755, s.UID, s.UID)
		}
	}
}

// identityFiles returns the files in /etc that describe the node and its user, keyed by file name.
func identityFiles(s *Spec) map[string]string {
	passwd := "root:x:0:0:root:/root:/bin/sh\n"
	group := "root:x:0:\n"
	for _, name := range []string{NodeUser, s.Name} { // programs report the first name that is listed for a user ID
		passwd += fmt.Sprintf("%s:x:%d:%[2]d:node:/data:/bin/sh\n", name, s.UID)
		group += fmt.Sprintf("%s:x:%d:\n", name, s.UID)
	}
	id := sha256.Sum256([]byte(s.Name))
	return map[string]string{
		"hostname":      s.Hostname + "\n",
		"hosts":         s.HostsFile,
		"machine-id":    fmt.Sprintf("%x\n", id[:16]),
		"resolv.conf":   "",               // empty, because there is no DNS server
		"nsswitch.conf": "hosts: files\n", // without DNS, the lookup of an unknown name fails at once
		"passwd":        passwd + "nobody:x:65534:65534:nobody:/nonexistent:/bin/false\n",
		"group":         group + "nogroup:x:65534:\n",
	}
}

// relaxPortAndFileLimits lets any user bind any port and send pings, and raises the limit on open files, as container
// runtimes do. A setting that the host refuses keeps its default.
func relaxPortAndFileLimits() {
	_ = os.WriteFile("/proc/sys/net/ipv4/ip_unprivileged_port_start", []byte("0"), 0)
	_ = os.WriteFile("/proc/sys/net/ipv4/ping_group_range", []byte("0 2147483647"), 0)
	var files syscall.Rlimit
	if syscall.Getrlimit(unix.RLIMIT_NOFILE, &files) == nil {
		files.Cur = min(files.Max, 1<<20)
		_ = syscall.Setrlimit(unix.RLIMIT_NOFILE, &files)
	}
}
