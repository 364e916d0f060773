package cluster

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

// This file gives a sandbox what ordinary servers expect of a machine. r is the sandbox's future root.

// mountScratch gives /tmp, /var and /dev/shm their own sizes, so that a full one blocks neither the others nor /run.
func mountScratch(r string, s *sandboxSpec) error {
	const anyone = 0o777 | fs.ModeSticky
	for _, d := range []struct {
		path  string
		bytes int64
		mode  fs.FileMode
	}{{"tmp", s.TmpBytes, anyone}, {"var", s.TmpBytes, 0o755}, {"dev/shm", s.ShmBytes, anyone}} {
		at := filepath.Join(r, d.path)
		if err := errors.Join(os.Mkdir(at, 0o700), mount.Tmpfs(at, d.bytes, 0o700), os.Chmod(at, d.mode)); err != nil {
			return err
		}
	}
	return makeOwned(filepath.Join(r, "var/tmp"), anyone, 0, 0)
}

// mountSys mounts a read-only /sys with the sandbox's own network devices and cgroup.
func mountSys(r string, s *sandboxSpec) error {
	const flags = unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
	if unix.Mount("sysfs", filepath.Join(r, "sys"), "sysfs", flags, "") != nil { // refused in some containers
		return mount.Part("/", r, "/sys/devices/system")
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
		if err := showCgroup(top, g); err != nil {
			return err
		}
	}
	return mount.ReadOnly(top)
}

// showCgroup mounts a v1 cgroup as systemd would: at cpu,cpuacct, with a link for each controller.
func showCgroup(top string, g cgroup.View) error {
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

// mountTerminals gives the sandbox pseudo-terminals of its own, if the kernel has any.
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

// makeServiceDirs creates, empty, the directories that the host's packages keep their sockets, logs and caches in,
// such as /run/postgresql. It omits /var/lib: a store that wrote there would escape every disk fault.
//
// A directory that cannot be created is one that the scenario shows, so errors are ignored.
func makeServiceDirs(r string, s *sandboxSpec) {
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
	// The host's /run has a service's directory only after systemd made it; see tmpfiles.d(5).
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
		if dir != "/run/systemd" { // programs take it as a sign that systemd runs
			_ = makeOwned(filepath.Join(r, dir), 0o755, s.UID, s.UID)
		}
	}
}

// identity returns the files in /etc that describe the node and its user.
func identity(s *sandboxSpec) map[string]string {
	passwd := "root:x:0:0:root:/root:/bin/sh\n"
	group := "root:x:0:\n"
	for _, name := range []string{NodeUser, s.Name} { // the first name of an id is the one that programs report
		passwd += fmt.Sprintf("%s:x:%d:%[2]d:node:/data:/bin/sh\n", name, s.UID)
		group += fmt.Sprintf("%s:x:%d:\n", name, s.UID)
	}
	id := sha256.Sum256([]byte(s.Name))
	return map[string]string{
		"hostname":      s.Hostname + "\n",
		"hosts":         s.Hosts,
		"machine-id":    fmt.Sprintf("%x\n", id[:16]),
		"resolv.conf":   "",               // there is no DNS server
		"nsswitch.conf": "hosts: files\n", // an unknown name fails at once
		"passwd":        passwd + "nobody:x:65534:65534:nobody:/nonexistent:/bin/false\n",
		"group":         group + "nogroup:x:65534:\n",
	}
}

// relaxLimits lets any user bind any port and ping, and raises the limit of open files, as container runtimes do.
// A host that refuses one of them keeps its default.
func relaxLimits() {
	_ = os.WriteFile("/proc/sys/net/ipv4/ip_unprivileged_port_start", []byte("0"), 0)
	_ = os.WriteFile("/proc/sys/net/ipv4/ping_group_range", []byte("0 2147483647"), 0)
	var files syscall.Rlimit
	if syscall.Getrlimit(unix.RLIMIT_NOFILE, &files) == nil {
		files.Cur = min(files.Max, 1<<20)
		_ = syscall.Setrlimit(unix.RLIMIT_NOFILE, &files)
	}
}
