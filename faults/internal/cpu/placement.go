package cpu

// A burnerSite describes a node from which busy loops (burners) are to take CPU time.
type burnerSite struct {
	cpus    []int // those on which the node runs
	sharers int   // the number of nodes among which the CPUs must be divided, so that the fault spares the others
	earlier int   // the number of nodes that already have their part of these CPUs
	// needsOneCPU is set for a fault that acts by weight. The kernel spreads a weight over all CPUs that a cgroup keeps
	// busy, so on several CPUs the node's share would depend on its number of busy threads.
	needsOneCPU bool
}

// chooseCPUs returns the CPUs that the node shares with the burners: as many of its own as possible. Parts are counted
// from the last CPU, because the host's own work runs on the first.
func (s burnerSite) chooseCPUs() []int {
	size := max(1, len(s.cpus)/s.sharers)
	parts := len(s.cpus) / size
	end := len(s.cpus) - (s.earlier%parts)*size
	if s.needsOneCPU {
		size = 1
	}
	return s.cpus[end-size : end]
}
