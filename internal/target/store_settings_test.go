package target

import (
	"fmt"
	"testing"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestStoreSettingsAreComparedWithTheStoresOwnDefaults(t *testing.T) {
	type config = map[string]string
	for _, tt := range []struct {
		kind, version string
		config        config
		timeout       time.Duration
		setting       string
		want          string // the value, the default, and whether the scenario set it; "" if it is not listed
	}{
		{"redis", "", nil, time.Second, "down_after", "1s 30s false"},
		{"redis", "", config{"down_after": "1s"}, time.Second, "down_after", "1s 30s true"},
		{"redis", "", config{"down_after": "30s"}, 30 * time.Second, "down_after", ""},
		{"redis", "", config{"failover_timeout": "180s"}, time.Second, "failover_timeout", ""},
		{"valkey", "", config{"down_after": "2s", "shards": "3"}, 2 * time.Second, "down_after", "2s 15s true"},
		{"redis", "", config{"conf": "cluster-node-timeout 7000", "shards": "3"}, 7 * time.Second, "down_after", ""},
		{"redis", "", config{"conf": "# appendonly no"}, time.Second, "appendonly", "yes no false"},
		{"redis", "", config{"conf": "appendonly no"}, time.Second, "appendonly", ""},
		{"etcd", "3.5.36", nil, time.Second, "snapshot_count", "10000 100000 false"},
		{"etcd", "3.7.4", nil, time.Second, "snapshot_count", ""},
		{"etcd", "3.7.4", nil, time.Second, "version", ""},
		{"etcd", "", config{"quota": "1GiB"}, time.Second, "quota", "1GiB 2GiB true"},
		{"etcd", "", config{"flags": "--strict-reconfig-check=true"}, time.Second, "--strict-reconfig-check", ""},
		{"zookeeper", "", config{"sync_limit": "10"}, 2 * time.Second, "tick_time", "200ms 2s false"},
		{"zookeeper", "", config{"heap": "1000MiB"}, time.Second, "heap", ""},
		{"nats", "", config{"sync_interval": "always"}, 4 * time.Second, "sync_interval", "always 2m true"},
		{"kvserver", "", config{"heartbeat": "1000ms"}, time.Second, "heartbeat", ""},
	} {
		store := StoreSettings(plan.Target{Kind: tt.kind, Nodes: 3, Config: tt.config}, tt.version)[0]
		got := ""
		for _, s := range store.Changed {
			if s.Name == tt.setting {
				got += fmt.Sprintf("%s %s %v", s.Value, s.Default, s.ByScenario)
			}
		}
		if got != tt.want || store.Detector.Timeout != tt.timeout || !store.BuiltIn {
			t.Errorf("%s with %v: %s is %q, want %q; %+v", tt.kind, tt.config, tt.setting, got, tt.want, store)
		}
	}
}

func TestStoreSettingsNameTheGroupsOnlyIfTheyDiffer(t *testing.T) {
	spec := plan.Target{Kind: plan.ExecKind, Groups: []plan.Group{{Name: "db", Count: 3}, {Name: "app", Serves: true}}}
	if got := StoreSettings(spec, ""); len(got) != 1 || got[0].BuiltIn || got[0].Group != "" {
		t.Errorf("two programs: %+v", got)
	}

	spec.Groups[0].Kind = "etcd"
	if got := StoreSettings(spec, ""); len(got) != 2 || got[0].Group != "app" || !got[1].BuiltIn {
		t.Errorf("a program in front of etcd: %+v", got)
	}
}

func TestEveryStoreNamesItsChangedTimeout(t *testing.T) {
	type config = map[string]string
	for _, tt := range []struct {
		kind               string
		config             config
		named, unrequested string
	}{
		{"redis", nil, "down_after=1s (default 30s), failover_timeout=5s (default 3m)", "down_after"},
		{"redis", config{"down_after": "1s", "failover_timeout": "3m"}, "down_after=1s (default 30s)", ""},
		{"redis", config{"down_after": "30s"}, "failover_timeout=5s (default 3m)", ""},
		{"redis", config{"down_after": "30s", "failover_timeout": "180s"}, "", ""},
		{
			"redis",
			config{"shards": "3", "conf": "cluster-node-timeout 7000"},
			"cluster-node-timeout=7s (default 15s)", "",
		},
		{"valkey", config{"shards": "3"}, "down_after=1s (default 15s)", "down_after"},
		{"zookeeper", nil, "tick_time × sync_limit=1s (default 10s)", "tick_time"},
		{"zookeeper", config{"sync_limit": "50"}, "", ""},
		{"zookeeper", config{"tick_time": "200ms"}, "tick_time × sync_limit=1s (default 10s)", ""},
		{"etcd", nil, "", ""},
		{"etcd", config{"election": "500ms"}, "election=500ms (default 1s)", ""},
		{"nats", nil, "", ""},
		{"kvserver", nil, "", ""},
		{"exec", nil, "", ""},
	} {
		stores := StoreSettings(plan.Target{Kind: tt.kind, Nodes: 3, Config: tt.config}, "")
		setting, _ := stores[0].UnrequestedTimeout()
		if named := run.ChangedTimeouts(stores); named != tt.named || setting.Name != tt.unrequested {
			t.Errorf("%s with %v names %q, and %q is unrequested", tt.kind, tt.config, named, setting.Name)
		}
	}
}
