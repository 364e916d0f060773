package plan

// memoryKinds are the faults of memory.
var memoryKinds = []Kind{
	{
		Name: "memory.limit", Doc: "limit a node's memory, page cache included; the node cannot swap",
		Providers: []string{"cgroup2", "cgroup1"},
		Mechanism: "the memory controller of the node's cgroup (v2 memory.max or v1 limit_in_bytes)",
		Probe:     "a process in the same cgroup reads a file of zeroes larger than the limit: the most memory that the cgroup holds meanwhile, as the kernel counts it; and how often the node itself reached the limit",
		Where:     OnNodes, Params: []Param{
			{Name: "limit", Type: ByteSize, Required: true, Min: "1MiB", Max: "64TiB", Worse: Lower, Doc: "at least the memory that the node holds besides page cache; for less use memory.oom"},
		},
	},
	{
		Name: "memory.pressure", Doc: "make a node reclaim memory all the time: another process in its cgroup takes every page that becomes free",
		Providers: []string{"cgroup2", "cgroup1"},
		Mechanism: "the cgroup's memory limit is set to what the node holds besides page cache, plus some room; a helper process in the same cgroup keeps dirtying the pages of a file that is larger than the room. The limit follows the node every 50 ms; the kernel kills a node that grows by more than the room in that time, and the run is inconclusive",
		Probe:     "how often the cgroup reached its limit, and its memory stalls as the kernel counts them (PSI), both compared with the time before",
		Where:     OnNodes, Params: []Param{
			{Name: "limit", Type: ByteSize, Default: "16MiB", Min: "1MiB", Max: "1TiB", Worse: Lower, Doc: "room above the memory that the node holds at the start"},
			{Name: "rate", Type: ByteRate, Default: "64MiB/s", Min: "64KiB/s", Max: "16GiB/s", Worse: Higher, Doc: "how fast the helper process dirties memory"},
		},
	},
	{
		Name: "memory.oom", Doc: "make the kernel kill a node because memory runs out",
		Providers: []string{"cgroup2", "cgroup1"},
		Mechanism: "the cgroup's memory limit is set to what the node holds, and a helper process in the cgroup asks for more. The kernel prefers to kill the node's processes, and kills none outside of the cgroup",
		Probe:     "the processes' pidfds, the time until the node has a new process, and the kernel's count of kills for memory in the node's cgroup",
		Where:     OnNodes, Instant: true, Params: []Param{
			{Name: "restart", Type: Duration, Min: "1ms", Max: "10m", Doc: "time from the end of the node's last process until the node is started again with the same data; if absent, it is started when the fault ends"},
		},
	},
	{
		Name: "memory.stall", Doc: "make a node wait whenever it needs new memory",
		Providers: []string{"cgroup1", "cgroup2"},
		Mechanism: "the cgroup's memory limit is set to what the node holds, and a process that needs more waits. cgroup v1 pauses it (memory.oom_control) exactly until the stall ends. cgroup v2 (memory.high) makes it sleep in steps of two seconds, so that only multiples of 2s are possible. On v1 the kernel's own allocations for the node fail instead of waiting: a program that starts a thread during a stall may crash, and the run reports that its process ended. kvserver starts its threads ahead",
		Probe:     "a process in the same cgroup that allocates pages all the time and reports when it had to wait; and pings, which show whether the node stood still",
		Where:     OnNodes, Instant: true, Params: []Param{
			{Name: "length", Type: Duration, Required: true, Min: "10ms", Max: "10m", Worse: Higher, Doc: "length of each stall"},
			{Name: "every", Type: Duration, Min: "20ms", Max: "10m", Doc: "time from the start of one stall to the start of the next; if absent, there is one stall"},
		},
	},
}
