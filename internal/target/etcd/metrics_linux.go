package etcd

import (
	"bytes"
	"context"
	"strconv"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/run"
	"brownout/internal/target/inside"
)

// A series is one of etcd's own metrics, and what it is in samples.
type series struct {
	name  string
	scale float64 // from its unit to ours
}

// scraped are what is taken from /metrics, by their names there. etcd has them without labels.
var scraped = map[string]series{
	"etcd_disk_wal_fsync_duration_seconds_count":      {run.EtcdFsyncs, 1},
	"etcd_disk_wal_fsync_duration_seconds_sum":        {run.EtcdFsyncTime, 1e9},
	"etcd_disk_backend_commit_duration_seconds_count": {run.EtcdCommits, 1},
	"etcd_disk_backend_commit_duration_seconds_sum":   {run.EtcdCommitTime, 1e9},
	"etcd_disk_wal_write_bytes_total":                 {run.KVStoreBytes, 1},
	"etcd_server_proposals_pending":                   {run.EtcdPending, 1},
	"etcd_server_proposals_failed_total":              {run.EtcdFailed, 1},
	"etcd_server_leader_changes_seen_total":           {run.EtcdLeaders, 1},
	"etcd_server_slow_apply_total":                    {run.EtcdSlowApplies, 1},
	"etcd_server_slow_read_indexes_total":             {run.EtcdSlowReads, 1},
	"etcd_server_heartbeat_send_failures_total":       {run.EtcdHeartbeatsLate, 1},
	"etcd_mvcc_db_total_size_in_bytes":                {run.EtcdDatabase, 1},
	"process_resident_memory_bytes":                   {run.EtcdMemory, 1},
	"go_goroutines":                                   {run.KVGoroutines, 1},
	"go_memstats_heap_alloc_bytes":                    {run.KVHeap, 1},
	"go_memstats_sys_bytes":                           {run.KVMemory, 1},
	"go_memstats_alloc_bytes_total":                   {run.KVAllocated, 1},
	"go_gc_duration_seconds_count":                    {run.KVGCCycles, 1},
	"go_gc_duration_seconds_sum":                      {run.KVGCPause, 1e9},
}

// scrapeEvery is how often a node is asked for /metrics. The answer has 170 KB and costs the node
// 7 ms of CPU time, so that ten a second would be felt.
const scrapeEvery = time.Second

// A scraper asks nodes for /metrics. Its zero value is ready for use.
type scraper struct {
	http  inside.HTTP
	mu    sync.Mutex
	asked map[string]time.Time // by node
}

// add puts a node's numbers into v, if it is time to ask for them.
func (s *scraper) add(ctx context.Context, n *cluster.Node, v map[string]float64) error {
	s.mu.Lock()
	if time.Since(s.asked[n.Name()]) < scrapeEvery {
		s.mu.Unlock()
		return nil
	}
	if s.asked == nil {
		s.asked = map[string]time.Time{}
	}
	s.asked[n.Name()] = time.Now()
	s.mu.Unlock()
	text, err := s.http.Get(ctx, n, url(n.IP4(), clientPort)+"/metrics")
	if err != nil {
		return err
	}
	numbers(text, v)
	return nil
}

// numbers reads the text form of Prometheus: a name, a blank and a number.
func numbers(text []byte, v map[string]float64) {
	for line := range bytes.Lines(text) {
		name, value, ok := bytes.Cut(bytes.TrimSpace(line), []byte(" "))
		s, wanted := scraped[string(name)]
		if !ok || !wanted {
			continue
		}
		if x, err := strconv.ParseFloat(string(value), 64); err == nil {
			v[s.name] = x * s.scale
		}
	}
}

// Metrics implements [cluster.Metered]. Raft's state is read on every call, the rest once a second.
func (t *Server) Metrics(ctx context.Context, n *cluster.Node) (map[string]float64, error) {
	st, _, err := t.ask(ctx, n)
	if err != nil {
		return nil, err
	}
	v := map[string]float64{}
	set := func(name string, x float64) { v[run.MetricName(name, "raft")] = x }
	set(run.KVRaftTerm, float64(st.GetRaftTerm()))
	set(run.KVRaftCommitIndex, float64(st.GetRaftIndex()))
	set(run.KVRaftAppliedIndex, float64(st.GetRaftAppliedIndex()))
	set(run.KVRaftRole, map[string]float64{"follower": 0, "candidate": 1, "leader": 2}[role(st)])
	return v, t.metrics.add(ctx, n, v)
}

// Syncs implements [cluster.Syncing] with the WAL's fsyncs, which writes wait for.
func (t *Server) Syncs(metrics map[string]float64) (n, ns float64, ok bool) {
	n, ok = metrics[run.EtcdFsyncs]
	return n, metrics[run.EtcdFsyncTime], ok
}
