package main

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/history"
	"brownout/internal/target/etcd"
)

// An auditedStore is a target under a closed loop of puts.
type auditedStore struct {
	kind, delay   string
	clients, keys int
	needs         []needs.Need
}

var anyEtcd = needs.Need{Name: "etcd", External: true, Probe: func() error {
	_, _, err := etcd.Recipe.Find("")
	return err
}}

// The network's delay limits the first store, and CPU time the second.
var auditedStores = []auditedStore{
	{kind: "kvserver", delay: "5ms", clients: 8, keys: 2000},
	{kind: "etcd", delay: "0ms", clients: 32, keys: 5000, needs: []needs.Need{anyEtcd}},
}

// The subtests are named STORE/LOAD/FAULT, and take about 5 minutes together. Their table is like that of
// [TestAccuracyCanariesDoNotChangeTimings].
func TestAccuracyExtraReadsDoNotChangeTimings(t *testing.T) {
	needs.QuietHost(t)
	needs.Host(t, needs.Root)

	isAuditRead := func(o *history.Op) bool { return o.Phase == history.Audit }
	logTableHeader(t, "audit reads")
	for _, store := range auditedStores {
		for _, fault := range []struct{ name, victim, length string }{
			{"follower-down", "one follower", "2s"},
			{"failover", "leader", "4s"},
		} {
			names := []string{store.kind, fmt.Sprintf("%d-clients-%d-keys", store.clients, store.keys), fault.name}
			t.Run(strings.Join(names, "/"), func(t *testing.T) {
				needs.Host(t, store.needs...)
				scenario := store.scenario(fault.victim, fault.length)
				cells := compareWithout(t, scenario, "workload.extra_reads", isAuditRead)
				logTableRow(t, append(names, cells...))
			})
		}
	}
}

func (s auditedStore) scenario(victim, length string) string {
	return fmt.Sprintf(`version: 1
name: extra-reads
target: {kind: %s, nodes: 3}
network: {delay: %s}
workload: {load: {closed: true, clients: %d}, mix: {put: 100%%}, keys: {count: %d, preload: true}}
timeline:
  baseline: 1s
  faults: [{at: 0s, process.kill: {on: %s, restart: %s}}]
  recovery: 500ms
seed: 1
`, s.kind, s.delay, s.clients, s.keys, victim, length)
}
