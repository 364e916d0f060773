package run

import "slices"

// A MetricPlaceholder is a placeholder in metric names, such as {side} in "{side}_conns".
type MetricPlaceholder struct {
	Name   string   // the placeholder's name, which a metric's name contains in braces
	Values []string // the values that can replace the placeholder; # stands for any number
	Doc    string
}

// MetricPlaceholders lists all placeholders in metric names.
var MetricPlaceholders = []MetricPlaceholder{
	{"side", []string{"peer", "client"}, "which TCP connections are counted. `peer` stands for those to other " +
		"nodes, and `client` for all others"},
	{"node", []string{"n#"}, "the node at the other end of the connection, such as `n2`"},
	{"box", []string{"n#", "client", "cache"}, "where the probe packets go: to a node, to the clients, or to " +
		"the cache of `target.downstream`"},
	{
		"pause",
		[]string{"gc_pause", "other_pause", "sched"},
		"a kind of wait in the Go runtime or the JVM. `gc_pause` is a stop-the-world pause for garbage collection " +
			"(GC), and `other_pause` is one for another reason. `sched` is the wait of a runnable goroutine until it " +
			"runs",
	},
	{"step", []string{
		"lock_apply_wait", "lock_apply_hold", "lock_read_wait", "lock_read_hold", "codec_encode", "codec_decode",
		KVStepDownstreamWait,
	}, "a step of kvserver's work. The `lock_` steps are waiting for and holding the lock on its data, either " +
		"to apply log entries or to read. The `codec_` steps are encoding and decoding a log entry. " +
		"`downstream_wait` is writing an entry to the cache of `target.downstream`"},
	{"codec", []string{"codec_encode", "codec_decode"}, "whether the metric counts the log entries that the " +
		"node encoded, or those that it decoded"},
	{"raft", []string{"raft", "shard#_raft"}, "a Raft group. `raft` is the group of shard 0. If there are " +
		"several shards, `shard#_raft` is the group of the shard with that number"},
	{"bucket", []string{"#_to_#"}, "the lower and upper bound of a histogram bucket, in nanoseconds"},
	{"shard", []string{"shard#"}, "the shard with that number. These metrics exist only if there are several shards"},
	{
		"stage",
		[]string{"request_read", "request_update", "quorum_ack", "txnlog_fsync"},
		"a stage of ZooKeeper's work. `request_read` and `request_update` last from the arrival of a client's " +
			"request to its reply. `quorum_ack` is the leader's wait for a quorum, and `txnlog_fsync` is an " +
			"fsync of the transaction log. The times are in whole milliseconds, and are sampled once a second",
	},
	{
		"collection",
		[]string{"gc_young", "gc_full", "gc_mark"},
		"a kind of pause of Java's garbage collector. `gc_young` collects the young generation, and `gc_full` " +
			"the whole heap. `gc_mark` is a short pause of a concurrent collector",
	},
	{
		"op",
		[]string{"read", "write", "fsync", "open", "rename", "meta"},
		"a kind of file operation. `meta` covers changes to the names, sizes and permissions of files",
	},
}

const readingsFailedDoc = "failed readings so far; the sample of a failed reading has no other value"

// Metrics lists the metrics by source. docs/reference/recorded-metrics.md is generated from it.
var Metrics = slices.Concat(commonMetrics, KVServerMetrics, EtcdMetrics, RedisMetrics, runtimeErrorMetrics, slowfsMetrics)

// commonMetrics are the metrics that brownout collects for any target.
var commonMetrics = []Metric{
	{HostSource, HostBusyTime, Nanoseconds, Counter, FromHost, "the time in which the host's CPUs were busy, " +
		"summed over all CPUs"},
	{HostSource, HostTotalTime, Nanoseconds, Counter, FromHost, "the busy, idle and stolen time of the host's CPUs " +
		"together"},
	{HostSource, HostIOWait, Nanoseconds, Counter, FromHost, "the time in which a CPU was idle while tasks " +
		"waited for disk I/O (iowait)"},
	{HostSource, HostSteal, Nanoseconds, Counter, FromHost, "the CPU time that the hypervisor gave to other " +
		"virtual machines (steal)"},
	{
		HostSource, HostQuotaThrottledTime, Nanoseconds, Counter, FromHost,
		"the time for which brownout itself was throttled, if it runs under a CPU quota, as in a container",
	},
	{HostSource, HostCPUs, Count, Gauge, FromHost, "the number of CPUs that are online"},
	{HostSource, HostRunnableTasks, Count, Gauge, FromHost, "the number of tasks that are running or waiting " +
		"for a CPU"},
	{HostSource, HostBlockedTasks, Count, Gauge, FromHost, "the number of tasks that are waiting for disk I/O"},
	{HostSource, HostLoad, Count, Gauge, FromHost, "one-minute load average"},
	{
		HostSource, CPUPressureSome, Nanoseconds, Counter, FromHost,
		"the time in which at least one task waited for a CPU (Linux's pressure stall information, PSI). It is " +
			"0 if the kernel has no PSI",
	},
	{
		HostSource, IOPressureSome, Nanoseconds, Counter, FromHost,
		"the time in which at least one task waited for I/O (PSI)",
	},
	{
		HostSource, IOPressureFull, Nanoseconds, Counter, FromHost,
		"the time in which all non-idle tasks waited for I/O at once (PSI)",
	},
	{
		HostSource, MemoryPressureSome, Nanoseconds, Counter, FromHost,
		"the time in which at least one task waited for memory (PSI)",
	},
	{
		HostSource, MemoryPressureFull, Nanoseconds, Counter, FromHost,
		"the time in which all non-idle tasks waited for memory at once (PSI)",
	},
	{
		HostSource, HostFsyncLatency, Nanoseconds, Gauge, FromProbe,
		"the latency of the host's disk. brownout regularly fsyncs a small file of its own on the disk that " +
			"holds the run's directory, and this is the longest such fsync since the last sample. An fsync that " +
			"has not finished counts with its time so far",
	},
	{HostSource, HostTimerDelay, Nanoseconds, Gauge, FromProbe, "the longest time by which one of brownout's " +
		"timers fired late since the last sample. A high value means that the host wakes processes up late, " +
		"which probably delays the nodes too"},
	{
		HostSource, HostOwnCPUTime, Nanoseconds, Counter, FromTestbed,
		"the CPU time of brownout itself, of the nodes, and of the competing processes that faults start",
	},
	{
		HostSource, HostForeignCPU, Share, Gauge, FromTestbed,
		"the fraction of the CPU time available to brownout that processes outside this run have used since sampling " +
			"began",
	},
	{HostSource, FailedSamples, Count, Counter, FromHost, readingsFailedDoc},

	{CgroupSource, CgroupCPU, Nanoseconds, Counter, FromNode, "the CPU time that the node used"},
	{CgroupSource, CgroupCPUUser, Nanoseconds, Counter, FromNode, "the node's CPU time in user mode, as the " +
		"kernel estimates it"},
	{CgroupSource, CgroupCPUSystem, Nanoseconds, Counter, FromNode, "the node's CPU time in the kernel, as the " +
		"kernel estimates it"},
	{CgroupSource, CgroupQuotaPeriods, Count, Counter, FromNode, "the number of periods of the node's CPU " +
		"quota in which the node ran"},
	{
		CgroupSource, CgroupThrottledPeriods, Count, Counter, FromNode,
		"the number of periods in which the node used up its CPU quota and was throttled",
	},
	{CgroupSource, CgroupThrottledTime, Nanoseconds, Counter, FromNode, "the time for which the node's CPU " +
		"quota kept it from running, summed over all CPUs"},
	{CgroupSource, CgroupMemory, Bytes, Gauge, FromNode, "the memory that the node uses, including its page cache"},
	{CgroupSource, CgroupOOMKills, Count, Counter, FromNode, "processes killed by the OOM killer"},
	{CgroupSource, ReadBytes, Bytes, Counter, FromNode, "bytes read from block devices"},
	{CgroupSource, WriteBytes, Bytes, Counter, FromNode, "the bytes that the node wrote to block devices. With " +
		"cgroup v1, writeback from the page cache is not counted"},
	{CgroupSource, CgroupReads, Count, Counter, FromNode, "reads from block devices"},
	{CgroupSource, CgroupWrites, Count, Counter, FromNode, "writes to block devices"},
	{
		CgroupSource, CPUPressureSome, Nanoseconds, Counter, FromNode,
		"CPU pressure (PSI some): time in which one of the node's tasks waited for a CPU",
	},
	{
		CgroupSource, CPUPressureFull, Nanoseconds, Counter, FromNode,
		"CPU pressure (PSI full): time in which all of the node's non-idle tasks waited for a CPU",
	},
	{
		CgroupSource, IOPressureSome, Nanoseconds, Counter, FromNode,
		"I/O pressure (PSI some): time in which one of the node's tasks waited for I/O",
	},
	{
		CgroupSource, IOPressureFull, Nanoseconds, Counter, FromNode,
		"I/O pressure (PSI full): time in which all of the node's non-idle tasks waited for I/O",
	},
	{
		CgroupSource, MemoryPressureSome, Nanoseconds, Counter, FromNode,
		"memory pressure (PSI some): time in which one of the node's tasks waited for memory",
	},
	{
		CgroupSource, MemoryPressureFull, Nanoseconds, Counter, FromNode,
		"memory pressure (PSI full): time in which all of the node's non-idle tasks waited for memory",
	},
	{CgroupSource, CgroupFrozen, Count, Gauge, FromNode, "1 while the cgroup is frozen"},
	{
		CgroupSource, CgroupFrozenTime, Nanoseconds, Counter, FromNode,
		"the time for which the node's cgroup was frozen. It needs Linux 6.18 or later",
	},
	{CgroupSource, FailedSamples, Count, Counter, FromNode, readingsFailedDoc},

	{IOSource, IOProcesses, Count, Gauge, FromNode, "the number of the target's processes on this node"},
	{
		IOSource, IOExitedServers, Count, Gauge, FromNode,
		"the number of server processes that have exited and have not been replaced, while another process of the " +
			"node, such as a supervisor, keeps running. A server process ran when sampling began. It counts if it " +
			"was the last to listen on its sockets or, from Linux 6.15, if a signal killed the last process of " +
			"its name",
	},
	{
		IOSource, IOReadChars, Bytes, Counter, FromNode,
		"bytes read from files, pipes and sockets with `read` and similar system calls, but not with `recv`",
	},
	{IOSource, IOWriteChars, Bytes, Counter, FromNode, "bytes written with `write` and similar system calls, but not " +
		"with `send`"},
	{IOSource, IOReadCalls, Count, Counter, FromNode, "read system calls"},
	{IOSource, IOWriteCalls, Count, Counter, FromNode, "write system calls"},
	{IOSource, ReadBytes, Bytes, Counter, FromNode, "bytes read from storage"},
	{IOSource, WriteBytes, Bytes, Counter, FromNode, "bytes written to storage"},
	{IOSource, MajorFaults, Count, Counter, FromNode, "major page faults"},
	{IOSource, FailedSamples, Count, Counter, FromNode, readingsFailedDoc},

	{SchedSource, SchedOnCPUTime, Nanoseconds, Counter, FromNode, "the time that the node's threads spent " +
		"running on a CPU"},
	{
		SchedSource, SchedRunQueueWait, Nanoseconds, Counter, FromNode,
		"run-queue wait: time that runnable threads waited for a CPU",
	},
	{SchedSource, SchedTimeSlices, Count, Counter, FromNode, "the number of times that one of the node's " +
		"threads got to run on a CPU"},
	{SchedSource, SchedStoppedProcesses, Count, Gauge, FromNode, "processes stopped by a signal or a debugger"},
	{SchedSource, SchedAllowedCPUs, Count, Gauge, FromNode, "the number of CPUs on which the node's processes " +
		"are allowed to run"},
	{SchedSource, FailedSamples, Count, Counter, FromNode, readingsFailedDoc},

	{ThreadsSource, Threads, Count, Gauge, FromNode, "threads of the target's processes"},
	{ThreadsSource, ThreadsRunning, Count, Gauge, FromNode, "running or runnable threads"},
	{
		ThreadsSource, ThreadsInFsync, Count, Gauge, FromNode,
		"threads blocked in fsync, fdatasync, sync_file_range, syncfs or msync",
	},
	{
		ThreadsSource, ThreadsInFileCall, Count, Gauge, FromNode,
		"threads blocked in a file call other than a sync, such as read, write, open or rename",
	},
	{ThreadsSource, ThreadsInFutex, Count, Gauge, FromNode, "threads that are blocked on a futex, which means " +
		"that they are idle or waiting for a lock"},
	{ThreadsSource, ThreadsInPoll, Count, Gauge, FromNode, "threads waiting for events: epoll, poll, select, io_uring"},
	{
		ThreadsSource, ThreadsInSocketCall, Count, Gauge, FromNode,
		"threads blocked in a socket call, such as send, receive, connect or accept",
	},
	{
		ThreadsSource, ThreadsInPageFault, Count, Gauge, FromNode,
		"threads blocked in a page fault, waiting for storage or for reclaim",
	},
	{
		ThreadsSource, ThreadsUninterruptible, Count, Gauge, FromNode,
		"threads in uninterruptible sleep (state D), for any reason",
	},
	{
		ThreadsSource, ThreadsStopped, Count, Gauge, FromNode,
		"the node's threads while all of its processes are frozen or stopped, and otherwise 0. The other thread " +
			"states do not count them",
	},
	{ThreadsSource, FailedSamples, Count, Counter, FromNode, readingsFailedDoc},

	{DeviceSource, DeviceFsyncCount, Count, Counter, FromNode, "the number of fsyncs that the target performed"},
	{
		DeviceSource, DeviceFsyncTime, Nanoseconds, Counter, FromNode,
		"the total time that the target's fsyncs took. On slowfs, it includes fsyncs that are still in progress",
	},
	{
		DeviceSource, DeviceFsyncBucket, Count, Gauge, FromNode,
		"the number of fsyncs since the last sample whose latency was within the bucket's bounds. It is " +
			"missing if there were none",
	},
	{DeviceSource, FailedSamples, Count, Counter, FromNode, readingsFailedDoc},

	{
		ReplicationSource, ReplicationPosition, Count, Gauge, FromTarget,
		"how far the node has got in the replicated log, summed over all shards. The unit depends on the store, such " +
			"as entries for etcd and bytes for Redis and PostgreSQL. It is missing while it is unknown",
	},
	{
		ReplicationSource, ReplicationLeaderPosition, Count, Gauge, FromTarget,
		"how far the leader has got in the replicated log at the same time, in the unit of `position`",
	},
	{
		ReplicationSource, ReplicationLag, Count, Gauge, FromTarget,
		"how far the node is behind the leader. It is `leader_position` minus the node's last known " +
			"`position`, and never below 0",
	},
	{
		ReplicationSource, ReplicationUnobserved, Nanoseconds, Gauge, FromTarget,
		"for how long before this sample the node's position was not read, because its probe is slow or failed",
	},

	{PrometheusSource, ScrapeUp, Count, Gauge, FromTarget, "1 if brownout could read the Prometheus endpoint, " +
		"and 0 if not"},
	{
		PrometheusSource, ScrapeHasAllSeries, Count, Gauge, FromTarget,
		"1 if this sample contains all of the recorded series. Other samples contain only the series whose value " +
			"changed",
	},

	{
		LinkSource, LinkProbeLatency, Nanoseconds, Gauge, FromProbe,
		"the one-way latency of the latest probe packet. It is missing if no packet arrived since the last sample",
	},
	{LinkSource, LinkProbesSent, Count, Counter, FromProbe, "probe packets sent"},
	{LinkSource, LinkProbesArrived, Count, Counter, FromProbe, "probe packets that arrived, duplicates included"},
	{LinkSource, FailedSamples, Count, Counter, FromProbe, readingsFailedDoc},

	{TCPSource, TCPConns, Count, Gauge, FromNode, "the number of TCP connections"},
	{TCPSource, TCPMaxRTT, Nanoseconds, Gauge, FromNode, "the highest round-trip time of any of these " +
		"connections, as the kernel estimates it (smoothed RTT)"},
	{TCPSource, TCPUnacked, Count, Gauge, FromNode, "TCP segments that have been sent but not yet acknowledged"},
	{TCPSource, TCPLostSegments, Count, Gauge, FromNode, "unacknowledged segments that the kernel presumes lost"},
	{TCPSource, TCPNotSent, Bytes, Gauge, FromNode, "send queue: bytes written and not yet sent"},
	{TCPSource, TCPRecvQueue, Bytes, Gauge, FromNode, "receive queue: bytes received and not yet read"},
	{TCPSource, TCPRetrans, Count, Counter, FromNode, "retransmitted segments"},
	{TCPSource, TCPSent, Bytes, Counter, FromNode, "bytes sent and acknowledged"},
	{TCPSource, TCPReceived, Bytes, Counter, FromNode, "bytes received"},
	{
		TCPSource, TCPPeerRTT, Nanoseconds, Gauge, FromNode,
		"the highest round-trip time of a connection to the node in the metric's name. It is missing if there " +
			"is no such connection",
	},
	{TCPSource, FailedSamples, Count, Counter, FromNode, readingsFailedDoc},
}

// KVServerMetrics are the [RuntimeSource] metrics of kvserver. Other stores report some of them too.
var KVServerMetrics = []Metric{
	{RuntimeSource, KVClients, Count, Gauge, FromTarget, "connected clients"},
	{RuntimeSource, KVCommands, Count, Counter, FromTarget, "commands received from clients"},
	{RuntimeSource, KVFailures, Count, Counter, FromTarget, "commands answered with an error"},
	{RuntimeSource, KVLogEntries, Count, Counter, FromTarget, "log entries that this node proposed as the " +
		"leader, and that were committed"},
	{RuntimeSource, KVEntryCommands, Count, Counter, FromTarget, "the client commands in the log entries that " +
		"this node proposed and committed"},
	{RuntimeSource, KVQueuedWrites, Count, Gauge, FromTarget, "writes that are waiting to be proposed as a log entry"},
	{RuntimeSource, LogFsyncs, Count, Counter, FromTarget, "the number of fsyncs of the write-ahead log"},
	{RuntimeSource, LogFsyncTime, Nanoseconds, Counter, FromTarget, "the total time that fsyncs of the " +
		"write-ahead log took"},
	{RuntimeSource, KVLogBytesWritten, Bytes, Counter, FromTarget, "bytes written to the Raft log"},
	{RuntimeSource, SnapshotsInstalled, Count, Counter, FromTarget, "snapshots that the node has received from a " +
		"leader since its process started"},
	{RuntimeSource, KVReadsConfirmed, Count, Counter, FromTarget, "reads for which the node confirmed that it " +
		"is still the leader"},
	{RuntimeSource, KVFailedPeerRequests, Count, Counter, FromTarget, "failed heartbeats and other AppendEntries " +
		"requests to other nodes, without pipelined ones"},
	{RuntimeSource, KVShedAbandoned, Count, Counter, FromTarget, "queued writes that were dropped because " +
		"their client had disconnected (the setting `drop_abandoned`)"},
	{RuntimeSource, KVShedOverdue, Count, Counter, FromTarget, "commands that were refused because they had " +
		"been queued for longer than the setting `max_queue_wait`"},
	{RuntimeSource, KVLeaderHandovers, Count, Counter, FromTarget, "the number of times that this node handed " +
		"the leadership of a shard to another node because it was slow (the setting `hand_over`)"},
	{RuntimeSource, KVStepDowns, Count, Counter, FromTarget, "the number of times that this node gave up the " +
		"leadership of a shard because a write to its log hung (the setting `step_down_after`)"},
	{RuntimeSource, KVGoroutines, Count, Gauge, FromTarget, "the number of goroutines"},
	{RuntimeSource, KVHeap, Bytes, Gauge, FromTarget, "the size of all objects on the heap, including garbage " +
		"that has not been freed yet"},
	{RuntimeSource, KVMemory, Bytes, Gauge, FromTarget, "all memory that the Go runtime has mapped"},
	{RuntimeSource, KVGCCycles, Count, Counter, FromTarget, "the number of garbage collection (GC) cycles"},
	{RuntimeSource, KVGCCPU, Nanoseconds, Counter, FromTarget, "the CPU time spent on garbage collection"},
	{RuntimeSource, KVMutexWait, Nanoseconds, Counter, FromTarget, "time that goroutines waited for mutexes"},
	{RuntimeSource, KVTotalAllocBytes, Bytes, Counter, FromTarget, "all bytes allocated on the heap so far, " +
		"including those that have since been freed"},
	{
		RuntimeSource, KVGCAssist, Nanoseconds, Counter, FromTarget,
		"the part of `gc_cpu_ns` in which the program's own goroutines had to help the garbage collector. It " +
			"is updated at the end of each GC cycle",
	},
	{
		RuntimeSource, KVGCPause, Nanoseconds, Counter, FromTarget,
		"total stop-the-world GC pause time, accurate to a few percent",
	},
	{RuntimeSource, KVRunnableGoroutines, Count, Gauge, FromTarget, "runnable goroutines waiting for a CPU"},
	{RuntimeSource, KVPauseCount, Count, Counter, FromTarget, "the number of waits of this kind. For `sched`, Go " +
		"counts only one wait in eight"},
	{RuntimeSource, KVPauseP99, Nanoseconds, Gauge, FromTarget, "the 99th percentile of the length of these " +
		"waits since the process started"},
	{RuntimeSource, KVPauseMax, Nanoseconds, Gauge, FromTarget, "the longest such wait since the process started"},
	{RuntimeSource, KVStepCount, Count, Counter, FromTarget, "the number of times that this step ran"},
	{RuntimeSource, KVStepTime, Nanoseconds, Counter, FromTarget, "the total time spent in this step"},
	{RuntimeSource, KVStepMax, Nanoseconds, Gauge, FromTarget, "the longest such step since the process started"},
	{RuntimeSource, KVCodecCommands, Count, Counter, FromTarget, "the number of commands in the log entries " +
		"that the node encoded or decoded"},
	{RuntimeSource, KVCodecBytes, Bytes, Counter, FromTarget, "the encoded size of the log entries that the " +
		"node encoded or decoded"},
	{RuntimeSource, KVDownstreamQueued, Count, Gauge, FromTarget, "commands for the cache of " +
		"`target.downstream` that are queued or in flight"},
	{RuntimeSource, KVDownstreamWrites, Count, Counter, FromTarget, "commands that the cache of " +
		"`target.downstream` has completed"},
	{
		RuntimeSource, KVDownstreamFailed, Count, Counter, FromTarget,
		"commands for the cache of `target.downstream` that failed or have an unknown outcome",
	},
	{
		RuntimeSource, KVDownstreamDropped, Count, Counter, FromTarget,
		"commands for the cache of `target.downstream` that failed because the queue was full",
	},
	{RuntimeSource, KVDownstreamRetried, Count, Counter, FromTarget, "retries of commands for the cache of " +
		"`target.downstream`"},
	{RuntimeSource, KVDownstreamTimeouts, Count, Counter, FromTarget, "attempts to write to the cache of " +
		"`target.downstream` that timed out"},
	{RuntimeSource, KVRaftCommitIndex, Count, Counter, FromTarget, "the index of the last Raft log entry that " +
		"the node knows to be committed"},
	{RuntimeSource, KVRaftAppliedIndex, Count, Counter, FromTarget, "the index of the last Raft log entry that the " +
		"node has applied to its data. kvserver includes entries that are queued to be applied"},
	{RuntimeSource, KVRaftLastLogIndex, Count, Gauge, FromTarget, "the index of the last entry in the node's " +
		"Raft log. It can fall, because a new leader may truncate the log"},
	{RuntimeSource, KVRaftTerm, Count, Gauge, FromTarget, "the Raft term, a number that grows with each election"},
	{RuntimeSource, KVRaftPendingApplies, Count, Gauge, FromTarget, "batches of committed log entries that are " +
		"waiting to be applied to the node's data"},
	{RuntimeSource, KVRaftLastContact, Nanoseconds, Gauge, FromTarget, "0 on the leader, and missing on all " +
		"other nodes. Despite its name, it does not measure a time"},
	{RuntimeSource, KVRaftRole, Count, Gauge, FromTarget, "the node's Raft role, which is 0 for a follower, 1 " +
		"for a candidate and 2 for the leader"},
	{RuntimeSource, KVShardEntries, Count, Counter, FromTarget, "the log entries of one shard that this node " +
		"proposed and committed"},
	{RuntimeSource, KVShardQueued, Count, Gauge, FromTarget, "the writes to one shard that are waiting to be " +
		"proposed as a log entry"},
}

// EtcdMetrics are the additional [RuntimeSource] metrics of etcd.
var EtcdMetrics = []Metric{
	{RuntimeSource, EtcdCommits, Count, Counter, FromTarget, "etcd: commits to its database file, each of " +
		"which holds a batch of writes"},
	{RuntimeSource, EtcdCommitTime, Nanoseconds, Counter, FromTarget, "etcd: the total time that commits to " +
		"its database file took"},
	{RuntimeSource, EtcdProposalsPending, Count, Gauge, FromTarget, "etcd: Raft proposals, such as writes, " +
		"that are waiting to be committed"},
	{RuntimeSource, EtcdProposalsFailed, Count, Counter, FromTarget, "etcd: Raft proposals, such as writes, " +
		"that failed"},
	{RuntimeSource, EtcdLeaderChanges, Count, Counter, FromTarget, "etcd: leader changes seen by this node"},
	{RuntimeSource, EtcdSlowApplies, Count, Counter, FromTarget, "etcd: entries that took more than 100 ms to apply"},
	{RuntimeSource, EtcdSlowReads, Count, Counter, FromTarget, "etcd: the number of times that a linearizable " +
		"read waited long for the leader's confirmation (read index)"},
	{
		RuntimeSource, EtcdHeartbeatsLate, Count, Counter, FromTarget,
		"etcd: heartbeats that the leader sent late, usually because of a slow disk or CPU",
	},
	{RuntimeSource, EtcdDatabaseBytes, Bytes, Gauge, FromTarget, "etcd: database file size"},
	{RuntimeSource, EtcdMemory, Bytes, Gauge, FromTarget, "etcd: resident memory"},
}

// RedisMetrics are the additional [RuntimeSource] metrics of Redis.
var RedisMetrics = []Metric{
	{RuntimeSource, RedisMemory, Bytes, Gauge, FromTarget, "Redis: allocated memory"},
	{RuntimeSource, RedisBlockedClients, Count, Gauge, FromTarget, "Redis: blocked clients, for example in WAIT"},
	{
		RuntimeSource, RedisReplicationOffset, Bytes, Counter, FromTarget,
		"Redis: the node's position in the replication stream, in bytes. A failover may reset it",
	},
	{RuntimeSource, RedisReplicas, Count, Gauge, FromTarget, "Redis: connected replicas"},
	{
		RuntimeSource, RedisReplicaLagBytes, Bytes, Gauge, FromTarget,
		"Redis: the bytes by which the slowest replica is behind. Replicas report their position only once a second",
	},
	{RuntimeSource, RedisFullResyncs, Count, Counter, FromTarget, "Redis: the number of times that this node " +
		"sent a full copy of its data to a replica"},
	{RuntimeSource, RedisPendingFsyncs, Count, Gauge, FromTarget, "Redis: fsyncs of the append-only file that " +
		"are waiting or in progress"},
	{RuntimeSource, RedisDelayedAOFWrites, Count, Counter, FromTarget, "Redis: writes to the append-only file " +
		"that a slow fsync delayed"},
	{RuntimeSource, RedisAOFBytes, Bytes, Gauge, FromTarget, "Redis: the size of the append-only file"},
	{
		RuntimeSource, RedisForkTime, Nanoseconds, Gauge, FromTarget,
		"Redis: duration of the last fork, which blocks all requests",
	},
}

// runtimeErrorMetrics count the failed attempts to read the metrics of a store.
var runtimeErrorMetrics = []Metric{
	{RuntimeSource, FailedSamples, Count, Counter, FromTarget, readingsFailedDoc},
}

// slowfsMetrics are the metrics of a node's disk that slowfs reports.
var slowfsMetrics = []Metric{
	{DiskSource, DiskOpsBeingDelayed, Count, Gauge, FromTestbed, "operations that a fault is delaying now"},
	{DiskSource, DiskCount, Count, Counter, FromTestbed, "the number of file operations of this kind, " +
		"including those with which brownout verifies faults"},
	{DiskSource, DiskBytes, Bytes, Counter, FromTestbed, "bytes read or written"},
	{DiskSource, DiskErrors, Count, Counter, FromTestbed, "file operations that failed in the host's file " +
		"system below slowfs"},
	{DiskSource, DiskBackingFSTime, Nanoseconds, Counter, FromTestbed, "the time that file operations spent in " +
		"the host's file system below slowfs"},
	{DiskSource, DiskDelay, Nanoseconds, Counter, FromTestbed, "the total delay that faults added to file " +
		"operations of this kind"},
	{DiskSource, DiskDelayedOps, Count, Counter, FromTestbed, "operations that a fault delayed"},
	{DiskSource, DiskNodeOps, Count, Counter, FromTestbed, "file operations of the node's own processes, " +
		"without those of brownout"},
	{
		DiskSource, DiskNodeErrors, Count, Counter, FromTestbed,
		"file operations of the node's own processes that failed, because of a fault or for any other reason",
	},
	{DiskSource, FailedSamples, Count, Counter, FromTestbed, readingsFailedDoc},
}

// ZooKeeperMetrics are the additional [RuntimeSource] metrics of ZooKeeper and its JVM.
var ZooKeeperMetrics = []Metric{
	{RuntimeSource, ZKOutstandingRequests, Count, Gauge, FromTarget, "ZooKeeper: requests that have arrived " +
		"and have not been processed yet"},
	{RuntimeSource, ZKReceived, Count, Counter, FromTarget, "ZooKeeper: packets received from clients"},
	{RuntimeSource, ZKSent, Count, Counter, FromTarget, "ZooKeeper: packets sent to clients"},
	{RuntimeSource, ZKZnodes, Count, Gauge, FromTarget, "ZooKeeper: the number of znodes (data nodes), " +
		"including ZooKeeper's internal ones"},
	{
		RuntimeSource, ZKLatencyAvg, Nanoseconds, Gauge, FromTarget,
		"ZooKeeper: mean request latency so far, as its command `srvr` reports it",
	},
	{
		RuntimeSource, ZKLatencyMax, Nanoseconds, Gauge, FromTarget,
		"ZooKeeper: highest request latency so far, as its command `srvr` reports it",
	},
	{
		RuntimeSource, ZKEpoch, Count, Gauge, FromTarget,
		"ZooKeeper: the epoch of the last applied transaction. The epoch is a number that grows with each election",
	},
	{RuntimeSource, ZKTransactions, Count, Gauge, FromTarget, "ZooKeeper: the number of transactions that the " +
		"node has applied in the current `epoch`"},
	{RuntimeSource, ZKIsLeader, Count, Gauge, FromTarget, "ZooKeeper: 1 if this node is the leader, and 0 if not"},
	{RuntimeSource, ZKStageCount, Count, Counter, FromTarget, "ZooKeeper: the number of times that this stage ran"},
	{RuntimeSource, ZKStageTime, Nanoseconds, Counter, FromTarget, "ZooKeeper: the total time spent in this stage"},
	{RuntimeSource, ZKGCPauseCount, Count, Counter, FromTarget, "Java: number of GC pauses"},
	{RuntimeSource, ZKGCPauseTime, Nanoseconds, Counter, FromTarget, "Java: total GC pause time"},
	{
		RuntimeSource, ZKAllocStallCount, Count, Counter, FromTarget,
		"Java: allocation stalls, in which a thread waited for the GC",
	},
	{RuntimeSource, ZKAllocStallTime, Nanoseconds, Counter, FromTarget, "Java: total allocation stall time"},
	{RuntimeSource, ZKHeapBeforeGC, Bytes, Gauge, FromTarget, "Java: heap in use before the last GC"},
	{RuntimeSource, ZKHeapAfterGC, Bytes, Gauge, FromTarget, "Java: heap in use after the last GC"},
}
