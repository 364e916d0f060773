package cluster

import (
	"fmt"
	"slices"
	"testing"

	"brownout/internal/plan"
)

// fakeHostCores returns the cores of a simulated host. It numbers CPUs as Linux does on x86: all cores first, then
// their SMT siblings.
func fakeHostCores(cpus, smt, numa int) (cores []physicalCore) {
	count := cpus / smt
	for i := range count {
		c := physicalCore{numaNode: i * numa / count}
		for k := range smt {
			c.cpus = append(c.cpus, i+k*count)
		}
		cores = append(cores, c)
	}
	return cores
}

func TestCPUCoresAreDividedBetweenNodesAndTestbed(t *testing.T) {
	for _, tt := range []struct {
		cpus, smt, numa, nodes, minCPUs int
		want                            string // the CPUs of the testbed and then of each node, or the error message
	}{
		{2, 1, 1, 1, 1, "[0 1]"},
		{2, 1, 1, 3, 1, "3 nodes and the testbed need 4 cores, and brownout may use 2"},
		{4, 2, 1, 3, 1, "3 nodes and the testbed need 4 cores, and brownout may use 2"},
		{4, 1, 1, 3, 1, "[0 1 2 3]"},
		{4, 1, 1, 3, 2, "a node's CPU limit needs 2 CPUs, and each node would get 1"},
		{16, 2, 1, 3, 4, "[0-1,8-9 2-3,10-11 4-5,12-13 6-7,14-15]"},
		{32, 1, 2, 4, 1, "[0-3,16-19 4-9 10-15 20-25 26-31]"},
	} {
		l, err := assignCores(fakeHostCores(tt.cpus, tt.smt, tt.numa), tt.nodes, tt.minCPUs)
		lists := []string{plan.FormatCPUs(l.testbed)}
		for _, cpus := range l.nodes {
			lists = append(lists, plan.FormatCPUs(cpus))
		}
		got := fmt.Sprint(lists)
		if err != nil {
			got = err.Error()
		}
		if got != tt.want {
			t.Errorf("%+v: got %s", tt, got)
		}
	}
}

// On simulated hosts with 2 to 128 CPUs, every node must get the same number of whole cores.
func TestNodesGetEqualNumbersOfCores(t *testing.T) {
	for cpus := 2; cpus <= 128; cpus++ {
		for _, shape := range [][2]int{{1, 1}, {2, 1}, {1, 2}, {2, 2}, {2, 4}} {
			for _, nodes := range []int{1, 2, 3, 5, 9, 25} {
				if cpus%shape[0] != 0 {
					continue
				}
				if why := placementViolation(fakeHostCores(cpus, shape[0], shape[1]), nodes); why != "" {
					t.Errorf("%d CPUs, SMT %d, %d NUMA nodes, %d nodes: %s", cpus, shape[0], shape[1], nodes, why)
				}
			}
		}
	}
}

// placementViolation describes the first invariant that assignCores violates for these cores, or returns "".
func placementViolation(cores []physicalCore, nodes int) string {
	l, err := assignCores(cores, nodes, 1)
	if (err == nil) != (len(cores) > nodes) {
		return fmt.Sprint("error: ", err)
	} else if err != nil {
		return ""
	}
	all := append([][]int{l.testbed}, l.nodes...)
	if !slices.Equal(slices.Sorted(slices.Values(slices.Concat(all...))), cpusOf(cores)) {
		return fmt.Sprint("not every CPU has one owner: ", l)
	}
	for _, c := range cores {
		for _, cpus := range all {
			if slices.Contains(cpus, c.cpus[0]) != slices.Contains(cpus, c.cpus[len(c.cpus)-1]) {
				return fmt.Sprint("a core is shared: ", l)
			}
		}
	}
	each := len(l.nodes[0])
	switch {
	case slices.ContainsFunc(l.nodes, func(cpus []int) bool { return len(cpus) != each }) || each == 0:
		return fmt.Sprint("the nodes' shares differ: ", l)
	case !slices.Contains(l.testbed, 0):
		return fmt.Sprint("a node has the first core: ", l)
	case each > len(cores[0].cpus) && 4*len(l.testbed) < len(cpusOf(cores)):
		return fmt.Sprint("the testbed has less than a quarter: ", l)
	}
	return ""
}
