package lessons

import "brownout/internal/run"

// All lists the lessons of `brownout learn`, in the order in which they should be read.
var All = []Lesson{
	{
		Culprit: run.CulpritDisk, Title: "A slow disk",
		Mechanism: `A Raft node must not acknowledge a log entry before it is on disk, or a crash could undo an acknowledged write. Each write therefore waits for an fsync on the leader and one on a follower. They run in parallel, and the slower one sets the latency. Reads do not wait for a disk.`,
		Symptoms:  `Write latency rises by one to two fsyncs, and reads stay fast. Throughput holds, because all writes that arrive during one fsync share the next.`,
		Tools: []Tool{
			{"iostat -x 1", "`f_await` and `w_await`: how long flushes and writes take; `%util`: how busy the device is"},
			{
				"strace -f -T -e trace=fsync,fdatasync -p PID",
				"how long each fsync of the process takes, even if the device looks idle",
			},
			{"cat /proc/pressure/io", "the share of time in which a task was stalled on I/O"},
		},
		Remedy: `Transfer leadership to a node with a healthy disk first. Then find other writers on the device, raise its I/O limit, or replace it. Larger batches help where fsync is inherently slow.`,
		Demos: []Demo{
			{
				Name: "disk-leader", Fault: `Each fsync on the leader takes 30 ms longer.`,
				Effect: `Every write waits for the leader's fsync. A write that arrives during an fsync also queues behind that one, so it waits for more than one.`,
				Fix:    `Leadership moves to another node. The disk is still slow, but it now belongs to a follower, and the other two disks form a quorum.`,
			},
			{
				Name: "disk-follower", Fault: `Each fsync on one follower takes 30 ms longer.`,
				Effect: `The leader needs only the first follower that acknowledges, which is now always the other one. Client impact is small, but the redundancy is gone: if the other follower slows down or fails, every write waits for this disk.`,
				Fix:    `The disk is replaced.`,
			},
		},
	},
	{
		Culprit: run.CulpritNetwork, Title: "A slow network",
		Mechanism: `A write commits when a majority has it, so the leader waits for one round trip to a follower. A linearizable read costs a round trip too, because the leader first confirms its leadership. Otherwise it could return stale data after another node was elected.`,
		Symptoms:  `Read and write latency rise by the same amount, about one round trip, while disks and CPUs are idle. Packet loss shows in tail latency first, because only some messages are retransmitted.`,
		Tools: []Tool{
			{"ping -i 0.2 PEER", "round-trip time, independent of the process"},
			{"ss -ti dst PEER", "`rtt`, `retrans` and `cwnd` of each connection. A slow peer process raises `rtt`, " +
				"too: compare with ping"},
			{"iperf3 -c PEER", "available bandwidth; it saturates the link while it runs"},
			{"ip -s link", "dropped and corrupted packets on this host"},
		},
		Remedy: `Repair or bypass the link, or move the leadership to a node that is close to a majority. Leases make reads independent of the round trip, but rely on clocks instead.`,
		Demos: []Demo{
			{
				Name: "network-leader", Fault: `Packets from the leader to its followers are delayed by 20 ms.`,
				Effect: `Every write waits for a follower's acknowledgement, and so does every read, because the leader confirms its leadership. Latency rises by 20 ms for both.`,
				Fix:    `The link is repaired.`,
			},
			{
				Name: "network-follower", Fault: `Packets from one follower are delayed by 20 ms.`,
				Effect: `The leader commits as soon as the other follower acknowledges. Client impact is small.`,
				Fix:    `The link is repaired.`,
			},
		},
	},
	{
		Culprit: run.CulpritCPU, Title: "CPU contention",
		Mechanism: `A request wakes several threads in turn: one reads it from the network, one writes the log, others replicate it and read the acknowledgements. When other processes saturate the CPU, each thread waits in the run queue, and many short waits add up. The leader does the most work, so it suffers first.`,
		Symptoms:  `Everything on the node slows down at once: fsync, network and locks. Contention is therefore often mistaken for a slow disk or network. Run-queue latency distinguishes them.`,
		Tools: []Tool{
			{"mpstat -P ALL 1", "which CPUs have no idle time left; `%steal` is what the hypervisor gave to other machines"},
			{"cat /proc/PID/schedstat", "the second number is the time in ns that the main thread spent in the run " +
				"queue; `/proc/PID/task/*/schedstat` has all threads"},
			{"cat /proc/pressure/cpu", "the share of time in which a task waited for a CPU"},
		},
		Remedy: `Move the other processes away, or give the store a larger share (` + "`cpu.weight`" +
			`) or dedicated CPUs.`,
		Demos: []Demo{
			{
				Name: "cpu-leader", Fault: `Higher-priority processes compete for the leader's CPU.`,
				Effect: `Every step of a request waits in the run queue: reading it, writing the log, replicating it and reading the acknowledgements.`,
				Fix:    `The competing processes are moved away.`,
			},
			{
				Name: "cpu-follower", Fault: `Higher-priority processes compete for one follower's CPU.`,
				Effect: `Its acknowledgements are late, and the other follower completes the quorum. On a host with few CPUs the other nodes also get less CPU time, which can raise latency slightly.`,
				Fix:    `The competing processes are moved away.`,
			},
		},
	},
	{
		Culprit: run.CulpritThrottling, Title: "Throttling",
		Mechanism: `A container's CPU limit is a quota per period, usually 100 ms. Once the node exhausts it, the kernel stops all its threads until the next period, even if CPUs are idle. Requests queue meanwhile and use up more of the next period. A throttled leader serves no client, and it loses its leadership if the stall exceeds the election timeout.`,
		Symptoms:  `Average CPU usage looks low, yet requests take up to one period longer. Below a certain quota a backlog builds up, and latency grows without bound.`,
		Tools: []Tool{
			{"cat /sys/fs/cgroup/GROUP/cpu.stat", "`nr_throttled` against `nr_periods`, and `throttled_usec`: how " +
				"often and for how long the cgroup was throttled"},
			{"cat /sys/fs/cgroup/GROUP/cpu.max", "the quota and the period, in µs"},
		},
		Remedy: `Raise the limit, or remove it and let weights share the CPUs. Fewer threads (` + "`GOMAXPROCS`" +
			`, or the JVM's ` + "`-XX:ActiveProcessorCount`" + `) spend the quota more evenly.`,
		Demos: []Demo{
			{
				Name: "throttling-leader", Fault: `The leader is limited to 8 % of a CPU, less than it needs.`,
				Effect: `It runs for 8 ms of every 100 ms period and is stalled for the rest. The backlog grows.`,
				Fix:    `The limit is raised to two whole CPUs.`,
			},
			{
				Name: "throttling-follower", Fault: `One follower is limited to 3 % of a CPU, less than it needs.`,
				Effect: `It lags, and the other follower completes the quorum. Client impact is small.`,
				Fix:    `The limit is raised to two whole CPUs.`,
			},
		},
	},
	{
		Culprit: run.CulpritGC, Title: "Garbage collection",
		Mechanism: `GC has two costs. A stop-the-world collector halts the process, so a leader responds to neither clients nor followers; a long pause looks like a crash and triggers an election. A concurrent collector, such as Go's, takes CPU time instead: the less heap headroom it has, the more often it scans all live data, and allocating threads must assist it.`,
		Symptoms:  `Pauses show in tail latency: most requests miss them, and the rest wait until the pause ends. A collector that runs continuously slows every request.`,
		Tools: []Tool{
			{
				"GODEBUG=gctrace=1 PROGRAM",
				"Go: a line for each collection with its pauses, its CPU time and the heap before and after",
			},
			{"java -Xlog:gc*,safepoint …", "JVM: each pause with its reason, and how long threads took to stop"},
			{"jstat -gcutil PID 1000", "JVM: how full each part of the heap is, and the time spent collecting"},
		},
		Remedy: `Give GC more headroom: a higher ` + "`GOGC`" + ` or ` + "`GOMEMLIMIT`" + `, a larger ` + "`-Xmx`" +
			`; on a JVM, a collector with short pauses (G1, ZGC). Then allocate less.`,
		Demos: []Demo{
			{
				Name: "gc-leader", Fault: `The leader has a large live heap, a high allocation rate and almost no heap headroom.`,
				Effect: `GC scans the whole heap continuously. It takes CPU time from request threads, and allocating threads must assist it.`,
				Fix:    `GOGC is raised to 400 at run time, so GC runs far less often.`,
			},
			{
				Name: "gc-follower", Fault: `One follower has a 100 ms stop-the-world GC pause twice a second.`,
				Effect: `The other follower acknowledges meanwhile, and the pauses are too short to trigger an election. Client impact is small.`,
				Fix:    `The follower switches to a collector without long pauses.`,
			},
		},
	},
	{
		Culprit: run.CulpritSerialization, Title: "Serialization",
		Mechanism: `The leader encodes each command once, and every node decodes it before applying it. This happens in log order, so one slow entry blocks those behind it. A verbose format also makes entries larger on every disk and link.`,
		Symptoms:  `CPU usage is high, on followers too. Under light load the cost is barely visible; under heavier load the CPU saturates and requests queue.`,
		Tools: []Tool{
			{
				"perf record -g -p PID -- sleep 10; perf report",
				"the share of CPU time in functions that encode, decode, copy and allocate",
			},
			{"go tool pprof http://HOST/debug/pprof/profile", "the same for Go programs that serve profiles"},
			{"asprof -d 10 -f profile.html PID", "the same for a JVM, with async-profiler"},
		},
		Remedy: `Use a compact binary format, and drop unused fields. Every node has to be able to read the new format before the first one writes it.`,
		Demos: []Demo{
			{
				Name:   "serialization-leader",
				Fault:  `Each command has 100 named fields and 4 KiB of padding. The leader starts to encode them as XML instead of binary.`,
				Effect: `Every node parses all of it before applying the command. The CPUs saturate, and requests queue.`,
				Fix:    `The leader switches back to the binary codec, without a restart. The fields and the padding stay.`,
			},
			{
				Name:   "serialization-follower",
				Fault:  `The current leader encodes log entries as XML, and adds 100 named fields and 4 KiB of padding to each command. The other nodes are configured normally.`,
				Effect: `The leader's setting affects the whole cluster, because every node must parse what it writes.`,
				Fix:    `Leadership moves to another node. The setting is harmless on a follower, which encodes nothing, but the problem returns if that node leads again.`,
			},
		},
	},
	{
		Culprit: run.CulpritLocks, Title: "Lock contention",
		Mechanism: `All nodes apply the same entries in the same order, and a lock keeps readers from seeing a half-applied one. A thread that holds it for a slow scan, a log line or a remote call blocks all others. Disk, network and CPU are idle meanwhile.`,
		Symptoms:  `Latency rises although no resource is saturated, and more hardware does not help. The stacks of the blocked threads end in the same lock.`,
		Tools: []Tool{
			{
				"go tool pprof http://HOST/debug/pprof/mutex",
				"Go: which code held the locks that others waited for (needs `runtime.SetMutexProfileFraction`)",
			},
			{"jstack PID", "JVM: the threads that wait for a lock, and the one that holds it"},
			{"strace -c -f -e trace=futex -p PID", "how much time threads spend waiting for each other"},
		},
		Remedy: `Shorten the critical section, shard the lock, or let readers use an immutable snapshot.`,
		Demos: []Demo{
			{
				Name: "locks-leader", Fault: `Each read takes 5 ms longer while it holds the global state lock.`,
				Effect: `Reads block each other, and committed writes queue behind them before they are acknowledged. Only the leader serves reads, so only its lock matters.`,
				Fix:    `A rolling restart switches the nodes to a read-write lock. Each read still takes 5 ms longer, but reads no longer wait for each other.`,
			},
			{
				Name:   "locks-follower",
				Fault:  `One follower holds its state lock 20 ms longer for each batch of entries.`,
				Effect: `It acknowledges an entry once that is on disk and applies it later. Its state lags slightly, and no request waits for it.`,
				Fix:    `The slow code is removed.`,
			},
		},
	},
	{
		Culprit: run.CulpritDownstream, Title: "The next bottleneck, downstream",
		Mechanism: `This store writes each change through to a cache before it responds. While the store is slow, it shields the cache, because fewer requests get that far. Once the store is fast again, the cache gets the full load.`,
		Symptoms:  `The fix works and throughput rises, then requests time out at another component. Every stage in the store is fast except the wait for the cache.`,
		Tools: []Tool{
			{"ss -tni dst CACHE", "a growing `Send-Q` and `notsent`: the cache receives more than it can accept"},
			{"the caller's log", "timeouts with the address of the other component"},
		},
		Remedy: `Measure downstream capacity before you remove a bottleneck. Rate-limit the dependency, drop retries that only add load, and let writes succeed when the cache fails.`,
		Demos: []Demo{
			{
				Name: "downstream", Fault: `Each fsync on the leader takes 100 ms longer.`,
				Effect: `Writes wait for the disk, which is the obvious bottleneck.`,
				Fix:    `The disk is repaired, and writes reach the cache at the full rate. The link to the cache now saturates, and writes time out.`,
			},
		},
	},
}
