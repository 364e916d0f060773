package run

// KernelSource is the source of the metrics that scheduler and system call tracepoints collect for a node's threads.
const KernelSource = "kernel"

// Names of the metrics of [KernelSource]. A "behind" metric is the part of the run-queue wait during which the named
// kind of task occupied the CPU.
const (
	KernelTimesScheduled       = "runs"
	KernelRunQueueWait         = "runnable_ns"
	KernelWaitBehindOwnThreads = "behind_own_ns"
	KernelWaitBehindOtherNodes = "behind_nodes_ns"
	KernelWaitBehindOtherTasks = "behind_others_ns"
	KernelWaitOnIdleCPU        = "behind_idle_ns"
	KernelThrottledTime        = "throttled_ns"
	KernelFsyncCount           = "fsync_count"
	KernelFsyncTime            = "fsync_ns"
	KernelFileReadCount        = "file_read_count"
	KernelFileReadTime         = "file_read_ns"
	KernelFileWriteCount       = "file_write_count"
	KernelFileWriteTime        = "file_write_ns"
	KernelOtherFileCallCount   = "file_other_count"
	KernelOtherFileCallTime    = "file_other_ns"
	KernelDiskSleepTime        = "disk_blocked_ns"
	KernelDiskSleepCount       = "disk_count"
	KernelLockWaitCount        = "lock_count"
	KernelLockWaitTime         = "lock_ns"
	KernelPageFaultTime        = "fault_ns"
	KernelReclaimTime          = "reclaim_ns"
)

// Names of the metrics of [SchedSource] that describe single threads.
const (
	SchedBusiestThreadCPUTime  = "busiest_run_ns"
	SchedBusiestThreadWaitTime = "busiest_wait_ns"
	SchedGCThreadCPUTime       = "gc_run_ns"
)

// Names of the metrics of [TCPSource] that describe network paths.
const (
	TCPMinSmoothedRTT    = "{side}_rtt_low_ns"
	TCPMinRTT            = "{side}_rtt_min_ns"
	TCPSendQueue         = "{side}_send_queue_bytes"
	TCPSegments          = "{side}_segments"
	TCPOpened            = "{side}_opened"
	TCPToMinSmoothedRTT  = "to_{node}_rtt_low_ns"
	TCPToMinRTT          = "to_{node}_rtt_min_ns"
	TCPToSendQueue       = "to_{node}_send_queue_bytes"
	TCPToSegments        = "to_{node}_segments"
	TCPToRetrans         = "to_{node}_retrans"
	TCPToSent            = "to_{node}_sent_bytes"
	TCPInterfaceSent     = "interface_sent_bytes"
	TCPInterfaceReceived = "interface_received_bytes"
)

// kernelMetrics returns the definitions of the kernel metrics on which the latency breakdown, [Account], is based.
func kernelMetrics() []Metric {
	row := func(source string, unit Unit, kind MetricKind) func(name, doc string) Metric {
		return func(name, doc string) Metric { return Metric{source, name, unit, kind, FromNode, doc} }
	}
	count := row(KernelSource, Count, Counter)
	time := row(KernelSource, Nanoseconds, Counter)
	sched := row(SchedSource, Nanoseconds, Counter)
	rtt := row(TCPSource, Nanoseconds, Gauge)
	queue := row(TCPSource, Bytes, Gauge)
	total := row(TCPSource, Count, Counter)
	traffic := row(TCPSource, Bytes, Counter)
	return []Metric{
		count(KernelTimesScheduled, "times that a thread got a CPU"),
		time(KernelRunQueueWait, "run-queue wait, without throttled time; the next four split it when a wait ends"),
		time(KernelWaitBehindOwnThreads, "run-queue wait behind the node's own threads"),
		time(KernelWaitBehindOtherNodes, "run-queue wait behind other nodes"),
		time(KernelWaitBehindOtherTasks, "run-queue wait behind any other task, brownout's included"),
		time(KernelWaitOnIdleCPU, "run-queue wait on an idle CPU: wake-up latency and steal"),
		time(KernelThrottledTime, "time that threads were held by a CPU quota"),
		count(KernelFsyncCount, "fsync, fdatasync and similar calls, and writes to files opened with O_SYNC or O_DSYNC"),
		time(KernelFsyncTime, "time in those calls"),
		count(KernelFileReadCount, "reads of regular files and block devices"),
		time(KernelFileReadTime, "time in those calls"),
		count(KernelFileWriteCount, "other writes to regular files and block devices"),
		time(KernelFileWriteTime, "time in those calls"),
		count(KernelOtherFileCallCount, "other file calls, such as open, rename, unlink, truncate and fallocate"),
		time(KernelOtherFileCallTime, "time in those calls"),
		time(KernelDiskSleepTime, "time asleep in all these sync and file calls"),
		count(KernelDiskSleepCount, "those sleeps; a call can sleep several times"),
		count(KernelLockWaitCount, "sleeps on a contended pthread or Rust mutex, process-shared semaphore or flock"),
		time(KernelLockWaitTime, "time in those sleeps; the kernel cannot see Go's mutexes and Java's monitors"),
		time(KernelPageFaultTime, "time asleep in page faults and, with PSI, in other memory stalls"),
		time(KernelReclaimTime, "time in direct and cgroup memory reclaim"),
		count(FailedSamples, readingsFailedDoc),

		sched(SchedBusiestThreadCPUTime, "on-CPU time of the busiest thread of each interval"),
		sched(SchedBusiestThreadWaitTime, "run-queue wait of that thread"),
		sched(SchedGCThreadCPUTime, "on-CPU time of a JVM's GC threads; missing if there are none"),

		rtt(TCPMinSmoothedRTT, "lowest smoothed RTT of the connections that had data acknowledged since the last sample; "+
			"delayed ACKs inflate it"),
		rtt(TCPMinRTT, "lowest RTT of any connection in about the last five minutes"),
		queue(TCPSendQueue, "bytes written and not yet acknowledged"),
		total(TCPSegments, "data segments sent, retransmissions included"),
		total(TCPOpened, "connections that a sample found for the first time"),
		rtt(TCPToMinSmoothedRTT, "as `{side}_rtt_low_ns`, for one peer"),
		rtt(TCPToMinRTT, "as `{side}_rtt_min_ns`, for one peer"),
		queue(TCPToSendQueue, "as `{side}_send_queue_bytes`, for one peer"),
		total(TCPToSegments, "as `{side}_segments`, for one peer"),
		total(TCPToRetrans, "as `{side}_retrans`, for one peer"),
		traffic(TCPToSent, "as `{side}_sent_bytes`, for one peer"),
		traffic(TCPInterfaceSent, "bytes that any process sent on the namespace's interfaces, without loopback"),
		traffic(TCPInterfaceReceived, "bytes received on those interfaces"),
	}
}
