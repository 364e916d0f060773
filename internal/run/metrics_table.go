package run

// A MetricPlaceholder is a placeholder in metric names, such as {side} in "{side}_conns".
type MetricPlaceholder struct {
	Name   string   // the placeholder's name, which a metric's name contains in braces
	Values []string // the values that can replace the placeholder; # stands for any number
	Doc    string
}

// MetricPlaceholders lists all placeholders in metric names.
var MetricPlaceholders = []MetricPlaceholder{
	{"side", []string{"peer", "client"}, "connections to other nodes; all other connections"},
	{"node", []string{"n#"}, "the other node"},
	{"box", []string{"n#", "client", "cache"}, "the destination: a node, the clients, or the downstream store"},
	{
		"pause",
		[]string{"gc_pause", "other_pause", "sched"},
		"stop-the-world pauses for GC; other stop-the-world pauses; goroutine scheduling latency",
	},
	{"step", []string{
		"lock_apply_wait", "lock_apply_hold", "lock_read_wait", "lock_read_hold", "codec_encode", "codec_decode",
		KVStepDownstreamWait,
	}, "lock wait and hold times for applying entries and for reads; encoding and decoding an entry; writing an " +
		"entry downstream"},
	{"codec", []string{"codec_encode", "codec_decode"}, "encoded entries; decoded entries"},
	{"raft", []string{"raft", "shard#_raft"}, "the Raft group of shard 0, and of each shard if there are several"},
	{"bucket", []string{"#_to_#"}, "the bounds of a histogram bucket, in ns"},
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

const readingsFailedDoc = "failed readings so far; the sample of a failed reading has no other value"

// Metrics lists the metrics by source. docs/reference/metrics.md is generated from it.
var Metrics = []Metric{
	{HostSource, HostBusyTime, Nanoseconds, Counter, FromHost, "busy CPU time, summed over CPUs"},
	{HostSource, HostTotalTime, Nanoseconds, Counter, FromHost, "total CPU time, idle time included"},
	{HostSource, HostIOWait, Nanoseconds, Counter, FromHost, "iowait: idle CPU time while tasks waited for disk I/O"},
	{HostSource, HostSteal, Nanoseconds, Counter, FromHost, "CPU steal: time that the hypervisor gave to other guests"},
	{
		HostSource, HostQuotaThrottledTime, Nanoseconds, Counter, FromHost,
		"throttled time, if a CPU quota applies to brownout",
	},
	{HostSource, HostCPUs, Count, Gauge, FromHost, "online CPUs"},
	{HostSource, HostRunnableTasks, Count, Gauge, FromHost, "running or runnable tasks"},
	{HostSource, HostBlockedTasks, Count, Gauge, FromHost, "tasks blocked on disk I/O"},
	{HostSource, HostLoad, Count, Gauge, FromHost, "one-minute load average"},
	{
		HostSource, CPUPressureSome, Nanoseconds, Counter, FromHost,
		"CPU pressure (PSI some): time in which a task waited for a CPU; 0 if the kernel has no PSI",
	},
	{
		HostSource, IOPressureSome, Nanoseconds, Counter, FromHost,
		"I/O pressure (PSI some): time in which a task waited for I/O",
	},
	{
		HostSource, IOPressureFull, Nanoseconds, Counter, FromHost,
		"I/O pressure (PSI full): time in which all tasks waited for I/O",
	},
	{
		HostSource, MemoryPressureSome, Nanoseconds, Counter, FromHost,
		"memory pressure (PSI some): time in which a task waited for memory",
	},
	{
		HostSource, MemoryPressureFull, Nanoseconds, Counter, FromHost,
		"memory pressure (PSI full): time in which all tasks waited for memory",
	},
	{
		HostSource, HostFsyncLatency, Nanoseconds, Gauge, FromProbe,
		"highest fsync latency since the last sample, of a small " +
			"file on the run directory's device; an unfinished fsync counts with its time so far",
	},
	{HostSource, HostTimerDelay, Nanoseconds, Gauge, FromProbe, "highest timer wake-up delay of brownout since the " +
		"last sample; the host adds this to every timeout and CPU wait"},
	{
		HostSource, HostOwnCPUTime, Nanoseconds, Counter, FromTestbed,
		"CPU time of brownout, the nodes and injected noisy neighbours",
	},
	{
		HostSource, HostForeignCPU, Share, Gauge, FromTestbed,
		"fraction of all CPU time that other processes used since sampling began",
	},
	{HostSource, FailedSamples, Count, Counter, FromHost, readingsFailedDoc},

	{CgroupSource, CgroupCPU, Nanoseconds, Counter, FromNode, "CPU time"},
	{CgroupSource, CgroupCPUUser, Nanoseconds, Counter, FromNode, "user CPU time, as estimated by the kernel"},
	{CgroupSource, CgroupCPUSystem, Nanoseconds, Counter, FromNode, "system CPU time, as estimated by the kernel"},
	{CgroupSource, CgroupQuotaPeriods, Count, Counter, FromNode, "CPU quota periods in which the node ran"},
	{
		CgroupSource, CgroupThrottledPeriods, Count, Counter, FromNode,
		"CPU quota periods in which the node was throttled",
	},
	{CgroupSource, CgroupThrottledTime, Nanoseconds, Counter, FromNode, "throttled time, summed over CPUs"},
	{CgroupSource, CgroupMemory, Bytes, Gauge, FromNode, "memory in use, page cache included"},
	{CgroupSource, CgroupOOMKills, Count, Counter, FromNode, "processes killed by the OOM killer"},
	{CgroupSource, ReadBytes, Bytes, Counter, FromNode, "bytes read from block devices"},
	{CgroupSource, WriteBytes, Bytes, Counter, FromNode, "bytes written to block devices; cgroup v1 omits writeback"},
	{CgroupSource, CgroupReads, Count, Counter, FromNode, "reads from block devices"},
	{CgroupSource, CgroupWrites, Count, Counter, FromNode, "writes to block devices"},
	{
		CgroupSource, CPUPressureSome, Nanoseconds, Counter, FromNode,
		"CPU pressure (PSI some): time in which one of the node's tasks waited for a CPU",
	},
	{
		CgroupSource, CPUPressureFull, Nanoseconds, Counter, FromNode,
		"CPU pressure (PSI full): time in which all of the node's tasks waited for a CPU",
	},
	{
		CgroupSource, IOPressureSome, Nanoseconds, Counter, FromNode,
		"I/O pressure (PSI some): time in which one of the node's tasks waited for I/O",
	},
	{
		CgroupSource, IOPressureFull, Nanoseconds, Counter, FromNode,
		"I/O pressure (PSI full): time in which all of the node's tasks waited for I/O",
	},
	{
		CgroupSource, MemoryPressureSome, Nanoseconds, Counter, FromNode,
		"memory pressure (PSI some): time in which one of the node's tasks waited for memory",
	},
	{
		CgroupSource, MemoryPressureFull, Nanoseconds, Counter, FromNode,
		"memory pressure (PSI full): time in which all of the node's tasks waited for memory",
	},
	{CgroupSource, CgroupFrozen, Count, Gauge, FromNode, "1 while the cgroup is frozen"},
	{
		CgroupSource, CgroupFrozenTime, Nanoseconds, Counter, FromNode,
		"time in which it was frozen; Linux 6.18 or later",
	},
	{CgroupSource, FailedSamples, Count, Counter, FromNode, readingsFailedDoc},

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
	{IOSource, FailedSamples, Count, Counter, FromNode, readingsFailedDoc},

	{SchedSource, SchedOnCPUTime, Nanoseconds, Counter, FromNode, "on-CPU time of all threads"},
	{
		SchedSource, SchedRunQueueWait, Nanoseconds, Counter, FromNode,
		"run-queue wait: time that runnable threads waited for a CPU",
	},
	{SchedSource, SchedTimeSlices, Count, Counter, FromNode, "time slices that threads ran"},
	{SchedSource, SchedStoppedProcesses, Count, Gauge, FromNode, "processes stopped by a signal or a debugger"},
	{SchedSource, SchedAllowedCPUs, Count, Gauge, FromNode, "CPUs in the processes' affinity mask"},
	{SchedSource, FailedSamples, Count, Counter, FromNode, readingsFailedDoc},

	{ThreadsSource, Threads, Count, Gauge, FromNode, "threads of the target's processes"},
	{ThreadsSource, ThreadsRunning, Count, Gauge, FromNode, "running or runnable threads"},
	{
		ThreadsSource, ThreadsInFsync, Count, Gauge, FromNode,
		"threads blocked in fsync, fdatasync, sync_file_range, syncfs or msync",
	},
	{
		ThreadsSource, ThreadsInFileCall, Count, Gauge, FromNode,
		"threads blocked in another file call, such as read, write, open or rename",
	},
	{ThreadsSource, ThreadsInFutex, Count, Gauge, FromNode, "threads blocked on a futex: idle, or waiting for a lock"},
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
		"threads stopped by a signal or a debugger, or frozen; counted in no other state",
	},
	{ThreadsSource, FailedSamples, Count, Counter, FromNode, readingsFailedDoc},

	{DeviceSource, DeviceFsyncCount, Count, Counter, FromNode, "fsyncs of the target"},
	{
		DeviceSource, DeviceFsyncTime, Nanoseconds, Counter, FromNode,
		"total fsync latency; on slowfs, it grows during an fsync",
	},
	{
		DeviceSource, DeviceFsyncBucket, Count, Gauge, FromNode,
		"fsyncs with such a latency that completed since the last sample; missing if there are none",
	},
	{DeviceSource, FailedSamples, Count, Counter, FromNode, readingsFailedDoc},

	{
		ReplicationSource, ReplicationPosition, Count, Gauge, FromTarget,
		"applied log entries, summed over shards; Redis: bytes. Missing while the node does not respond",
	},
	{
		ReplicationSource, ReplicationLeaderPosition, Count, Gauge, FromTarget,
		"the leader's `position` at the same time",
	},
	{
		ReplicationSource, ReplicationLag, Count, Gauge, FromTarget,
		"replication lag: `leader_position` minus the node's last known `position`, at least 0",
	},

	{PrometheusSource, ScrapeUp, Count, Gauge, FromTarget, "1 if the scrape succeeded, else 0"},
	{
		PrometheusSource, ScrapeHasAllSeries, Count, Gauge, FromTarget,
		"1 if the sample has all series; other samples have only those that changed",
	},

	{
		LinkSource, LinkProbeLatency, Nanoseconds, Gauge, FromProbe,
		"one-way latency of the latest probe packet; missing if none arrived since the last sample",
	},
	{LinkSource, LinkProbesSent, Count, Counter, FromProbe, "probe packets sent"},
	{LinkSource, LinkProbesArrived, Count, Counter, FromProbe, "probe packets that arrived, duplicates included"},
	{LinkSource, FailedSamples, Count, Counter, FromProbe, readingsFailedDoc},

	{TCPSource, TCPConns, Count, Gauge, FromNode, "connections"},
	{TCPSource, TCPMaxRTT, Nanoseconds, Gauge, FromNode, "highest smoothed RTT of any connection"},
	{TCPSource, TCPUnacked, Count, Gauge, FromNode, "unacknowledged segments"},
	{TCPSource, TCPLostSegments, Count, Gauge, FromNode, "segments presumed lost and not yet retransmitted"},
	{TCPSource, TCPNotSent, Bytes, Gauge, FromNode, "send queue: bytes written and not yet sent"},
	{TCPSource, TCPRecvQueue, Bytes, Gauge, FromNode, "receive queue: bytes received and not yet read"},
	{TCPSource, TCPRetrans, Count, Counter, FromNode, "retransmitted segments"},
	{TCPSource, TCPSent, Bytes, Counter, FromNode, "bytes sent and acknowledged"},
	{TCPSource, TCPReceived, Bytes, Counter, FromNode, "bytes received"},
	{
		TCPSource, TCPPeerRTT, Nanoseconds, Gauge, FromNode,
		"highest RTT of a connection to this node; missing if there is none",
	},
	{TCPSource, FailedSamples, Count, Counter, FromNode, readingsFailedDoc},

	{RuntimeSource, KVClients, Count, Gauge, FromTarget, "connected clients"},
	{RuntimeSource, KVCommands, Count, Counter, FromTarget, "commands received from clients"},
	{RuntimeSource, KVFailures, Count, Counter, FromTarget, "commands answered with an error"},
	{RuntimeSource, KVLogEntries, Count, Counter, FromTarget, "log entries proposed by this node and committed"},
	{RuntimeSource, KVEntryCommands, Count, Counter, FromTarget, "commands in those log entries"},
	{RuntimeSource, KVQueuedWrites, Count, Gauge, FromTarget, "writes queued for proposal"},
	{RuntimeSource, LogFsyncs, Count, Counter, FromTarget, "WAL fsyncs"},
	{RuntimeSource, LogFsyncTime, Nanoseconds, Counter, FromTarget, "total WAL fsync latency"},
	{RuntimeSource, KVLogBytesWritten, Bytes, Counter, FromTarget, "bytes written to the Raft log"},
	{RuntimeSource, KVReadsConfirmed, Count, Counter, FromTarget, "reads for which leadership was confirmed"},
	{RuntimeSource, KVFailedPeerRequests, Count, Counter, FromTarget, "failed requests to other nodes"},
	{RuntimeSource, KVShedAbandoned, Count, Counter, FromTarget, "queued writes dropped because the client had gone"},
	{RuntimeSource, KVShedOverdue, Count, Counter, FromTarget, "commands refused after max_queue_wait"},
	{RuntimeSource, KVLeaderHandovers, Count, Counter, FromTarget, "shards handed over because this leader was slow"},
	{RuntimeSource, KVStepDowns, Count, Counter, FromTarget, "shards given up because their log hung"},
	{RuntimeSource, KVGoroutines, Count, Gauge, FromTarget, "goroutines"},
	{RuntimeSource, KVHeap, Bytes, Gauge, FromTarget, "heap objects, unswept garbage included"},
	{RuntimeSource, KVMemory, Bytes, Gauge, FromTarget, "all memory that the Go runtime has mapped"},
	{RuntimeSource, KVGCCycles, Count, Counter, FromTarget, "GC cycles"},
	{RuntimeSource, KVGCCPU, Nanoseconds, Counter, FromTarget, "GC CPU time"},
	{RuntimeSource, KVMutexWait, Nanoseconds, Counter, FromTarget, "time that goroutines waited for mutexes"},
	{RuntimeSource, KVTotalAllocBytes, Bytes, Counter, FromTarget, "cumulative heap allocations"},
	{
		RuntimeSource, KVGCAssist, Nanoseconds, Counter, FromTarget,
		"GC assist time, a part of `gc_cpu_ns`; updated at the end of each cycle",
	},
	{
		RuntimeSource, KVGCPause, Nanoseconds, Counter, FromTarget,
		"total stop-the-world GC pause time, accurate to a few percent",
	},
	{RuntimeSource, KVRunnableGoroutines, Count, Gauge, FromTarget, "runnable goroutines waiting for a CPU"},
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
	{RuntimeSource, KVDownstreamTimeouts, Count, Counter, FromTarget, "downstream attempts that timed out"},
	{RuntimeSource, KVRaftCommitIndex, Count, Counter, FromTarget, "Raft commit index"},
	{RuntimeSource, KVRaftAppliedIndex, Count, Counter, FromTarget, "Raft applied index"},
	{RuntimeSource, KVRaftLastLogIndex, Count, Gauge, FromTarget, "last log index; a new leader may truncate the log"},
	{RuntimeSource, KVRaftTerm, Count, Gauge, FromTarget, "Raft term; it grows with each election"},
	{RuntimeSource, KVRaftPendingApplies, Count, Gauge, FromTarget, "batches queued for apply"},
	{RuntimeSource, KVRaftLastContact, Nanoseconds, Gauge, FromTarget, "always 0; present only on a leader"},
	{RuntimeSource, KVRaftRole, Count, Gauge, FromTarget, "0 follower, 1 candidate, 2 leader"},
	{RuntimeSource, KVShardEntries, Count, Counter, FromTarget, "`entries` of one shard"},
	{RuntimeSource, KVShardQueued, Count, Gauge, FromTarget, "`queued` of one shard"},

	{RuntimeSource, EtcdCommits, Count, Counter, FromTarget, "etcd: backend commits, each a batch of writes"},
	{RuntimeSource, EtcdCommitTime, Nanoseconds, Counter, FromTarget, "etcd: total backend commit latency"},
	{RuntimeSource, EtcdProposalsPending, Count, Gauge, FromTarget, "etcd: pending proposals"},
	{RuntimeSource, EtcdProposalsFailed, Count, Counter, FromTarget, "etcd: failed proposals"},
	{RuntimeSource, EtcdLeaderChanges, Count, Counter, FromTarget, "etcd: leader changes seen by this node"},
	{RuntimeSource, EtcdSlowApplies, Count, Counter, FromTarget, "etcd: entries that took more than 100 ms to apply"},
	{RuntimeSource, EtcdSlowReads, Count, Counter, FromTarget, "etcd: slow read index requests of linearizable reads"},
	{
		RuntimeSource, EtcdHeartbeatsLate, Count, Counter, FromTarget,
		"etcd: heartbeats that the leader sent late, usually because of a slow disk or CPU",
	},
	{RuntimeSource, EtcdDatabaseBytes, Bytes, Gauge, FromTarget, "etcd: database file size"},
	{RuntimeSource, EtcdMemory, Bytes, Gauge, FromTarget, "etcd: resident memory"},

	{RuntimeSource, RedisMemory, Bytes, Gauge, FromTarget, "Redis: allocated memory"},
	{RuntimeSource, RedisBlockedClients, Count, Gauge, FromTarget, "Redis: blocked clients, for example in WAIT"},
	{
		RuntimeSource, RedisReplicationOffset, Bytes, Counter, FromTarget,
		"Redis: replication offset; a failover may reset it",
	},
	{RuntimeSource, RedisReplicas, Count, Gauge, FromTarget, "Redis: connected replicas"},
	{
		RuntimeSource, RedisReplicaLagBytes, Bytes, Gauge, FromTarget,
		"Redis: replication lag of the slowest replica; replicas acknowledge once a second",
	},
	{RuntimeSource, RedisFullResyncs, Count, Counter, FromTarget, "Redis: full resyncs served to replicas"},
	{RuntimeSource, RedisPendingFsyncs, Count, Gauge, FromTarget, "Redis: AOF fsyncs pending or in progress"},
	{RuntimeSource, RedisDelayedAOFWrites, Count, Counter, FromTarget, "Redis: AOF writes delayed by a slow fsync"},
	{RuntimeSource, RedisAOFBytes, Bytes, Gauge, FromTarget, "Redis: AOF size"},
	{
		RuntimeSource, RedisForkTime, Nanoseconds, Gauge, FromTarget,
		"Redis: duration of the last fork, which blocks all requests",
	},

	{RuntimeSource, FailedSamples, Count, Counter, FromTarget, readingsFailedDoc},

	{DiskSource, DiskOpsBeingDelayed, Count, Gauge, FromTestbed, "operations that a fault is delaying now"},
	{DiskSource, DiskCount, Count, Counter, FromTestbed, "operations, those of probes included"},
	{DiskSource, DiskBytes, Bytes, Counter, FromTestbed, "bytes read or written"},
	{DiskSource, DiskErrors, Count, Counter, FromTestbed, "errors of the backing file system"},
	{DiskSource, DiskBackingFSTime, Nanoseconds, Counter, FromTestbed, "time in the backing file system"},
	{DiskSource, DiskDelay, Nanoseconds, Counter, FromTestbed, "total injected delay"},
	{DiskSource, DiskDelayedOps, Count, Counter, FromTestbed, "operations that a fault delayed"},
	{DiskSource, DiskNodeOps, Count, Counter, FromTestbed, "operations of the node's own processes"},
	{
		DiskSource, DiskNodeErrors, Count, Counter, FromTestbed,
		"failed operations of the node's own processes, for any reason",
	},
	{DiskSource, FailedSamples, Count, Counter, FromTestbed, readingsFailedDoc},
}

// ZooKeeperMetrics are the additional [RuntimeSource] metrics of ZooKeeper and its JVM.
var ZooKeeperMetrics = []Metric{
	{RuntimeSource, ZKOutstandingRequests, Count, Gauge, FromTarget, "ZooKeeper: outstanding requests"},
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
	{RuntimeSource, ZKIsLeader, Count, Gauge, FromTarget, "ZooKeeper: 1 on the leader"},
	{RuntimeSource, ZKStageCount, Count, Counter, FromTarget, "ZooKeeper: number of occurrences"},
	{RuntimeSource, ZKStageTime, Nanoseconds, Counter, FromTarget, "ZooKeeper: total time"},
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
