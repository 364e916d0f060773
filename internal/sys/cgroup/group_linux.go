package cgroup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/containerd/cgroups/v3/cgroup1"
	"github.com/containerd/cgroups/v3/cgroup2"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"brownout/internal/clock"
	"brownout/internal/sys/proc"
	"brownout/internal/sys/unsupported"
)

// A Group is a cgroup that has the same name in every writable hierarchy.
//
// On v2 a group that has children must hold no processes itself (the "no internal processes" rule), so put processes
// only into groups without children. The same layout works on v1.
//
// Methods may be called concurrently; the kernel serializes the operations.
type Group struct {
	host      *Host
	parent    *Group // the group whose Child method created this one; nil otherwise
	name      string
	dirs      []groupDir
	v1Manager cgroup1.Cgroup   // the v1 hierarchies that containerd/cgroups can find; nil if there are none
	v2Manager *cgroup2.Manager // the v2 hierarchy; nil if there is none

	changeMu   sync.Mutex // held while a setting is changed; guards numChanges
	numChanges int

	baseQuota Quota // the permanent CPU quota from SetBaseline; zero if there is none
	// baseMemory is the permanent memory limit from SetBaseline in bytes, or 0 if there is none.
	baseMemory int64
}

// A groupDir is a group's directory in one hierarchy.
type groupDir struct {
	path          string
	hierarchy     *hierarchy
	placement     placement
	viaContainerd bool // true if the containerd/cgroups library manages this directory
}

// Create creates a group with a name such as "bo-<id>" or "bo-<id>/n1", including any missing parents. The error
// matches [os.ErrExist] if the group exists. If the creation fails, the group's own directories are removed again.
func (h *Host) Create(name string) (*Group, error) {
	return h.createAt(name, (*hierarchy).ownPlacement)
}

func (h *Host) createAt(name string, placementIn func(*hierarchy) placement) (*Group, error) {
	g, err := h.newGroup(name, placementIn)
	if err != nil {
		return nil, err
	}
	for _, d := range g.dirs {
		if _, err := os.Lstat(d.path); err == nil {
			return nil, fmt.Errorf("create cgroup %s: %w", d.path, os.ErrExist)
		}
	}
	if err := g.createOrRollBack(); err != nil {
		return nil, fmt.Errorf("create cgroup %s: %w", name, err)
	}
	return g, nil
}

// createOrRollBack creates the group. For a top-level group, it first prepares the placement. On error it undoes its
// changes.
func (g *Group) createOrRollBack() error {
	p, isInV2 := g.v2Placement()
	if !isInV2 || !g.isTopLevel() {
		return g.createDirsOrRemoveThem()
	}

	unlock, err := p.lock()
	if err != nil {
		return err
	}
	defer unlock()

	if err = p.prepare(); err == nil {
		err = g.createDirsOrRemoveThem()
	}
	if err != nil {
		return errors.Join(err, p.restore())
	}
	return nil
}

func (g *Group) createDirsOrRemoveThem() error {
	err := g.create()
	if err != nil {
		for _, d := range slices.Backward(g.dirs) {
			_ = unix.Rmdir(d.path)
		}
	}
	return err
}

// v2Placement returns the group's placement in the unified hierarchy, if the group is in that hierarchy.
func (g *Group) v2Placement() (p placement, ok bool) {
	for _, d := range g.dirs {
		if d.hierarchy.version == 2 {
			return d.placement, true
		}
	}
	return placement{}, false
}

// isTopLevel reports whether the group is a run's top-level group rather than a descendant of one.
func (g *Group) isTopLevel() bool { return !strings.Contains(g.name, "/") }

// Open returns a group that exists in at least one hierarchy, or an error
// matching [os.ErrNotExist].
func (h *Host) Open(name string) (*Group, error) {
	topLevel, _, _ := strings.Cut(name, "/")
	g, err := h.newGroup(name, func(hi *hierarchy) placement { return hi.findPlacement(topLevel) })
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(g.dirs, func(d groupDir) bool { _, err := os.Lstat(d.path); return err == nil }) {
		return nil, fmt.Errorf("open cgroup %s: %w", name, os.ErrNotExist)
	}
	if slices.ContainsFunc(g.dirs, func(d groupDir) bool { return d.viaContainerd }) {
		lib, err := cgroup1.Load(g.containerdPath, cgroup1.WithHierarchy(g.containerdSubsystems))
		if err != nil && !errors.Is(err, cgroup1.ErrCgroupDeleted) {
			return nil, fmt.Errorf("open cgroup %s: %w", name, err)
		}
		if err == nil {
			g.v1Manager = lib
		}
	}
	if p, isInV2 := g.v2Placement(); isInV2 {
		if g.v2Manager, err = cgroup2.Load("/"+name, cgroup2.WithMountpoint(p.dir())); err != nil {
			return nil, fmt.Errorf("open cgroup %s: %w", name, err)
		}
	}
	return g, nil
}

// newGroup returns a Group with its directory paths filled in. It does not create the directories.
func (h *Host) newGroup(name string, placementIn func(*hierarchy) placement) (*Group, error) {
	if err := validateGroupName(name); err != nil {
		return nil, err
	}
	g := &Group{host: h, name: name}
	for i := range h.hierarchies {
		hi := &h.hierarchies[i]
		if hi.writable {
			p := placementIn(hi)
			g.dirs = append(g.dirs, groupDir{
				path:          filepath.Join(p.dir(), name),
				hierarchy:     hi,
				placement:     p,
				viaContainerd: hi.version == 1 && hasStandardLayout(hi),
			})
		}
	}
	if len(g.dirs) == 0 {
		return nil, &unsupported.Error{
			What: "cgroups",
			Why:  "no v1 or v2 hierarchy is writable",
			Cure: "run as root; in a container: --privileged, or mount the cgroup file system read-write",
		}
	}
	return g, nil
}

// hasStandardLayout reports whether containerd/cgroups can find the hierarchy. That library assumes that all v1
// controllers are mounted below one directory, each under its own name.
func hasStandardLayout(h *hierarchy) bool {
	mounted, err := os.Stat(h.dir)
	if err != nil {
		return false
	}
	for _, c := range h.controllers {
		byName, err := os.Stat(filepath.Join(filepath.Dir(h.dir), c))
		if err != nil || !os.SameFile(mounted, byName) {
			return false
		}
	}
	return true
}

// containerdSubsystems returns the controllers that containerd/cgroups should use. By default (cgroup1.Default), the
// library would use every controller that it finds below the first cgroup mount, whichever that is, and create parent
// groups in all of them.
func (g *Group) containerdSubsystems() ([]cgroup1.Subsystem, error) {
	var ss []cgroup1.Subsystem
	for _, d := range g.dirs {
		if !d.viaContainerd {
			continue
		}
		root := filepath.Dir(d.hierarchy.dir)
		for _, c := range d.hierarchy.controllers {
			switch c {
			case "cpu":
				ss = append(ss, cgroup1.NewCpu(root))
			case "cpuacct":
				ss = append(ss, cgroup1.NewCpuacct(root))
			case "memory":
				ss = append(ss, cgroup1.NewMemory(root))
			case "freezer":
				ss = append(ss, cgroup1.NewFreezer(root))
			case "pids":
				ss = append(ss, cgroup1.NewPids(root))
			case "blkio":
				ss = append(ss, cgroup1.NewBlkio(root))
			case "cpuset": // NewCpuset copies the parent's CPUs and memory nodes, without which no process can join
				ss = append(ss, cgroup1.NewCpuset(root))
			}
		}
	}
	return ss, nil
}

// containerdPath returns the group's path below the mount point of a v1 controller.
func (g *Group) containerdPath(controller cgroup1.Name) (string, error) {
	h := g.host.v1Hierarchy(string(controller))
	if h == nil {
		return "", cgroup1.ErrControllerNotActive
	}
	return strings.TrimPrefix(g.v1Path(string(controller)), h.dir), nil
}

func (g *Group) create() (err error) {
	if slices.ContainsFunc(g.dirs, func(d groupDir) bool { return d.viaContainerd }) {
		g.v1Manager, err = cgroup1.New(g.containerdPath, &specs.LinuxResources{},
			cgroup1.WithHierarchy(g.containerdSubsystems))
		if err != nil {
			return err
		}
	}
	for _, d := range g.dirs {
		switch {
		case d.viaContainerd:
		case d.hierarchy.version == 1: // the hierarchy is mounted where containerd/cgroups cannot find it
			if err := os.MkdirAll(d.path, 0o755); err != nil {
				return err
			}
			if slices.Contains(d.hierarchy.controllers, "cpuset") {
				if err := inheritCPUs(d); err != nil {
					return err
				}
			}
		default:
			if err := g.createUnified(d); err != nil {
				return err
			}
		}
	}
	for _, d := range g.dirs { // verify the file system type, since mkdir also succeeds outside of a cgroup file system
		if v := g.host.fs.version(d.path); v != d.hierarchy.version {
			return fmt.Errorf("%s is not in a cgroup v%d file system", d.path, d.hierarchy.version)
		}
	}
	return nil
}

// inheritCPUs fills a v1 cpuset, and each ancestor up to the hierarchy's root, with its parent's CPUs and memory nodes
// if it has none. No process can join an empty cpuset.
func inheritCPUs(d groupDir) error {
	rel, err := filepath.Rel(d.hierarchy.dir, d.path)
	if err != nil {
		return err
	}
	parent := d.hierarchy.dir
	for part := range strings.SplitSeq(rel, "/") {
		for _, file := range []string{"cpuset.cpus", "cpuset.mems"} {
			b, err := proc.ReadFile(filepath.Join(parent, file))
			if err != nil {
				return err
			}
			own := filepath.Join(parent, part, file)
			if has, err := proc.ReadFile(own); err != nil || len(strings.TrimSpace(string(has))) > 0 {
				if err != nil {
					return err
				}
				continue
			}
			if err := write(own, strings.TrimSpace(string(b))); err != nil {
				return err
			}
		}
		parent = filepath.Join(parent, part)
	}
	return nil
}

// createUnified creates the group in the v2 hierarchy, and enables each controller in usedControllers that the
// hierarchy offers. cgroup2.NewManager is used only to create the directory: it would fail with ENOENT if it were asked
// for controllers on a hybrid host, where v2 offers none of them.
func (g *Group) createUnified(d groupDir) (err error) {
	top := d.placement.dir() // the library enables controllers from here down
	if g.v2Manager, err = cgroup2.NewManager(top, "/"+g.name, &cgroup2.Resources{}); err != nil {
		return enableError(top, err)
	}
	want := d.hierarchy.delegatedControllers()
	if len(want) == 0 {
		return nil
	}
	if err := g.v2Manager.ToggleControllers(want, cgroup2.Enable); err != nil {
		return enableError(filepath.Dir(d.path), err)
	}
	got, err := g.v2Manager.Controllers()
	if err != nil {
		return err
	}
	for _, c := range want {
		if !slices.Contains(got, c) {
			return &unsupported.Error{
				What: c + " controller",
				Why:  fmt.Sprintf("%s was enabled for %s, but is not listed there", c, d.path),
				Cure: "run it again: another program has just changed " + top + "/cgroup.subtree_control",
			}
		}
	}
	return nil
}

// enableError adds a remedy to an error from enabling controllers for the children of parent. The kernel returns EBUSY
// while parent contains processes, unless parent is the host's root cgroup.
func enableError(parent string, err error) error {
	switch {
	case errors.Is(err, syscall.EBUSY):
		return &unsupported.Error{
			What: "cgroup v2 controllers",
			Why:  fmt.Sprintf("%s contains processes, so it cannot delegate controllers (%v)", parent, err),
			Cure: ownContainerRemedy,
		}
	case errors.Is(err, syscall.EOPNOTSUPP):
		return &unsupported.Error{
			What: "cgroup v2 controllers",
			Why:  fmt.Sprintf("%s is threaded (%v)", parent, err),
			Cure: "run outside of threaded cgroups",
		}
	case errors.Is(err, syscall.EROFS), errors.Is(err, syscall.EACCES), errors.Is(err, syscall.EPERM):
		return &unsupported.Error{
			What: "cgroup v2 controllers",
			Why:  fmt.Sprintf("%s is not writable (%v)", parent, err),
			Cure: "run as root; in a container: --privileged, or mount the cgroup file system read-write",
		}
	}
	return err
}

// Child creates a group below this one.
func (g *Group) Child(name string) (*Group, error) {
	c, err := g.host.createAt(g.name+"/"+name, func(h *hierarchy) placement { return g.dirIn(h.dir).placement })
	if err != nil {
		return nil, err
	}
	c.parent = g
	return c, nil
}

// Parent returns the group whose [Group.Child] method created g, or nil.
func (g *Group) Parent() *Group { return g.parent }

// Name returns the group's full name, which includes the names of its parents.
func (g *Group) Name() string { return g.name }

// Paths returns the group's directories, v1 and v2.
func (g *Group) Paths() []string {
	var ps []string
	for _, d := range g.dirs {
		ps = append(ps, d.path)
	}
	return ps
}

// Dir returns the group's directory for a controller, and the cgroup version.
func (g *Group) Dir(controller string) (path string, version int, err error) {
	c, err := g.host.Controller(controller)
	if err != nil {
		return "", 0, err
	}
	return g.dirIn(c.Dir).path, c.Version, nil
}

// dirIn returns the group's directory in the hierarchy with this mount point, or the zero value if it has none.
func (g *Group) dirIn(mountPoint string) groupDir {
	for _, d := range g.dirs {
		if d.hierarchy.dir == mountPoint {
			return d
		}
	}
	return groupDir{}
}

// v2Path returns the group's directory in the unified hierarchy, or "" if there is none.
func (g *Group) v2Path() string {
	for _, d := range g.dirs {
		if d.hierarchy.version == 2 {
			return d.path
		}
	}
	return ""
}

// v1Path returns the group's directory for a v1 controller, or "" if there is none.
func (g *Group) v1Path(controller string) string {
	for _, d := range g.dirs {
		if d.hierarchy.version == 1 && slices.Contains(d.hierarchy.controllers, controller) {
			return d.path
		}
	}
	return ""
}

// ProcsFiles opens cgroup.procs of every hierarchy for writing. A process that
// holds them moves itself into the group by writing "0" to each.
func (g *Group) ProcsFiles() ([]*os.File, error) {
	return g.openInHierarchies("cgroup.procs", func(groupDir) bool { return true })
}

// TasksFiles opens the tasks file of every v1 hierarchy for writing. A thread that writes "0" to each joins the group
// without the rest of its process. The processes that the thread then starts are in the group too. For v2, see V2Dir.
func (g *Group) TasksFiles() ([]*os.File, error) {
	return g.openInHierarchies("tasks", func(d groupDir) bool { return d.hierarchy.version == 1 })
}

func (g *Group) openInHierarchies(name string, include func(groupDir) bool) ([]*os.File, error) {
	var fs []*os.File
	for _, d := range g.dirs {
		if !include(d) {
			continue
		}
		f, err := os.OpenFile(filepath.Join(d.path, name), os.O_WRONLY, 0)
		if err != nil {
			for _, f := range fs {
				f.Close()
			}
			return nil, fmt.Errorf("open group %s: %w", g.name, err)
		}
		fs = append(fs, f)
	}
	return fs, nil
}

// V2Dir opens the group's directory in the v2 hierarchy, for use as [syscall.SysProcAttr].CgroupFD to start a process
// in the group. It returns nil and no error on hosts without a v2 hierarchy.
func (g *Group) V2Dir() (*os.File, error) {
	p := g.v2Path()
	if p == "" {
		return nil, nil
	}
	return os.Open(p)
}

// Add moves a process into the group, in every hierarchy.
func (g *Group) Add(pid int) error {
	for _, d := range g.dirs {
		if err := write(filepath.Join(d.path, "cgroup.procs"), fmt.Sprint(pid)); err != nil {
			return fmt.Errorf("move process %d into group %s: %w", pid, g.name, err)
		}
	}
	return nil
}

// Pids returns the processes in the group and below it, ascending.
func (g *Group) Pids() ([]int, error) {
	var all []int
	for _, d := range g.dirs {
		for _, sub := range subtreeDirs(d.path) {
			ps, err := readPids(nil, filepath.Join(sub, "cgroup.procs"))
			if err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, syscall.ENODEV) {
				return nil, fmt.Errorf("list group %s: %w", g.name, err)
			}
			all = append(all, ps...)
		}
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

// PidsBy is like [Group.Pids], but uses the given [proc.Reader], which keeps the file open for frequent polling. It
// reads only one hierarchy, so the group must hold the same processes in all hierarchies.
func (g *Group) PidsBy(files *proc.Reader) ([]int, error) {
	dir := cmp.Or(g.v2Path(), g.dirs[0].path)
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil || st.Nlink != 2 {
		return g.Pids() // the group has child groups, or its directory cannot be read
	}
	ps, err := readPids(files, filepath.Join(dir, "cgroup.procs"))
	if err != nil {
		return g.Pids()
	}
	slices.Sort(ps)
	return ps, nil
}

// subtreeDirs returns dir and the directories of all groups below it, parents first. It omits groups that are removed
// during the walk.
func subtreeDirs(dir string) []string {
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err == nil && st.Nlink == 2 {
		return []string{dir} // no child groups: each would add one to the link count
	}

	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil
	}
	ds := []string{dir}
	for _, e := range entries {
		if e.IsDir() {
			ds = append(ds, subtreeDirs(filepath.Join(dir, e.Name()))...)
		}
	}
	return ds
}

// Kill sends SIGKILL to every process in the group and below it, including those that are started meanwhile. A process
// frozen by the v1 freezer dies when it is thawed. Kill does not wait for the processes to exit.
//
// NB: cgroup.kill would do this in one step, but is not used. Once it has been written, every process that is later
// started in the group with CLONE_INTO_CGROUP is killed immediately (seen on Linux 6.18; the kernel compares the
// group's kill count with that of the parent process's group), so a node could not be restarted.
func (g *Group) Kill() error {
	if in, err := g.containsProcess(os.Getpid()); err != nil || in {
		return fmt.Errorf("kill group %s: this process is in it: %w", g.name, cmp.Or(err, error(syscall.EDEADLK)))
	}
	var errs []error
	seen := map[int]bool{}
	for range 100 { // limit the rounds; Delete retries if processes fork faster than they are killed
		ps, err := g.Pids()
		if err != nil {
			return err
		}
		foundNew := false
		for _, pid := range ps {
			if seen[pid] {
				continue
			}
			seen[pid] = true
			foundNew = true
			if err := g.killIfMember(pid); err != nil && !errors.Is(err, os.ErrNotExist) {
				errs = append(errs, err)
			}
		}
		if !foundNew {
			break
		}
	}
	return errors.Join(errs...)
}

// killIfMember kills a process if it is still in the group. By the time the process is opened, its PID may have been
// reused.
func (g *Group) killIfMember(pid int) error {
	p, err := proc.OpenPidfd(pid)
	if errors.Is(err, syscall.EINVAL) { // older kernels return EINVAL for a process that is being reaped
		err = os.ErrNotExist
	}
	if err != nil {
		return err
	}
	defer p.Close()
	in, err := g.containsProcess(pid)
	if err != nil || !in {
		return err
	}
	return p.Signal(syscall.SIGKILL)
}

// containsProcess reports whether a process is in the group or below it, in any hierarchy.
func (g *Group) containsProcess(pid int) (bool, error) {
	b, err := proc.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	if errors.Is(err, syscall.ESRCH) { // the process was reaped after the file was looked up
		err = os.ErrNotExist
	}
	if err != nil {
		return false, err
	}
	own, err := parseProcCgroup(string(b))
	if err != nil {
		return false, err
	}
	for _, p := range own {
		// Match the group's name anywhere in the path, since the prefix depends on where the hierarchy is mounted.
		if strings.Contains(p+"/", "/"+g.name+"/") {
			return true, nil
		}
	}
	return false, nil
}

// DeleteTimeout is the timeout of [Group.Delete], unless its context ends earlier. A killed process first waits for its
// disk I/O, which can take many seconds on a busy disk.
const DeleteTimeout = 15 * time.Second

// Delete kills the group's processes and removes the group with its descendants. It thaws the processes first, since
// processes frozen by v1 ignore SIGKILL. A missing group is not an error. If ctx ends or [DeleteTimeout] passes first,
// the error lists the directories that remain.
func (g *Group) Delete(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, DeleteTimeout)
	defer cancel()
	var last error
	for pause := time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		left, err := g.removeDirs()
		if left == 0 {
			return g.releasePlacement()
		}
		last = err
		g.unblockProcesses()
		if err := g.Kill(); err != nil {
			last = errors.Join(last, err)
		}
		if !clock.Sleep(ctx, pause) {
			return fmt.Errorf("delete group %s: %w (%w)", g.name, last, ctx.Err())
		}
	}
}

// releasePlacement undoes the preparation of the group's placement, if g was the last top-level group there.
func (g *Group) releasePlacement() error {
	p, isInV2 := g.v2Placement()
	if !isInV2 || !g.isTopLevel() {
		return nil
	}
	if err := p.release(); err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, errControllersInUse) {
		return fmt.Errorf("delete group %s: %w", g.name, err)
	}
	return nil
}

// removeDirs tries to remove the directories of the group and its descendants, deepest first. left is the number of
// directories that it could not remove.
func (g *Group) removeDirs() (left int, err error) {
	var errs []error
	for _, d := range g.dirs {
		for _, sub := range slices.Backward(subtreeDirs(d.path)) {
			// Call rmdir(2) directly. os.Remove would try unlink first, and os.RemoveAll would try to delete the files
			// inside.
			if err := unix.Rmdir(sub); err != nil && !errors.Is(err, unix.ENOENT) {
				errs = append(errs, &os.PathError{Op: "remove", Path: sub, Err: err})
			}
		}
	}
	return len(errs), errors.Join(errs...)
}

// unblockProcesses removes the I/O limits, the freeze and the OOM pause of the group and its descendants, so that
// killed processes can exit.
func (g *Group) unblockProcesses() {
	for _, d := range g.dirs {
		for _, sub := range subtreeDirs(d.path) {
			clearIOLimits(sub) // a process that waits for throttled I/O dies only once that I/O completes
			if d.hierarchy.version == 2 {
				_ = write(filepath.Join(sub, "cgroup.freeze"), "0")
				continue
			}
			if slices.Contains(d.hierarchy.controllers, "freezer") {
				_ = write(filepath.Join(sub, "freezer.state"), "THAWED")
			}
			if slices.Contains(d.hierarchy.controllers, "memory") {
				_ = write(filepath.Join(sub, "memory.oom_control"), "0") // wakes processes that wait for memory
			}
		}
	}
}

// write writes a value to a cgroup file in one call. Unlike [os.WriteFile], it does not create the file,
// because that would succeed silently in a directory that is not a cgroup.
func write(file, value string) error {
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(value)
	return errors.Join(err, f.Close())
}
