package zookeeper

import (
	"testing"

	"brownout/cluster"
	"brownout/internal/dev/needs"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/target/targettest"
	"brownout/internal/workload"
)

func TestMain(m *testing.M) {
	needs.DefaultTier()
	targettest.Main(m, Kind.Name, NewDialer())
}

// The leader of a real ensemble is killed under load. The clients' history must be linearizable, and every node must
// report metrics from its GC log.
func TestExternalEnsembleStaysConsistentWhenLeaderIsKilled(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root, zookeeperInstalled)
	opened, err := Open(plan.Target{Config: map[string]string{"heap": "67108864", "gc": "serial"}}, "")
	if err != nil {
		t.Fatal(err)
	}
	target := opened.(*Target)
	c := targettest.StartCluster(t, target, cluster.Config{})
	targettest.CheckFailover(t, c)
	starts := 0
	for _, n := range c.Nodes() {
		starts += n.Lives()
		v, err := target.Metrics(t.Context(), n)
		if err != nil || v[run.ZKTransactions] == 0 || v[run.ZKEpoch] != 2 ||
			v["other_pause_count"]+v["gc_pause_count"] == 0 {
			t.Errorf("%s: %v, %v", n.Name(), v, err)
		}
	}
	var holders [2]workload.Client
	for i := range holders {
		to := targettest.ClientConfig(c)
		to.Routing = c.Nodes()[i].Name() // At least one of the two nodes is a follower.
		if holders[i], err = NewDialer().Dial(t.Context(), to); err != nil {
			t.Fatal(err)
		}
		defer holders[i].Close()
	}
	targettest.CheckLeases(t, holders[0], holders[1])
	if starts != 4 {
		t.Errorf("%d lives of 3 nodes, one of which was killed", starts)
	}
}
