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
		count(KernelTimesScheduled, "the number of times that one of the node's threads got a CPU"),
		time(KernelRunQueueWait, "the time that the node's threads waited for a CPU, not counting time under a "+
			"CPU quota's throttling. When a wait ends, its time is also divided among the four `behind_` "+
			"metrics"),
		time(KernelWaitBehindOwnThreads, "the time spent waiting for a CPU that the node's own threads were using"),
		time(KernelWaitBehindOtherNodes, "the time spent waiting for a CPU that other nodes were using"),
		time(KernelWaitBehindOtherTasks, "the time spent waiting for a CPU that any other task was using, "+
			"including brownout itself"),
		time(KernelWaitOnIdleCPU, "the time spent waiting for a CPU that was idle, because it was slow to wake "+
			"up or the hypervisor had taken it away"),
		time(KernelThrottledTime, "time that threads were held by a CPU quota"),
		count(KernelFsyncCount, "fsync, fdatasync and similar calls, and writes to files opened with O_SYNC or O_DSYNC"),
		time(KernelFsyncTime, "the time spent in the calls that `fsync_count` counts"),
		count(KernelFileReadCount, "reads of regular files and block devices"),
		time(KernelFileReadTime, "the time spent in the calls that `file_read_count` counts"),
		count(KernelFileWriteCount, "writes to regular files and block devices, except those that "+
			"`fsync_count` counts"),
		time(KernelFileWriteTime, "the time spent in the calls that `file_write_count` counts"),
		count(KernelOtherFileCallCount, "other file calls, such as open, rename, unlink, truncate and fallocate"),
		time(KernelOtherFileCallTime, "the time spent in the calls that `file_other_count` counts"),
		time(KernelDiskSleepTime, "the time that threads were blocked in fsyncs, reads, writes and other file calls"),
		count(KernelDiskSleepCount, "the number of times that a thread blocked in an fsync or another file "+
			"call. One call can block several times"),
		count(KernelLockWaitCount, "the number of times that a thread blocked on a lock: a pthread or Rust "+
			"mutex, a semaphore shared between processes, or flock"),
		time(KernelLockWaitTime, "the time that threads were blocked on the locks that `lock_count` counts. "+
			"Go's mutexes and Java's monitors are not included, because the kernel cannot see them"),
		time(KernelPageFaultTime, "the time that threads were blocked in page faults. If the kernel has "+
			"pressure stall information (PSI), other waits for memory count too"),
		time(KernelReclaimTime, "the time that threads spent freeing memory before they could allocate it "+
			"(direct and cgroup reclaim)"),
		count(FailedSamples, readingsFailedDoc),

		sched(SchedBusiestThreadCPUTime, "the CPU time of the node's busiest thread, which is chosen again for "+
			"each interval between samples"),
		sched(SchedBusiestThreadWaitTime, "the time that the node's busiest thread (see `busiest_run_ns`) "+
			"waited for a CPU"),
		sched(SchedGCThreadCPUTime, "the CPU time of a JVM's garbage collector threads. It is missing if the "+
			"node has no such threads"),

		rtt(TCPMinSmoothedRTT, "the lowest estimated round-trip time (smoothed RTT) among the connections "+
			"whose data was acknowledged since the last sample. Delayed acknowledgements can make it too high"),
		rtt(TCPMinRTT, "the lowest round-trip time of any connection in about the last five minutes"),
		queue(TCPSendQueue, "bytes written and not yet acknowledged"),
		total(TCPSegments, "data segments sent, retransmissions included"),
		total(TCPOpened, "the number of new connections. One that opens and closes between two samples is not counted"),
		rtt(TCPToMinSmoothedRTT, "the same as `{side}_rtt_low_ns`, but only for connections to the node in the "+
			"metric's name"),
		rtt(TCPToMinRTT, "the lowest round-trip time to the node in the metric's name, in about the last five minutes"),
		queue(TCPToSendQueue, "the bytes written for the node in the metric's name that it has not yet acknowledged"),
		total(TCPToSegments, "the data segments sent to the node in the metric's name, including retransmissions"),
		total(TCPToRetrans, "the segments retransmitted to the node in the metric's name"),
		traffic(TCPToSent, "the bytes that were sent to the node in the metric's name, and that it acknowledged"),
		traffic(TCPInterfaceSent, "the bytes that any process sent on the node's network interfaces, except loopback"),
		traffic(TCPInterfaceReceived, "the bytes received on the node's network interfaces, except loopback"),
	}
}
