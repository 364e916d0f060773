package faults_test

import (
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/google/go-cmp/cmp"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/plan"
	"brownout/internal/sys/cgroup"
	"brownout/internal/wire"
)

// A clusterState holds the settings that faults change, as read back from the kernel and the switch.
type clusterState struct {
	Nodes       []nodeState
	Links       map[faults.Link]linkState
	CutFlows    int
	SwitchPorts int
	LoadQuotas  []float64 // for each cgroup of load processes: its quota in percent of a CPU, or 0 if it has none
}

type nodeState struct {
	CPUs        string
	Quota       cgroup.Quota
	Frozen      string
	MemoryLimit int64
	UnderOOM    bool
	IOLimit     cgroup.IOLimit
	BlockTarget string
}

type linkState struct{ Wire, Netem wire.Impairment }

// watchResidue returns a function that describes how the cluster's state has changed since this call.
func watchResidue(bench faults.Bench) func() string {
	before := readClusterState(bench)
	return func() string { return cmp.Diff(before, readClusterState(bench)) }
}

func readClusterState(bench faults.Bench) clusterState {
	c := bench.Cluster
	s := clusterState{
		Links:       map[faults.Link]linkState{},
		CutFlows:    c.Switch().Flows(),
		SwitchPorts: len(c.Switch().Ports()),
	}

	for _, n := range c.Boxes() {
		s.Nodes = append(s.Nodes, readNodeState(n))
		for _, to := range c.Boxes() {
			l := faults.Link{From: n.Name(), To: to.Name()}
			s.Links[l] = linkState{Wire: bench.Applied(l), Netem: bench.NetemImpairment(l)}
		}
	}

	if dir, _, err := c.Group().Dir("cpu"); err == nil {
		loadGroups, _ := filepath.Glob(filepath.Join(dir, "t[0-9]*"))
		for _, group := range loadGroups {
			s.LoadQuotas = append(s.LoadQuotas, readQuotaPercent(group))
		}
	}
	return s
}

// readNodeState leaves a field zero if the node lacks its controller or device.
func readNodeState(n *cluster.Node) nodeState {
	s := nodeState{Frozen: faults.FrozenReason(n)}
	s.CPUs, _ = faults.AllowedCPUs(n)
	if quota, err := n.Group().CPUQuota(); err == nil && quota.Quota >= 0 {
		s.Quota = quota
	}

	s.MemoryLimit, _ = n.Group().MemoryLimit()
	memory, _ := n.Group().Memory()
	s.UnderOOM = memory.UnderOOM

	if n.OwnDisk() {
		device, _ := faults.DeviceOf(n)
		s.IOLimit, _ = n.Group().IOLimit(device)
	}
	if n.Block() != "" {
		s.BlockTarget, _ = n.BlockTarget()
	}
	return s
}

// readQuotaPercent returns the CPU quota of the cgroup in dir, or 0 if it has none.
func readQuotaPercent(dir string) float64 {
	var quotaAndPeriod []string
	for _, name := range []string{"cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us"} {
		text, _ := os.ReadFile(filepath.Join(dir, name)) // cgroup v2 has the first file, and v1 the others
		quotaAndPeriod = append(quotaAndPeriod, strings.Fields(string(text))...)
	}
	if len(quotaAndPeriod) != 2 {
		return 0
	}

	quota, _ := strconv.ParseFloat(quotaAndPeriod[0], 64)
	period, _ := strconv.ParseFloat(quotaAndPeriod[1], 64)
	return 100 * max(quota, 0) / period
}

// hasSetting reports whether the kernel has the setting that a fault on the first node requests. It is true for a fault
// without such a setting.
func (s clusterState) hasSetting(kind, provider string, d faults.Dose) bool {
	node := s.Nodes[0]
	switch kind {
	case "cpu.quota":
		return provider == "freezer2" || math.Round(node.Quota.Percent()) == d.Float("percent")
	case "cpu.steal":
		cpus, _ := plan.ParseCPUs(node.CPUs)
		return len(s.LoadQuotas) == 1 && math.Round(s.LoadQuotas[0]/float64(len(cpus))) == d.Float("percent")
	case "cpu.contend", "disk.contend", "neighbour.noisy":
		return len(s.LoadQuotas) > 0
	case "cpu.pin":
		return node.CPUs == d.String("cpus")
	case "memory.limit":
		return node.MemoryLimit == int64(d.Float("limit_bytes"))
	}
	return true
}
