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
	{"side", []string{"peer", "client"}, "connections with other nodes, and all others"},
	{"node", []string{"n#"}, "the other node"},
	{"box", []string{"n#", "client", "cache"}, "where packets go to: a node, the clients, or the store downstream"},
	{"pause", []string{"gc_pause", "other_pause", "sched"}, "stopping the world for the garbage collector, stopping it for anything else, and a goroutine's wait from runnable to running"},
	{"step", []string{
		"lock_apply_wait", "lock_apply_hold", "lock_read_wait", "lock_read_hold", "codec_encode", "codec_decode", KVStepDownstreamWait,
	}, "waiting for and holding the state's locks to apply entries and to read, encoding and decoding an entry, and writing an entry's changes downstream"},
	{"codec", []string{"codec_encode", "codec_decode"}, "entries that were encoded, and decoded"},
	{"raft", []string{"raft", "shard#_raft"}, "the Raft group of shard 0, and of each shard if there are several"},
	{"shard", []string{"shard#"}, "each shard, if there are several"},
	{"stage", []string{"request_read", "request_update", "quorum_ack", "txnlog_fsync"}, "requests of clients that read, and that change something, from their arrival to their answer; the leader's wait until a majority has a transaction; and an fsync of the log. In whole milliseconds each, once a second"},
	{"collection", []string{"gc_young", "gc_full", "gc_mark"}, "pauses to collect what is young, to collect the whole heap, and the short ones of a collector that works while the program runs"},
	{"op", []string{"read", "write", "fsync", "open", "rename", "meta"}, "a class of file operations; `meta` is all that changes names, sizes and modes"},
}

const failedDoc = "readings that failed so far; a sample of a failed reading holds nothing else"

// Metrics lists the metrics by source. docs/reference/telemetry.md is generated from it.
var Metrics = []Metric{
	{HostSource, HostBusyTime, Nanoseconds, Counter, FromHost, "CPU time in use, of all CPUs"},
	{HostSource, HostTotalTime, Nanoseconds, Counter, FromHost, "CPU time in all, idle time included"},
	{HostSource, HostIOWait, Nanoseconds, Counter, FromHost, "idle CPU time while tasks waited for a disk"},
	{HostSource, HostSteal, Nanoseconds, Counter, FromHost, "CPU time that the hypervisor gave to others"},
	{HostSource, HostCPUs, Count, Gauge, FromHost, "CPUs that are online"},
	{HostSource, HostRunning, Count, Gauge, FromHost, "tasks that run or could run"},
	{HostSource, HostBlocked, Count, Gauge, FromHost, "tasks that wait for a disk"},
	{HostSource, HostLoad, Count, Gauge, FromHost, "load average of the last minute"},
	{HostSource, CPUSome, Nanoseconds, Counter, FromHost, "time in which some task waited for a CPU; 0 if the kernel does not count it"},
	{HostSource, IOSome, Nanoseconds, Counter, FromHost, "time in which some task waited for a disk"},
	{HostSource, IOFull, Nanoseconds, Counter, FromHost, "time in which all tasks waited for a disk"},
	{HostSource, MemorySome, Nanoseconds, Counter, FromHost, "time in which some task waited for memory"},
	{HostSource, MemoryFull, Nanoseconds, Counter, FromHost, "time in which all tasks waited for memory"},
	{HostSource, HostFsync, Nanoseconds, Gauge, FromProbe, "the longest fsync since the last sample, of a small file on the device that holds the run; one that goes on counts with its time so far"},
	{HostSource, HostTimerLate, Nanoseconds, Gauge, FromProbe, "how late a timer woke brownout since the last sample, at most: what the host adds to every time-out and to every wait for a CPU"},
	{HostSource, HostOwn, Nanoseconds, Counter, FromTestbed, "CPU time of brownout, the nodes and what competes with them as a fault"},
	{HostSource, HostForeignCPU, Share, Gauge, FromTestbed, "part of all CPU time that others used since the sampling began"},
	{HostSource, ReadingsFailed, Count, Counter, FromHost, failedDoc},

	{CgroupSource, CgroupCPU, Nanoseconds, Counter, FromNode, "CPU time"},
	{CgroupSource, CgroupCPUUser, Nanoseconds, Counter, FromNode, "of this, in programs; estimated by the kernel"},
	{CgroupSource, CgroupCPUSystem, Nanoseconds, Counter, FromNode, "of this, in the kernel; estimated by the kernel"},
	{CgroupSource, CgroupPeriods, Count, Counter, FromNode, "periods of the CPU quota in which the node ran"},
	{CgroupSource, CgroupThrottled, Count, Counter, FromNode, "of these, periods in which its quota ran out"},
	{CgroupSource, CgroupThrottledTime, Nanoseconds, Counter, FromNode, "time that it was stopped for its quota, summed over CPUs"},
	{CgroupSource, CgroupMemory, Bytes, Gauge, FromNode, "memory in use, page cache included"},
	{CgroupSource, CgroupOOMKills, Count, Counter, FromNode, "processes killed for want of memory"},
	{CgroupSource, ReadBytes, Bytes, Counter, FromNode, "read from block devices"},
	{CgroupSource, WriteBytes, Bytes, Counter, FromNode, "written to block devices; cgroup v1 leaves out what the kernel writes back later"},
	{CgroupSource, CgroupReads, Count, Counter, FromNode, "reads from block devices"},
	{CgroupSource, CgroupWrites, Count, Counter, FromNode, "writes to block devices"},
	{CgroupSource, CPUSome, Nanoseconds, Counter, FromNode, "time in which some of its tasks waited for a CPU"},
	{CgroupSource, CPUFull, Nanoseconds, Counter, FromNode, "time in which all of them did"},
	{CgroupSource, IOSome, Nanoseconds, Counter, FromNode, "time in which some of its tasks waited for a disk"},
	{CgroupSource, IOFull, Nanoseconds, Counter, FromNode, "time in which all of them did"},
	{CgroupSource, MemorySome, Nanoseconds, Counter, FromNode, "time in which some of its tasks waited for memory"},
	{CgroupSource, MemoryFull, Nanoseconds, Counter, FromNode, "time in which all of them did"},
	{CgroupSource, CgroupFrozen, Count, Gauge, FromNode, "1 while all its tasks are frozen"},
	{CgroupSource, ReadingsFailed, Count, Counter, FromNode, failedDoc},

	{IOSource, IOProcesses, Count, Gauge, FromNode, "processes of the target"},
	{IOSource, IOReadChars, Bytes, Counter, FromNode, "read by system calls, from files, the page cache and sockets"},
	{IOSource, IOWriteChars, Bytes, Counter, FromNode, "written by system calls"},
	{IOSource, IOReadCalls, Count, Counter, FromNode, "system calls that read"},
	{IOSource, IOWriteCalls, Count, Counter, FromNode, "system calls that write"},
	{IOSource, ReadBytes, Bytes, Counter, FromNode, "fetched from storage"},
	{IOSource, WriteBytes, Bytes, Counter, FromNode, "sent to storage"},
	{IOSource, MajorFaults, Count, Counter, FromNode, "accesses to memory that had to be read from storage first"},
	{IOSource, ReadingsFailed, Count, Counter, FromNode, failedDoc},

	{SchedSource, SchedRun, Nanoseconds, Counter, FromNode, "time that threads ran"},
	{SchedSource, SchedWait, Nanoseconds, Counter, FromNode, "time that threads were ready and waited for a CPU"},
	{SchedSource, SchedSlices, Count, Counter, FromNode, "times that threads got a CPU"},
	{SchedSource, SchedStopped, Count, Gauge, FromNode, "processes stopped by a signal or a debugger"},
	{SchedSource, SchedCPUs, Count, Gauge, FromNode, "CPUs that its processes may run on"},
	{SchedSource, ReadingsFailed, Count, Counter, FromNode, failedDoc},

	{ThreadsSource, Threads, Count, Gauge, FromNode, "threads of the target's processes"},
	{ThreadsSource, ThreadsRunning, Count, Gauge, FromNode, "on a CPU, or ready and waiting for one"},
	{ThreadsSource, ThreadsInFsync, Count, Gauge, FromNode, "waiting in fsync, fdatasync, sync_file_range, syncfs or msync"},
	{ThreadsSource, ThreadsInFile, Count, Gauge, FromNode, "waiting in any other call on files, as read, write, open and rename"},
	{ThreadsSource, ThreadsInFutex, Count, Gauge, FromNode, "waiting for another thread: idle, or for a lock"},
	{ThreadsSource, ThreadsInPoll, Count, Gauge, FromNode, "waiting for events: epoll, poll, select, io_uring"},
	{ThreadsSource, ThreadsInNet, Count, Gauge, FromNode, "waiting in a call on a socket, as send, receive, connect and accept"},
	{ThreadsSource, ThreadsInFault, Count, Gauge, FromNode, "waiting for memory, outside of any system call: a page that is read from storage, or freed elsewhere first"},
	{ThreadsSource, ThreadsUninterruptible, Count, Gauge, FromNode, "in uninterruptible sleep (state D), whatever for"},
	{ThreadsSource, ThreadsStopped, Count, Gauge, FromNode, "stopped by a signal or a debugger, or frozen; these count nowhere else"},
	{ThreadsSource, ReadingsFailed, Count, Counter, FromNode, failedDoc},

	{DeviceSource, DeviceSyncs, Count, Counter, FromNode, "fsyncs of the target"},
	{DeviceSource, DeviceSync, Nanoseconds, Counter, FromNode, "time that it waited for them, summed up; it grows while one goes on"},
	{DeviceSource, ReadingsFailed, Count, Counter, FromNode, failedDoc},

	{LinkSource, LinkTime, Nanoseconds, Gauge, FromProbe, "how long the latest packet took to get there, one way; missing if none arrived since the last sample"},
	{LinkSource, LinkSent, Count, Counter, FromProbe, "packets sent there"},
	{LinkSource, LinkArrived, Count, Counter, FromProbe, "packets that arrived there, copies included"},
	{LinkSource, ReadingsFailed, Count, Counter, FromProbe, failedDoc},

	{TCPSource, TCPConns, Count, Gauge, FromNode, "connections"},
	{TCPSource, TCPMaxRTT, Nanoseconds, Gauge, FromNode, "the longest round trip of any, as smoothed by the kernel"},
	{TCPSource, TCPUnacked, Count, Gauge, FromNode, "segments that were sent and not acknowledged"},
	{TCPSource, TCPLost, Count, Gauge, FromNode, "segments that are taken for lost and were not sent again yet"},
	{TCPSource, TCPNotSent, Bytes, Gauge, FromNode, "written by the program and not sent"},
	{TCPSource, TCPRecvQueue, Bytes, Gauge, FromNode, "received and not read by the program"},
	{TCPSource, TCPRetrans, Count, Counter, FromNode, "segments sent again"},
	{TCPSource, TCPSent, Bytes, Counter, FromNode, "sent and acknowledged"},
	{TCPSource, TCPReceived, Bytes, Counter, FromNode, "received"},
	{TCPSource, TCPPeerRTT, Nanoseconds, Gauge, FromNode, "the longest round trip of a connection with this node; missing without one"},
	{TCPSource, ReadingsFailed, Count, Counter, FromNode, failedDoc},

	{RuntimeSource, KVClients, Count, Gauge, FromTarget, "clients that are connected"},
	{RuntimeSource, KVCommands, Count, Counter, FromTarget, "commands received from clients"},
	{RuntimeSource, KVFailures, Count, Counter, FromTarget, "commands answered with an error"},
	{RuntimeSource, KVEntries, Count, Counter, FromTarget, "log entries proposed by this node and committed"},
	{RuntimeSource, KVEntryCommands, Count, Counter, FromTarget, "commands in them"},
	{RuntimeSource, KVQueued, Count, Gauge, FromTarget, "writes that wait to be proposed"},
	{RuntimeSource, KVStoreBytes, Bytes, Counter, FromTarget, "written to the Raft log"},
	{RuntimeSource, KVReadsConfirmed, Count, Counter, FromTarget, "reads for which the leader was confirmed"},
	{RuntimeSource, KVPeerFailed, Count, Counter, FromTarget, "requests to other nodes that failed"},
	{RuntimeSource, KVGoroutines, Count, Gauge, FromTarget, "goroutines"},
	{RuntimeSource, KVHeap, Bytes, Gauge, FromTarget, "objects on the heap, with garbage that was not swept yet"},
	{RuntimeSource, KVMemory, Bytes, Gauge, FromTarget, "all memory that the Go runtime has mapped"},
	{RuntimeSource, KVGCCycles, Count, Counter, FromTarget, "garbage collections"},
	{RuntimeSource, KVGCCPU, Nanoseconds, Counter, FromTarget, "CPU time of the garbage collector"},
	{RuntimeSource, KVMutexWait, Nanoseconds, Counter, FromTarget, "time that goroutines waited for mutexes"},
	{RuntimeSource, KVAllocated, Bytes, Counter, FromTarget, "ever allocated on the heap"},
	{RuntimeSource, KVGCAssist, Nanoseconds, Counter, FromTarget, "of `gc_cpu_ns`, what goroutines had to do because they allocated meanwhile; it is counted at the end of a collection"},
	{RuntimeSource, KVGCPause, Nanoseconds, Counter, FromTarget, "time that the world was stopped for the garbage collector, to some percent"},
	{RuntimeSource, KVRunnable, Count, Gauge, FromTarget, "goroutines that are ready and wait for a CPU"},
	{RuntimeSource, KVPauseCount, Count, Counter, FromTarget, "how often it happened"},
	{RuntimeSource, KVPauseP99, Nanoseconds, Gauge, FromTarget, "99th percentile since the process' start"},
	{RuntimeSource, KVPauseMax, Nanoseconds, Gauge, FromTarget, "the longest since the process' start"},
	{RuntimeSource, KVStepCount, Count, Counter, FromTarget, "how often it happened"},
	{RuntimeSource, KVStepTime, Nanoseconds, Counter, FromTarget, "time that it took, in all"},
	{RuntimeSource, KVStepMax, Nanoseconds, Gauge, FromTarget, "the longest since the process' start"},
	{RuntimeSource, KVCodecCommands, Count, Counter, FromTarget, "commands in these entries"},
	{RuntimeSource, KVCodecBytes, Bytes, Counter, FromTarget, "size of these entries when encoded"},
	{RuntimeSource, KVDownstreamQueued, Count, Gauge, FromTarget, "commands that wait to go downstream, or are on their way"},
	{RuntimeSource, KVDownstreamWrites, Count, Counter, FromTarget, "commands done downstream"},
	{RuntimeSource, KVDownstreamFailed, Count, Counter, FromTarget, "commands not done downstream, or of unknown outcome"},
	{RuntimeSource, KVDownstreamDropped, Count, Counter, FromTarget, "of these, commands that found the queue full"},
	{RuntimeSource, KVDownstreamRetried, Count, Counter, FromTarget, "attempts after the first"},
	{RuntimeSource, KVDownstreamLate, Count, Counter, FromTarget, "attempts given up at their timeout"},
	{RuntimeSource, KVRaftCommitIndex, Count, Counter, FromTarget, "index of the last log entry that is known to be committed"},
	{RuntimeSource, KVRaftAppliedIndex, Count, Counter, FromTarget, "index of the last log entry that was applied"},
	{RuntimeSource, KVRaftLastLogIndex, Count, Gauge, FromTarget, "index of the last entry in the log; a new leader may take entries back"},
	{RuntimeSource, KVRaftTerm, Count, Gauge, FromTarget, "term; it grows with each election"},
	{RuntimeSource, KVRaftPending, Count, Gauge, FromTarget, "batches that wait to be applied"},
	{RuntimeSource, KVRaftLastContact, Nanoseconds, Gauge, FromTarget, "always 0, and only there on a leader"},
	{RuntimeSource, KVRaftRole, Count, Gauge, FromTarget, "0 follower, 1 candidate, 2 leader"},
	{RuntimeSource, KVShardEntries, Count, Counter, FromTarget, "`entries` of one shard"},
	{RuntimeSource, KVShardQueued, Count, Gauge, FromTarget, "`queued` of one shard"},

	{RuntimeSource, EtcdFsyncs, Count, Counter, FromTarget, "etcd: fsyncs of the Raft log"},
	{RuntimeSource, EtcdFsyncTime, Nanoseconds, Counter, FromTarget, "etcd: time that they took"},
	{RuntimeSource, EtcdCommits, Count, Counter, FromTarget, "etcd: commits of the database, which writes are gathered for"},
	{RuntimeSource, EtcdCommitTime, Nanoseconds, Counter, FromTarget, "etcd: time that they took"},
	{RuntimeSource, EtcdPending, Count, Gauge, FromTarget, "etcd: writes that wait to be committed and applied"},
	{RuntimeSource, EtcdFailed, Count, Counter, FromTarget, "etcd: writes that were given up"},
	{RuntimeSource, EtcdLeaders, Count, Counter, FromTarget, "etcd: leaders that this node has seen come"},
	{RuntimeSource, EtcdSlowApplies, Count, Counter, FromTarget, "etcd: entries that took more than 100 ms to apply"},
	{RuntimeSource, EtcdSlowReads, Count, Counter, FromTarget, "etcd: linearizable reads for which confirming the leader took long"},
	{RuntimeSource, EtcdHeartbeatsLate, Count, Counter, FromTarget, "etcd: heartbeats that the leader was late to send, most likely for its disk or CPU"},
	{RuntimeSource, EtcdDatabase, Bytes, Gauge, FromTarget, "etcd: size of the database's file"},
	{RuntimeSource, EtcdMemory, Bytes, Gauge, FromTarget, "etcd: memory of the process that is resident"},

	{RuntimeSource, RedisMemory, Bytes, Gauge, FromTarget, "Redis: memory that it has allocated"},
	{RuntimeSource, RedisBlocked, Count, Gauge, FromTarget, "Redis: clients that wait, as for replicas by WAIT"},
	{RuntimeSource, RedisOffset, Bytes, Counter, FromTarget, "Redis: what was written to the stream for replicas, or read from it; a failover may set it back"},
	{RuntimeSource, RedisReplicas, Count, Gauge, FromTarget, "Redis: replicas that are connected to this node"},
	{RuntimeSource, RedisBehind, Bytes, Gauge, FromTarget, "Redis: what the slowest of them has not acknowledged; each does so once a second"},
	{RuntimeSource, RedisSyncs, Count, Counter, FromTarget, "Redis: copies of all data that this node has sent to replicas"},
	{RuntimeSource, RedisFsyncWait, Count, Gauge, FromTarget, "Redis: fsyncs of the append-only file that are on or wait"},
	{RuntimeSource, RedisFsyncLate, Count, Counter, FromTarget, "Redis: times that an fsync took so long that writes to the file had to wait"},
	{RuntimeSource, RedisFile, Bytes, Gauge, FromTarget, "Redis: size of the append-only file"},
	{RuntimeSource, RedisFork, Nanoseconds, Gauge, FromTarget, "Redis: how long the last fork took, in which nothing is served"},

	{RuntimeSource, ReadingsFailed, Count, Counter, FromTarget, failedDoc},

	{DiskSource, DiskWaiting, Count, Gauge, FromTestbed, "operations that a fault holds back"},
	{DiskSource, DiskCount, Count, Counter, FromTestbed, "operations, those of probes included"},
	{DiskSource, DiskBytes, Bytes, Counter, FromTestbed, "read or written by them"},
	{DiskSource, DiskErrors, Count, Counter, FromTestbed, "errors of the file system below"},
	{DiskSource, DiskBacking, Nanoseconds, Counter, FromTestbed, "time in the file system below"},
	{DiskSource, DiskDelay, Nanoseconds, Counter, FromTestbed, "time that faults held operations back"},
	{DiskSource, DiskDelayed, Count, Counter, FromTestbed, "operations that faults held back"},
	{DiskSource, DiskOwnCount, Count, Counter, FromTestbed, "operations of the node's own programs"},
	{DiskSource, DiskOwnErrors, Count, Counter, FromTestbed, "of these, operations that failed, whatever the reason"},
	{DiskSource, ReadingsFailed, Count, Counter, FromTestbed, failedDoc},
}

// ZooKeeperMetrics are the additional [RuntimeSource] metrics of ZooKeeper and its JVM.
var ZooKeeperMetrics = []Metric{
	{RuntimeSource, ZKRequests, Count, Gauge, FromTarget, "ZooKeeper: requests that are being worked on"},
	{RuntimeSource, ZKReceived, Count, Counter, FromTarget, "ZooKeeper: packets received from clients"},
	{RuntimeSource, ZKSent, Count, Counter, FromTarget, "ZooKeeper: packets sent to clients"},
	{RuntimeSource, ZKZnodes, Count, Gauge, FromTarget, "ZooKeeper: znodes, its own included"},
	{RuntimeSource, ZKLatencyAvg, Nanoseconds, Gauge, FromTarget, "ZooKeeper: mean time of a request since the process' start"},
	{RuntimeSource, ZKLatencyMax, Nanoseconds, Gauge, FromTarget, "ZooKeeper: the longest since the process' start"},
	{RuntimeSource, ZKEpoch, Count, Gauge, FromTarget, "ZooKeeper: epoch of the last transaction that was applied; it grows with each election"},
	{RuntimeSource, ZKTransactions, Count, Gauge, FromTarget, "ZooKeeper: transactions of that epoch that were applied"},
	{RuntimeSource, ZKLeads, Count, Gauge, FromTarget, "ZooKeeper: 1 if the node leads"},
	{RuntimeSource, ZKStageCount, Count, Counter, FromTarget, "ZooKeeper: how often it happened"},
	{RuntimeSource, ZKStageTime, Nanoseconds, Counter, FromTarget, "ZooKeeper: time that it took, in all"},
	{RuntimeSource, ZKKindCount, Count, Counter, FromTarget, "Java: how often it happened"},
	{RuntimeSource, ZKKindTime, Nanoseconds, Counter, FromTarget, "Java: time that it took, in all"},
	{RuntimeSource, ZKStallCount, Count, Counter, FromTarget, "Java: times that a thread had to wait for the collector to free memory"},
	{RuntimeSource, ZKStallTime, Nanoseconds, Counter, FromTarget, "Java: how long threads waited for it, in all"},
	{RuntimeSource, ZKHeapBefore, Bytes, Gauge, FromTarget, "Java: heap in use before the last collection"},
	{RuntimeSource, ZKHeapAfter, Bytes, Gauge, FromTarget, "Java: heap in use after it"},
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
