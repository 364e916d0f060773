package cgroup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// jobCopyPrefix begins the name of a job's copy: a v2 cgroup with the limits of a job that cannot have groups below it.
// All runs of that job share the copy, and the last one removes it.
const jobCopyPrefix = Prefix + "job."

// A placement is the cgroup of one hierarchy below which brownout's top-level groups are.
//
// For a caller without limits, that is the top of the mount, where a run can have priority over other jobs. The groups
// of a limited caller go below its cgroup. On v2 that is impossible while other programs are in that cgroup, so they go
// below a copy of it.
type placement struct {
	home    *hierarchy // the subtree of the innermost cgroup that brownout did not create
	jobCopy string     // the name of the job's copy in home; "" if there is none
	limits  jobLimits  // the limits to write to the copy
}

func (p placement) dir() string { return filepath.Join(p.home.dir, p.jobCopy) }

// placementAt returns the placement whose directory is dir.
func (h *hierarchy) placementAt(dir string) placement {
	if name := filepath.Base(dir); strings.HasPrefix(name, jobCopyPrefix) {
		return placement{home: h.subtree(filepath.Dir(dir)), jobCopy: name}
	}
	return placement{home: h.subtree(dir)}
}

// subtree returns the hierarchy as if the cgroup at dir were the top of its mount.
func (h *hierarchy) subtree(dir string) *hierarchy {
	sub := *h
	sub.dir = dir
	sub.root = filepath.Join(h.root, strings.TrimPrefix(dir, h.dir))
	return &sub
}

// placementFor returns where a process in the cgroup directory own creates its groups. own is "" if the mount does not
// show that cgroup.
func (h *hierarchy) placementFor(own string) placement {
	if name := filepath.Base(own); name == ContainerLeaf || strings.HasPrefix(name, supervisorPrefix) {
		return h.placementAt(filepath.Dir(own)) // brownout has moved the process there, beside its groups
	}
	if readJobLimits(own, h.dir).isEmpty() {
		return h.placementAt(h.dir)
	}
	if h.version == 1 || h.canTakeOver(own) {
		return h.placementAt(own)
	}

	home := filepath.Dir(own)
	for home != h.dir && !h.listsAllControllers(filepath.Join(home, "cgroup.subtree_control")) {
		home = filepath.Dir(home)
	}
	p := placement{home: h.subtree(home), limits: readJobLimits(own, home)}
	if !p.limits.isEmpty() {
		p.jobCopy = jobCopyName(p.limits.dir)
	}
	return p
}

// canTakeOver reports whether the v2 cgroup at dir can get groups below it. Its processes must first move to
// [ContainerLeaf], so they must all be brownout's.
func (h *hierarchy) canTakeOver(dir string) bool {
	pids, err := listMemberPIDs(dir)
	hasOtherPrograms := err != nil || slices.ContainsFunc(pids, func(pid int) bool { return !runsThisProgram(pid) })

	return !hasOtherPrograms && !isUndelegatedUnit(dir) &&
		h.listsAllControllers(filepath.Join(dir, "cgroup.controllers"))
}

func runsThisProgram(pid int) bool {
	self, selfErr := os.Stat("/proc/self/exe")
	other, otherErr := os.Stat("/proc/" + strconv.Itoa(pid) + "/exe")
	return selfErr == nil && otherErr == nil && os.SameFile(self, other)
}

// isUndelegatedUnit reports whether dir is the cgroup of a systemd unit without Delegate=yes. systemd resets the
// controllers of such a unit, and stops it when a memory fault kills a node below it.
func isUndelegatedUnit(dir string) bool {
	hasAttribute := func(name string) bool {
		_, trustedErr := unix.Getxattr(dir, "trusted."+name, nil)
		_, userErr := unix.Getxattr(dir, "user."+name, nil)
		return trustedErr == nil || userErr == nil
	}
	return hasAttribute("invocation_id") && !hasAttribute("delegate")
}

// listsAllControllers reports whether a v2 file lists every controller that a group at the top of the mount would get.
func (h *hierarchy) listsAllControllers(file string) bool {
	listed := strings.Fields(readValue(file))
	return !slices.ContainsFunc(h.delegatedControllers(), func(c string) bool { return !slices.Contains(listed, c) })
}

var unusualCharacters = regexp.MustCompile(`[^A-Za-z0-9._-]+`)

// jobCopyName returns the name of the copy of the cgroup at dir. The inode number distinguishes jobs of the same name.
func jobCopyName(dir string) string {
	var st unix.Stat_t
	_ = unix.Stat(dir, &st) // the job exists, because this process is in it
	return fmt.Sprintf("%s%.80s.%d", jobCopyPrefix, unusualCharacters.ReplaceAllString(filepath.Base(dir), "_"), st.Ino)
}

// lock keeps other brownout processes from preparing or restoring the placement, until unlock is called.
func (p placement) lock() (unlock func(), err error) {
	if !p.needsPreparing() {
		return func() {}, nil
	}

	f, err := os.Open(p.home.dir)
	if err != nil {
		return nil, err
	}
	for {
		if err = unix.Flock(int(f.Fd()), unix.LOCK_EX); !errors.Is(err, unix.EINTR) {
			break
		}
	}
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("lock %s: %w", p.home.dir, err)
	}
	return func() { f.Close() }, nil
}

// needsPreparing reports whether the placement cannot simply get a new group. v1 and the host's root cgroup can.
func (p placement) needsPreparing() bool {
	return p.home.version == 2 && (p.jobCopy != "" || !isHostRootCgroup(p.home.dir, 2))
}

// prepare makes the placement able to hold groups with controllers. The caller must hold the lock.
func (p placement) prepare() error {
	if !p.needsPreparing() || len(p.home.delegatedControllers()) == 0 {
		return nil
	}
	if err := p.home.delegateControllers(); err != nil || p.jobCopy == "" {
		return err
	}

	if err := os.Mkdir(p.dir(), 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		return enableError(p.home.dir, err)
	}
	for file, value := range p.limits.values {
		for line := range strings.Lines(value) { // io.max takes one device in each write
			if err := write(filepath.Join(p.dir(), file), line); err != nil {
				return fmt.Errorf("copy the limit %s of %s: %w", file, p.limits.dir, err)
			}
		}
	}
	return nil
}

// restore undoes [placement.prepare], unless a group still needs it. The caller must hold the lock.
func (p placement) restore() error {
	if !p.needsPreparing() {
		return nil
	}
	if p.jobCopy != "" {
		err := unix.Rmdir(p.dir())
		if err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.EBUSY) {
			return &os.PathError{Op: "remove", Path: p.dir(), Err: err}
		}
	}
	return p.home.restore()
}

// release locks the placement and restores it.
func (p placement) release() error {
	unlock, err := p.lock()
	if err != nil {
		return err
	}
	defer unlock()

	return p.restore()
}

// IsShared reports whether several runs share the group of this name. [Host.Restore] removes such groups.
func IsShared(name string) bool {
	return name == ContainerLeaf || strings.HasPrefix(name, jobCopyPrefix)
}

// Restore removes the shared groups that no run uses, as deleting the last run's group does. It is needed when a run
// was killed before it created its group. It returns [os.ErrNotExist] if there is no shared group.
func (h *Host) Restore() error {
	v2 := h.v2Hierarchy()
	if v2 == nil || !v2.writable {
		return os.ErrNotExist
	}

	var errs []error
	for _, dir := range slices.Backward(subtreeDirs(v2.dir)) {
		switch name := filepath.Base(dir); {
		case name == ContainerLeaf:
			errs = append(errs, v2.placementAt(filepath.Dir(dir)).release())
		case IsShared(name):
			errs = append(errs, v2.placementAt(dir).release())
		}
	}
	if errs == nil {
		return os.ErrNotExist
	}
	return errors.Join(errs...)
}

// findPlacement returns the placement that holds the top-level group of this name, whichever job created it. If there
// is no such group, it returns the top of the mount.
func (h *hierarchy) findPlacement(name string) placement {
	if _, err := os.Lstat(filepath.Join(h.dir, name)); err != nil {
		for _, dir := range subtreeDirs(h.dir) {
			if filepath.Base(dir) == name {
				return h.placementAt(filepath.Dir(dir))
			}
		}
	}
	return h.placementAt(h.dir)
}

// dirOf returns the directory of a process's cgroup in this hierarchy, or "" if the mount does not show it.
func (h *hierarchy) dirOf(pid int) string {
	paths, _ := parseProcCgroup(readValue(fmt.Sprintf("/proc/%d/cgroup", pid)))
	path := paths[""]
	if h.version == 1 {
		path = paths[h.controllers[0]]
	}

	if !isAtOrBelow(path, h.root) {
		return ""
	}
	return filepath.Join(h.dir, strings.TrimPrefix(path, h.root))
}

// ownPlacement returns where this process creates its groups.
func (h *hierarchy) ownPlacement() placement { return h.placementFor(h.dirOf(os.Getpid())) }
