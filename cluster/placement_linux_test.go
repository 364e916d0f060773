package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/plan"
	"brownout/internal/sys/proc"
)

func TestReadCoresGroupsSiblingCPUsIntoPhysicalCores(t *testing.T) {
	dir := t.TempDir()
	for cpu, siblings := range []string{"0,2", "1,3", "0,2", "1,3"} {
		at := filepath.Join(dir, fmt.Sprint("cpu", cpu))
		if err := errors.Join(
			os.MkdirAll(at+"/topology", 0o755), os.Mkdir(fmt.Sprint(at, "/node", cpu%2), 0o755),
			os.WriteFile(at+"/topology/thread_siblings_list", []byte(siblings), 0o644),
		); err != nil {
			t.Fatal(err)
		}
	}
	// CPU 3 is not in the list of allowed CPUs, and CPUs 8 and 9 have no topology files.
	got := fmt.Sprint(readCores(dir, []int{0, 1, 2, 8, 9}))
	if want := "[{[0 2] 0} {[1] 1} {[8] 0} {[9] 0}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// The test also checks that the pinning ends when the cluster goes down.
func TestCPUPinningSurvivesANodeRestart(t *testing.T) {
	needs.Host(t, needs.Root)
	cfg, _ := testConfig(t, 1, testTarget{})
	cfg.Place = true
	c := startCluster(t, cfg)
	p, n := c.Placement(), c.Nodes()[0]
	if p.Why != "" {
		needs.Supported(t, fmt.Errorf("%s: %w", p.Why, errors.ErrUnsupported))
	}
	runsOn := func(what string, pid int, want string) {
		t.Helper()
		tids, err := proc.Threads(pid)
		if err != nil {
			t.Fatal(err)
		}
		for _, tid := range tids {
			if cpus, err := proc.Affinity(tid); err == nil && plan.FormatCPUs(cpus) != want {
				t.Errorf("a thread of %s may run on %v, want %s", what, cpus, want)
			}
		}
	}
	if err := errors.Join(n.Kill(t.Context(), syscall.SIGKILL), n.Start(t.Context())); err != nil {
		t.Fatal(err)
	}
	pids, err := n.Pids()
	if pids = slices.DeleteFunc(pids, func(pid int) bool { return pid == n.InitPid() }); len(pids) == 0 {
		t.Fatal("the node has no process: ", err)
	}
	runsOn("the node", pids[0], p.Nodes["n1"])
	runsOn("the supervisor", os.Getpid(), p.Testbed)
	if cpus, _ := proc.Affinity(n.InitPid()); plan.FormatCPUs(cpus) != p.Testbed || p.Testbed == p.Nodes["n1"] {
		t.Errorf("init may run on %v; placement %+v", cpus, p)
	}
	stopCluster(t, c)
	runsOn("the supervisor afterwards", os.Getpid(), p.Allowed)
}
