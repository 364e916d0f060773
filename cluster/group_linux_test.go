package cluster

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

func TestNodeGroupsRunDifferentPrograms(t *testing.T) {
	needs.Host(t, needs.Root)
	cfg, ev := testConfig(t, 0, nil)
	cfg.Disk = DiskPlain
	cfg.Groups = []Group{
		{Name: "store", Count: 3, Target: testTarget{}, Serves: true},
		{Name: "proxy", Count: 2, Target: statuslessTarget("exec sleep 600")},
	}
	c := startCluster(t, cfg)
	var started []string
	for _, e := range ev.ofType(run.NodeStarted) {
		n, _ := c.Node(e.Node)
		started = append(started, n.GroupName())
	}
	if got := strings.Join(started, " "); got != "store store store proxy proxy" {
		t.Errorf("start order: %s", got)
	}
	if client, _ := c.Index(ClientName); len(c.Nodes()) != 3 || client != 5 {
		t.Errorf("%d serving nodes, the client on port %d", len(c.Nodes()), client)
	}
	proxies, err := Select("proxy", c.AllStatuses(t.Context()), nil)
	if err != nil || !slices.Equal(proxies, []string{"n4", "n5"}) {
		t.Fatalf("proxy is %v, %v", proxies, err)
	}
	for _, name := range proxies {
		n, _ := c.Node(name)
		if _, err := sendTestCommand(t.Context(), n, "status"); err == nil {
			t.Errorf("%s runs the store's program", name)
		}
		if err := n.Kill(t.Context(), syscall.SIGKILL); err != nil {
			t.Error(err)
		}
	}
	if got, err := Select("followers of store", c.AllStatuses(t.Context()), nil); !slices.Equal(got,
		[]string{"n2", "n3"}) {
		t.Errorf("without the proxies, the followers are %v, %v", got, err)
	}
}
