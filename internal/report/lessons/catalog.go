package lessons

import "brownout/internal/run"

// All lists the lessons of `brownout learn`, in the order in which they should be read.
var All = []Lesson{
	{
		Culprit: run.CulpritDisk, Title: "A slow disk",
		Mechanism: `A Raft node must not acknowledge a log entry before it is on disk, or a crash could undo an acknowledged write. With three nodes, each write therefore waits for an fsync on the leader and one on a follower. They run in parallel, and the slower one sets the latency. Reads do not wait for a disk.`,
		Symptoms:  `Write latency rises by the duration of one to two fsyncs, and reads stay fast. At a fixed request rate, throughput usually does not fall, because all writes that arrive during one fsync are flushed together by the next fsync.`,
		Tools: []Tool{
			{
				"iostat -x 1",
				"shows how long flushes and writes take in its columns `f_await` and `w_await`, and how busy the " +
					"disk is in `%util`.",
			},
			{
				"strace -f -T -e trace=fsync,fdatasync -p PID",
				"shows how long each fsync of the process takes. It reveals slow fsyncs even if the disk looks " +
					"idle.",
			},
			{
				"cat /proc/pressure/io",
				"shows the share of time in which at least one task on the host was waiting for I/O.",
			},
		},
		Remedy: `Transfer leadership to a node with a healthy disk first. Then look for other programs that write to the slow disk, raise the disk's I/O limit, or replace the disk. If fsync is always slow on your hardware, put more writes into each fsync.`,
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
			{
				"ping -i 0.2 PEER",
				"measures the round-trip time to another node. The kernel answers the ping, so a slow store " +
					"process on that node does not affect the result.",
			},
			{
				"ss -ti dst PEER",
				"shows the round-trip time (`rtt`), the retransmissions (`retrans`) and the congestion window " +
					"(`cwnd`) of each TCP connection to another node. A slow process on that node can raise `rtt` " +
					"too, so blame the network only if `ping` is also slow.",
			},
			{
				"iperf3 -c PEER",
				"measures the bandwidth that is available to another node. It saturates the link while it runs.",
			},
			{
				"ip -s link",
				"shows how many packets this host's network interfaces have dropped or received corrupted.",
			},
		},
		Remedy: `Repair or bypass the link, or move the leadership to a node that is close to a majority. With a leader lease, the leader serves reads for a limited time without asking its followers. That saves the round trip, but is correct only if the nodes' clocks run at about the same speed.`,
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
		Symptoms:  `Everything on the node slows down at once: fsync, network and locks. Contention is therefore often mistaken for a slow disk or network. To tell them apart, check how long the threads wait in the run queue for a CPU.`,
		Tools: []Tool{
			{
				"mpstat -P ALL 1",
				"shows which CPUs have no idle time left. Its column `%steal` is the CPU time that the hypervisor " +
					"gave to other virtual machines.",
			},
			{
				"cat /proc/PID/schedstat",
				"prints three numbers. The second is the time in nanoseconds that the process's main thread has " +
					"waited for a CPU. The files `/proc/PID/task/*/schedstat` have the same numbers for every thread.",
			},
			{
				"cat /proc/pressure/cpu",
				"shows the share of time in which at least one task on the host was waiting for a CPU.",
			},
		},
		Remedy: `Move the competing processes to other CPUs or hosts, or give the store a larger CPU share (` + "`cpu.weight`" +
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
		Symptoms:  `Average CPU usage looks low, yet some requests are delayed by up to one period of the CPU quota, usually 100 ms. If the quota is too small for the load, a backlog builds up, and latency grows without bound.`,
		Tools: []Tool{
			{
				"cat /sys/fs/cgroup/GROUP/cpu.stat",
				"shows how often and for how long the kernel throttled a cgroup. `nr_throttled` counts the " +
					"throttled periods, `nr_periods` counts all periods, and `throttled_usec` is the total throttled " +
					"time.",
			},
			{
				"cat /sys/fs/cgroup/GROUP/cpu.max",
				"shows a cgroup's CPU quota and the length of its period, both in microseconds. For example, " +
					"`50000 100000` allows half a CPU.",
			},
		},
		Remedy: `Raise the CPU limit, or remove it and divide the CPUs among containers by weight instead. Fewer threads (` + "`GOMAXPROCS`" +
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
		Symptoms:  `Garbage collection pauses show in tail latency. Most requests run between two pauses and stay fast, but a request that meets a pause waits until the pause ends. A collector that runs continuously slows every request.`,
		Tools: []Tool{
			{
				"GODEBUG=gctrace=1 PROGRAM",
				"makes a Go program print a line for each garbage collection. The line has the collection's " +
					"pauses, its CPU time, and the size of the heap before and after it.",
			},
			{
				"java -Xlog:gc*,safepoint …",
				"makes a JVM log each pause with its reason, and how long the threads took to stop.",
			},
			{
				"jstat -gcutil PID 1000",
				"shows once a second how full each part of a JVM's heap is, and how much time the JVM has spent " +
					"collecting garbage.",
			},
		},
		Remedy: "Give the garbage collector more spare memory. In Go, raise `GOGC` or `GOMEMLIMIT`. On a JVM, " +
			"raise `-Xmx`, and choose a collector with short pauses, such as G1 or ZGC. Then change the " +
			"program to allocate less.",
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
		Symptoms:  `CPU usage is high, on followers too. Under light load, the cost of encoding and decoding is barely visible; under heavier load the CPU saturates and requests queue.`,
		Tools: []Tool{
			{
				"perf record -g -p PID -- sleep 10; perf report",
				"profiles a process for 10 s. In the report, look at the share of CPU time in functions that " +
					"encode, decode, copy and allocate.",
			},
			{
				"go tool pprof http://HOST/debug/pprof/profile",
				"records a CPU profile of a Go program that serves profiles over HTTP. The profile shows how much " +
					"CPU time goes to encoding and decoding.",
			},
			{
				"asprof -d 10 -f profile.html PID",
				"records a CPU profile of a JVM for 10 s with async-profiler. The profile shows how much CPU time " +
					"goes to encoding and decoding.",
			},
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
		Mechanism: `All nodes apply the same entries in the same order, and a lock keeps readers from seeing a half-applied entry. A thread that holds this lock during a slow scan, a write to a log file or a remote call blocks all other threads. Disk, network and CPU are idle meanwhile.`,
		Symptoms:  `Latency rises although no resource is saturated, and more hardware does not help. The stacks of the blocked threads end in the same lock.`,
		Tools: []Tool{
			{
				"go tool pprof http://HOST/debug/pprof/mutex",
				"shows which code in a Go program held the locks that other goroutines waited for. The program " +
					"must turn this profile on with `runtime.SetMutexProfileFraction`.",
			},
			{
				"jstack PID",
				"shows which threads of a JVM are waiting for a lock, and which thread holds that lock.",
			},
			{
				"strace -c -f -e trace=futex -p PID",
				"shows how much time the threads of a process spend waiting for each other.",
			},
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
		Mechanism: `Removing one bottleneck can overload the next component. For example, the store in this lesson copies each write to a cache before it responds. While the store is slow, it shields the cache, because fewer requests get that far. Once the store is fast again, the cache gets the full load.`,
		Symptoms:  `After you fix a bottleneck in the store, throughput rises, but then requests time out at a component that the store calls, such as a cache. Every stage in the store is fast except the wait for that component.`,
		Tools: []Tool{
			{
				"ss -tni dst CACHE",
				"shows the store's connections to the cache. If their unsent data (`Send-Q` and `notsent`) keeps " +
					"growing, the store is sending more than the cache can accept.",
			},
			{
				"grep -i timeout CALLER_LOG",
				"finds timeouts in the log of the service that calls a slow dependency. The address in those " +
					"lines tells you which dependency is slow.",
			},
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
