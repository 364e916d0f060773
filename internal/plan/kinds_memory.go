package plan

// memoryKinds are the faults that limit or exhaust a node's memory.
var memoryKinds = []Kind{
	{
		Name: "memory.limit", Doc: "limit a node's memory, page cache included; the node cannot swap",
		Providers: []string{"cgroup2", "cgroup1"},
		Mechanism: "the memory controller of the node's cgroup (v2 memory.max or v1 limit_in_bytes)",
		Probe: "the cgroup's peak memory usage while a process in it reads a file larger than the limit, " +
			"and how often the node itself hit the limit",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "limit", Type: ByteSize, Required: true, Min: "1MiB", Max: "64TiB", Worse: LowerIsWorse,
				Doc: "limit; at least the node's usage without page cache (for less, use memory.oom)",
			},
		},
	},
	{
		Name: "memory.pressure", Doc: "force constant memory reclaim: " +
			"another process in the node's cgroup takes every free page",
		Providers: []string{"cgroup2", "cgroup1"},
		Mechanism: "the cgroup's memory limit is set to the node's usage without page cache, plus headroom; a helper " +
			"process in the same cgroup keeps dirtying a file that is larger than the headroom. The limit follows " +
			"the node's usage every 50 ms; if the node outgrows the headroom in that time, " +
			"the kernel kills it and the run is inconclusive",
		Probe:        "how often the cgroup hit its limit, and its memory stalls (PSI), both compared with the baseline",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "limit", Type: ByteSize, Default: "16MiB", Min: "1MiB", Max: "1TiB", Worse: LowerIsWorse,
				Doc: "headroom above the node's memory usage",
			},
			{
				Name: "rate", Type: ByteRate, Default: "64MiB/s", Min: "64KiB/s", Max: "16GiB/s", Worse: HigherIsWorse,
				Doc: "rate at which the helper process dirties memory",
			},
		},
	},
	{
		Name: "memory.oom", Doc: "make the kernel's OOM killer kill a node",
		Providers: []string{"cgroup2", "cgroup1"},
		Mechanism: "the cgroup's memory limit is set to the node's usage, at least 64 MiB, and a helper process " +
			"in the cgroup allocates more. The kernel kills the node's processes, and none outside the cgroup",
		Probe:        "the processes' pidfds, the time until the node has a new process, and the cgroup's OOM kill count",
		SelectorForm: OnNodes, Instant: true, Params: []Param{
			{Name: "restart", Type: Duration, Min: "1ms", Max: "10m", Doc: restartDoc},
		},
	},
	{
		Name: "memory.stall", Doc: "stall a node whenever it allocates memory",
		Providers: []string{"cgroup1", "cgroup2"},
		Mechanism: "the cgroup's memory limit is set to the node's usage, so that allocations block. cgroup v1 " +
			"(memory.oom_control) blocks them exactly until the stall ends. cgroup v2 (memory.high) sleeps in steps " +
			"of two seconds, so only multiples of 2s are possible. On v1 the kernel's own allocations for the node " +
			"fail instead of blocking: a program that starts a thread during a stall may crash, " +
			"and the run reports the exit. kvserver starts its threads in advance",
		Probe: "a process in the same cgroup that allocates pages continuously and reports its waits; " +
			"and pings or the state of its threads, " +
			"which show whether the node stalled",
		SelectorForm: OnNodes, Instant: true, Params: []Param{
			{
				Name: "length", Type: Duration, Required: true, Min: "10ms", Max: "10m", Worse: HigherIsWorse,
				Doc: "duration of each stall",
			},
			{
				Name: "every", Type: Duration, Min: "20ms", Max: "10m",
				Doc: "interval between the starts of stalls; default: a single stall",
			},
		},
	},
}
