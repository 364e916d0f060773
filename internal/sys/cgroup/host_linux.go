package cgroup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/mount"
	"brownout/internal/sys/proc"
	"brownout/internal/sys/unsupported"
)

// A Host records where this host's cgroup controllers are mounted. It is immutable.
type Host struct {
	mode        Mode
	hierarchies []hierarchy
	fs          cgroupFS
}

// parseMounts finds the mounted hierarchies in the text of /proc/self/mountinfo.
func parseMounts(mountinfo string) (found []cgroupMount, _ error) {
	table, err := mount.ParseTable(strings.NewReader(mountinfo))
	for _, m := range table {
		if m.FSType == "cgroup" || m.FSType == "cgroup2" {
			options := strings.Split(m.VFSOptions, ",")
			found = append(found, cgroupMount{m.Root, m.Mountpoint, m.FSType == "cgroup2", options})
		}
	}
	return found, err
}

// Discover locates the controllers. A host without cgroups is not an error; an unreadable /proc is.
func Discover() (*Host, error) {
	mountinfo, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return nil, fmt.Errorf("discover cgroups: %w", err)
	}
	own, err := os.ReadFile("/proc/self/cgroup")
	if errors.Is(err, os.ErrNotExist) {
		return &Host{fs: realCgroupFS{}}, nil // the kernel was built without cgroups
	}
	if err != nil {
		return nil, fmt.Errorf("discover cgroups: %w", err)
	}
	return discover(string(mountinfo), string(own), realCgroupFS{})
}

func discover(mountinfo, procCgroup string, k cgroupFS) (*Host, error) {
	ms, err := parseMounts(mountinfo)
	if err != nil {
		return nil, fmt.Errorf("discover cgroups: %w", err)
	}
	paths, err := parseProcCgroup(procCgroup)
	if err != nil {
		return nil, fmt.Errorf("discover cgroups: %w", err)
	}
	hs, err := findHierarchies(ms, paths, k)
	if err != nil {
		return nil, fmt.Errorf("discover cgroups: %w", err)
	}
	h := &Host{hierarchies: hs, fs: k}
	v1 := slices.ContainsFunc(hs, func(h hierarchy) bool { return h.version == 1 })
	v2 := slices.ContainsFunc(hs, func(h hierarchy) bool { return h.version == 2 })
	switch {
	case v1 && v2:
		h.mode = Hybrid
	case v1:
		h.mode = V1
	case v2:
		h.mode = V2
	}
	return h, nil
}

// realCgroupFS implements cgroupFS by querying the running kernel.
type realCgroupFS struct{}

func (realCgroupFS) version(dir string) int {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0
	}
	switch st.Type {
	case unix.CGROUP_SUPER_MAGIC:
		return 1
	case unix.CGROUP2_SUPER_MAGIC:
		return 2
	}
	return 0
}

func (realCgroupFS) writable(dir string) bool { return unix.Access(dir, unix.W_OK) == nil }

func (realCgroupFS) controllers(dir string) ([]string, error) {
	b, err := os.ReadFile(filepath.Join(dir, "cgroup.controllers"))
	names := strings.Fields(string(b))
	if slices.Contains(names, "cpuset") && wouldUnpinPrograms(dir) {
		names = slices.DeleteFunc(names, func(name string) bool { return name == "cpuset" })
	}
	return names, err
}

// wouldUnpinPrograms reports whether enabling cpuset in a v2 cgroup would reset the CPU affinity of all processes below
// it, as it does before Linux 6.2.
func wouldUnpinPrograms(dir string) bool {
	var major, minor int
	release, _ := os.ReadFile("/proc/sys/kernel/osrelease")
	_, _ = fmt.Sscanf(string(release), "%d.%d", &major, &minor)
	isOldKernel := major < 6 || (major == 6 && minor < 2)

	enabled, _ := os.ReadFile(filepath.Join(dir, "cgroup.subtree_control"))
	return isOldKernel && !slices.Contains(strings.Fields(string(enabled)), "cpuset")
}

// Mode returns the cgroup versions in use; "" if there are none.
func (h *Host) Mode() Mode { return h.mode }

// Controllers returns a sorted list of the host's controllers. Each entry has the form "cpu:v1", followed by ":ro" if
// the hierarchy is read-only. A v2 hierarchy without controllers is listed as "unified:v2", since it can still freeze,
// kill and report pressure.
func (h *Host) Controllers() []string {
	var cs []string
	for _, hi := range h.hierarchies {
		names := hi.controllers
		if hi.version == 2 && len(names) == 0 {
			names = []string{"unified"}
		}
		for _, c := range names {
			s := fmt.Sprintf("%s:v%d", c, hi.version)
			if !hi.writable {
				s += ":ro"
			}
			cs = append(cs, s)
		}
	}
	slices.Sort(cs)
	return cs
}

// Controller returns the location of the named controller. If the controller is missing or read-only, the error matches
// [errors.ErrUnsupported] and names a remedy. "blkio" (v1) and "io" (v2) are synonyms.
func (h *Host) Controller(name string) (Controller, error) {
	alias := map[string]string{"blkio": "io", "io": "blkio"}[name]
	for _, hi := range h.hierarchies {
		for _, c := range hi.controllers {
			if c != name && c != alias {
				continue
			}
			found := Controller{Name: c, Version: hi.version, Dir: hi.dir, Writable: hi.writable}
			if !hi.writable {
				return found, &unsupported.Error{
					What: c + " controller",
					Why:  fmt.Sprintf("v%d at %s is read-only", hi.version, hi.dir),
					Cure: "run as root; in a container: --privileged, or mount the cgroup file system read-write",
				}
			}
			return found, nil
		}
	}
	e := &unsupported.Error{What: name + " controller"}
	switch h.mode {
	case "":
		e.Why = "no cgroup file system is mounted"
		e.Cure = "mount cgroup2 on /sys/fs/cgroup"
	case V2:
		e.Why = "not among the controllers of " + h.v2Hierarchy().dir
		e.Cure = "in a container: --privileged --cgroupns=host; on a host: boot without cgroup_disable=" + name
		if dir := h.v2Hierarchy().dir; name == "cpuset" && wouldUnpinPrograms(dir) {
			e.Why = "enabling it would reset the CPU affinity of other programs on this kernel"
			e.Cure = "echo +cpuset > " + dir + "/cgroup.subtree_control"
		}
	default:
		e.Why = "in no mounted hierarchy of cgroup v1 or v2"
		e.Cure = "mount -t cgroup -o " + name + " cgroup /sys/fs/cgroup/" + name
	}
	return Controller{}, e
}

// v2Hierarchy returns the unified hierarchy, or nil.
func (h *Host) v2Hierarchy() *hierarchy {
	for i := range h.hierarchies {
		if h.hierarchies[i].version == 2 {
			return &h.hierarchies[i]
		}
	}
	return nil
}

// v1Hierarchy returns the v1 hierarchy of a controller, or nil.
func (h *Host) v1Hierarchy(controller string) *hierarchy {
	for i := range h.hierarchies {
		if h.hierarchies[i].version == 1 && slices.Contains(h.hierarchies[i].controllers, controller) {
			return &h.hierarchies[i]
		}
	}
	return nil
}

// List returns the names of brownout's top-level and shared groups in all hierarchies, including those that other
// processes created in other jobs.
func (h *Host) List() ([]string, error) {
	var names []string
	var errs []error
	for _, hi := range h.hierarchies {
		dirs := subtreeDirs(hi.dir)
		if dirs == nil {
			errs = append(errs, fmt.Errorf("cannot list the cgroups in %s", hi.dir))
			continue
		}
		for _, dir := range dirs[1:] {
			if name := filepath.Base(dir); validateGroupName(name) == nil {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names), errors.Join(errs...)
}

// readPids reads a cgroup.procs file. It omits processes that are invisible in this PID namespace, which the file lists
// as 0.
func readPids(files *proc.Reader, file string) ([]int, error) {
	b, err := files.Read(file)
	if err != nil {
		return nil, err
	}
	var ps []int
	for _, f := range strings.Fields(string(b)) {
		p, err := strconv.Atoi(f)
		if err != nil {
			return nil, fmt.Errorf("parse %s: %w", file, err)
		}
		if p > 0 {
			ps = append(ps, p)
		}
	}
	return ps, nil
}
