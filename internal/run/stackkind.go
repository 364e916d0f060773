package run

import "strings"

// Categories of stacks, as returned by [StackKind].
const (
	StackGC            = "gc"            // runs, assists or waits for the GC
	StackSerialization = "serialization" // encodes or decodes
	StackLock          = "lock"          // waits for a contended lock
	StackFsync         = "fsync"         // makes written data durable
	StackFile          = "file"          // reads, writes or opens files
	StackNetwork       = "network"       // sends or receives
	StackMemory        = "memory"        // page faults, swapping and memory reclaim
	StackIdle          = "idle"          // has nothing to do: waits for events, timers or work
	StackOther         = "other"
)

// BreakpointFrame is a synthetic innermost frame. It marks an off-CPU [Stack] that waits at the entry of a function.
const BreakpointFrame = "[breakpoint]"

// StackKind returns the category of a stack in a [StackSample]; onCPU is true if the thread was on a CPU.
//
// The innermost function that matches a known pattern decides the category. For example, an encoder that writes to a
// socket is [StackNetwork], and an encoder that assists the GC is [StackGC]. Generic names, such as a condition wait,
// count only if nothing else matches. An unexplained futex wait counts as a lock, since a stripped binary shows no
// other sign of a lock. A thread that is serving a request is never idle.
func StackKind(frames string, onCPU bool) string {
	// The profiler merges the stacks that have too little time to be listed. Their category is part of the merged name,
	// as in "[other];[lock]".
	if _, kind, ok := strings.Cut(frames, "[other];["); ok {
		return strings.TrimSuffix(kind, "]")
	}

	specific, generic := offCPUPatternTiers, [][]stackPatterns(nil)
	atBreakpoint := strings.HasSuffix(frames, BreakpointFrame)
	if onCPU {
		specific, generic = onCPUPatternTiers, genericOnCPUPatternTiers
	} else if atBreakpoint {
		specific = breakpointPatternTiers
	}

	kind := matchTiers(frames, specific)
	if kind == "" && (onCPU || atBreakpoint) && isInCodec(frames) {
		return StackSerialization
	}
	if kind == "" {
		kind = matchTiers(frames, generic)
	}
	if kind == "" || (kind == StackIdle && strings.HasPrefix(frames, RequestFrame)) {
		return StackOther
	}
	return kind
}

// matchTiers returns the category of the innermost match in the first tier that has one, or "".
func matchTiers(frames string, tiers [][]stackPatterns) (kind string) {
	frames = ";" + frames + ";"
	for _, tier := range tiers {
		innermost := -1
		for _, patterns := range tier {
			for _, name := range patterns.names {
				if !strings.Contains(frames, name) { // much faster than LastIndex, and most names do not match
					continue
				}
				if at := strings.LastIndex(frames, name); at > innermost {
					kind = patterns.kind
					innermost = at
				}
			}
		}
		if kind != "" {
			break
		}
	}
	return kind
}

// A stackPatterns lists substrings of function names that indicate one category of stack. A ";" matches the beginning
// or the end of a name.
type stackPatterns struct {
	kind  string
	names []string
}

// Kernel functions that indicate the same category in on-CPU and off-CPU stacks.
var (
	kernelFsyncPatterns = stackPatterns{StackFsync, []string{
		";do_fsync", ";vfs_fsync", "_sys_fsync;", "_sys_fdatasync;", "_sys_sync;", "_sys_syncfs;", "_sys_msync;",
		"_sys_sync_file_range", ";ksys_sync", ";generic_write_sync",
		";seccomp_do_user_notification", // brownout intercepts fsyncs before the kernel begins them
	}}
	kernelFilePatterns = stackPatterns{StackFile, []string{
		";vfs_", ";do_sys_open", ";do_filp_open", ";path_openat", ";do_unlinkat", ";do_renameat", ";do_mkdirat",
		";iterate_dir", ";io_write;", ";io_read;", ";generic_file_",
		";ext4_", ";xfs_", ";btrfs_", ";fuse_", ";ovl_", ";nfs_", ";f2fs_", ";blkdev_", ";do_writepages",
		";balance_dirty_pages", ";filemap_",
	}}
	kernelNetworkPatterns = stackPatterns{StackNetwork, []string{
		";sock_", ";__sock_", ";sk_", ";tcp_", ";__tcp_", ";udp_", ";unix_", ";inet_", ";inet6_", ";ip_", ";ip6_",
		";__sys_send", ";__sys_recv", ";___sys_send", ";___sys_recv",
		";net_rx_action", ";net_tx_action", ";__dev_queue_xmit", ";__netif_receive_skb", ";process_backlog", ";tun_",
		";veth_", ";tap_",
	}}
	kernelMemoryPatterns = stackPatterns{StackMemory, []string{
		";try_to_free_", ";do_try_to_free_", ";shrink_", ";do_swap_page", ";swap_read", ";swapin_",
		";throttle_direct_reclaim", ";mem_cgroup_oom", ";mem_cgroup_handle_over_high",
		";__mem_cgroup_handle_over_high", ";reclaim_high", ";out_of_memory", ";try_to_compact", ";compact_zone",
		";__alloc_pages_slowpath", ";memory_reclaim",
	}}
	pageFaultPatterns = stackPatterns{StackMemory, []string{
		"exc_page_fault", ";do_user_addr_fault", ";handle_mm_fault", ";do_page_fault", ";do_mem_abort", ";do_madvise",
		"_sys_madvise", "_sys_mmap", "_sys_munmap", "_sys_brk",
	}}
)

// Patterns for the functions of garbage collectors. Go's GC functions have a common prefix. The JVM's GC functions are
// matched by class or, if the JVM's library has no symbols, by the name of their thread.
var (
	gcFrames = []string{
		";runtime.gc", ";runtime.GC", ";runtime.scanobject", ";runtime.scanObject", ";runtime.scanblock",
		";runtime.scanstack", ";runtime.scanSpan", ";runtime.greyobject", ";runtime.markroot",
		";runtime.bgsweep", ";runtime.sweepone", ";runtime.(*sweepLock", ";runtime.(*mspan).sweep",
		";runtime.bgscavenge", ";runtime.wbBufFlush", ";runtime.(*gcWork)", ";runtime.(*gcControllerState)",
		";runtime.deductAssistCredit", ";runtime.deductSweepCredit", ";runtime.tryDeferToSpanScan",
		";runtime.(*spanInlineMarkBits)", ";runtime.(*spanQueue)",
		";G1", ";GC Thread", ";GC_", ";PSPromotion", ";PSParallelCompact", ";PSScavenge", ";ParallelScavenge",
		";ParCompaction", ";ParallelGC", ";DefNew", ";SerialHeap", ";SerialFullGC", ";MarkSweep",
		";Shenandoah", ";ZMark", ";ZRelocate", ";ZDriver", ";ZWorker", ";ZGeneration", ";ZHeap", ";ZBarrier",
		";ZCollect", ";VM_G1", ";VM_GC", ";VM_Gen", ";VM_Parallel", ";VM_CollectForMetadata",
		";MarkFromRoots", ";ReferenceProcessor", ";CollectedHeap::collect", ";MemAllocator::mem_allocate_slow",
		";ConcurrentMark",
		";v8::internal::Heap::", ";v8::internal::MarkCompact", ";v8::internal::Scaveng",
		";v8::internal::ConcurrentMarking", ";v8::internal::IncrementalMarking", ";v8::internal::MinorMark",
		";v8::internal::Sweeper", ";v8::internal::PageEvacuationJob", ";v8::internal::PointersUpdatingJob",
		";gc_collect", ";deduce_unreachable", ";PyGC_Collect", ";_PyGC_Collect", ";_Py_RunGC", ";visit_decref",
		";visit_reachable",
		"::gc_heap::", ";rb_gc", ";gc_sweep", ";gc_marks", ";erts_garbage_collect",
	}
	gcWaitFrames = []string{ // functions in which a thread waits for the GC
		";runtime.stopTheWorld", ";runtime.gcParkAssist", ";runtime.gcStart", ";runtime.GC", ";runtime.forEachP",
		";SafepointSynchronize::block", ";SafepointMechanism::", ";CollectedHeap::collect", "::mem_allocate_work",
		";MemAllocator::mem_allocate_slow", "CollectForAllocation::", ";GCLocker::stall",
	}
)

// lockFrames matches the functions that acquire a lock or spin on it.
var lockFrames = []string{
	";sync.(*Mutex).lockSlow", ";sync.(*Mutex).Lock", ";internal/sync.(*Mutex).lockSlow",
	";internal/sync.(*Mutex).Lock", ";sync.(*RWMutex)", ";sync.runtime_doSpin", ";runtime.lock2",
	"queued_spin_lock_slowpath", ";rwsem_", ";__mutex_lock", ";mutex_spin", ";osq_lock",
	"pthread_mutex_lock", "pthread_rwlock_", "pthread_spin_lock", "_lll_lock_", "lll_mutex_lock", "parking_lot",
	"std::sys::sync::mutex", "std::sys::sync::rwlock", "std::sync::mutex", "std::mutex::lock", "folly::SharedMutex",
	"ObjectMonitor::enter", "ObjectMonitor::TrySpin", "ObjectMonitor::try_spin", "ObjectSynchronizer::enter",
	"LightweightSynchronizer::enter", "SharedRuntime::monitor_enter", "complete_monitor_locking", "ReentrantLock.lock",
	"ReentrantReadWriteLock",
	"Monitor::lock", "Mutex::lock",
}

// onCPUPatternTiers and offCPUPatternTiers hold the patterns for on-CPU and off-CPU stacks in order of priority.
// [StackKind] uses the first tier that has a match.
var onCPUPatternTiers = [][]stackPatterns{
	{kernelFsyncPatterns, kernelMemoryPatterns}, // these take priority over the file system functions that they call
	{
		kernelNetworkPatterns, kernelFilePatterns,
		{StackGC, gcFrames},
		{StackLock, lockFrames},
	},
}

// genericOnCPUPatternTiers apply only to a stack that is not in a codec.
var genericOnCPUPatternTiers = [][]stackPatterns{
	{
		{StackNetwork, []string{";net.(*", ";internal/poll.(*FD).Write", ";internal/poll.(*FD).Read", ";crypto/tls.", "SocketChannelImpl", "SocketDispatcher"}},
		{StackIdle, []string{";runtime.findRunnable", ";runtime.schedule;", ";runtime.mcall;runtime.park_m", ";runtime.sysmon", ";do_epoll_wait", ";ep_poll", ";schedule;", ";do_futex"}},
	},
	{pageFaultPatterns},
}

var offCPUPatternTiers = [][]stackPatterns{
	{
		kernelFsyncPatterns, kernelMemoryPatterns,
		// A thread that stops the world sleeps in the same calls as an idle thread, so it must be matched first.
		{StackGC, []string{";runtime.stopTheWorldWithSema;"}},
		// The kernel's record of the wait adds the frame "[condition]". It is reliable, whereas the frames before it
		// are only a guess.
		{StackIdle, []string{";[condition];"}},
	},
	{
		kernelFilePatterns,
		{StackNetwork, []string{";tcp_", ";sk_wait_data", ";sk_stream_wait", ";sock_alloc_send", ";unix_stream_", ";unix_dgram_", ";udp_", ";__skb_wait_for_more_packets", ";inet_stream_connect", ";inet_csk_accept"}},
		{StackGC, gcWaitFrames},
		{StackLock, append([]string{";runtime.semacquire", ";rt_mutex", ";down_read", ";down_write", ";futex_lock_pi", ";locks_lock_inode_wait", ";fcntl_setlk", "[mutex]"}, lockFrames...)},
		{StackIdle, []string{
			";[idle];", ";ep_poll", ";do_epoll_", ";do_poll", ";do_sys_poll", ";do_select", "nanosleep", ";do_wait;",
			";do_sigtimedwait", "_sys_pause", ";io_cqring_wait", ";read_events", ";pipe_read", ";anon_pipe_read",
			";eventfd_read",
			";signalfd_", ";timerfd_read", ";inotify_read", ";do_signal_stop", ";do_freezer_trap", ";ptrace_stop",
			";runtime.stopm", ";runtime.findRunnable", ";runtime.notetsleep", ";runtime.sysmon", ";runtime.mPark",
			";runtime.stoplockedm", ";runtime.templateThread", ";runtime.usleep",
			"ConditionObject.await", "ThreadPoolExecutor.getTask", "ForkJoinPool.awaitWork", "ForkJoinPool.runWorker",
			"BlockingQueue.take", "BlockingQueue.poll", "SynchronousQueue", "CountDownLatch.await", "Object.wait",
			"ObjectMonitor::wait",
			"Thread.sleep", "ReferenceHandler", "Monitor::wait", "WatcherThread::", "CompileQueue::get",
			"WorkerThreads", "GangWorker", "WorkerThread::run", "tokio::runtime", "rayon_core", "std::thread::sleep",
			"std::thread::park",
		}},
	},
	{{StackLock, []string{"AbstractQueuedSynchronizer.acquire", "AbstractQueuedSynchronizer.parkAndCheck"}}},
	{{StackIdle, []string{
		"pthread_cond_", "pthread_join", "sem_wait", "sem_timedwait", "condition_variable", "std::sys::sync::condvar",
		"Unsafe_Park", "Unsafe.park", "LockSupport.park", "PlatformEvent::park", "Parker::park",
	}}},
	{{StackLock, []string{";futex_", ";do_futex", ";__futex_", "_sys_futex"}}, pageFaultPatterns},
}

// breakpointPatternTiers classify a wait at a breakpoint by the work that it lengthens.
var breakpointPatternTiers = [][]stackPatterns{
	{{StackGC, gcFrames}, {StackGC, gcWaitFrames}, {StackLock, lockFrames}},
}
