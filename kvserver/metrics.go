package kvserver

import (
	"fmt"
	"math"
	"runtime"
	"runtime/metrics"
	"strings"
	"time"
)

// Metrics is the response to GET /metrics. Counters start at 0 with the process.
type Metrics struct {
	AtNS     int64 `json:"at_ns"` // when the metrics were read, as Unix time (CLOCK_REALTIME)
	UptimeNS int64 `json:"uptime_ns"`

	Clients  int64  `json:"clients"`
	Commands uint64 `json:"commands"` // commands received from clients
	Failures uint64 `json:"failures"` // commands that returned an error

	Entries       uint64  `json:"entries"`        // entries proposed by this node and committed
	EntryCommands uint64  `json:"entry_commands"` // commands in the entries counted by Entries
	Queued        int     `json:"queued"`         // writes that wait to be proposed
	Commit        Latency `json:"commit"`         // latency of an entry, from proposal to apply

	Store        Latency `json:"store"` // latency of log appends, including fsync
	StoreEntries uint64  `json:"store_entries"`
	StoreBytes   uint64  `json:"store_bytes"`

	SnapshotsInstalled uint64 `json:"snapshots_installed"` // snapshots that this process received from a leader

	Fsync        Latency  `json:"fsync"` // latency of the fsyncs of log appends; only for the WAL
	FsyncBuckets []Bucket `json:"fsync_buckets,omitempty"`

	ReadsConfirmed uint64  `json:"reads_confirmed"`
	ReadRounds     uint64  `json:"read_rounds"` // heartbeats sent to confirm reads
	ReadWait       Latency `json:"read_wait"`   // latency of a read, from arrival to confirmation

	PeerRPCs   uint64  `json:"peer_rpcs"` // heartbeats and unpipelined AppendEntries calls sent
	PeerFailed uint64  `json:"peer_failed"`
	PeerRTT    Latency `json:"peer_rtt"`
	// messages with entries that the leader sent before writing them to its own log
	SentAhead  uint64 `json:"sent_ahead"`
	AheadAsked uint64 `json:"ahead_asked"` // how many of the SentAhead messages had their response used by Raft

	Codec Codec `json:"codec"`
	Locks Locks `json:"locks"`

	Defences Defences `json:"defences"`

	Downstream *DownstreamMetrics `json:"downstream,omitempty"`

	Raft    map[string]string `json:"raft"`             // Raft statistics of shard 0; see Shards for the others
	Shards  []ShardMetrics    `json:"shards,omitempty"` // metrics per shard, if there are several; the fields above are sums
	Runtime Runtime           `json:"runtime"`
}

// DownstreamMetrics counts the commands for the write-through cache.
type DownstreamMetrics struct {
	Queued  int     `json:"queued"`  // commands queued or in flight
	Writes  uint64  `json:"writes"`  // commands that the cache completed
	Failed  uint64  `json:"failed"`  // commands that failed or have an unknown outcome
	Dropped uint64  `json:"dropped"` // failed commands that were dropped because the queue was full
	Retried uint64  `json:"retried"` // retries of a batch of commands
	Late    uint64  `json:"late"`    // attempts that timed out
	Took    Latency `json:"took"`    // latency of one attempt to send a batch
	Wait    Latency `json:"wait"`    // latency from applying an entry until its cache update ended
}

// Locks holds lock wait and hold times per critical section (a batch of applied entries or of reads). The times of
// reads are sampled and scaled up. In the lock mode "lockfree-read", reads take no lock.
type Locks struct {
	Mode      string  `json:"mode"`
	Shards    int     `json:"shards,omitempty"`
	ApplyWait Latency `json:"apply_wait"` // lock wait time when applying
	ApplyHold Latency `json:"apply_hold"` // lock hold time when applying
	ReadWait  Latency `json:"read_wait"`
	ReadHold  Latency `json:"read_hold"`
	TaskHold  Latency `json:"task_hold"` // lock hold time of each background task of a LockConvoy
}

// Codec holds the cost of serializing entries. The leader encodes, and every node decodes.
type Codec struct {
	Name       string `json:"name"`        // active codec for this node's proposals
	BloatBytes int    `json:"bloat_bytes"` // padding per command
	Fields     int    `json:"fields"`      // unused fields per command
	Encode     Coding `json:"encode"`
	Decode     Coding `json:"decode"`
}

// Coding summarizes the cost of either encoding or decoding log entries.
type Coding struct {
	Entry    Latency `json:"entry"` // latency per entry
	Commands uint64  `json:"commands"`
	Bytes    uint64  `json:"bytes"` // size of the encoded entries
}

// ShardMetrics holds the [Metrics] of one shard.
type ShardMetrics struct {
	Entries       uint64            `json:"entries"`
	EntryCommands uint64            `json:"entry_commands"`
	Queued        int               `json:"queued"`
	Commit        Latency           `json:"commit"`
	Store         Latency           `json:"store"`
	ReadWait      Latency           `json:"read_wait"`
	Raft          map[string]string `json:"raft"`
}

// Runtime holds the Go runtime's metrics (runtime/metrics).
type Runtime struct {
	Procs        int      `json:"procs"` // GOMAXPROCS
	Goroutines   uint64   `json:"goroutines"`
	HeapBytes    uint64   `json:"heap_bytes"` // live objects and unswept garbage
	LiveBytes    uint64   `json:"live_bytes"` // live heap at the last GC, including allocations during marking
	ScanBytes    uint64   `json:"scan_bytes"` // heap scanned for pointers by the last GC, plus such memory allocated since
	TotalBytes   uint64   `json:"total_bytes"`
	GCCycles     uint64   `json:"gc_cycles"`
	MutexWaitNS  int64    `json:"mutex_wait_ns"`
	GCPauses     RuntimeH `json:"gc_pauses"`     // stop-the-world pauses for GC
	OtherPauses  RuntimeH `json:"other_pauses"`  // other stop-the-world pauses
	SchedLatency RuntimeH `json:"sched_latency"` // time from runnable to running
	GCCPUNS      int64    `json:"gc_cpu_ns"`     // without the pauses
	GCAssistNS   int64    `json:"gc_assist_ns"`  // part of the GC's CPU time spent in mutator assists
	AllocBytes   uint64   `json:"alloc_bytes"`   // cumulative heap allocations
	Runnable     uint64   `json:"runnable"`      // goroutines that wait for a CPU
	GOGC         uint64   `json:"gogc"`
}

// A RuntimeH summarizes a histogram of the Go runtime. Quantiles are upper bucket bounds.
type RuntimeH struct {
	Count uint64 `json:"count"`
	SumNS int64  `json:"sum_ns"` // estimated from bucket midpoints
	P50NS int64  `json:"p50_ns"`
	P99NS int64  `json:"p99_ns"`
	MaxNS int64  `json:"max_ns"`
}

func (s *server) metrics() Metrics {
	now := time.Now()
	m := Metrics{
		AtNS: now.UnixNano(), UptimeNS: now.Sub(s.startedAt).Nanoseconds(),
		Clients: s.front.openConns.Load(), Commands: s.front.commandCount.Load(), Failures: s.front.errorReplies.Load(),
		Codec: s.codec.summary(), Defences: s.defenceCounts(),
		Locks: Locks{
			Mode: s.cfg.Lock, Shards: s.cfg.LockShards, ApplyWait: s.lockTimings.applyWait.summary(),
			ApplyHold: s.lockTimings.applyHold.summary(),
			ReadWait:  s.lockTimings.readWait.summary(), ReadHold: s.lockTimings.readHold.summary(),
			TaskHold: s.lockTimings.taskHold.summary(),
		},
		Raft: s.groups[0].raftStats(), Runtime: runtimeMetrics(),
	}
	var commit, store, fsync, wait, rtt []*histogram
	for i, g := range s.groups {
		commit = append(commit, &g.writes.commitLatency)
		store = append(store, &g.store.meteredLog.storeLatency)
		fsync = append(fsync, &g.store.meteredLog.fsyncLatency)
		wait = append(wait, &g.reads.waitLatency)
		rtt = append(rtt, &g.trans.rtt)
		ahead, asked := g.trans.SentAhead()
		one := ShardMetrics{
			Entries: g.writes.committedEntries.Load(), EntryCommands: g.writes.committedCommands.Load(),
			Queued: g.writes.queueLength(),
		}
		m.Entries += one.Entries
		m.EntryCommands += one.EntryCommands
		m.Queued += one.Queued
		m.StoreEntries += g.store.meteredLog.entries.Load()
		m.StoreBytes += g.store.meteredLog.bytes.Load()
		m.SnapshotsInstalled += max(g.fsm.restores.Load(), g.restoresAtStart) - g.restoresAtStart
		m.ReadsConfirmed += g.reads.confirmedReads.Load()
		m.ReadRounds += g.reads.heartbeatsSent.Load()
		m.PeerRPCs += g.trans.rpcs.Load()
		m.PeerFailed += g.trans.failedRPCs.Load()
		m.SentAhead += ahead
		m.AheadAsked += asked
		if len(s.groups) == 1 {
			break
		}
		one.Commit = g.writes.commitLatency.summary()
		one.Store = g.store.meteredLog.storeLatency.summary()
		one.ReadWait = g.reads.waitLatency.summary()
		one.Raft = m.Raft
		if i > 0 {
			one.Raft = g.raftStats()
		}
		m.Shards = append(m.Shards, one)
	}
	if s.cfg.Downstream != nil {
		d := &s.downstreamStats
		m.Downstream = &DownstreamMetrics{
			Writes: d.writes.Load(), Failed: d.failed.Load(), Dropped: d.dropped.Load(), Retried: d.retried.Load(),
			Late: d.timedOut.Load(),
			Took: d.attemptLatency.summary(), Wait: d.wait.summary(),
		}
		for _, g := range s.groups {
			m.Downstream.Queued += g.writes.cacheWriter.queueLength()
		}
	}
	m.Commit = summaryOf(commit...)
	m.Store = summaryOf(store...)
	m.Fsync = summaryOf(fsync...)
	m.FsyncBuckets = bucketsOf(fsync...)
	m.ReadWait = summaryOf(wait...)
	m.PeerRTT = summaryOf(rtt...)
	return m
}

func runtimeMetrics() Runtime {
	names := []string{
		"/sched/goroutines:goroutines", "/memory/classes/heap/objects:bytes", "/memory/classes/total:bytes",
		"/gc/cycles/total:gc-cycles", "/sync/mutex/wait/total:seconds", "/sched/pauses/total/gc:seconds",
		"/sched/pauses/total/other:seconds", "/sched/latencies:seconds", "/cpu/classes/gc/total:cpu-seconds",
		"/gc/heap/live:bytes",
		"/gc/scan/heap:bytes", "/gc/gogc:percent", "/cpu/classes/gc/mark/assist:cpu-seconds", "/gc/heap/allocs:bytes",
		"/sched/goroutines/runnable:goroutines", "/cpu/classes/gc/pause:cpu-seconds",
	}
	samples := make([]metrics.Sample, len(names))
	for i, n := range names {
		samples[i].Name = n
	}
	metrics.Read(samples)
	count := func(i int) uint64 {
		if samples[i].Value.Kind() != metrics.KindUint64 {
			return 0
		}
		return samples[i].Value.Uint64()
	}
	seconds := func(i int) int64 {
		if samples[i].Value.Kind() != metrics.KindFloat64 {
			return 0
		}
		return int64(samples[i].Value.Float64() * 1e9)
	}
	spread := func(i int) RuntimeH {
		if samples[i].Value.Kind() != metrics.KindFloat64Histogram {
			return RuntimeH{}
		}
		return summarizeRuntimeHistogram(samples[i].Value.Float64Histogram())
	}
	gcCPU := seconds(8) - seconds(15) // the runtime's total counts a pause as if it used every CPU
	return Runtime{
		Procs:      runtime.GOMAXPROCS(0),
		Goroutines: count(0), HeapBytes: count(1), TotalBytes: count(2), GCCycles: count(3), MutexWaitNS: seconds(4),
		GCPauses: spread(5), OtherPauses: spread(6), SchedLatency: spread(7), GCCPUNS: gcCPU, LiveBytes: count(9),
		ScanBytes: count(10),
		GOGC:      count(11), GCAssistNS: seconds(12), AllocBytes: count(13), Runnable: count(14),
	}
}

func summarizeRuntimeHistogram(h *metrics.Float64Histogram) (out RuntimeH) {
	for _, n := range h.Counts {
		out.Count += n
	}
	top := func(i int) int64 {
		if end := h.Buckets[i+1]; !math.IsInf(end, 0) {
			return int64(end * 1e9)
		}
		return int64(h.Buckets[i] * 1e9)
	}
	var seen uint64
	for i, n := range h.Counts {
		if n == 0 {
			continue
		}
		seen += n
		out.SumNS += int64(n) * (top(i) + int64(max(0, h.Buckets[i])*1e9)) / 2
		if out.P50NS == 0 && seen*2 >= out.Count {
			out.P50NS = top(i)
		}
		if out.P99NS == 0 && seen*100 >= out.Count*99 {
			out.P99NS = top(i)
		}
		out.MaxNS = top(i)
	}
	return out
}

// infoText returns the reply to INFO with all sections, in the format of Redis.
func (s *server) infoText() string {
	st := s.status()
	m := s.metrics()
	var b strings.Builder
	section := func(name string, pairs ...any) {
		if b.Len() > 0 {
			b.WriteString("\r\n")
		}
		b.WriteString("# " + name + "\r\n")
		for i := 0; i < len(pairs); i += 2 {
			fmt.Fprintf(&b, "%s:%v\r\n", pairs[i], pairs[i+1])
		}
	}
	section("Server", "redis_version", redisVersion, "redis_mode", redisMode, "server_name", "kvserver",
		"go_version", st.Go, "os", runtime.GOOS, "node_id", st.ID, "uptime_in_seconds", st.UptimeNS/1e9,
		"server_time_usec", s.clock.now().UnixMicro())
	section("Clients", "connected_clients", m.Clients, "maxclients", s.cfg.MaxClients)
	section("Memory", "used_memory", m.Runtime.HeapBytes, "total_memory", m.Runtime.TotalBytes)
	section("Persistence", "log_store", st.Log, "snapshot_index", st.Snapshot,
		"store_p50_us", m.Store.P50NS/1000, "store_p99_us", m.Store.P99NS/1000)
	section("Stats", "total_connections_received", s.front.acceptedConns.Load(), "rejected_connections",
		s.front.rejectedConns.Load(),
		"total_commands_processed", m.Commands, "total_error_replies", m.Failures,
		"entries_committed", m.Entries, "commands_committed", m.EntryCommands)
	section("Replication", "role", s.front.role(), "connected_slaves", max(len(st.Peers)-1, 0))
	section("Defences", "shed_abandoned", m.Defences.Abandoned, "shed_overdue", m.Defences.Overdue,
		"hand_overs", m.Defences.HandOvers, "step_downs", m.Defences.StepDowns)
	raft := []any{
		"raft_role", st.Role, "leader", st.Leader, "leader_client", st.LeaderClient, "term", st.Term,
		"commit_index", st.Commit, "applied_index", st.Applied, "last_index", st.LastIndex,
		"reads", st.Reads, "readable", st.Readable, "heartbeat", s.cfg.Heartbeat, "election", s.cfg.Election,
		"lease", s.cfg.Lease,
	}
	for i, p := range st.Peers {
		raft = append(raft, fmt.Sprintf("peer%d", i), fmt.Sprintf("id=%s,raft=%s,client=%s", p.ID, p.Raft, p.Client))
	}
	section("Raft", raft...)
	section("Cluster", "cluster_enabled", 1)
	if len(st.Shards) > 0 {
		var shards []any
		for i, one := range st.Shards {
			shards = append(shards, fmt.Sprint("shard", i),
				fmt.Sprintf("slots=%d-%d,role=%s,leader=%s,term=%d,applied=%d,keys=%d",
					one.FirstSlot, one.LastSlot, one.Role, one.Leader, one.Term, one.Applied, one.Keys))
		}
		section("Shards", shards...)
	}
	section("Keyspace", "db0", fmt.Sprintf("keys=%d,expires=0,avg_ttl=0", st.Keys))
	return b.String()
}
