package etcd

import (
	"context"
	"fmt"
	"maps"
	"math"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/run"
	"brownout/internal/sys/cgroup"
	"brownout/internal/target/inside"
	"brownout/internal/telemetry/scrape"
)

// A metricMapping describes how one of etcd's metrics is stored in brownout's samples.
type metricMapping struct {
	name  string
	scale float64 // the factor that converts etcd's unit to brownout's
}

// scrapedSeries lists the metrics that are read from /metrics, keyed by etcd's name. None of them has labels.
var scrapedSeries = map[string]metricMapping{
	"etcd_disk_wal_fsync_duration_seconds_count":      {run.LogFsyncs, 1},
	"etcd_disk_wal_fsync_duration_seconds_sum":        {run.LogFsyncTime, 1e9},
	"etcd_disk_backend_commit_duration_seconds_count": {run.EtcdCommits, 1},
	"etcd_disk_backend_commit_duration_seconds_sum":   {run.EtcdCommitTime, 1e9},
	"etcd_disk_wal_write_bytes_total":                 {run.KVLogBytesWritten, 1},
	"etcd_snap_db_save_total_duration_seconds_count":  {run.SnapshotsInstalled, 1},
	"etcd_server_proposals_pending":                   {run.EtcdProposalsPending, 1},
	"etcd_server_proposals_failed_total":              {run.EtcdProposalsFailed, 1},
	"etcd_server_leader_changes_seen_total":           {run.EtcdLeaderChanges, 1},
	"etcd_server_slow_apply_total":                    {run.EtcdSlowApplies, 1},
	"etcd_server_slow_read_indexes_total":             {run.EtcdSlowReads, 1},
	"etcd_server_heartbeat_send_failures_total":       {run.EtcdHeartbeatsLate, 1},
	"etcd_mvcc_db_total_size_in_bytes":                {run.EtcdDatabaseBytes, 1},
	"process_resident_memory_bytes":                   {run.EtcdMemory, 1},
	"go_goroutines":                                   {run.KVGoroutines, 1},
	"go_memstats_heap_alloc_bytes":                    {run.KVHeap, 1},
	"go_memstats_sys_bytes":                           {run.KVMemory, 1},
	"go_memstats_alloc_bytes_total":                   {run.KVTotalAllocBytes, 1},
	"go_gc_duration_seconds_count":                    {run.KVGCCycles, 1},
	"go_gc_duration_seconds_sum":                      {run.KVGCPause, 1e9},
}

// scrapeInterval is the time between two requests for a node's /metrics. A response has 170 KB and costs the node 7 ms
// of CPU time, so ten per second would affect clients.
const scrapeInterval = time.Second

// These constants keep scrapes from throttling a node that has a CPU quota.
const (
	scrapeCPUTime          = 7 * time.Millisecond
	maxScrapeQuotaFraction = 0.02

	// A scrape comes in one period, and its garbage may start a collection. If the node leaves less than
	// minScrapeHeadroom of a period's quota unused, it is scraped only every tightQuotaScrapeInterval.
	minScrapeHeadroom        = 3 * scrapeCPUTime
	tightQuotaScrapeInterval = 10 * time.Second
)

// scrapeSlack makes a scrape due slightly early, so that it does not slip to the sampler's next tick.
const scrapeSlack = 50 * time.Millisecond

// fsyncBucketsMetric is the name of etcd's histogram of the WAL's fsync latency.
const fsyncBucketsMetric = "etcd_disk_wal_fsync_duration_seconds_bucket"

// A scraper fetches /metrics from nodes. Its zero value is ready for use.
type scraper struct {
	mu    sync.Mutex
	nodes map[string]*scrapedNode
}

type scrapedNode struct {
	sync.Mutex
	*scrape.Endpoint
	nextScrape      time.Time
	lastScrape      time.Time
	cpuAtLastScrape time.Duration
}

// scrapeIfDue adds a node's metrics to v if its next scrape is due.
func (s *scraper) scrapeIfDue(ctx context.Context, n *cluster.Node, v map[string]float64) error {
	node := s.nodeFor(n)
	node.Lock()
	defer node.Unlock()
	if time.Now().Before(node.nextScrape) {
		return nil
	}

	quota, _ := n.Group().CPUQuota() // after an error, the zero value means no limit
	cpuTime, _ := n.Group().CPUUsage()
	if !canAffordScrape(quota, time.Since(node.lastScrape), cpuTime-node.cpuAtLastScrape) {
		return nil
	}
	node.lastScrape = time.Now()
	node.cpuAtLastScrape = cpuTime

	node.nextScrape = time.Now().Add(scrapeInterval - scrapeSlack)
	if len(n.Peers()) > 9 { // A response has histograms for each peer, so scrape large clusters less often.
		node.nextScrape = node.nextScrape.Add(scrapeInterval)
	}
	ctx, cancel := context.WithTimeout(ctx, inside.QueryTimeout)
	defer cancel()
	text, err := node.Get(ctx)
	if err != nil {
		return fmt.Errorf("scrape %s: %w", n.Name(), err)
	}
	return parseMetrics(text, v)
}

// canAffordScrape reports whether a node's CPU quota allows a scrape, given the time that has elapsed since the last
// one and the CPU time that the node has used meanwhile.
func canAffordScrape(q cgroup.Quota, elapsed, used time.Duration) bool {
	if q.Quota <= 0 {
		return true
	}

	periods := float64(elapsed) / float64(q.Period)
	isWithinBudget := float64(scrapeCPUTime) <= maxScrapeQuotaFraction*periods*float64(q.Quota)
	hasHeadroom := q.Quota-time.Duration(float64(used)/periods) >= minScrapeHeadroom
	return isWithinBudget && (hasHeadroom || elapsed >= tightQuotaScrapeInterval)
}

func (s *scraper) nodeFor(n *cluster.Node) *scrapedNode {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.nodes == nil {
		s.nodes = map[string]*scrapedNode{}
	}
	if s.nodes[n.Name()] == nil {
		dial := func(ctx context.Context) (net.Conn, error) {
			return n.Access().Dial(inside.Dialer(n))(ctx, "tcp", n.Addr(clientPort))
		}
		s.nodes[n.Name()] = &scrapedNode{Endpoint: scrape.NewEndpoint(httpURL(n.IP4(), clientPort)+"/metrics", dial)}
	}
	return s.nodes[n.Name()]
}

// parseMetrics adds the metrics in a Prometheus text exposition to v. For each fsync bucket it stores the total count
// of that bucket alone, without the lower buckets.
func parseMetrics(text []byte, v map[string]float64) error {
	values, err := scrape.Parse(text, func(name []byte) bool {
		_, ok := scrapedSeries[string(name)]
		return ok || string(name) == fsyncBucketsMetric
	})
	upTo := map[int64]float64{}
	for name, x := range values {
		if s, ok := scrapedSeries[name]; ok {
			v[s.name] = x * s.scale
		} else if _, labels, _ := run.ParseSeries(name); labels["le"] == "+Inf" {
			upTo[math.MaxInt64] = x
		} else if seconds, err := strconv.ParseFloat(labels["le"], 64); err == nil {
			upTo[int64(math.Round(seconds*1e9))] = x
		}
	}
	lo := int64(0)
	for _, hi := range slices.Sorted(maps.Keys(upTo)) {
		v[run.FsyncBucketName(lo, hi)] = upTo[hi] - upTo[lo]
		lo = hi
	}
	return err
}

// Metrics implements [cluster.Metered]. It reads Raft's state on every call, and the other metrics when they are due.
func (s *Server) Metrics(ctx context.Context, n *cluster.Node) (map[string]float64, error) {
	st, _, err := s.queryStatus(ctx, n)
	if err != nil {
		return nil, err
	}
	v := map[string]float64{}
	set := func(name string, x float64) { v[run.MetricName(name, "raft")] = x }
	set(run.KVRaftTerm, float64(st.GetRaftTerm()))
	set(run.KVRaftCommitIndex, float64(st.GetRaftIndex()))
	set(run.KVRaftAppliedIndex, float64(st.GetRaftAppliedIndex()))
	set(run.KVRaftRole, map[string]float64{"follower": 0, "candidate": 1, "leader": 2}[raftRoleOf(st)])
	return v, s.metrics.scrapeIfDue(ctx, n, v)
}

// Syncs implements [cluster.Syncing]. It returns the number and the total duration of the WAL's fsyncs, which writes
// wait for.
func (s *Server) Syncs(metrics map[string]float64) (n, ns float64, ok bool) {
	n, ok = metrics[run.LogFsyncs]
	return n, metrics[run.LogFsyncTime], ok
}
