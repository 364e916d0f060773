package faults_test

import (
	"context"
	"testing"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/faultfs"
)

// A providerGroup is a cluster on which some cases run in turn.
type providerGroup struct {
	name  string
	start func(*testing.T) *cluster.Cluster
	site  faults.Site
	needs []needs.Need
}

var providerGroups = []providerGroup{
	{name: "link", start: clusterOf(2), site: linkSite("n1", "n2")},
	{name: "packet", start: clusterOf(2), site: linkSite("n1", "n2")},
	{name: "connection", start: clusterOf(2), site: linkSite("n1", "n2")},
	// Its cases have large intensities, because they usually run in an emulated machine.
	{name: "netem", start: clusterOf(2), site: linkSite("n1", "n2"), needs: []needs.Need{needsNetem}},
	{name: "dns", start: clusterOf(1, withCache, withNewAddresses), site: siteN1},
	{name: "request", start: startUncalledApp, site: clientToFirstNode},

	{name: "slow-disk", start: clusterOf(1), site: siteN1},
	{name: "failing-disk", start: clusterOf(1), site: siteN1},
	{name: "damage", start: startNodeWithAFile, site: siteN1},
	{name: "seccomp", start: startSeccompNode, site: siteN1},
	{
		name: "loop", start: clusterOf(1, withLoopDevice), site: siteN1,
		needs: []needs.Need{needsLoopDevice},
	},
	{
		name: "dm-delay", start: clusterOf(1, withBlock(cluster.BlockExt4)), site: siteN1,
		needs: []needs.Need{needsDeviceMapper},
	},
	{
		name: "dm-flakey", start: clusterOf(1, withBlock(cluster.BlockBare)), site: siteN1,
		needs: []needs.Need{needsDeviceMapper},
	},

	{name: "quota", start: clusterOf(1), site: siteN1},
	{name: "cpu", start: clusterOf(1), site: siteN1},
	{name: "pin", start: clusterOf(1), site: siteN1, needs: []needs.Need{needsTwoCPUs}},
	{name: "memory", start: startNodeOnDisk, site: siteN1},
	{name: "neighbour", start: startNodeOnDisk, site: siteN1},

	{name: "process", start: clusterOf(3), site: siteN1},
	{name: "gc", start: clusterOf(1), site: siteN1, needs: []needs.Need{needsNoRaceDetector}},
	{name: "collection", start: startCollectingGoCluster, site: siteN1},
	{name: "lock", start: clusterOf(3), site: siteN1},
	// Only the leader encodes commands, so the fault is on all nodes.
	{name: "codec", start: clusterOf(3), site: faults.Site{Nodes: []string{"n1", "n2", "n3"}}},
	{name: "clock", start: clusterOf(1), site: siteN1},
	{name: "code", start: clusterOf(1), site: siteN1},
	{name: "no-admin-socket", start: clusterOf(1, withOKTarget), site: siteN1},

	// The cache runs in a sandbox that does not count as a node, but faults can address it by name like a node.
	{name: "cache", start: startNodeAndCache, site: faults.Site{Nodes: []string{"cache"}}},
	{name: "cache-link", start: startNodeAndCache, site: linkSite("n1", "cache")},
}

// tickingFunction is a function that an idle kvserver calls many times a second.
const tickingFunction = "(*readConfirmer).failTimedOut"

func (g providerGroup) cases() (cases []providerCase) {
	for _, row := range kindCases {
		for _, c := range row.injected {
			if c.group == g.name {
				c.kind = row.kind
				cases = append(cases, c)
			}
		}
	}
	return cases
}

func clusterOf(nodes int, change ...func(*cluster.Config)) func(*testing.T) *cluster.Cluster {
	return func(t *testing.T) *cluster.Cluster { return startClusterWith(t, nodes, nil, change...) }
}

func startNodeOnDisk(t *testing.T) *cluster.Cluster { return startClusterOnDisk(t, 1) }

func startNodeWithAFile(t *testing.T) *cluster.Cluster {
	bench, n := startScriptNode(t, "echo started >> /data/log; exec sleep 600")
	awaitProgram(t, n, "sleep")
	return bench.Cluster
}

func startNodeAndCache(t *testing.T) *cluster.Cluster {
	c := startClusterWith(t, 1, nil, withCache)
	if len(c.Nodes()) != 1 || len(c.Boxes()) != 2 {
		t.Fatalf("%d nodes and %d sandboxes, want 1 and 2", len(c.Nodes()), len(c.Boxes()))
	}
	return c
}

// startSeccompNode starts a node without slowfs, whose system calls are intercepted. The node must still reply to a
// write when the test ends.
func startSeccompNode(t *testing.T) *cluster.Cluster {
	c := startClusterWith(t, 1, nil, func(cfg *cluster.Config) {
		cfg.Disk = cluster.DiskPlain
		cfg.Trap = []faultfs.Op{faultfs.All}
	})
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
		defer cancel()
		if _, err := setKey(ctx, c, c.Nodes()[0], "after", "all"); err != nil {
			t.Errorf("write after the faults: %v", err)
		}
	})
	return c
}

// startUncalledApp starts an application that the meters' test requests must never reach.
func startUncalledApp(t *testing.T) *cluster.Cluster {
	a := startApp(t, withProxy)
	t.Cleanup(func() {
		if n := a.requests.Load(); n != 0 {
			t.Errorf("%d test requests reached the application", n)
		}
	})
	return a.cluster
}

func changeAddressOfCache(t *testing.T, b faults.Bench) {
	restart := injectAt(t, b, "process.kill", faults.Site{Nodes: []string{"cache"}}, faults.Dose{"address": "new"})
	restart()
}

func demandCPU(t *testing.T, b faults.Bench) { startPingLoad(t, b.Cluster, "n1") }

func demandWrites(t *testing.T, b faults.Bench) { startLargeWriteLoad(t, b.Cluster, "n1") }

func demandPageCache(t *testing.T, b faults.Bench) {
	b.StartPageCacheLoad(t.Context(), t.Cleanup, b.Cluster.Nodes()[0])
}

func demandMemory(t *testing.T, b faults.Bench) {
	b.StartAllocationLoad(t.Context(), t.Cleanup, b.Cluster.Nodes()[0])
}
