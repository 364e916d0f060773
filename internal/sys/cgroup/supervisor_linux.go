package cgroup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/clock"
	"brownout/internal/sys/proc"
)

// SupervisorID stands in place of a run's ID in the name of a [SupervisorGroup].
const SupervisorID = "supervisor"

const supervisorPrefix = Prefix + SupervisorID + "-"

// A SupervisorGroup holds the process that runs clusters, and all that it starts outside the nodes. It is a sibling of
// the runs' groups, so the two share the CPUs in a fixed ratio wherever brownout was started. It exists only in the
// hierarchy of the cpu controller, and its processes are never killed.
type SupervisorGroup struct {
	group  *Group
	origin string // directory of the cgroup that the process came from
}

// cpuOnly returns a Host that has only the hierarchy of the cpu controller.
func cpuOnly() (*Host, error) {
	h, err := Discover()
	if err != nil {
		return nil, err
	}
	cpu, err := h.Controller("cpu")
	h.hierarchies = slices.DeleteFunc(h.hierarchies, func(other hierarchy) bool { return other.dir != cpu.Dir })
	return h, err
}

// JoinSupervisorGroup creates a group with a CPU weight, and moves this process into it. The caller's limits hold there
// too.
func JoinSupervisorGroup(name string, shares int) (*SupervisorGroup, error) {
	h, err := cpuOnly()
	if err != nil {
		return nil, err
	}
	top := &h.hierarchies[0]
	if top.dirOf(os.Getpid()) == "" {
		return nil, fmt.Errorf("this process is outside of %s", top.dir)
	}

	g, err := h.Create(name) // this may move the process to ContainerLeaf
	if err != nil {
		return nil, err
	}
	s := &SupervisorGroup{group: g, origin: top.dirOf(os.Getpid())}

	err = errors.Join(s.setShares(shares), keepAffinity(func() error { return g.Add(os.Getpid()) }))
	if err != nil {
		return nil, errors.Join(err, s.Remove())
	}
	return s, nil
}

// setShares sets the group's CPU weight. A copy of the job gets it too, because that competes with other programs.
func (s *SupervisorGroup) setShares(shares int) error {
	if err := s.group.SetCPUShares(shares); err != nil {
		return err
	}

	d := s.group.dirs[0]
	if d.placement.jobCopy == "" {
		return nil
	}
	return write(filepath.Join(d.placement.dir(), "cpu.weight"), readValue(filepath.Join(d.path, "cpu.weight")))
}

// keepAffinity restores this process's CPU affinity after a move. Before Linux 6.2, entering a cpuset resets it.
func keepAffinity(move func() error) error {
	cpus, err := proc.Affinity(os.Getpid())
	if err != nil {
		return err
	}
	return errors.Join(move(), proc.PinToCPUs(os.Getpid(), cpus))
}

// Release moves a process of the group to where the supervisor came from.
func (s *SupervisorGroup) Release(pid int) error {
	if isMember, err := s.group.containsProcess(pid); !isMember {
		return err
	}
	return write(filepath.Join(s.destination(), "cgroup.procs"), strconv.Itoa(pid))
}

// destination returns the cgroup that takes the group's processes. systemd removes the origin once that is empty.
func (s *SupervisorGroup) destination() string {
	dir := s.group.dirs[0]
	candidates := []string{
		s.origin,
		filepath.Join(dir.placement.home.dir, ContainerLeaf),
		filepath.Join(dir.hierarchy.dir, ContainerLeaf),
	}
	for _, candidate := range candidates {
		if _, err := os.Stat(candidate); err == nil && candidate != dir.path {
			return candidate
		}
	}
	return dir.hierarchy.dir
}

// Remove releases all processes of the group, and deletes it.
func (s *SupervisorGroup) Remove() error {
	ctx, cancel := context.WithTimeout(context.Background(), DeleteTimeout)
	defer cancel()

	for { // a process that is exiting cannot be moved, but still occupies the group
		moveErr := keepAffinity(func() error { return moveAllProcesses(s.group.dirs[0].path, s.destination()) })
		left, err := s.group.removeDirs()
		if left == 0 {
			return s.group.releasePlacement()
		}
		if !clock.Sleep(ctx, time.Millisecond) {
			return errors.Join(moveErr, err)
		}
	}
}

// RemoveSupervisorGroup deletes the group of a supervisor that has died. Its processes move to the caller's cgroup.
func RemoveSupervisorGroup(name string) error {
	h, err := cpuOnly()
	if err != nil {
		return errors.Join(os.ErrNotExist, err)
	}
	g, err := h.Open(name)
	if err != nil {
		return err
	}
	return (&SupervisorGroup{group: g, origin: h.hierarchies[0].dirOf(os.Getpid())}).Remove()
}

// RealTimeDirs returns the [SupervisorGroup] of a process, and the cgroup to which it must move to get real-time
// priority. Both are "" if it need not move.
//
// With CONFIG_RT_GROUP_SCHED, a v1 group admits real-time threads only if it takes a part of the host's budget for
// them, which other runs would then lack. Such threads need no CPU weight, so they run in the top cgroup. They do not
// leave a job that has a CPU quota, which would not hold for them there.
func RealTimeDirs(pid int) (own, top string) {
	h, err := cpuOnly()
	if err != nil {
		return "", ""
	}
	own, top = h.hierarchies[0].dirOf(pid), h.hierarchies[0].dir

	budget, _ := readInt(filepath.Join(top, "cpu.rt_runtime_us"))
	if budget == 0 || !strings.HasPrefix(own, filepath.Join(top, supervisorPrefix)) {
		return "", ""
	}
	return own, top
}
