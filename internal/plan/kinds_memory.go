package plan

// memoryKinds are the faults that limit or exhaust a node's memory.
var memoryKinds = []Kind{
	{
		Name: "memory.limit", Doc: "limit a node's memory, including its page cache",
		Subsystem: SubsystemMemory,
		Effects:   always(StallsProcess | StarvesProcess | LoadsHostCPU | LoadsHostDisk),
		Advice: Advice{
			// A memory limit usually either has no effect or causes an OOM kill, unless the store uses the page cache.
			LimitNotReached: "write enough to fill it with page cache, as brownout list memory-limit-leader does, " +
				"or use memory.pressure, which needs no limit",
		},
		Culprit:   "memory",
		Providers: []Provider{providerCgroup2, providerCgroup1},
		Mechanism: "brownout sets a memory limit on the node's cgroup (memory.max in cgroup v2, limit_in_bytes " +
			"in v1). The node cannot use swap",
		Probe: "brownout reads the limit back from the kernel, checks the cgroup's peak memory usage, and counts " +
			"how often the node hit the limit",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "limit", Type: ByteSize, Required: true, Min: "1MiB", Max: "64TiB", Worse: LowerIsWorse,
				ExampleCaveat: "if the load fills that much; otherwise use memory.pressure, which needs no limit",
				Doc: "the memory limit. It must be at least 2 MiB above what the node uses without its page " +
					"cache, and at most the host's memory. To run a node out of memory, use `memory.oom`",
			},
		},
	},
	{
		Name: "memory.pressure", Doc: "make the kernel reclaim a node's memory constantly",
		Subsystem: SubsystemMemory,
		Effects:   always(StallsProcess | StarvesProcess | ExhaustsMemory | LoadsHostCPU | LoadsHostDisk),
		Culprit:   "memory",
		Providers: []Provider{providerCgroup2, providerCgroup1},
		Mechanism: "brownout limits the node's cgroup to the memory that the node uses without its page cache, " +
			"plus some headroom. A helper process in the same cgroup keeps writing to a file that is twice as " +
			"large as the headroom. Its writes fill the page cache, so the kernel has to keep reclaiming " +
			"memory.\n" +
			"\n" +
			"brownout adjusts the memory limit to the node's usage every 50 ms. If the node grows by more than " +
			"the headroom within that time, the kernel kills it and the run is inconclusive",
		Probe: "brownout reads how often the node's cgroup hit its memory limit, and how long it waited for " +
			"memory (PSI). The cgroup must hit the limit at least 5 times per second, and its page cache must " +
			"usually peak at the headroom",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "limit", Type: ByteSize, Default: "16MiB", Min: "1MiB", Max: "1TiB", Worse: LowerIsWorse,
				Doc: "the headroom, which is the memory that the node's cgroup may use beyond what the node uses " +
					"without its page cache. A value below 2MiB counts as 2MiB",
			},
			{
				Name: "rate", Type: ByteRate, Default: "64MiB/s", Min: "64KiB/s", Max: "16GiB/s", Worse: HigherIsWorse,
				Doc: "the rate at which the helper process writes to its file, and so fills the page cache",
			},
		},
	},
	{
		Name: "memory.oom", Doc: "make the kernel's out-of-memory (OOM) killer kill a node",
		Subsystem: SubsystemMemory,
		Effects:   always(EndsProcess | StarvesProcess | ExhaustsMemory | LoadsHostCPU | LoadsHostDisk),
		Culprit:   "memory",
		Providers: []Provider{providerCgroup2, providerCgroup1},
		Mechanism: "brownout limits the node's cgroup to the memory that the node uses, or to 64 MiB if that " +
			"is more. A helper process in the cgroup then allocates more memory. The kernel kills the node's " +
			"processes, and none outside the cgroup",
		Probe: "brownout checks that the node's processes have exited and that the kernel has counted an OOM " +
			"kill. It also measures the time until the node has a new process",
		SelectorForm: OnNodes, Instant: true, Params: []Param{
			{Name: "restart", Type: Duration, Min: "1ms", Max: "10m", Doc: restartDoc},
		},
	},
	{
		Name: "memory.stall", Doc: "stall a node whenever it allocates memory",
		Subsystem: SubsystemMemory,
		Effects: always(StallsProcess | StarvesProcess | ExhaustsMemory | BlocksAllocations |
			LoadsHostCPU | LoadsHostDisk),
		Culprit:   "memory",
		Providers: []Provider{providerCgroup1, providerCgroup2},
		Mechanism: "brownout limits the node's cgroup to the memory that the node already uses, so that further " +
			"allocations block. With cgroup v1 (memory.oom_control), they block exactly until the stall ends. " +
			"With cgroup v2 (memory.high), the kernel blocks them in steps of two seconds, so a stall lasts " +
			"until the next multiple of 2s. brownout refuses a `length` that this would extend by more than " +
			"15%.\n" +
			"\n" +
			"With cgroup v1, memory that the kernel itself allocates for the node is refused during a stall. A " +
			"program that starts a thread, maps memory or gets a signal at that moment may therefore crash, which " +
			"makes the run inconclusive",
		Probe: "A process in the node's cgroup allocates memory during each stall, and reports how long it had to " +
			"wait. To see whether the node itself stalled, brownout pings it or inspects its threads",
		SelectorForm: OnNodes, Instant: true, Params: []Param{
			{
				Name: "length", Type: Duration, Required: true, Min: "10ms", Max: "10m", Worse: HigherIsWorse,
				Doc: "how long each stall lasts. For a single stall, you can write the fault's `for` instead",
			},
			{
				Name: "every", Type: Duration, Min: "20ms", Max: "10m",
				Doc: "the time from the start of one stall to the start of the next. By default, there is only " +
					"one stall",
			},
		},
	},
}
