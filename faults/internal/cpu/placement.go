package cpu

// A cpuLayout holds the CPUs of all nodes of a cluster.
type cpuLayout struct {
	hostCPUs int
	nodes    map[string][]int
}

func (l cpuLayout) isPinned(node string) bool { return len(l.nodes[node]) < l.hostCPUs }

// placeBurners returns the CPUs that each target of a fault shares with its busy loops; see [burnerSite].
func (l cpuLayout) placeBurners(targets []string, needsOneCPU bool) map[string][]int {
	pinned := 0
	for node := range l.nodes {
		if l.isPinned(node) {
			pinned++
		}
	}
	takesWholeHost := len(targets) == len(l.nodes) && pinned == 0 && !needsOneCPU

	placed := map[string][]int{}
	for _, node := range targets {
		site := burnerSite{cpus: l.nodes[node], sharers: 1, needsOneCPU: needsOneCPU}
		if !l.isPinned(node) && !takesWholeHost {
			site.sharers, site.earlier = len(l.nodes), pinned
			pinned++
		}
		placed[node] = site.chooseCPUs()
	}
	return placed
}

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
