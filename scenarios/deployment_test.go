package scenarios

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
)

const (
	// scenarioTemplate is a scenario file with placeholders for the fields of its target and of its only fault.
	scenarioTemplate = "version: 1\nname: d\ntarget: {%s}\ntimeline: {baseline: 1s, faults: [{at: 0s, %s}]}\n"
	execRedisTarget  = "kind: exec, nodes: 6, port: 6379, client: redis, command: redis-server, "
	killFault        = "for: 1s, process.kill: {on: n1}"
)

func TestInvalidAuthTLSRestartAndShardSettingsAreRejected(t *testing.T) {
	for _, tt := range []struct{ target, fault, want string }{
		{"auth: {password: x}", killFault, "kvserver has no logins"},
		{"kind: redis, auth: {user: a}", killFault, "neither a password nor a token"},
		{"kind: redis, auth: {user: a, token: b}", killFault, "both a token"},
		{"kind: etcd, auth: {token: b}", killFault, "write user and password"},
		{"kind: redis, tls: {ca: a}", killFault, "need a certificate"},
		{execRedisTarget + "tls: {cert: a}", killFault, "both cert and key"},
		{"restart: sometimes", killFault, "on-failure"},
		{"kind: redis, config: {conf: cluster-enabled yes}", killFault, "shards: 3"},
		{"kind: redis, config: {shards: 4}", killFault, "nodes: 8"},
		{"kind: redis, shards: 3", killFault, "config: {shards: 3}"},
		{execRedisTarget + "shards: [0, 9, 9]", killFault, "must ascend"},
		{"nodes: 3", "power.loss: {on: all, restart: never}", "no replica"},
		{"nodes: 3", "process.kill: {on: n1, restart: never}}, {at: 9s, " + killFault, "the later fault f2"},
	} {
		_, err := Parse(fmt.Appendf(nil, scenarioTemplate, tt.target, tt.fault), "s.yaml")
		if errs, _ := err.(Errors); len(errs) != 1 || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s, %s: %v\nwant only %s", tt.target, tt.fault, err, tt.want)
		}
	}
}

// TestStoredPlanMasksCredentialsAndRecordsRestartPolicyAndShard checks that credentials are masked, that restart
// policies are recorded, and that a key in a node selector is replaced by its shard.
func TestStoredPlanMasksCredentialsAndRecordsRestartPolicyAndShard(t *testing.T) {
	const byKey = "for: 1s, process.kill: {on: leader of key a}" // the key "a" hashes to slot 15495
	for _, tt := range []struct{ target, fault, want string }{
		{"kind: redis, auth: {password: /looks/like/a/path}", killFault, `"password": "***"`},
		{"kind: nats, auth: {token: 8317}", killFault, `"token": "***"`},
		{"restart: unless-stopped", killFault, `"policy": "always"`},
		{"groups: {a: {nodes: 3, restart: {delay: 1s}}}", killFault, `"policy": "on-failure"`},
		{"nodes: 3", "power.loss: {on: n1, restart: never}", `"restart": "never"`},
		{execRedisTarget + "setup: [redis-cli --cluster create --cluster-replicas 1]", byKey, "leader of shard 2"},
		{execRedisTarget + "shards: [0, 100, 16000]", byKey, "leader of shard 1"},
	} {
		s, err := Parse(fmt.Appendf(nil, scenarioTemplate, tt.target, tt.fault), "s.yaml")
		if err != nil {
			t.Fatal(err)
		}
		p, err := resolve(s, 1, "test", describeNoOps)
		if err != nil {
			t.Fatal(err)
		}
		if stored := string(secret.MaskJSON(plan.Encode(p))); !strings.Contains(stored, tt.want) {
			t.Errorf("%s, %s: the plan lacks %s:\n%s", tt.target, tt.fault, tt.want, stored)
		}
	}
}

func TestProxyNodesUseTheClientProtocolOfTheReplicas(t *testing.T) {
	const target = "kind: redis, groups: {db: {nodes: 3}, lb: {replica: false, port: 6379, command: ./lb}}"
	if _, err := Parse(fmt.Appendf(nil, scenarioTemplate+"workload: {endpoints: lb}", target, killFault),
		"s.yaml"); err != nil {
		t.Error(err)
	}
}
