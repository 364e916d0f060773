package redis

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"brownout/cluster"
	"brownout/internal/run"
)

// An infoMetric maps a field of INFO to a metric in brownout's samples.
type infoMetric struct {
	field, name string
	scale       float64 // the factor that converts Redis's unit to brownout's
}

// infoMetrics lists the metrics that are copied directly from INFO.
var infoMetrics = []infoMetric{
	{"connected_clients", run.KVClients, 1},
	{"total_commands_processed", run.KVCommands, 1},
	{"total_error_replies", run.KVFailures, 1},
	{"used_memory", run.RedisMemory, 1},
	{"blocked_clients", run.RedisBlockedClients, 1},
	{"connected_slaves", run.RedisReplicas, 1},
	{"sync_full", run.RedisFullResyncs, 1},
	{"aof_pending_bio_fsync", run.RedisPendingFsyncs, 1},
	{"aof_delayed_fsync", run.RedisDelayedAOFWrites, 1},
	{"aof_current_size", run.RedisAOFBytes, 1},
	{"latest_fork_usec", run.RedisForkTime, 1e3},
}

// Metrics implements [cluster.Metered].
func (s *Server) Metrics(ctx context.Context, n *cluster.Node) (map[string]float64, error) {
	r, err := s.probe.query(ctx, n, serverPort, []string{"INFO"})
	if err != nil {
		return nil, err
	}
	if r[0].Kind == '-' {
		return nil, errors.New(r[0].Text)
	}
	return parseInfoMetrics(r[0].Text), nil
}

// parseInfoMetrics returns the metrics in a reply to INFO, which consists of name:value lines.
func parseInfoMetrics(info string) map[string]float64 {
	fields := parseInfo(info)
	v := map[string]float64{}
	for _, f := range infoMetrics {
		if x, err := strconv.ParseFloat(fields[f.field], 64); err == nil {
			v[f.name] = x * f.scale
		}
	}
	offset := "master_repl_offset"
	if fields["role"] == "slave" {
		offset = "slave_repl_offset"
	}
	if x, err := strconv.ParseFloat(fields[offset], 64); err == nil {
		v[run.RedisReplicationOffset] = x
	}
	if behind, ok := maxReplicaLag(fields, v[run.RedisReplicationOffset]); ok {
		v[run.RedisReplicaLagBytes] = behind
	}
	return v
}

// maxReplicaLag returns how many bytes of the replication stream the slowest replica is behind the primary's offset.
// The fields slave0, slave1, ... describe the replicas, as in ip=10.77.0.2,port=6379,state=online,offset=70,lag=1.
func maxReplicaLag(fields map[string]string, offset float64) (maxLag float64, ok bool) {
	for i := 0; ; i++ {
		replica, found := fields["slave"+strconv.Itoa(i)]
		if !found {
			return maxLag, ok
		}
		_, rest, _ := strings.Cut(replica, "offset=")
		replicaOffset, _, _ := strings.Cut(rest, ",")
		if x, err := strconv.ParseFloat(replicaOffset, 64); err == nil {
			maxLag = max(maxLag, offset-x)
			ok = true
		}
	}
}
