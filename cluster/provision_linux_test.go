package cluster

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/plan"
	"brownout/internal/sys/proc"
)

func TestLiveNodesAndHelpersHaveCgroupsWithPriority(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	cfg, _ := testConfig(t, 1, shellTarget{mainScript: "exec sleep 1000"})
	c := startCluster(t, cfg)
	if why := c.Mechanisms()["cpu weight"]; why != "" {
		t.Skip("needs a cpu cgroup without limits; the weight is ", why)
	}

	shares, err := c.Group().CPUShares()
	if shares != 8*1024 || c.Mechanisms()["io weight"] != "" {
		t.Errorf("the run has %d CPU shares (%v), and the mechanisms %v", shares, err, c.Mechanisms())
	}

	n := c.Nodes()[0]
	pids, err := n.Pids()
	must(t, err)
	for pid, want := range map[int]bool{os.Getpid(): true, n.InitPid(): true, pids[0]: false, c.reaper.cmd.Process.Pid: false} {
		groups, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
		if err != nil || strings.Contains(string(groups), supervisorGroupName(c.owner)) != want {
			t.Errorf("process %d should be in the supervisor's group: %v (%v)\n%s", pid, want, err, groups)
		}
	}
}

func TestLiveSharedMemoryIsNotPageCache(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	cfg, _ := testConfig(t, 1, shellTarget{mainScript: "exec sleep 1000"})
	n := startCluster(t, cfg).Nodes()[0]

	_, err := n.Exec(t.Context(), "sh", "-c", "head -c 33554432 /dev/zero >/dev/shm/buffers")
	must(t, err)
	m, err := n.Group().Memory()
	needs.Supported(t, err)
	if m.Usage-m.File < 24<<20 {
		t.Errorf("with 32 MiB of shared memory: %+v", m)
	}
}

func TestLivePlacementIsReadFromTheKernel(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	cpus := proc.AllowedCPUs()
	if len(cpus) < 2 {
		t.Skip("needs two CPUs")
	}
	cfg, _ := testConfig(t, 1, shellTarget{mainScript: "exec sleep 1000"})
	c := startCluster(t, cfg)
	n := c.Nodes()[0]

	pids, err := n.Pids()
	must(t, err)
	for _, pid := range pids {
		must(t, proc.PinToCPUs(pid, cpus[:1]))
	}
	if p := c.Placement(); p.Nodes["n1"] != plan.FormatCPUs(cpus[:1]) {
		t.Errorf("the node runs on CPU %d, and the placement is %+v", cpus[0], p)
	}

	must(t, n.SetCPUs(t.Context(), cpus[1:2]))
	res, err := n.Exec(t.Context(), "grep", "Cpus_allowed_list", "/proc/self/status")
	if !slices.Contains(strings.Fields(string(res.Stdout)), plan.FormatCPUs(cpus[1:2])) {
		t.Errorf("a new program has %s (%v), want %d", res.Stdout, err, cpus[1])
	}
}

func TestCPULocksConflictOnlyIfTheyOverlap(t *testing.T) {
	first := 10_000 + 4*os.Getpid() // no real CPU, and none of another test process
	held, err := lockCPUs([]int{first, first + 1})
	must(t, err)
	defer held.Close()

	if _, err := lockCPUs([]int{first + 2, first + 1}); err == nil {
		t.Error("a CPU was locked twice")
	}
	other, err := lockCPUs([]int{first + 3})
	must(t, err)
	other.Close()
}
