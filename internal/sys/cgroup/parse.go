package cgroup

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// A Mode identifies the cgroup versions that a host has mounted.
type Mode string

// The combinations of cgroup versions that a host can have.
const (
	V1     Mode = "v1"
	V2     Mode = "v2"
	Hybrid Mode = "hybrid" // both versions; usually all controllers are in v1, and v2 has none
)

// A Controller is the location of one cgroup controller.
type Controller struct {
	Name     string
	Version  int    // 1 or 2
	Dir      string // mount point of its hierarchy
	Writable bool
}

// usedControllers are the controllers in which brownout creates groups, if the host has them. For the others (devices,
// net_cls, perf_event, ...), a process stays in its current group.
var usedControllers = []string{"cpu", "cpuacct", "memory", "freezer", "pids", "blkio", "io", "cpuset"}

// A cgroupMount is a line of /proc/self/mountinfo that shows a cgroup hierarchy.
type cgroupMount struct {
	root    string // the cgroup that is mounted, as seen from the mount's own namespace
	point   string
	v2      bool
	options []string // superblock options, which include the v1 controllers
}

// parseProcCgroup parses the text of /proc/PID/cgroup (cgroups(7)). It maps each v1 controller, and "" for v2, to the
// path of the process's group.
func parseProcCgroup(text string) (map[string]string, error) {
	own := map[string]string{}
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		if line == "" {
			continue
		}
		f := strings.SplitN(line, ":", 3)
		if len(f) != 3 || !strings.HasPrefix(f[2], "/") {
			return nil, fmt.Errorf("parse cgroup line %.80q", line)
		}
		for _, c := range strings.Split(f[1], ",") {
			own[c] = f[2]
		}
	}
	return own, nil
}

// A hierarchy is one mounted tree of cgroups: the v2 tree, or the v1 tree of some controllers.
type hierarchy struct {
	version     int
	dir         string // mount point
	controllers []string
	writable    bool
	// path of the cgroup that is mounted at dir, as seen from this process's cgroup namespace
	root                string
	containsThisProcess bool // this process is in the cgroup at root, or in a descendant
}

// isAtOrBelow reports whether group is root or a descendant of it. Both are paths in the format of /proc/PID/cgroup, in
// which a path outside of the cgroup namespace begins with "/..".
func isAtOrBelow(group, root string) bool {
	if root == "/" {
		return group != "" && !strings.HasPrefix(group, "/..")
	}
	return strings.HasPrefix(group+"/", root+"/")
}

// delegatedControllers returns the controllers that a v2 hierarchy delegates to brownout's groups.
func (h *hierarchy) delegatedControllers() []string {
	return slices.DeleteFunc(slices.Clone(h.controllers),
		func(c string) bool { return !slices.Contains(usedControllers, c) })
}

// A cgroupFS provides the facts about a cgroup mount that mountinfo does not contain. Tests replace it with a fake.
type cgroupFS interface {
	// version returns 1 or 2 for a directory that really is in a cgroup file
	// system of that version, else 0.
	version(dir string) int
	writable(dir string) bool
	// controllers returns the controllers that v2 offers in a directory.
	controllers(dir string) ([]string, error)
}

// findHierarchies returns the usable hierarchies. The top of a mount is the root of the hierarchy on a host, and in a
// container it is usually the container's own group, whatever its path in /proc/self/cgroup.
func findHierarchies(ms []cgroupMount, own map[string]string, k cgroupFS) ([]hierarchy, error) {
	var hs []hierarchy
	seen := map[string]int{} // maps a hierarchy's controller list, or "" for v2, to its index in hs
	for _, m := range ms {
		h := hierarchy{version: 1, dir: m.point, root: m.root}
		if m.v2 {
			h.version = 2
			h.containsThisProcess = isAtOrBelow(own[""], m.root)
		} else {
			for _, o := range m.options {
				if _, is := own[o]; is && o != "" {
					h.controllers = append(h.controllers, o)
				}
			}
			if len(h.controllers) == 0 || !slices.ContainsFunc(h.controllers,
				func(c string) bool { return slices.Contains(usedControllers, c) }) {
				continue // skip name=systemd and hierarchies without a controller that brownout uses
			}
		}
		if k.version(m.point) != h.version {
			continue // another mount hides this one
		}
		h.writable = k.writable(m.point)
		if h.version == 2 {
			cs, err := k.controllers(m.point)
			if err != nil {
				return nil, fmt.Errorf("read controllers of %s: %w", m.point, err)
			}
			h.controllers = cs
		}
		slices.Sort(h.controllers)
		key := ""
		if h.version == 1 {
			key = strings.Join(h.controllers, ",")
		}
		if at, dup := seen[key]; dup { // the hierarchy is mounted twice, so prefer the writable mount
			if !hs[at].writable && h.writable {
				hs[at] = h
			}
			continue
		}
		seen[key] = len(hs)
		hs = append(hs, h)
	}
	return hs, nil
}

var nameElementRegexp = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,126}$`) })

// validateGroupName returns an error unless name is a valid name for one of brownout's groups.
func validateGroupName(name string) error {
	if !strings.HasPrefix(name, Prefix) || path.Clean(name) != name {
		return fmt.Errorf("cgroup %q does not begin with %s", name, Prefix)
	}
	for e := range strings.SplitSeq(name, "/") {
		if !nameElementRegexp().MatchString(e) {
			return fmt.Errorf("cgroup %q: %q is not a plain name", name, e)
		}
	}
	return nil
}

// parseFlatKeyed parses a flat keyed file, such as cpu.stat, cgroup.events or memory.events. It ignores lines that do
// not start with a key and a number.
func parseFlatKeyed(b []byte) map[string]uint64 {
	kv := map[string]uint64{}
	for line := range strings.Lines(string(b)) {
		if f := strings.Fields(line); len(f) >= 2 {
			if n, err := strconv.ParseUint(f[1], 10, 64); err == nil {
				kv[f[0]] = n
			}
		}
	}
	return kv
}

// parseCPUMax parses the text of cpu.max, such as "max 100000" or "20000 100000". Both results are in µs. quota is
// negative if it is "max".
func parseCPUMax(s string) (quota, period int64, err error) {
	f := strings.Fields(s)
	if len(f) != 2 {
		return 0, 0, fmt.Errorf("parse cpu.max %.40q", s)
	}
	quota = -1
	if f[0] != "max" {
		if _, err := fmt.Sscanf(f[0], "%d", &quota); err != nil {
			return 0, 0, fmt.Errorf("parse cpu.max %.40q: %w", s, err)
		}
	}
	if _, err := fmt.Sscanf(f[1], "%d", &period); err != nil {
		return 0, 0, fmt.Errorf("parse cpu.max %.40q: %w", s, err)
	}
	return quota, period, nil
}
