// Package membership detects processes that left their node's cgroups, and cgroup settings that another program
// changed.
package membership

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"brownout/cluster"
	"brownout/faults/internal/tenant"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
)

// A CgroupWatcher watches the cgroups of nodes for outside interference. It tracks both their processes and their
// settings.
type CgroupWatcher struct {
	Members  ProcessTracker
	settings SettingsTracker
}

// Lost returns a reason if a process has left its node's cgroup, or if another program has changed the nodes' settings
// in the given controllers. Otherwise it returns "".
func (w *CgroupWatcher) Lost(nodes []*cluster.Node, controllers ...string) string {
	if why := w.Members.DescribeEscape(nodes, controllers...); why != "" {
		return why
	}
	for _, n := range nodes {
		if why := w.settings.DescribeExternalChange(n.Group(), controllers...); why != "" {
			return why
		}
	}
	return ""
}

// SettingsTracker remembers the values of cgroup files as they were first read, or as brownout last wrote them. Once
// another program has changed a value, that change is always reported, even if it is reverted later.
type SettingsTracker struct {
	snapshots      map[*cgroup.Group]settingsSnapshot
	externalChange string
}

// A settingsSnapshot holds a cgroup's settings at one time.
type settingsSnapshot struct {
	// files maps the name of each cgroup file to its contents.
	files map[string]string
	// ownWrites is the number of changes that brownout had made to the cgroup at the time.
	ownWrites int
}

// DescribeExternalChange describes a change that another program made to the settings of the cgroup g or its ancestors.
// It returns "" if there was none.
func (s *SettingsTracker) DescribeExternalChange(g *cgroup.Group, controllers ...string) string {
	for ; g != nil && s.externalChange == ""; g = g.Parent() {
		s.checkGroup(g, controllers)
	}
	return s.externalChange
}

// checkGroup takes a new snapshot of one cgroup, and sets s.externalChange if a value has changed without a write by
// brownout.
func (s *SettingsTracker) checkGroup(g *cgroup.Group, controllers []string) {
	if s.snapshots == nil {
		s.snapshots = map[*cgroup.Group]settingsSnapshot{}
	}
	files, ownWrites := g.Settings(controllers...)
	previous, ok := s.snapshots[g]
	s.snapshots[g] = settingsSnapshot{files, ownWrites}
	if !ok || previous.ownWrites != ownWrites {
		return
	}
	for name, value := range files {
		if before, ok := previous.files[name]; ok && before != value {
			s.externalChange = fmt.Sprintf("%s of cgroup %s is %q, not %q", name, g.Name(), value, before)
		}
	}
}

// ProcessTracker holds the processes that were seen in the cgroups of nodes, keyed by pid. It is used to detect a
// process that leaves its cgroup, and so escapes the cgroup's limits.
type ProcessTracker map[int]trackedProcess

// A trackedProcess is a process that was seen in a node's cgroup.
type trackedProcess struct {
	node        *cluster.Node
	startTime   uint64
	cgroupLines map[string]bool // the lines of the process's /proc/PID/cgroup that name the node's cgroup
}

// DescribeEscape describes a process or thread that has left its node's cgroup. It returns "" if there is none.
func (t *ProcessTracker) DescribeEscape(nodes []*cluster.Node, controllers ...string) string {
	if *t == nil {
		*t = ProcessTracker{}
	}
	for _, n := range nodes {
		pids, _ := n.Pids()
		for _, pid := range pids {
			if start, err := proc.StartTime(pid); err == nil && (*t)[pid].startTime != start {
				(*t)[pid] = trackedProcess{n, start, map[string]bool{}}
			}
		}
	}
	for pid, known := range *t {
		current := readNodeCgroupLines(pid, known.node)
		// A process that exits also leaves its cgroups, which is not an escape.
		if st, err := proc.ReadStat(pid); err != nil || st.Start != known.startTime || tenant.ThreadHasExited(st) {
			delete(*t, pid)
			continue
		}
		for line := range known.cgroupLines {
			if !current[line] {
				return fmt.Sprintf("process %d has left %s's cgroup %s", pid, known.node.Name(), line)
			}
		}
		// remember new lines too, because a new process joins the cgroup hierarchies one at a time
		for line := range current {
			known.cgroupLines[line] = true
		}
		for _, c := range controllers {
			if tid := findEscapedThread(pid, known.node, c); tid != 0 {
				return fmt.Sprintf("thread %d of process %d has left %s's cgroup of the %s controller", tid, pid,
					known.node.Name(), c)
			}
		}
	}
	return ""
}

// findEscapedThread returns a thread of the process that is outside the node's cgroup of a v1 controller, or 0 if there
// is none. In cgroup v1, each thread can be moved separately.
func findEscapedThread(pid int, n *cluster.Node, controller string) int {
	if _, version, err := n.Group().Dir(controller); err != nil || version != 1 {
		return 0
	}
	tids, _ := proc.Threads(pid)
	// this list is read after tids, so a thread that is missing from it has exited or left
	inside, ok := n.Group().Threads(controller)
	// skip the process that starts the node: only one of its threads is in the cgroup, not its main thread
	if !ok || !slices.Contains(inside, pid) {
		return 0
	}
	for _, tid := range tids {
		if slices.Contains(inside, tid) {
			continue
		}
		if st, err := proc.ReadStat(tid); err == nil && !tenant.ThreadHasExited(st) {
			return tid
		}
	}
	return 0
}

// readNodeCgroupLines returns the lines of /proc/PID/cgroup that name the node's cgroup, one for each hierarchy.
func readNodeCgroupLines(pid int, n *cluster.Node) map[string]bool {
	out := map[string]bool{}
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	for line := range strings.Lines(string(b)) {
		line = strings.TrimSpace(line)
		if strings.HasSuffix(line, "/"+n.Group().Name()) {
			out[line] = true
		}
	}
	return out
}
