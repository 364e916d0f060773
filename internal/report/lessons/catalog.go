package lessons

import "brownout/internal/run"

// All are the lessons, in the order in which they are best read.
var All = []Lesson{
	{
		Culprit: run.CulpritDisk, Title: "A slow disk",
		Inside: `A Raft node must not acknowledge a log entry before it is on its disk: otherwise a crash could undo a write that a client believes is done. So each write waits for an fsync of the leader and one of a follower. They go on at the same time, and the slower one counts. Reads wait for no disk.`,
		Looks:  `Writes get slower by the time of one to two fsyncs, and reads stay fast. Throughput stays as well, since all writes that arrive during one fsync share the next.`,
		Tools: []Tool{
			{"iostat -x 1", "`f_await` and `w_await`: how long flushes and writes take; `%util`: how busy the device is"},
			{"strace -f -T -e trace=fsync,fdatasync -p PID", "how long each fsync of the process takes, also where the device itself looks idle"},
			{"cat /proc/pressure/io", "the share of time in which something waited for a disk"},
		},
		Cure: `Move the leadership to a node with a healthy disk at once; then look for what else writes to the device, raise its limit, or replace it. Larger batches help where fsyncs are slow by nature.`,
		Plays: []Play{
			{
				Name: "disk-leader", Breaks: `Each fsync of the leader's disk takes 30 ms longer.`,
				So:  `No write is answered before the leader has it on its disk, so each of them pays for it. It pays more than once if it arrives while an fsync is under way: then it has to wait for that one, too.`,
				Fix: `Another node takes over the leadership. The disk is as slow as before, but it now belongs to a follower, and the other two disks are enough to commit a write.`,
			},
			{
				Name: "disk-follower", Breaks: `Each fsync of one follower's disk takes 30 ms longer.`,
				So:  `The leader needs one follower and takes the first that answers, which is now always the other one. Clients notice little. But nothing is left in reserve: if the other follower gets slow or fails, every write waits for this disk.`,
				Fix: `The disk is replaced.`,
			},
		},
	},
	{
		Culprit: run.CulpritNetwork, Title: "A slow network",
		Inside: `A write is committed when a majority has it, so the leader has to send it to a follower and wait for the answer: one round trip. A linearizable read costs one as well, because the leader first asks whether it still leads. Otherwise it might answer with old data after another node was elected.`,
		Looks:  `Reads and writes get slower by the same time, one round trip or a little more, while all disks and CPUs are idle. A link that loses packets shows in the tail first, since only some messages have to be sent again.`,
		Tools: []Tool{
			{"ping -i 0.2 PEER", "the round trip without any load of the program"},
			{"ss -ti dst PEER", "`rtt`, `retrans` and `cwnd` of each connection. A slow program on the other side raises `rtt`, too: compare with ping"},
			{"iperf3 -c PEER", "the bandwidth that the link has left; it fills the link while it runs"},
			{"ip -s link", "packets that were dropped or damaged at this host"},
		},
		Cure: `Repair or bypass the link, or move the leadership to a node that is close to a majority. Leases make reads independent of the round trip, but trust the clocks instead.`,
		Plays: []Play{
			{
				Name: "network-leader", Breaks: `What the leader sends to its followers takes 20 ms longer.`,
				So:  `Every write waits for a follower's answer, and so does every read, because the leader makes sure that it still leads. All of them get 20 ms slower.`,
				Fix: `The link is repaired.`,
			},
			{
				Name: "network-follower", Breaks: `What one follower sends takes 20 ms longer.`,
				So:  `The leader goes on as soon as the other follower has answered. Clients notice little.`,
				Fix: `The link is repaired.`,
			},
		},
	},
	{
		Culprit: run.CulpritCPU, Title: "Not enough CPU time",
		Inside: `A request wakes several threads, one after the other: one reads it from the network, one writes the log, others send it to the followers and take their answers. Where other processes keep the CPU busy, each of them has to wait for its turn. Many short waits add up to a long one. The leader has the most to do, so it suffers first.`,
		Looks:  `Everything that the node does gets slower at once: its fsyncs, its network, its locks. That is why contention is often taken for a slow disk or network. The threads' wait for a CPU tells them apart.`,
		Tools: []Tool{
			{"mpstat -P ALL 1", "which CPUs have no idle time left; `%steal` is what the hypervisor gave to other machines"},
			{"cat /proc/PID/schedstat", "the second number is the time in ns that the main thread was ready and had to wait; `/proc/PID/task/*/schedstat` has all threads"},
			{"cat /proc/pressure/cpu", "the share of time in which something waited for a CPU"},
		},
		Cure: `Move the other processes away, or give the store a larger share (` + "`cpu.weight`" + `) or CPUs of its own.`,
		Plays: []Play{
			{
				Name: "cpu-leader", Breaks: `Other processes compute on the leader's CPU, and the scheduler prefers them.`,
				So:  `Every step that the leader takes for a request waits for its turn on the CPU: reading it, writing the log, sending it to the followers, taking their answers.`,
				Fix: `The other processes are moved away.`,
			},
			{
				Name: "cpu-follower", Breaks: `Other processes compute on the CPU of one follower, and the scheduler prefers them.`,
				So:  `Its answers come late, and the other follower's complete the majority. On a host with few CPUs the other nodes have less CPU time as well, which clients may notice a little.`,
				Fix: `The other processes are moved away.`,
			},
		},
	},
	{
		Culprit: run.CulpritThrottling, Title: "Throttling",
		Inside: `A container's CPU limit is a quota for each period of usually 100 ms. Once the node has used it up, the kernel stops all its threads until the next period begins, also if the CPUs are idle. What arrives meanwhile waits and makes the next period more expensive. If that happens to the leader, nobody is served; if it lasts longer than the election timeout, it loses its leadership.`,
		Looks:  `The average use of the CPU looks low, and yet requests take up to a period longer. Below a certain quota a queue builds up, and response times grow without a bound.`,
		Tools: []Tool{
			{"cat /sys/fs/cgroup/GROUP/cpu.stat", "`nr_throttled` against `nr_periods`, and `throttled_usec`: how often and for how long the group was stopped"},
			{"cat /sys/fs/cgroup/GROUP/cpu.max", "the quota and the period, in µs"},
		},
		Cure: `Raise the limit, or remove it and let weights share the CPUs. Fewer threads (` + "`GOMAXPROCS`" + `, or the JVM's ` + "`-XX:ActiveProcessorCount`" + `) spend the quota more evenly.`,
		Plays: []Play{
			{
				Name: "throttling-leader", Breaks: `The leader may use 8 % of a CPU, which is less than it needs.`,
				So:  `In every period of 100 ms it works for 8 ms and then stands still, whatever waits for it. The backlog grows.`,
				Fix: `The limit is raised to two whole CPUs.`,
			},
			{
				Name: "throttling-follower", Breaks: `One follower may use 3 % of a CPU, which is less than it needs.`,
				So:  `It falls behind, and the other follower completes the majority. Clients notice little.`,
				Fix: `The limit is raised to two whole CPUs.`,
			},
		},
	},
	{
		Culprit: run.CulpritGC, Title: "Garbage collection",
		Inside: `A collector costs in two ways. One that stops the world halts the whole program, so that a leader answers neither clients nor followers; a long pause looks like a crash, and another node is elected. One that works beside the program, as Go's does, takes CPU time instead: the less its heap may grow, the more often it has to go through all live data, and threads that allocate must help it.`,
		Looks:  `Pauses show in the tail: most requests miss them, and the unlucky ones wait for the rest of one. A collector that never rests shows in every request.`,
		Tools: []Tool{
			{"GODEBUG=gctrace=1 PROGRAM", "Go: a line for each collection with its pauses, its CPU time and the heap before and after"},
			{"java -Xlog:gc*,safepoint …", "JVM: each pause with its reason, and how long threads took to stop"},
			{"jstat -gcutil PID 1000", "JVM: how full each part of the heap is, and the time spent collecting"},
		},
		Cure: `Give the collector room: a higher ` + "`GOGC`" + ` or ` + "`GOMEMLIMIT`" + `, a larger ` + "`-Xmx`" + `; on a JVM, a collector with short pauses (G1, ZGC). Then allocate less.`,
		Plays: []Play{
			{
				Name: "gc-leader", Breaks: `The leader holds much live data, makes garbage fast, and its heap may hardly grow.`,
				So:  `The collector goes through the whole heap again and again. It takes the CPU from the threads that serve requests, and those that allocate have to help.`,
				Fix: `The collector gets room: GOGC=400, while the node runs. It now collects a small part as often.`,
			},
			{
				Name: "gc-follower", Breaks: `Twice a second the collector of one follower stops the whole program for 100 ms.`,
				So:  `The other follower answers meanwhile, and the pauses are too short for an election. Clients notice little.`,
				Fix: `The collector gets a better algorithm, without long pauses.`,
			},
		},
	},
	{
		Culprit: run.CulpritSerialization, Title: "Serialization",
		Inside: `Each command is encoded once, by the leader, and decoded by every node before it can be applied. All of that happens in the log's order, so that one slow entry holds up those behind it. A verbose format also makes entries larger, on each disk and on each link.`,
		Looks:  `CPUs are busy, on followers as well. With little load one request hardly shows it; with more load the CPU becomes the bottleneck, and then everything queues.`,
		Tools: []Tool{
			{"perf record -g -p PID -- sleep 10; perf report", "the share of CPU time in functions that encode, decode, copy and allocate"},
			{"go tool pprof http://HOST/debug/pprof/profile", "the same for Go programs that serve profiles"},
			{"asprof -d 10 -f profile.html PID", "the same for a JVM, with async-profiler"},
		},
		Cure: `Use a compact binary format, and leave out fields that nobody reads. Every node has to be able to read the new format before the first one writes it.`,
		Plays: []Play{
			{
				Name: "serialization-leader", Breaks: `The leader encodes log entries as XML with 100 named fields and 4 KiB of padding in each command.`,
				So:  `All nodes parse all of it before they apply the command. The CPUs are busy with text, and requests queue behind each other.`,
				Fix: `The leader encodes with the compact binary codec again, without a restart.`,
			},
			{
				Name: "serialization-follower", Breaks: `The node that leads encodes log entries as XML, with 100 named fields in each command. The others would not.`,
				So:  `Its settings decide for all: every node has to parse what the leader writes.`,
				Fix: `Another node takes over the leadership. The settings stay as they are, and do no harm on a follower, since it encodes nothing. They will as soon as it leads again.`,
			},
		},
	},
	{
		Culprit: run.CulpritLocks, Title: "Lock contention",
		Inside: `All nodes apply the same entries in the same order, and a lock keeps readers from seeing one half done. Whoever holds it for long, be it for a slow scan, a log line or a call to another system, holds up all others. Disks, network and CPUs are idle meanwhile.`,
		Looks:  `Response times grow although no resource is busy, and more hardware does not help. The stacks of the waiting threads end in the same lock.`,
		Tools: []Tool{
			{"go tool pprof http://HOST/debug/pprof/mutex", "Go: which code held the locks that others waited for (needs `runtime.SetMutexProfileFraction`)"},
			{"jstack PID", "JVM: the threads that wait for a lock, and the one that holds it"},
			{"strace -c -f -e trace=futex -p PID", "how much time threads spend waiting for each other"},
		},
		Cure: `Hold the lock for a shorter time, split it, or let readers work on a copy that never changes.`,
		Plays: []Play{
			{
				Name: "locks-leader", Breaks: `Reading takes 5 ms longer, and one lock for the whole state is held meanwhile.`,
				So:  `Reads wait for each other, and writes that were already committed wait behind them before they are answered. Only the leader serves reads, so only its lock matters.`,
				Fix: `The nodes are restarted one after the other, with a state that can be read without a lock.`,
			},
			{
				Name: "locks-follower", Breaks: `One follower holds the lock of its state 20 ms longer for each batch of entries.`,
				So:  `It acknowledges an entry as soon as that is on its disk, and applies it later. So its state is a little behind, and nobody waits for it.`,
				Fix: `The slow code is removed.`,
			},
		},
	},
	{
		Culprit: run.CulpritDownstream, Title: "The next bottleneck, downstream",
		Inside: `A store rarely stands alone. This one writes each change through to a cache before it answers. As long as the store is slow, it protects what is behind it: only so many requests get that far. Once it is fast again, all of them do.`,
		Looks:  `The fix works, throughput goes up, and then requests time out at another component. In the store everything is fast but the wait for the cache.`,
		Tools: []Tool{
			{"ss -tni dst CACHE", "a growing `Send-Q` and `notsent`: more is sent there than it takes"},
			{"the log of the program that calls it", "time-outs with the address of the other component"},
		},
		Cure: `Measure what is behind a bottleneck before you remove it. Limit what is sent there, leave out retries that only add load, and let the cache fail without the write.`,
		Plays: []Play{
			{
				Name: "downstream", Breaks: `Each fsync of the leader's disk takes 100 ms longer.`,
				So:  `Writes wait for the disk, and that is what everybody looks at.`,
				Fix: `The disk is repaired, and writes reach the cache at full speed again. But now the way there gets too narrow for so many, and they time out.`,
			},
		},
	},
}
