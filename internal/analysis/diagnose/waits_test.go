package diagnose

import (
	"testing"
)

// allowCPUs sets the numbers of CPUs that the nodes of a may use, and returns a.
func allowCPUs(a *timeBreakdown, cpus ...float64) *timeBreakdown {
	for i, n := range cpus {
		a.nodes[a.nodeNames[i]].allowedCPUs = n
	}
	return a
}

// A node is compared with the other nodes, and with its own baseline.
func TestNodeWithFewerCPUsThanPeersOrBaselineIsDetected(t *testing.T) {
	before := func(cpus ...float64) *timeBreakdown { return allowCPUs(clusterBreakdown(1, nil), cpus...) }
	for _, tt := range []struct {
		name string
		cpus []float64
		base *timeBreakdown
		want string
	}{
		{"equal nodes", []float64{4, 4, 4}, nil, ""},
		{"one node has fewer", []float64{4, 1, 2}, nil, "n2"},
		{"the first of two equally limited nodes", []float64{4, 1, 1}, nil, "n2"},
		{"an unknown number is no limit", []float64{0, 4, 4}, nil, ""},
		{"a difference at the limit", []float64{1, 0.7, 1}, nil, "n2"},
		{"a smaller difference", []float64{1, 0.75, 1}, nil, ""},
		{"all nodes have fewer than before", []float64{2, 2, 2}, before(4, 4, 4), "n1"},
		{"a node always had fewer", []float64{4, 2, 4}, before(4, 2, 4), ""},
		{"the first node always had fewer", []float64{2, 4, 4}, before(2, 4, 4), ""},
		{"the baseline lacks the nodes", []float64{4, 1, 4}, &timeBreakdown{}, "n2"},
	} {
		a := allowCPUs(clusterBreakdown(1, nil), tt.cpus...)
		assertEqual(t, tt.name, a.cpuLimitedNode(tt.base), tt.want)
	}
}
