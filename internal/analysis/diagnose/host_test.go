package diagnose

import (
	"fmt"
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

func TestWaitForACPUIsTheHostsIfOthersTookTheCPUs(t *testing.T) {
	for _, tt := range []struct {
		name string
		host hostUsage
		want string
	}{
		{"nothing else runs", hostUsage{cpus: 2}, ""},
		{"other programs", hostUsage{cpus: 2, busyCPUs: 2, nodeCPUs: 0.5}, "CPUs used by other programs 0 → 1.5"},
		{"other virtual machines", hostUsage{cpus: 2, stolenCPUs: 1}, "CPU steal 0 % → 50 %"},
	} {
		f := findingBetween(clusterBreakdown(1e6, nil), clusterBreakdown(9e6, leaderWait(runQueueMeter, 8e6)))
		f.now.host = tt.host
		got := ""
		if rows := f.now.addedWaits(f.before); rows != nil {
			got = firstEvidence(new(Observations).describeCause(f, rows))
		}
		assertEqual(t, tt.name, got, tt.want)
	}
}

func TestCPUsAreBusyIfOneNodeOrTheWholeHostIs(t *testing.T) {
	for host, want := range map[hostUsage]bool{
		{busiestNodeCPUs: 0.7}:                 true,
		{busiestNodeCPUs: 0.69}:                false,
		{cpus: 30, nodeCPUs: 10, busyCPUs: 21}: true,
		{cpus: 30, nodeCPUs: 9, busyCPUs: 21}:  false,
		{cpus: 30, nodeCPUs: 10, busyCPUs: 20}: false,
	} {
		assertEqual(t, fmt.Sprint(host), host.areCPUsBusy(), want)
	}
}

func TestOneNodesDiskIsTheHostsOnlyIfTheProbeSlowedByASimilarFactor(t *testing.T) {
	for probe, want := range map[float64]bool{25e6: true, 24e6: false} {
		before, now := clusterBreakdown(2e6, leaderWait(fsyncCallMeter, 1e6)), clusterBreakdown(11e6, leaderWait(fsyncCallMeter, 10e6))
		before.host.fsyncLatency, now.host.fsyncLatency = 5e6, probe
		assertEqual(t, "is shared", now.addedWaits(before)[0].isShared, want)
	}
}
