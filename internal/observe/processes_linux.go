package observe

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"sync"

	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
)

// A Process is the unit that [Inspect] observes: either a process with its descendants, or a cgroup. brownout did not
// start it.
type Process struct {
	Name string // "etcd[1234]", or the path of the cgroup
	// ReadStatements is copied to [Node.ReadStatements]. The caller may set it before [Inspect].
	ReadStatements bool

	cgroup       *cgroup.ExistingCgroup // nil unless the Process is a cgroup
	excludedPids []int                  // PIDs to exclude: the root PIDs of the other Processes, and brownout's own PID

	mu         sync.Mutex
	memberPids []int // the PIDs that the last call of listPids found
}

// FindProcesses returns a Process for each PID and each cgroup name. A thread ID selects the thread's process.
func FindProcesses(pids []int, cgroups []string) (all []*Process, err error) {
	add := func(p *Process) {
		if !slices.ContainsFunc(all, func(other *Process) bool { return other.Name == p.Name }) {
			all = append(all, p)
		}
	}
	roots := []int{os.Getpid()}
	for _, pid := range pids {
		st, err := proc.ReadStatus(pid)
		switch {
		case errors.Is(err, fs.ErrNotExist), err == nil && !isAlive(st.TGID):
			return nil, fmt.Errorf("--pid %d: no such process is running: find it with pgrep -a NAME", pid)
		case err != nil:
			return nil, fmt.Errorf("--pid %d: %w", pid, err)
		case st.TGID == os.Getpid():
			return nil, fmt.Errorf("--pid %d is this command: give the pid of a server", pid)
		}
		leader, _ := proc.ReadStat(st.TGID) // if the process has just exited, the inspection reports that
		roots = append(roots, st.TGID)
		add(&Process{Name: leader.Comm + "[" + strconv.Itoa(st.TGID) + "]", memberPids: []int{st.TGID}})
	}
	for i, p := range all {
		all[i].excludedPids = slices.DeleteFunc(slices.Clone(roots),
			func(pid int) bool { return pid == p.memberPids[0] })
	}
	for _, name := range cgroups {
		p, err := findCgroup(name, roots)
		if err != nil {
			return nil, fmt.Errorf("--cgroup %s: %w", name, err)
		}
		add(p)
	}
	return all, checkDisjoint(all)
}

func findCgroup(name string, others []int) (*Process, error) {
	host, err := cgroup.Discover()
	if err != nil {
		return nil, err
	}
	found, err := host.Find(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errors.New("no such cgroup: give a directory below /sys/fs/cgroup, a path from /proc/PID/cgroup, " +
			"a systemd unit or a container's id")
	}
	if err != nil {
		return nil, err
	}
	p := &Process{Name: found.Path, cgroup: found, excludedPids: others}
	pids, err := p.listPids()
	if err == nil && len(pids) == 0 {
		err = errors.New("the cgroup has no process, or only those of --pid: start the service first")
	}
	return p, err
}

// checkDisjoint returns an error if a PID belongs to more than one Process.
func checkDisjoint(all []*Process) error {
	owners := map[int]*Process{}
	for _, p := range all {
		pids, err := p.listPids()
		if err != nil {
			return err
		}
		for _, pid := range pids {
			if other := owners[pid]; other != nil {
				return fmt.Errorf("process %d is in both %s and %s: give only one of them", pid, other.Name, p.Name)
			}
			owners[pid] = p
		}
	}
	return nil
}

// listPids returns the PIDs of the running member processes. A descendant stays a member when its parent exits.
func (p *Process) listPids() (pids []int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	next := slices.Clone(p.memberPids)
	if p.cgroup != nil {
		if next, err = p.cgroup.Pids(); err != nil {
			return nil, err
		}
	}
	seen := map[int]bool{}
	for ; len(next) > 0; next = next[1:] {
		pid := next[0]
		if seen[pid] || slices.Contains(p.excludedPids, pid) || !isAlive(pid) {
			continue
		}
		seen[pid] = true
		pids = append(pids, pid)
		if p.cgroup == nil {
			children, _ := proc.Children(pid) // empty if the process has just exited
			next = append(next, children...)
		}
	}
	p.memberPids = slices.Clone(pids)
	return pids, nil
}

// cachedPids returns the latest result of [Process.listPids].
func (p *Process) cachedPids() []int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.memberPids)
}

// isAlive reports whether a process has a thread that has not exited.
func isAlive(pid int) bool {
	st, err := proc.ReadStat(pid)
	return err == nil && ((st.State != 'Z' && st.State != 'X') || st.Threads > 1)
}
