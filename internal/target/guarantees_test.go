package target

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestConsistencyGuaranteesDependOnTargetSettings(t *testing.T) {
	summarize := func(c run.Claim) string {
		if c.Text == "" {
			t.Errorf("a claim without a text: %+v", c)
		}
		return strings.Join(append([]string{string(c.Promised)}, c.Except[:min(len(c.Except), 1)]...), " except ")
	}
	tested := map[string]bool{}
	for _, tt := range []struct {
		kind          string
		nodes         int
		setting       string // one setting, written as NAME:VALUE
		reads, writes string
	}{
		{"kvserver", 3, "", "yes", "yes"},
		{"kvserver", 3, "bug:dirty-read", "yes", "yes"},
		{"kvserver", 3, "reads:lease", "yes except clock", "yes"},
		{"kvserver", 3, "reads:local", "no", "yes"},
		{"kvserver", 3, "log:memory", "yes", "yes except exit"},
		{"etcd", 3, "", "yes", "yes"},
		{"etcd", 3, "reads:serializable", "no", "yes"},
		{"etcd", 3, "flags:--unsafe-no-fsync", "yes", "yes except exit"},
		{"etcd", 3, "flags:--unsafe-no-fsync=false", "yes", "yes"},
		{"nats", 3, "", "no", "yes except power.loss"},
		{"nats", 3, "sync_interval:always", "no", "yes"},
		{"redis", 3, "wait:2", "no", "no"},
		{"valkey", 1, "", "yes", "yes except exit"},
		{"redis", 6, "shards:3", "no", "no"},
		{"redis", 3, "shards:3", "yes", "yes except exit"},
		{"redis", 1, "appendfsync:always", "yes", "yes"},
		{"redis", 1, "conf:hz 50\nappendonly no", "yes", "undeclared"},
		{"zookeeper", 3, "", "no", "yes"},
		{"zookeeper", 3, "zoo_cfg:forceSync=no", "no", "yes except power.loss"},
		{"exec", 3, "", "undeclared", "undeclared"},
		{"exec", 3, "consistency:linearizable", "yes", "yes"},
		{"exec", 3, "durability:unless_power_loss", "undeclared", "yes except power.loss"},
	} {
		name, value, _ := strings.Cut(tt.setting, ":")
		set := map[string]string{name: value}
		g := Guarantees(plan.Target{
			Kind: tt.kind, Nodes: tt.nodes, Config: set,
			Program: &plan.Program{Guarantees: set},
		})
		if reads, writes := summarize(g.Consistency), summarize(g.Durability); reads != tt.reads ||
			writes != tt.writes {
			t.Errorf("%d of %s, %s: reads %s, writes %s", tt.nodes, tt.kind, tt.setting, reads, writes)
		}
		tested[tt.kind] = true
	}
	for _, d := range Defs {
		if d.Guarantees != nil && !tested[d.Name] {
			t.Errorf("the guarantees of %s are not tested", d.Name)
		}
	}
}

// A shorter time than the store needs would make a run report a stall for an ordinary failover. The manual lists the
// times for the default settings.
func TestFailoverTimeFollowsTheStoresTimeouts(t *testing.T) {
	for _, tt := range []struct {
		kind   string
		config map[string]string
		want   time.Duration
	}{
		{"zookeeper", nil, 17 * time.Second},
		{"zookeeper", map[string]string{"tick_time": "2s"}, 35 * time.Second},
		{"redis", nil, 11 * time.Second},
		{"etcd", map[string]string{"election": "3s"}, 12 * time.Second},
	} {
		if got := FailoverTime(plan.Target{Kind: tt.kind, Config: tt.config}); got != tt.want {
			t.Errorf("%s with %v: %v, want %v", tt.kind, tt.config, got, tt.want)
		}
	}
}
