package run

import (
	"maps"
	"slices"
	"strings"
	"sync"
)

// Values of [Sample.Source].
const (
	HostSource    = "host"
	CgroupSource  = "cgroup"
	IOSource      = "io"
	SchedSource   = "sched"
	TCPSource     = "tcp"
	RuntimeSource = "runtime"
	DiskSource    = "disk"
	LinkSource    = "link"
	ThreadsSource = "threads"
	DeviceSource  = "device"

	OverheadSource    = "overhead"
	ReplicationSource = "replication"
	// PrometheusSource is the source of the series that are scraped from a node's Prometheus endpoint. The series keep
	// their own names; see [SeriesName] and [EachFilledValue].
	PrometheusSource = "prometheus"
)

// An Origin names the component that measured a metric.
type Origin string

// Origins of metrics.
const (
	FromHost   Origin = "host"   // measured by the kernel, for the whole machine
	FromNode   Origin = "node"   // measured by the kernel, for one node
	FromTarget Origin = "target" // reported by the node's own program
	FromProbe  Origin = "probe"  // measured by a probe that runs next to the nodes, as an operator would run ping
	// FromTestbed marks brownout's internal metrics. They reveal what was injected, so a diagnosis must never see them;
	// see [Sample.Observed].
	FromTestbed Origin = "testbed"
)

// A MetricKind states whether a metric is a counter or a gauge.
type MetricKind string

// Kinds of metrics.
const (
	Counter MetricKind = "counter" // a cumulative total; use differences and rates
	Gauge   MetricKind = "gauge"   // the value at the sample's time
)

// A Unit is the unit of a metric.
type Unit string

// Units of metrics.
const (
	Nanoseconds Unit = "ns"
	Bytes       Unit = "bytes"
	Count       Unit = "count"
	Share       Unit = "share" // a fraction from 0 to 1
)

// A Metric is a row of [Metrics] and describes one value in a [Sample].
type Metric struct {
	Source string // the [Sample.Source] that reports the metric
	Name   string // key in Sample.Values; a part in braces is a placeholder from [MetricPlaceholders]
	Unit   Unit
	Kind   MetricKind
	Origin Origin
	Doc    string
}

// FailedSamples is the name of the counter of failed readings. It can appear in a sample of any source, and is then
// the sample's only value.
const FailedSamples = "failed"

// Names of metrics that several sources report. "Some" and "full" are the two kinds of Linux pressure stall information
// (PSI). [Metrics] describes each metric.
const (
	CPUPressureSome    = "cpu_some_ns"
	CPUPressureFull    = "cpu_full_ns"
	IOPressureSome     = "io_some_ns"
	IOPressureFull     = "io_full_ns"
	MemoryPressureSome = "memory_some_ns"
	MemoryPressureFull = "memory_full_ns"
	ReadBytes          = "read_bytes"
	WriteBytes         = "write_bytes"
)

// Names of the host's metrics.
const (
	HostBusyTime           = "busy_ns"
	HostTotalTime          = "total_ns"
	HostIOWait             = "iowait_ns"
	HostSteal              = "steal_ns"
	HostRunnableTasks      = "running"
	HostBlockedTasks       = "blocked"
	HostCPUs               = "cpus"
	HostLoad               = "loadavg"
	HostOwnCPUTime         = "own_ns"
	HostForeignCPU         = "foreign_cpu"
	HostQuotaThrottledTime = "outer_throttled_ns"
	HostFsyncLatency       = "fsync_ns"
	HostTimerDelay         = "timer_late_ns"
)

// Names of the metrics of a node's cgroup.
const (
	CgroupCPU              = "cpu_ns"
	CgroupCPUUser          = "cpu_user_ns"
	CgroupCPUSystem        = "cpu_system_ns"
	CgroupQuotaPeriods     = "periods"
	CgroupThrottledPeriods = "throttled"
	CgroupThrottledTime    = "throttled_ns"
	CgroupMemory           = "memory_bytes"
	CgroupOOMKills         = "oom_kills"
	CgroupReads            = "read_ops"
	CgroupWrites           = "write_ops"
	CgroupFrozen           = "frozen"
	CgroupFrozenTime       = "frozen_ns"
)

// Names of the metrics of a node's processes. [Metrics] describes each metric.
const (
	IOProcesses           = "processes"
	IOExitedServers       = "exited_servers"
	IOReadChars           = "rchar_bytes"
	IOWriteChars          = "wchar_bytes"
	IOReadCalls           = "read_calls"
	IOWriteCalls          = "write_calls"
	MajorFaults           = "major_faults"
	SchedOnCPUTime        = "run_ns"
	SchedRunQueueWait     = "wait_ns"
	SchedTimeSlices       = "slices"
	SchedStoppedProcesses = "stopped"
	SchedAllowedCPUs      = "cpus"
)

// Names of the metrics of a node's thread states.
const (
	Threads                = "threads"
	ThreadsRunning         = "running"
	ThreadsInFsync         = "in_fsync"
	ThreadsInFileCall      = "in_file"
	ThreadsInFutex         = "in_futex"
	ThreadsInPoll          = "in_poll"
	ThreadsInSocketCall    = "in_net"
	ThreadsInPageFault     = "in_fault"
	ThreadsUninterruptible = "uninterruptible"
	ThreadsStopped         = "stopped"
)

// Names of the metrics of links, and of disk latency as the node sees it. The placeholder {box} stands for a link's
// destination: a node, the clients or the cache.
const (
	LinkProbeLatency  = "to_{box}_ns"
	LinkProbesSent    = "to_{box}_sent"
	LinkProbesArrived = "to_{box}_arrived"
	DeviceFsyncCount  = "fsync_count"
	DeviceFsyncTime   = "fsync_ns"

	DeviceFsyncBucket = "fsyncs_{bucket}_ns" // a histogram bucket; see [ParseFsyncBucketName]
)

// Names of the metrics of the testbed's CPU overhead. [OverheadParts] defines further ones.
const (
	OverheadNodes   = "nodes_cpu_ns"
	OverheadTestbed = "testbed_cpu_ns"
)

// Names of the metrics of replication.
const (
	ReplicationPosition       = "position"
	ReplicationLag            = "lag"
	ReplicationLeaderPosition = "leader_position"
	ReplicationUnobserved     = "unobserved_ns"
)

// Names of the metrics that describe a scrape.
const (
	ScrapeUp           = "up"
	ScrapeHasAllSeries = "scrape_full"
)

// Names of the metrics of a node's TCP connections. The placeholder {side} is "peer" for connections to other nodes,
// and "client" for all others.
const (
	TCPConns        = "{side}_conns"
	TCPMaxRTT       = "{side}_rtt_max_ns"
	TCPUnacked      = "{side}_unacked"
	TCPLostSegments = "{side}_lost"
	TCPNotSent      = "{side}_notsent_bytes"
	TCPRecvQueue    = "{side}_recv_queue_bytes"
	TCPRetrans      = "{side}_retrans"
	TCPSent         = "{side}_sent_bytes"
	TCPReceived     = "{side}_received_bytes"
	TCPPeerRTT      = "rtt_{node}_ns"
)

// Names of the metrics of kvserver and its Go runtime. [Metrics] describes each metric, and [MetricPlaceholders]
// explains the parts in braces.
const (
	KVClients            = "clients"
	KVCommands           = "commands"
	KVFailures           = "failures"
	KVLogEntries         = "entries"
	KVEntryCommands      = "entry_commands"
	KVQueuedWrites       = "queued"
	LogFsyncs            = "log_fsyncs"
	LogFsyncTime         = "log_fsync_ns"
	KVLogBytesWritten    = "store_bytes"
	SnapshotsInstalled   = "snapshots_installed"
	KVReadsConfirmed     = "reads_confirmed"
	KVFailedPeerRequests = "peer_failed"
	KVShedAbandoned      = "shed_abandoned"
	KVShedOverdue        = "shed_overdue"
	KVLeaderHandovers    = "hand_overs"
	KVStepDowns          = "step_downs"
	KVGoroutines         = "goroutines"
	KVHeap               = "heap_bytes"
	KVMemory             = "alloc_bytes"
	KVGCCycles           = "gc_cycles"
	KVGCCPU              = "gc_cpu_ns"
	KVMutexWait          = "mutex_wait_ns"
	KVTotalAllocBytes    = "alloc_total_bytes"
	KVGCAssist           = "gc_assist_ns"
	KVGCPause            = "gc_pause_ns"
	KVRunnableGoroutines = "goroutines_runnable"
	KVPauseCount         = "{pause}_count"
	KVPauseP99           = "{pause}_p99_ns"
	KVPauseMax           = "{pause}_max_ns"
	KVStepCount          = "{step}_count"
	KVStepTime           = "{step}_ns"
	KVStepMax            = "{step}_max_ns"
	KVCodecCommands      = "{codec}_commands"
	KVCodecBytes         = "{codec}_bytes"
	KVDownstreamQueued   = "downstream_queued"
	KVDownstreamWrites   = "downstream_writes"
	KVDownstreamFailed   = "downstream_failed"
	KVDownstreamRetried  = "downstream_retried"
	KVDownstreamDropped  = "downstream_dropped"
	KVDownstreamTimeouts = "downstream_late"
	KVRaftCommitIndex    = "{raft}_commit_index"
	KVRaftAppliedIndex   = "{raft}_applied_index"
	KVRaftLastLogIndex   = "{raft}_last_log_index"
	KVRaftTerm           = "{raft}_term"
	KVRaftPendingApplies = "{raft}_fsm_pending"
	KVRaftLastContact    = "{raft}_last_contact"
	KVRaftRole           = "{raft}_role"
	KVShardEntries       = "{shard}_entries"
	KVShardQueued        = "{shard}_queued"
	KVStepDownstreamWait = "downstream_wait" // a value of the {step} placeholder
)

// Names of the metrics that only etcd reports. etcd also reports some of kvserver's metrics.
const (
	EtcdCommits          = "db_commits"
	EtcdCommitTime       = "db_commit_ns"
	EtcdProposalsPending = "proposals_pending"
	EtcdProposalsFailed  = "proposals_failed"
	EtcdLeaderChanges    = "leader_changes"
	EtcdSlowApplies      = "slow_applies"
	EtcdSlowReads        = "slow_reads"
	EtcdHeartbeatsLate   = "heartbeats_late"
	EtcdDatabaseBytes    = "db_bytes"
	EtcdMemory           = "resident_bytes"
)

// Names of the metrics that only ZooKeeper and its JVM report. ZooKeeper also reports some of kvserver's metrics.
const (
	ZKOutstandingRequests = "requests"
	ZKReceived            = "received_packets"
	ZKSent                = "sent_packets"
	ZKZnodes              = "znodes"
	ZKLatencyAvg          = "latency_avg_ns"
	ZKLatencyMax          = "latency_max_ns"
	ZKEpoch               = "epoch"
	ZKTransactions        = "epoch_transactions"
	ZKIsLeader            = "leads"
	ZKStageCount          = "{stage}_count"
	ZKStageTime           = "{stage}_ns"
	ZKGCPauseCount        = "{collection}_count"
	ZKGCPauseTime         = "{collection}_ns"
	ZKAllocStallCount     = "gc_stall_count"
	ZKAllocStallTime      = "gc_stall_ns"
	ZKHeapBeforeGC        = "gc_before_bytes"
	ZKHeapAfterGC         = "gc_after_bytes"
)

// Names of the metrics that only Redis and Valkey report. They also report some of kvserver's metrics.
const (
	RedisMemory            = "used_memory_bytes"
	RedisBlockedClients    = "clients_blocked"
	RedisReplicationOffset = "replicated_bytes"
	RedisReplicas          = "replicas"
	RedisReplicaLagBytes   = "replicas_behind_bytes"
	RedisFullResyncs       = "replica_copies"
	RedisPendingFsyncs     = "file_fsync_pending"
	RedisDelayedAOFWrites  = "file_fsyncs_late"
	RedisAOFBytes          = "file_bytes"
	RedisForkTime          = "fork_ns"
)

// Names of the metrics of a node's disk.
const (
	DiskOpsBeingDelayed = "waiting"
	DiskCount           = "{op}_count"
	DiskBytes           = "{op}_bytes"
	DiskErrors          = "{op}_errors"
	DiskBackingFSTime   = "{op}_backing_ns"
	DiskDelay           = "{op}_delay_ns"
	DiskDelayedOps      = "{op}_delayed_count"
	DiskNodeOps         = "{op}_own_count"
	DiskNodeErrors      = "{op}_own_errors"
)

// AllMetrics returns the definitions of all metrics: [Metrics], and the kernel, ZooKeeper and overhead metrics.
func AllMetrics() []Metric {
	return slices.Concat(Metrics, kernelMetrics(), ZooKeeperMetrics, overheadMetrics())
}

// MetricName replaces the placeholder in a metric's name with word.
func MetricName(name, word string) string {
	before, rest, _ := strings.Cut(name, "{")
	_, after, _ := strings.Cut(rest, "}")
	return before + word + after
}

// Names returns all names that the metric can have once its placeholder is replaced. In a name, # stands for any
// number.
func (m Metric) Names() []string {
	var names []string
	for _, p := range MetricPlaceholders {
		if strings.Contains(m.Name, "{"+p.Name+"}") {
			for _, word := range p.Values {
				names = append(names, MetricName(m.Name, word))
			}
			return names
		}
	}
	return []string{m.Name}
}

// A metricKey identifies a metric by its source and one of its names.
type metricKey struct{ source, name string }

// metricIndex returns the definitions of all metrics, keyed by source and expanded name.
var metricIndex = sync.OnceValue(func() map[metricKey]Metric {
	index := map[metricKey]Metric{}
	for _, m := range AllMetrics() {
		for _, name := range m.Names() {
			index[metricKey{m.Source, name}] = m
		}
	}
	return index
})

// LookupMetric returns the definition of the metric with the given source and name, and whether there is such a metric.
func LookupMetric(source, name string) (Metric, bool) {
	index := metricIndex()
	m, ok := index[metricKey{source, name}]
	if !ok {
		m, ok = index[metricKey{source, maskNumbers(name)}]
	}
	return m, ok
}

// maskNumbers replaces each run of digits in name with #, which gives the form that [Metric.Names] returns.
func maskNumbers(name string) string {
	if !strings.ContainsAny(name, "0123456789") {
		return name
	}
	var b strings.Builder
	isDigit := false
	for _, r := range name {
		prevWasDigit := isDigit
		isDigit = '0' <= r && r <= '9'
		switch {
		case !isDigit:
			b.WriteRune(r)
		case !prevWasDigit:
			b.WriteByte('#')
		}
	}
	return b.String()
}

// Observed returns a copy of the sample with only the metrics that an operator could have seen. It drops unknown
// metrics and brownout's internal metrics. The result may have no values.
func (s Sample) Observed() Sample {
	s.Values = maps.Clone(s.Values)
	maps.DeleteFunc(s.Values, func(name string, _ float64) bool {
		m, ok := LookupMetric(s.Source, name)
		return !ok || m.Origin == FromTestbed
	})
	return s
}
