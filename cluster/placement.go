package cluster

import (
	"cmp"
	"fmt"
	"slices"
)

// A physicalCore is a CPU core: its hardware threads (SMT siblings) that brownout may use, and their NUMA node.
type physicalCore struct {
	cpus     []int
	numaNode int
}

// A cpuLayout holds the CPUs that are assigned to brownout's own processes (the testbed) and to each node.
type cpuLayout struct {
	testbed []int
	nodes   [][]int
}

// assignCores divides whole cores between the testbed and the nodes, each of which needs at least minCPUs CPUs. All
// nodes get the same number of cores, within one NUMA node where possible. The testbed gets a quarter of the cores if
// the nodes can spare them, and all cores that are left over. If the host has too few cores, the error explains why.
func assignCores(cores []physicalCore, nodes, minCPUs int) (cpuLayout, error) {
	if len(cores) <= nodes {
		return cpuLayout{}, fmt.Errorf("%d nodes and the testbed need %d cores, and brownout may use %d",
			nodes, nodes+1, len(cores))
	}
	free := slices.SortedFunc(slices.Values(cores), func(a, b physicalCore) int {
		return cmp.Or(cmp.Compare(a.numaNode, b.numaNode), cmp.Compare(a.cpus[0], b.cpus[0]))
	})
	coresPerNode := max(1, (len(free)-(len(free)+3)/4)/nodes)
	l := cpuLayout{nodes: make([][]int, nodes)}
	// Assign cores from the end of the list, because the first core handles most of the host's interrupts.
	for i := nodes - 1; i >= 0; i-- {
		from := len(free) - coresPerNode
		for k := from; k > 0; k-- {
			if free[k].numaNode == free[k+coresPerNode-1].numaNode {
				from = k
				break
			}
		}
		l.nodes[i] = cpusOf(free[from : from+coresPerNode])
		if len(l.nodes[i]) < minCPUs {
			return cpuLayout{}, fmt.Errorf("a node's CPU limit needs %d CPUs, and each node would get %d",
				minCPUs, len(l.nodes[i]))
		}
		free = slices.Delete(free, from, from+coresPerNode)
	}
	l.testbed = cpusOf(free)
	return l, nil
}

func cpusOf(cores []physicalCore) (cpus []int) {
	for _, c := range cores {
		cpus = append(cpus, c.cpus...)
	}
	slices.Sort(cpus)
	return cpus
}
