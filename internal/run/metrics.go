package run

import (
	"maps"
	"slices"
	"strings"
	"sync"
)

// Sources of samples: [Sample].Source.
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
)

// An Origin names the component that measured a metric.
type Origin string

// Origins of metrics.
const (
	FromHost   Origin = "host"   // the kernel, for the whole machine
	FromNode   Origin = "node"   // the kernel, for one node
	FromTarget Origin = "target" // the node's own program
	FromProbe  Origin = "probe"  // a probe that brownout runs beside the nodes, as an operator would run ping
	// FromTestbed marks brownout's internal metrics. They reveal what was injected, so a diagnosis must never see them;
	// see [Sample.Observed].
	FromTestbed Origin = "testbed"
)

// A MetricKind is counter or gauge.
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
	Share       Unit = "share" // 0 to 1
)

// A Metric is a row of [Metrics] and describes one value in a [Sample].
type Metric struct {
	Source string // Sample.Source
	Name   string // key in Sample.Values; a part in braces is a placeholder from [MetricParts]
	Unit   Unit
	Kind   MetricKind
	Origin Origin
	Doc    string
}

// ReadingsFailed can appear in a sample of any source, and is then its only value.
const ReadingsFailed = "failed"

// Names of metrics that several sources have.
const (
	CPUSome    = "cpu_some_ns"
	CPUFull    = "cpu_full_ns"
	IOSome     = "io_some_ns"
	IOFull     = "io_full_ns"
	MemorySome = "memory_some_ns"
	MemoryFull = "memory_full_ns"
	ReadBytes  = "read_bytes"
	WriteBytes = "write_bytes"
)

// Names of the host's metrics.
const (
	HostBusyTime   = "busy_ns"
	HostTotalTime  = "total_ns"
	HostIOWait     = "iowait_ns"
	HostSteal      = "steal_ns"
	HostRunning    = "running"
	HostBlocked    = "blocked"
	HostCPUs       = "cpus"
	HostLoad       = "loadavg"
	HostOwn        = "own_ns"
	HostForeignCPU = "foreign_cpu"
	HostFsync      = "fsync_ns"
	HostTimerLate  = "timer_late_ns"
)

// Names of the metrics of a node's cgroup.
const (
	CgroupCPU           = "cpu_ns"
	CgroupCPUUser       = "cpu_user_ns"
	CgroupCPUSystem     = "cpu_system_ns"
	CgroupPeriods       = "periods"
	CgroupThrottled     = "throttled"
	CgroupThrottledTime = "throttled_ns"
	CgroupMemory        = "memory_bytes"
	CgroupOOMKills      = "oom_kills"
	CgroupReads         = "read_ops"
	CgroupWrites        = "write_ops"
	CgroupFrozen        = "frozen"
)

// Names of the metrics of a node's processes.
const (
	IOProcesses  = "processes"
	IOReadChars  = "rchar_bytes"
	IOWriteChars = "wchar_bytes"
	IOReadCalls  = "read_calls"
	IOWriteCalls = "write_calls"
	MajorFaults  = "major_faults"
	SchedRun     = "run_ns"
	SchedWait    = "wait_ns"
	SchedSlices  = "slices"
	SchedStopped = "stopped"
	SchedCPUs    = "cpus"
)

// Names of the metrics of a node's thread states.
const (
	Threads                = "threads"
	ThreadsRunning         = "running"
	ThreadsInFsync         = "in_fsync"
	ThreadsInFile          = "in_file"
	ThreadsInFutex         = "in_futex"
	ThreadsInPoll          = "in_poll"
	ThreadsInNet           = "in_net"
	ThreadsInFault         = "in_fault"
	ThreadsUninterruptible = "uninterruptible"
	ThreadsStopped         = "stopped"
)

// Names of the metrics of links, and of disk latency as the node sees it.
const (
	LinkTime    = "to_{box}_ns"
	LinkSent    = "to_{box}_sent"
	LinkArrived = "to_{box}_arrived"
	DeviceSyncs = "fsync_count"
	DeviceSync  = "fsync_ns"
)

// Names of the metrics of a node's connections.
const (
	TCPConns     = "{side}_conns"
	TCPMaxRTT    = "{side}_rtt_max_ns"
	TCPUnacked   = "{side}_unacked"
	TCPLost      = "{side}_lost"
	TCPNotSent   = "{side}_notsent_bytes"
	TCPRecvQueue = "{side}_recv_queue_bytes"
	TCPRetrans   = "{side}_retrans"
	TCPSent      = "{side}_sent_bytes"
	TCPReceived  = "{side}_received_bytes"
	TCPPeerRTT   = "rtt_{node}_ns"
)

// Names of the metrics of kvserver and its Go runtime.
const (
	KVClients            = "clients"
	KVCommands           = "commands"
	KVFailures           = "failures"
	KVEntries            = "entries"
	KVEntryCommands      = "entry_commands"
	KVQueued             = "queued"
	KVStoreBytes         = "store_bytes"
	KVReadsConfirmed     = "reads_confirmed"
	KVPeerFailed         = "peer_failed"
	KVGoroutines         = "goroutines"
	KVHeap               = "heap_bytes"
	KVMemory             = "alloc_bytes"
	KVGCCycles           = "gc_cycles"
	KVGCCPU              = "gc_cpu_ns"
	KVMutexWait          = "mutex_wait_ns"
	KVAllocated          = "alloc_total_bytes"
	KVGCAssist           = "gc_assist_ns"
	KVGCPause            = "gc_pause_ns"
	KVRunnable           = "goroutines_runnable"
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
	KVDownstreamLate     = "downstream_late"
	KVRaftCommitIndex    = "{raft}_commit_index"
	KVRaftAppliedIndex   = "{raft}_applied_index"
	KVRaftLastLogIndex   = "{raft}_last_log_index"
	KVRaftTerm           = "{raft}_term"
	KVRaftPending        = "{raft}_fsm_pending"
	KVRaftLastContact    = "{raft}_last_contact"
	KVRaftRole           = "{raft}_role"
	KVShardEntries       = "{shard}_entries"
	KVShardQueued        = "{shard}_queued"
	KVStepDownstreamWait = "downstream_wait" // a {step}
)

// Names of etcd's metrics, besides those that it shares with kvserver.
const (
	EtcdFsyncs         = "log_fsyncs"
	EtcdFsyncTime      = "log_fsync_ns"
	EtcdCommits        = "db_commits"
	EtcdCommitTime     = "db_commit_ns"
	EtcdPending        = "proposals_pending"
	EtcdFailed         = "proposals_failed"
	EtcdLeaders        = "leader_changes"
	EtcdSlowApplies    = "slow_applies"
	EtcdSlowReads      = "slow_reads"
	EtcdHeartbeatsLate = "heartbeats_late"
	EtcdDatabase       = "db_bytes"
	EtcdMemory         = "resident_bytes"
)

// Names of the metrics of ZooKeeper and its JVM, besides those that it shares with kvserver.
const (
	ZKRequests     = "requests"
	ZKReceived     = "received_packets"
	ZKSent         = "sent_packets"
	ZKZnodes       = "znodes"
	ZKLatencyAvg   = "latency_avg_ns"
	ZKLatencyMax   = "latency_max_ns"
	ZKEpoch        = "epoch"
	ZKTransactions = "epoch_transactions"
	ZKLeads        = "leads"
	ZKStageCount   = "{stage}_count"
	ZKStageTime    = "{stage}_ns"
	ZKKindCount    = "{collection}_count"
	ZKKindTime     = "{collection}_ns"
	ZKStallCount   = "gc_stall_count"
	ZKStallTime    = "gc_stall_ns"
	ZKHeapBefore   = "gc_before_bytes"
	ZKHeapAfter    = "gc_after_bytes"
)

// Names of the metrics of Redis and Valkey, besides those that they share with kvserver.
const (
	RedisMemory    = "used_memory_bytes"
	RedisBlocked   = "clients_blocked"
	RedisOffset    = "replicated_bytes"
	RedisReplicas  = "replicas"
	RedisBehind    = "replicas_behind_bytes"
	RedisSyncs     = "replica_copies"
	RedisFsyncWait = "file_fsync_pending"
	RedisFsyncLate = "file_fsyncs_late"
	RedisFile      = "file_bytes"
	RedisFork      = "fork_ns"
)

// Names of the metrics of a node's disk.
const (
	DiskWaiting   = "waiting"
	DiskCount     = "{op}_count"
	DiskBytes     = "{op}_bytes"
	DiskErrors    = "{op}_errors"
	DiskBacking   = "{op}_backing_ns"
	DiskDelay     = "{op}_delay_ns"
	DiskDelayed   = "{op}_delayed_count"
	DiskOwnCount  = "{op}_own_count"
	DiskOwnErrors = "{op}_own_errors"
)

// A MetricPart is a placeholder in metric names.
type MetricPart struct {
	Name  string   // written in braces in a metric's name
	Words []string // possible values; # is a number
	Doc   string
}

// MetricParts are all placeholders.
var MetricParts = []MetricPart{
	{"side", []string{"peer", "client"}, "connections to other nodes; all other connections"},
	{"node", []string{"n#"}, "the other node"},
	{"box", []string{"n#", "client", "cache"}, "the destination: a node, the clients, or the downstream store"},
	{
		"pause",
		[]string{"gc_pause", "other_pause", "sched"},
		"stop-the-world pauses for GC; other stop-the-world pauses; goroutine scheduling latency",
	},
	{"step", []string{
		"lock_apply_wait", "lock_apply_hold", "lock_read_wait", "lock_read_hold", "codec_encode", "codec_decode", KVStepDownstreamWait,
	}, "lock wait and hold times for applying entries and for reads; encoding and decoding an entry; writing an " +
		"entry downstream"},
	{"codec", []string{"codec_encode", "codec_decode"}, "encoded entries; decoded entries"},
	{"raft", []string{"raft", "shard#_raft"}, "the Raft group of shard 0, and of each shard if there are several"},
	{"shard", []string{"shard#"}, "each shard, if there are several"},
	{
		"stage",
		[]string{"request_read", "request_update", "quorum_ack", "txnlog_fsync"},
		"client reads and updates, from arrival to reply; the leader's wait for a quorum; fsync of the transaction " +
			"log. Each in whole milliseconds, sampled once a second",
	},
	{
		"collection",
		[]string{"gc_young", "gc_full", "gc_mark"},
		"young GC pauses; full GC pauses; the short pauses of a concurrent collector",
	},
	{
		"op",
		[]string{"read", "write", "fsync", "open", "rename", "meta"},
		"a class of file operations; `meta` covers changes of names, sizes and modes",
	},
}

const failedDoc = "failed readings so far; the sample of a failed reading has no other value"

// Metrics lists the metrics by source. docs/reference/telemetry.md is generated from it.
var Metrics = []Metric{
	{HostSource, HostBusyTime, Nanoseconds, Counter, FromHost, "busy CPU time, summed over CPUs"},
	{HostSource, HostTotalTime, Nanoseconds, Counter, FromHost, "total CPU time, idle time included"},
	{HostSource, HostIOWait, Nanoseconds, Counter, FromHost, "iowait: idle CPU time while tasks waited for disk I/O"},
	{HostSource, HostSteal, Nanoseconds, Counter, FromHost, "CPU steal: time that the hypervisor gave to other guests"},
	{HostSource, HostCPUs, Count, Gauge, FromHost, "online CPUs"},
	{HostSource, HostRunning, Count, Gauge, FromHost, "running or runnable tasks"},
	{HostSource, HostBlocked, Count, Gauge, FromHost, "tasks blocked on disk I/O"},
	{HostSource, HostLoad, Count, Gauge, FromHost, "one-minute load average"},
	{
		HostSource, CPUSome, Nanoseconds, Counter, FromHost,
		"CPU pressure (PSI some): time in which a task waited for a CPU; 0 if the kernel has no PSI",
	},
	{
		HostSource, IOSome, Nanoseconds, Counter, FromHost,
		"I/O pressure (PSI some): time in which a task waited for I/O",
	},
	{
		HostSource, IOFull, Nanoseconds, Counter, FromHost,
		"I/O pressure (PSI full): time in which all tasks waited for I/O",
	},
	{
		HostSource, MemorySome, Nanoseconds, Counter, FromHost,
		"memory pressure (PSI some): time in which a task waited for memory",
	},
	{
		HostSource, MemoryFull, Nanoseconds, Counter, FromHost,
		"memory pressure (PSI full): time in which all tasks waited for memory",
	},
	{HostSource, HostFsync, Nanoseconds, Gauge, FromProbe, "highest fsync latency since the last sample, of a small " +
		"file on the run directory's device; an unfinished fsync counts with its time so far"},
	{HostSource, HostTimerLate, Nanoseconds, Gauge, FromProbe, "highest timer wake-up delay of brownout since the " +
		"last sample; the host adds this to every timeout and CPU wait"},
	{
		HostSource, HostOwn, Nanoseconds, Counter, FromTestbed,
		"CPU time of brownout, the nodes and injected noisy neighbours",
	},
	{
		HostSource, HostForeignCPU, Share, Gauge, FromTestbed,
		"fraction of all CPU time that other processes used since sampling began",
	},
	{HostSource, ReadingsFailed, Count, Counter, FromHost, failedDoc},

	{CgroupSource, CgroupCPU, Nanoseconds, Counter, FromNode, "CPU time"},
	{CgroupSource, CgroupCPUUser, Nanoseconds, Counter, FromNode, "user CPU time, as estimated by the kernel"},
	{CgroupSource, CgroupCPUSystem, Nanoseconds, Counter, FromNode, "system CPU time, as estimated by the kernel"},
	{CgroupSource, CgroupPeriods, Count, Counter, FromNode, "CPU quota periods in which the node ran"},
	{CgroupSource, CgroupThrottled, Count, Counter, FromNode, "CPU quota periods in which the node was throttled"},
	{CgroupSource, CgroupThrottledTime, Nanoseconds, Counter, FromNode, "throttled time, summed over CPUs"},
	{CgroupSource, CgroupMemory, Bytes, Gauge, FromNode, "memory in use, page cache included"},
	{CgroupSource, CgroupOOMKills, Count, Counter, FromNode, "processes killed by the OOM killer"},
	{CgroupSource, ReadBytes, Bytes, Counter, FromNode, "bytes read from block devices"},
	{CgroupSource, WriteBytes, Bytes, Counter, FromNode, "bytes written to block devices; cgroup v1 omits writeback"},
	{CgroupSource, CgroupReads, Count, Counter, FromNode, "reads from block devices"},
	{CgroupSource, CgroupWrites, Count, Counter, FromNode, "writes to block devices"},
	{
		CgroupSource, CPUSome, Nanoseconds, Counter, FromNode,
		"CPU pressure (PSI some): time in which one of the node's tasks waited for a CPU",
	},
	{
		CgroupSource, CPUFull, Nanoseconds, Counter, FromNode,
		"CPU pressure (PSI full): time in which all of the node's tasks waited for a CPU",
	},
	{
		CgroupSource, IOSome, Nanoseconds, Counter, FromNode,
		"I/O pressure (PSI some): time in which one of the node's tasks waited for I/O",
	},
	{
		CgroupSource, IOFull, Nanoseconds, Counter, FromNode,
		"I/O pressure (PSI full): time in which all of the node's tasks waited for I/O",
	},
	{
		CgroupSource, MemorySome, Nanoseconds, Counter, FromNode,
		"memory pressure (PSI some): time in which one of the node's tasks waited for memory",
	},
	{
		CgroupSource, MemoryFull, Nanoseconds, Counter, FromNode,
		"memory pressure (PSI full): time in which all of the node's tasks waited for memory",
	},
	{CgroupSource, CgroupFrozen, Count, Gauge, FromNode, "1 while the cgroup is frozen"},
	{CgroupSource, ReadingsFailed, Count, Counter, FromNode, failedDoc},

	{IOSource, IOProcesses, Count, Gauge, FromNode, "processes of the target"},
	{
		IOSource, IOReadChars, Bytes, Counter, FromNode,
		"bytes read by system calls, from files, the page cache and sockets",
	},
	{IOSource, IOWriteChars, Bytes, Counter, FromNode, "bytes written by system calls"},
	{IOSource, IOReadCalls, Count, Counter, FromNode, "read system calls"},
	{IOSource, IOWriteCalls, Count, Counter, FromNode, "write system calls"},
	{IOSource, ReadBytes, Bytes, Counter, FromNode, "bytes read from storage"},
	{IOSource, WriteBytes, Bytes, Counter, FromNode, "bytes written to storage"},
	{IOSource, MajorFaults, Count, Counter, FromNode, "major page faults"},
	{IOSource, ReadingsFailed, Count, Counter, FromNode, failedDoc},

	{SchedSource, SchedRun, Nanoseconds, Counter, FromNode, "on-CPU time of all threads"},
	{
		SchedSource, SchedWait, Nanoseconds, Counter, FromNode,
		"run-queue wait: time that runnable threads waited for a CPU",
	},
	{SchedSource, SchedSlices, Count, Counter, FromNode, "time slices that threads ran"},
	{SchedSource, SchedStopped, Count, Gauge, FromNode, "processes stopped by a signal or a debugger"},
	{SchedSource, SchedCPUs, Count, Gauge, FromNode, "CPUs in the processes' affinity mask"},
	{SchedSource, ReadingsFailed, Count, Counter, FromNode, failedDoc},

	{ThreadsSource, Threads, Count, Gauge, FromNode, "threads of the target's processes"},
	{ThreadsSource, ThreadsRunning, Count, Gauge, FromNode, "running or runnable threads"},
	{
		ThreadsSource, ThreadsInFsync, Count, Gauge, FromNode,
		"threads blocked in fsync, fdatasync, sync_file_range, syncfs or msync",
	},
	{
		ThreadsSource, ThreadsInFile, Count, Gauge, FromNode,
		"threads blocked in another file call, such as read, write, open or rename",
	},
	{ThreadsSource, ThreadsInFutex, Count, Gauge, FromNode, "threads blocked on a futex: idle, or waiting for a lock"},
	{ThreadsSource, ThreadsInPoll, Count, Gauge, FromNode, "threads waiting for events: epoll, poll, select, io_uring"},
	{
		ThreadsSource, ThreadsInNet, Count, Gauge, FromNode,
		"threads blocked in a socket call, such as send, receive, connect or accept",
	},
	{
		ThreadsSource, ThreadsInFault, Count, Gauge, FromNode,
		"threads blocked in a page fault, waiting for storage or for reclaim",
	},
	{
		ThreadsSource, ThreadsUninterruptible, Count, Gauge, FromNode,
		"threads in uninterruptible sleep (state D), for any reason",
	},
	{
		ThreadsSource, ThreadsStopped, Count, Gauge, FromNode,
		"threads stopped by a signal or a debugger, or frozen; counted in no other state",
	},
	{ThreadsSource, ReadingsFailed, Count, Counter, FromNode, failedDoc},

	{DeviceSource, DeviceSyncs, Count, Counter, FromNode, "fsyncs of the target"},
	{
		DeviceSource, DeviceSync, Nanoseconds, Counter, FromNode,
		"total fsync latency; it grows while an fsync is in progress",
	},
	{DeviceSource, ReadingsFailed, Count, Counter, FromNode, failedDoc},

	{
		LinkSource, LinkTime, Nanoseconds, Gauge, FromProbe,
		"one-way latency of the latest probe packet; missing if none arrived since the last sample",
	},
	{LinkSource, LinkSent, Count, Counter, FromProbe, "probe packets sent"},
	{LinkSource, LinkArrived, Count, Counter, FromProbe, "probe packets that arrived, duplicates included"},
	{LinkSource, ReadingsFailed, Count, Counter, FromProbe, failedDoc},

	{TCPSource, TCPConns, Count, Gauge, FromNode, "connections"},
	{TCPSource, TCPMaxRTT, Nanoseconds, Gauge, FromNode, "highest smoothed RTT of any connection"},
	{TCPSource, TCPUnacked, Count, Gauge, FromNode, "unacknowledged segments"},
	{TCPSource, TCPLost, Count, Gauge, FromNode, "segments presumed lost and not yet retransmitted"},
	{TCPSource, TCPNotSent, Bytes, Gauge, FromNode, "send queue: bytes written and not yet sent"},
	{TCPSource, TCPRecvQueue, Bytes, Gauge, FromNode, "receive queue: bytes received and not yet read"},
	{TCPSource, TCPRetrans, Count, Counter, FromNode, "retransmitted segments"},
	{TCPSource, TCPSent, Bytes, Counter, FromNode, "bytes sent and acknowledged"},
	{TCPSource, TCPReceived, Bytes, Counter, FromNode, "bytes received"},
	{
		TCPSource, TCPPeerRTT, Nanoseconds, Gauge, FromNode,
		"highest RTT of a connection to this node; missing if there is none",
	},
	{TCPSource, ReadingsFailed, Count, Counter, FromNode, failedDoc},

	{RuntimeSource, KVClients, Count, Gauge, FromTarget, "connected clients"},
	{RuntimeSource, KVCommands, Count, Counter, FromTarget, "commands received from clients"},
	{RuntimeSource, KVFailures, Count, Counter, FromTarget, "commands answered with an error"},
	{RuntimeSource, KVEntries, Count, Counter, FromTarget, "log entries proposed by this node and committed"},
	{RuntimeSource, KVEntryCommands, Count, Counter, FromTarget, "commands in those log entries"},
	{RuntimeSource, KVQueued, Count, Gauge, FromTarget, "writes queued for proposal"},
	{RuntimeSource, KVStoreBytes, Bytes, Counter, FromTarget, "bytes written to the Raft log"},
	{RuntimeSource, KVReadsConfirmed, Count, Counter, FromTarget, "reads for which leadership was confirmed"},
	{RuntimeSource, KVPeerFailed, Count, Counter, FromTarget, "failed requests to other nodes"},
	{RuntimeSource, KVGoroutines, Count, Gauge, FromTarget, "goroutines"},
	{RuntimeSource, KVHeap, Bytes, Gauge, FromTarget, "heap objects, unswept garbage included"},
	{RuntimeSource, KVMemory, Bytes, Gauge, FromTarget, "all memory that the Go runtime has mapped"},
	{RuntimeSource, KVGCCycles, Count, Counter, FromTarget, "GC cycles"},
	{RuntimeSource, KVGCCPU, Nanoseconds, Counter, FromTarget, "GC CPU time"},
	{RuntimeSource, KVMutexWait, Nanoseconds, Counter, FromTarget, "time that goroutines waited for mutexes"},
	{RuntimeSource, KVAllocated, Bytes, Counter, FromTarget, "cumulative heap allocations"},
	{
		RuntimeSource, KVGCAssist, Nanoseconds, Counter, FromTarget,
		"GC assist time, a part of `gc_cpu_ns`; updated at the end of each cycle",
	},
	{
		RuntimeSource, KVGCPause, Nanoseconds, Counter, FromTarget,
		"total stop-the-world GC pause time, accurate to a few percent",
	},
	{RuntimeSource, KVRunnable, Count, Gauge, FromTarget, "runnable goroutines waiting for a CPU"},
	{RuntimeSource, KVPauseCount, Count, Counter, FromTarget, "number of occurrences"},
	{RuntimeSource, KVPauseP99, Nanoseconds, Gauge, FromTarget, "p99 since the process started"},
	{RuntimeSource, KVPauseMax, Nanoseconds, Gauge, FromTarget, "maximum since the process started"},
	{RuntimeSource, KVStepCount, Count, Counter, FromTarget, "number of occurrences"},
	{RuntimeSource, KVStepTime, Nanoseconds, Counter, FromTarget, "total time"},
	{RuntimeSource, KVStepMax, Nanoseconds, Gauge, FromTarget, "maximum since the process started"},
	{RuntimeSource, KVCodecCommands, Count, Counter, FromTarget, "commands in these entries"},
	{RuntimeSource, KVCodecBytes, Bytes, Counter, FromTarget, "encoded size of these entries"},
	{RuntimeSource, KVDownstreamQueued, Count, Gauge, FromTarget, "downstream commands queued or in flight"},
	{RuntimeSource, KVDownstreamWrites, Count, Counter, FromTarget, "completed downstream commands"},
	{
		RuntimeSource, KVDownstreamFailed, Count, Counter, FromTarget,
		"downstream commands that failed or have an unknown outcome",
	},
	{
		RuntimeSource, KVDownstreamDropped, Count, Counter, FromTarget,
		"failed downstream commands that found the queue full",
	},
	{RuntimeSource, KVDownstreamRetried, Count, Counter, FromTarget, "downstream retries"},
	{RuntimeSource, KVDownstreamLate, Count, Counter, FromTarget, "downstream attempts that timed out"},
	{RuntimeSource, KVRaftCommitIndex, Count, Counter, FromTarget, "Raft commit index"},
	{RuntimeSource, KVRaftAppliedIndex, Count, Counter, FromTarget, "Raft applied index"},
	{RuntimeSource, KVRaftLastLogIndex, Count, Gauge, FromTarget, "last log index; a new leader may truncate the log"},
	{RuntimeSource, KVRaftTerm, Count, Gauge, FromTarget, "Raft term; it grows with each election"},
	{RuntimeSource, KVRaftPending, Count, Gauge, FromTarget, "batches queued for apply"},
	{RuntimeSource, KVRaftLastContact, Nanoseconds, Gauge, FromTarget, "always 0; present only on a leader"},
	{RuntimeSource, KVRaftRole, Count, Gauge, FromTarget, "0 follower, 1 candidate, 2 leader"},
	{RuntimeSource, KVShardEntries, Count, Counter, FromTarget, "`entries` of one shard"},
	{RuntimeSource, KVShardQueued, Count, Gauge, FromTarget, "`queued` of one shard"},

	{RuntimeSource, EtcdFsyncs, Count, Counter, FromTarget, "etcd: WAL fsyncs"},
	{RuntimeSource, EtcdFsyncTime, Nanoseconds, Counter, FromTarget, "etcd: total WAL fsync latency"},
	{RuntimeSource, EtcdCommits, Count, Counter, FromTarget, "etcd: backend commits, each a batch of writes"},
	{RuntimeSource, EtcdCommitTime, Nanoseconds, Counter, FromTarget, "etcd: total backend commit latency"},
	{RuntimeSource, EtcdPending, Count, Gauge, FromTarget, "etcd: pending proposals"},
	{RuntimeSource, EtcdFailed, Count, Counter, FromTarget, "etcd: failed proposals"},
	{RuntimeSource, EtcdLeaders, Count, Counter, FromTarget, "etcd: leader changes seen by this node"},
	{RuntimeSource, EtcdSlowApplies, Count, Counter, FromTarget, "etcd: entries that took more than 100 ms to apply"},
	{RuntimeSource, EtcdSlowReads, Count, Counter, FromTarget, "etcd: slow read index requests of linearizable reads"},
	{
		RuntimeSource, EtcdHeartbeatsLate, Count, Counter, FromTarget,
		"etcd: heartbeats that the leader sent late, usually because of a slow disk or CPU",
	},
	{RuntimeSource, EtcdDatabase, Bytes, Gauge, FromTarget, "etcd: database file size"},
	{RuntimeSource, EtcdMemory, Bytes, Gauge, FromTarget, "etcd: resident memory"},

	{RuntimeSource, RedisMemory, Bytes, Gauge, FromTarget, "Redis: allocated memory"},
	{RuntimeSource, RedisBlocked, Count, Gauge, FromTarget, "Redis: blocked clients, for example in WAIT"},
	{RuntimeSource, RedisOffset, Bytes, Counter, FromTarget, "Redis: replication offset; a failover may reset it"},
	{RuntimeSource, RedisReplicas, Count, Gauge, FromTarget, "Redis: connected replicas"},
	{
		RuntimeSource, RedisBehind, Bytes, Gauge, FromTarget,
		"Redis: replication lag of the slowest replica; replicas acknowledge once a second",
	},
	{RuntimeSource, RedisSyncs, Count, Counter, FromTarget, "Redis: full resyncs served to replicas"},
	{RuntimeSource, RedisFsyncWait, Count, Gauge, FromTarget, "Redis: AOF fsyncs pending or in progress"},
	{RuntimeSource, RedisFsyncLate, Count, Counter, FromTarget, "Redis: AOF writes delayed by a slow fsync"},
	{RuntimeSource, RedisFile, Bytes, Gauge, FromTarget, "Redis: AOF size"},
	{
		RuntimeSource, RedisFork, Nanoseconds, Gauge, FromTarget,
		"Redis: duration of the last fork, which blocks all requests",
	},

	{RuntimeSource, ReadingsFailed, Count, Counter, FromTarget, failedDoc},

	{DiskSource, DiskWaiting, Count, Gauge, FromTestbed, "operations that a fault is delaying now"},
	{DiskSource, DiskCount, Count, Counter, FromTestbed, "operations, those of probes included"},
	{DiskSource, DiskBytes, Bytes, Counter, FromTestbed, "bytes read or written"},
	{DiskSource, DiskErrors, Count, Counter, FromTestbed, "errors of the backing file system"},
	{DiskSource, DiskBacking, Nanoseconds, Counter, FromTestbed, "time in the backing file system"},
	{DiskSource, DiskDelay, Nanoseconds, Counter, FromTestbed, "total injected delay"},
	{DiskSource, DiskDelayed, Count, Counter, FromTestbed, "operations that a fault delayed"},
	{DiskSource, DiskOwnCount, Count, Counter, FromTestbed, "operations of the node's own processes"},
	{
		DiskSource, DiskOwnErrors, Count, Counter, FromTestbed,
		"failed operations of the node's own processes, for any reason",
	},
	{DiskSource, ReadingsFailed, Count, Counter, FromTestbed, failedDoc},
}

// ZooKeeperMetrics are the additional [RuntimeSource] metrics of ZooKeeper and its JVM.
var ZooKeeperMetrics = []Metric{
	{RuntimeSource, ZKRequests, Count, Gauge, FromTarget, "ZooKeeper: outstanding requests"},
	{RuntimeSource, ZKReceived, Count, Counter, FromTarget, "ZooKeeper: packets received from clients"},
	{RuntimeSource, ZKSent, Count, Counter, FromTarget, "ZooKeeper: packets sent to clients"},
	{RuntimeSource, ZKZnodes, Count, Gauge, FromTarget, "ZooKeeper: znodes, its own included"},
	{
		RuntimeSource, ZKLatencyAvg, Nanoseconds, Gauge, FromTarget,
		"ZooKeeper: mean request latency since the process started",
	},
	{
		RuntimeSource, ZKLatencyMax, Nanoseconds, Gauge, FromTarget,
		"ZooKeeper: highest request latency since the process started",
	},
	{
		RuntimeSource, ZKEpoch, Count, Gauge, FromTarget,
		"ZooKeeper: epoch of the last applied transaction; it grows with each election",
	},
	{RuntimeSource, ZKTransactions, Count, Gauge, FromTarget, "ZooKeeper: applied transactions of that epoch"},
	{RuntimeSource, ZKLeads, Count, Gauge, FromTarget, "ZooKeeper: 1 on the leader"},
	{RuntimeSource, ZKStageCount, Count, Counter, FromTarget, "ZooKeeper: number of occurrences"},
	{RuntimeSource, ZKStageTime, Nanoseconds, Counter, FromTarget, "ZooKeeper: total time"},
	{RuntimeSource, ZKKindCount, Count, Counter, FromTarget, "Java: number of GC pauses"},
	{RuntimeSource, ZKKindTime, Nanoseconds, Counter, FromTarget, "Java: total GC pause time"},
	{
		RuntimeSource, ZKStallCount, Count, Counter, FromTarget,
		"Java: allocation stalls, in which a thread waited for the GC",
	},
	{RuntimeSource, ZKStallTime, Nanoseconds, Counter, FromTarget, "Java: total allocation stall time"},
	{RuntimeSource, ZKHeapBefore, Bytes, Gauge, FromTarget, "Java: heap in use before the last GC"},
	{RuntimeSource, ZKHeapAfter, Bytes, Gauge, FromTarget, "Java: heap in use after the last GC"},
}

// AllMetrics returns [Metrics] and the target-specific additions.
func AllMetrics() []Metric { return slices.Concat(Metrics, ZooKeeperMetrics) }

// MetricName replaces the placeholder in a metric's name with word.
func MetricName(name, word string) string {
	before, rest, _ := strings.Cut(name, "{")
	_, after, _ := strings.Cut(rest, "}")
	return before + word + after
}

// Names returns all names that the metric can have. In them, # is a number.
func (m Metric) Names() []string {
	var names []string
	for _, p := range MetricParts {
		if strings.Contains(m.Name, "{"+p.Name+"}") {
			for _, word := range p.Words {
				names = append(names, MetricName(m.Name, word))
			}
			return names
		}
	}
	return []string{m.Name}
}

// metricKey is a source and one of its names.
type metricKey struct{ source, name string }

var metricIndex = sync.OnceValue(func() map[metricKey]Metric {
	index := map[metricKey]Metric{}
	for _, m := range AllMetrics() {
		for _, name := range m.Names() {
			index[metricKey{m.Source, name}] = m
		}
	}
	return index
})

// MetricNamed returns the definition of a value in a sample.
func MetricNamed(source, name string) (Metric, bool) {
	index := metricIndex()
	m, ok := index[metricKey{source, name}]
	if !ok {
		m, ok = index[metricKey{source, anyNumber(name)}]
	}
	return m, ok
}

// anyNumber puts # for each number in a name, as [Metric.Names] has it.
func anyNumber(name string) string {
	if !strings.ContainsAny(name, "0123456789") {
		return name
	}
	var b strings.Builder
	digits := false
	for _, r := range name {
		was := digits
		digits = '0' <= r && r <= '9'
		switch {
		case !digits:
			b.WriteRune(r)
		case !was:
			b.WriteByte('#')
		}
	}
	return b.String()
}

// Observed returns the sample without brownout's internal metrics, which leaves what an operator could have seen. The
// result may have no values.
func (s Sample) Observed() Sample {
	s.Values = maps.Clone(s.Values)
	maps.DeleteFunc(s.Values, func(name string, _ float64) bool {
		m, ok := MetricNamed(s.Source, name)
		return !ok || m.Origin == FromTestbed
	})
	return s
}
