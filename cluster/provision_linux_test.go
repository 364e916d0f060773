package cluster

import (
	"testing"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
)

func TestLiveRunHasPriorityButItsProgramsKeepTheirNiceValue(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	cfg, _ := testConfig(t, 1, shellTarget{mainScript: "exec sleep 1000"})
	c := startCluster(t, cfg)
	n := c.Nodes()[0]

	shares, err := c.Group().CPUShares()
	needs.Supported(t, err)
	if shares != 8*1024 || c.Mechanisms()["io weight"] != "" {
		t.Errorf("the run has %d CPU shares, and the mechanisms %v", shares, c.Mechanisms())
	}

	pids, err := n.Pids()
	must(t, err)
	for pid, want := range map[int]int{n.InitPid(): -5, pids[0]: 0} {
		if priority, err := unix.Getpriority(unix.PRIO_PROCESS, pid); err != nil || 20-priority != want {
			t.Errorf("process %d has the nice value %d (%v), want %d", pid, 20-priority, err, want)
		}
	}
}
