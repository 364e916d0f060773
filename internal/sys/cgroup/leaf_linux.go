package cgroup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/clock"
	"brownout/internal/sys/proc"
	"brownout/internal/sys/unsupported"
)

// ContainerLeaf is the name of the cgroup that holds a container's own processes while brownout runs are active.
//
// On v2, only the host's root cgroup may both hold processes and delegate controllers. A container's processes are in
// its top cgroup, where brownout creates its groups. The processes therefore move to ContainerLeaf before the first
// run's group is created, and move back after the last run's group is deleted. So do brownout's own processes in a
// limited job; see [placement].
const ContainerLeaf = Prefix + "init"

// ownContainerRemedy is the advice that errors give if brownout cannot move a container's processes to [ContainerLeaf].
const ownContainerRemedy = "run brownout on the host, or in a container with its own cgroup namespace (--cgroupns=private)"

// moveTimeout bounds the wait for a group to become empty, since its processes may fork while they are being moved.
const moveTimeout = 2 * time.Second

// errControllersInUse means that the container's processes must stay in [ContainerLeaf], because other cgroups still
// use the delegated controllers. That is harmless.
var errControllersInUse = errors.New("sibling cgroups that brownout did not create use controllers")

// delegateControllers moves the processes of the top cgroup to [ContainerLeaf], and enables the controllers for its
// children. The caller must hold the placement's lock.
//
// A process that is exiting cannot be moved and is not listed in cgroup.procs, but the kernel still counts it and
// returns EBUSY. delegateControllers retries until such a process is gone.
func (h *hierarchy) delegateControllers() error {
	file := filepath.Join(h.dir, "cgroup.subtree_control")
	enable := "+" + strings.Join(h.delegatedControllers(), " +")
	ctx, cancel := context.WithTimeout(context.Background(), moveTimeout)
	defer cancel()
	for {
		if err := h.moveToLeaf(); err != nil {
			return err
		}
		err := write(file, enable)
		if err == nil {
			return nil
		}
		if !errors.Is(err, syscall.EBUSY) || !clock.Sleep(ctx, time.Millisecond) {
			return errors.Join(enableError(h.dir, err), h.restore())
		}
	}
}

// moveToLeaf moves the processes of the top cgroup to [ContainerLeaf], so that the top cgroup can delegate controllers.
// The caller must hold the placement's lock.
func (h *hierarchy) moveToLeaf() error {
	if isHostRootCgroup(h.dir, 2) {
		return nil
	}
	if ps, err := listMemberPIDs(h.dir); err != nil || len(ps) == 0 {
		return err
	}
	if why := h.whyNotMovable(); why != "" {
		return &unsupported.Error{
			What: "cgroup v2 controllers",
			Why:  fmt.Sprintf("%s contains processes, so it cannot delegate controllers, and %s", h.dir, why),
			Cure: ownContainerRemedy,
		}
	}
	leaf := filepath.Join(h.dir, ContainerLeaf)
	if err := os.Mkdir(leaf, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		return enableError(h.dir, err)
	}
	if err := moveAllProcesses(h.dir, leaf); err != nil {
		return errors.Join(&unsupported.Error{
			What: "cgroup v2 controllers",
			Why:  fmt.Sprintf("%s cannot delegate controllers while it contains processes: %v", h.dir, err),
			Cure: "stop them, or start brownout in its own container",
		}, h.restore())
	}
	return nil
}

// whyNotMovable returns the reason why brownout must not move the processes of the top cgroup, or "" if it may.
func (h *hierarchy) whyNotMovable() string {
	if !h.containsThisProcess {
		return "this process is outside of it"
	}
	name, _ := os.ReadFile("/proc/1/comm")
	own, _ := os.ReadFile("/proc/1/cgroup")
	paths, err := parseProcCgroup(string(own))
	if err == nil && strings.TrimSpace(string(name)) == "systemd" && isAtOrBelow(paths[""], h.root) {
		return "systemd manages it"
	}
	return ""
}

// restore moves the processes back from [ContainerLeaf] to the top cgroup, unless a run's group still exists. The
// caller must hold the placement's lock.
func (h *hierarchy) restore() error {
	leaf := filepath.Join(h.dir, ContainerLeaf)
	if _, err := os.Stat(leaf); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	es, err := os.ReadDir(h.dir)
	if err != nil {
		return err
	}
	for _, e := range es {
		if e.IsDir() && e.Name() != ContainerLeaf && validateGroupName(e.Name()) == nil {
			return nil // deleting the last run's group will move the processes back
		}
	}
	// Disable all controllers. None was delegated before the leaf existed, because the top cgroup held processes.
	file := filepath.Join(h.dir, "cgroup.subtree_control")
	enabled, err := proc.ReadFile(file)
	if err != nil {
		return err
	}
	if cs := strings.Fields(string(enabled)); len(cs) > 0 {
		if err := write(file, "-"+strings.Join(cs, " -")); err != nil {
			return fmt.Errorf("move processes back from %s: %w (%w)", leaf, errControllersInUse, err)
		}
	}
	for deadline := time.Now().Add(moveTimeout); ; {
		if err := moveAllProcesses(leaf, h.dir); err != nil {
			return err
		}
		err := unix.Rmdir(leaf)
		if err == nil || errors.Is(err, unix.ENOENT) {
			return nil
		}
		if !errors.Is(err, unix.EBUSY) || time.Now().After(deadline) {
			return &os.PathError{Op: "remove", Path: leaf, Err: err}
		}
	}
}

// moveAllProcesses moves processes from one group to another. It repeats until the first group is empty, because
// processes that fork meanwhile leave children behind.
func moveAllProcesses(from, to string) error {
	ctx, cancel := context.WithTimeout(context.Background(), moveTimeout)
	defer cancel()
	for pause := time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		ps, err := listMemberPIDs(from)
		if err != nil || len(ps) == 0 {
			return err
		}
		var moveErr error
		for _, pid := range ps {
			if pid == 0 {
				// A process that a container runtime starts for "exec" is briefly invisible in this PID namespace.
				moveErr = errors.New("it contains a process of another PID namespace")
				continue
			}
			if err := write(filepath.Join(to, "cgroup.procs"), strconv.Itoa(pid)); err != nil &&
				!errors.Is(err, syscall.ESRCH) {
				moveErr = fmt.Errorf("move process %d to %s: %w", pid, to, err)
			}
		}
		if moveErr == nil { // all were moved, but new processes may have started meanwhile
			if ctx.Err() != nil {
				return fmt.Errorf("processes fork faster than they can be moved to %s", to)
			}
			continue
		}
		if !clock.Sleep(ctx, pause) {
			return moveErr
		}
	}
}

// listMemberPIDs returns the processes that are directly in a group. A process that is invisible in this PID namespace
// is listed as 0.
func listMemberPIDs(dir string) ([]int, error) {
	b, err := os.ReadFile(filepath.Join(dir, "cgroup.procs"))
	if err != nil {
		return nil, err
	}
	var ps []int
	for _, f := range strings.Fields(string(b)) {
		p, err := strconv.Atoi(f)
		if err != nil {
			return nil, fmt.Errorf("parse %s/cgroup.procs: %w", dir, err)
		}
		ps = append(ps, p)
	}
	return ps, nil
}
