package cpu

import (
	"slices"
	"sync"

	"brownout/internal/sys/cgroup"
)

// A burnerRegistry lets meters find the cgroups of burners. The kernel, not the provider, shows whether they still run.
type burnerRegistry struct {
	mu      sync.Mutex
	entries []burnerEntry
	lastID  int
}

// A burnerEntry names the burners that one injection started for one node.
type burnerEntry struct {
	id         int
	kind, node string
	cpus       []int
	group      *cgroup.Group
}

func (r *burnerRegistry) add(kind, node string, p *burnerProcess) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastID++
	r.entries = append(r.entries, burnerEntry{r.lastID, kind, node, p.cpus, p.group})
}

// latestID returns the id of the latest entry. Later entries have higher ones.
func (r *burnerRegistry) latestID() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lastID
}

// running returns the entries whose cgroups have a process, oldest first, and forgets the others.
func (r *burnerRegistry) running() []burnerEntry {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.entries = slices.DeleteFunc(r.entries, func(e burnerEntry) bool {
		pids, _ := e.group.Pids() // fails if the cgroup was deleted
		return len(pids) == 0
	})
	return slices.Clone(r.entries)
}

// hasRival reports whether other burners run on one of the CPUs of own.
func (r *burnerRegistry) hasRival(own burnerEntry) bool {
	isOwnCPU := func(cpu int) bool { return slices.Contains(own.cpus, cpu) }
	return slices.ContainsFunc(r.running(), func(e burnerEntry) bool {
		return e.group != own.group && slices.ContainsFunc(e.cpus, isOwnCPU)
	})
}
