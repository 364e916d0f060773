package redis

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/run"
)

const infoReply = `# Clients
connected_clients:3
blocked_clients:1
# Persistence
aof_current_size:900
aof_pending_bio_fsync:0
aof_delayed_fsync:2
# Stats
total_commands_processed:70
total_error_replies:4
sync_full:2
latest_fork_usec:250
# Memory
used_memory:1000
# Replication
role:master
connected_slaves:2
slave0:ip=10.77.0.2,port=6379,state=online,offset=480,lag=1
slave1:ip=10.77.0.3,port=6379,state=online,offset=500,lag=0
master_repl_offset:500
`

func TestInfoReplyIsParsedIntoMetrics(t *testing.T) {
	want := map[string]float64{
		run.KVClients: 3, run.KVCommands: 70, run.KVFailures: 4, run.RedisMemory: 1000, run.RedisBlockedClients: 1,
		run.RedisReplicas: 2, run.RedisFullResyncs: 2,
		run.RedisPendingFsyncs: 0, run.RedisDelayedAOFWrites: 2, run.RedisAOFBytes: 900, run.RedisForkTime: 250_000,
		run.RedisReplicationOffset: 500,
		run.RedisReplicaLagBytes:   20,
	}
	got := parseInfoMetrics(infoReply)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
	for name := range got {
		if _, ok := run.LookupMetric(run.RuntimeSource, name); !ok {
			t.Errorf("%s is not in run.Metrics", name)
		}
	}
	if v := parseInfoMetrics("role:slave\nslave_repl_offset:480\nmaster_repl_offset:470\n"); v[run.RedisReplicationOffset] != 480 || len(v) != 1 {
		t.Errorf("a replica: %v", v)
	}
}
