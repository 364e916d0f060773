package cgroup

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/sys/proc"
)

// An ExistingCgroup is a cgroup that [Host.Find] looked up by a user-supplied name. It only allows listing the cgroup's
// processes.
type ExistingCgroup struct {
	Path  string // the cgroup's path, as /proc/PID/cgroup shows it
	group Group
}

// Pids returns the processes of the cgroup and of those below it.
func (c *ExistingCgroup) Pids() ([]int, error) { return c.group.Pids() }

// shortContainerIDLen is the length to which container runtimes abbreviate a container ID.
const shortContainerIDLen = 12

// Find opens a cgroup by its directory, by its path in /proc/PID/cgroup, by the name of a systemd unit, or by the id of
// a container. The error matches [os.ErrNotExist] if there is none.
func (h *Host) Find(name string) (*ExistingCgroup, error) {
	if at, err := filepath.Abs(name); err == nil && h.fs.version(at) != 0 {
		if _, err := os.Stat(filepath.Join(at, "cgroup.procs")); err != nil {
			return nil, fmt.Errorf("open cgroup %s: %w", name, os.ErrNotExist)
		}
		f := &ExistingCgroup{at, Group{host: h, name: at, dirs: []groupDir{{path: at}}}}
		for _, hi := range h.hierarchies {
			if isAtOrBelow(at, hi.dir) {
				f.Path = filepath.Join(hi.root, strings.TrimPrefix(at, hi.dir))
			}
		}
		return f, nil
	}
	g := h.existingGroup(name)
	if g.dirs == nil && !strings.Contains(name, "/") {
		switch paths := h.findByUnitOrContainer(name); {
		case len(paths) > 1:
			return nil, fmt.Errorf("%d cgroups match %s: give one of %s", len(paths), name,
				strings.Join(paths[:min(len(paths), 5)], ", "))
		case len(paths) == 1:
			g = h.existingGroup(paths[0])
		}
	}
	if g.dirs == nil {
		return nil, fmt.Errorf("open cgroup %s: %w", name, os.ErrNotExist)
	}
	return &ExistingCgroup{g.name, Group{host: h, name: g.name, dirs: g.dirs}}, nil
}

// existingGroup returns a Group for a cgroup path, with only those of its directories that exist.
func (h *Host) existingGroup(path string) *Group {
	g := &Group{host: h, name: filepath.Join("/", path)}
	for i := range h.hierarchies {
		if at, ok := h.findCgroupDir(&h.hierarchies[i], g.name); ok {
			g.dirs = append(g.dirs, groupDir{path: at, hierarchy: &h.hierarchies[i]})
		}
	}
	return g
}

// findCgroupDir returns the directory of a cgroup path in a hierarchy, and reports whether the cgroup exists there.
func (h *Host) findCgroupDir(hi *hierarchy, path string) (at string, ok bool) {
	at = filepath.Join(hi.dir, strings.TrimPrefix(path, hi.root))
	return at, isAtOrBelow(path, hi.root) && h.fs.version(at+"/.") == hi.version
}

// findByUnitOrContainer returns the paths of the outermost cgroups that match name, which is the name of a systemd unit
// or the id of a container.
func (h *Host) findByUnitOrContainer(name string) (paths []string) {
	isID := len(name) >= shortContainerIDLen && strings.Trim(name, "0123456789abcdef") == ""
	for _, hi := range h.hierarchies {
		for _, at := range subtreeDirs(hi.dir) {
			base := filepath.Base(at)
			path := filepath.Join(hi.root, strings.TrimPrefix(at, hi.dir))
			// extract the container ID from a name such as docker-ID.scope
			id := base[strings.LastIndexByte(base, '-')+1:]
			matches := base == name || base == name+".service" || base == name+".scope" ||
				(isID && strings.HasPrefix(id, name) && !strings.Contains(base, "conmon"))
			if matches && at != hi.dir &&
				!slices.ContainsFunc(paths, func(p string) bool { return isAtOrBelow(path, p) }) {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// Limits holds the lowest CPU and memory limits among a process's cgroups and their ancestors.
type Limits struct {
	CPU    float64 // percent of one CPU; 0 means no limit
	Memory int64   // bytes; 0 means no limit
}

// OpenProcessCgroups returns a reader for the cgroups of a process, and their limits. The cgroups' paths may differ
// between hierarchies. For the CPU controller, the reader uses the ancestor with the lowest quota, because that
// ancestor counts the throttling. The reader is nil if the process is only in root cgroups.
func (h *Host) OpenProcessCgroups(pid int) (r *Reader, limits Limits, err error) {
	b, err := proc.ReadFile("/proc/" + strconv.Itoa(pid) + "/cgroup")
	if err != nil {
		return nil, limits, err
	}
	paths, err := parseProcCgroup(string(b))
	if err != nil {
		return nil, limits, err
	}
	g := &Group{host: h, name: "of process " + strconv.Itoa(pid)}
	for i := range h.hierarchies {
		hi := &h.hierarchies[i]
		key := ""
		if hi.version == 1 {
			key = hi.controllers[0]
		}
		at, ok := h.findCgroupDir(hi, paths[key])
		if !ok {
			continue
		}
		for up := at; isAtOrBelow(up, hi.dir); up = filepath.Dir(up) {
			if percent := quotaPercent(up); percent > 0 && (limits.CPU == 0 || percent < limits.CPU) {
				limits.CPU = percent
				at = up
			}
			if bytes := ownMemoryLimit(up); !math.IsInf(bytes, 1) && (limits.Memory == 0 || int64(bytes) < limits.Memory) {
				limits.Memory = int64(bytes)
			}
		}
		if !isHostRootCgroup(at, hi.version) {
			g.dirs = append(g.dirs, groupDir{path: at, hierarchy: hi})
		}
	}
	if g.dirs == nil {
		return nil, limits, nil
	}
	return g.Reader(), limits, nil
}

// quotaPercent returns the CPU quota of a cgroup directory in percent of one CPU, or 0 if it has none.
func quotaPercent(dir string) float64 {
	for version := 1; version <= 2; version++ {
		if q, err := readQuota(dir, version); err == nil && !math.IsInf(q.Percent(), 1) {
			return q.Percent()
		}
	}
	return 0
}

// isHostRootCgroup reports whether a cgroup is the host's root cgroup. It returns false for the root of a cgroup
// namespace.
func isHostRootCgroup(dir string, version int) bool {
	if version == 1 {
		_, err := os.Stat(filepath.Join(dir, "release_agent"))
		return err == nil
	}
	_, err := os.Stat(filepath.Join(dir, "cgroup.type"))
	return err != nil
}
