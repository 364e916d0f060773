package plan

// processKinds are the faults of processes and the runtime inside them.
var processKinds = []Kind{
	{
		Name: "gc.pause", Doc: "stop the world in a target's Go runtime for a given time: a real garbage-collection pause",
		Providers: []string{"agent"},
		Asks:      "/fault/gcpause", Instead: "process.pause stops any program",
		Mechanism: "one goroutine computes without a point where the runtime can preempt it, while another starts a garbage collection: the runtime waits for the first one and counts the wait as a GC pause",
		Probe:     "gaps between the node's answers to pings from the clients' namespace, and the pauses that the runtime counts; both must agree",
		Where:     OnNodes, Instant: true, Params: []Param{
			{Name: "length", Type: Duration, Required: true, Min: "1ms", Max: "30s", Doc: "length of each pause"},
			{Name: "every", Type: Duration, Min: "2ms", Max: "10m", Doc: "time from the start of one pause to the start of the next; if absent, there is one pause"},
			{Name: "dist", Type: Word, Default: "constant", Words: []string{"constant", "pareto"}, Doc: "distribution of the lengths. constant: all the same; pareto: heavy-tailed with length as the median (shape 1.5, cut off at 20 times the median)"},
		},
	},
	{
		Name: "process.pause", Doc: "freeze a node's processes",
		Providers: []string{"freezer2", "sigstop", "freezer1"},
		Mechanism: "the freezer of the node's cgroup (v2 first, then SIGSTOP, then v1). A thread in an uninterruptible wait in the kernel, as for a disk that hangs, cannot be frozen until that wait ends, but runs none of the program's code before; the run names such threads",
		Probe:     "gaps between the node's answers to pings from the clients' namespace; the target's Go runtime must not have counted them as GC pauses",
		Where:     OnNodes, Instant: true, Params: []Param{
			{Name: "length", Type: Duration, Required: true, Min: "1ms", Max: "10m", Doc: "length of each pause"},
			{Name: "every", Type: Duration, Min: "2ms", Max: "10m", Doc: "time from the start of one pause to the start of the next; if absent, there is one pause"},
			{Name: "dist", Type: Word, Default: "constant", Words: []string{"constant", "pareto"}, Doc: "distribution of the lengths. constant: all the same; pareto: heavy-tailed with length as the median (shape 1.5, cut off at 20 times the median)"},
		},
	},
	{
		Name: "gc.storm", Doc: "keep a target's garbage collector busy: a large heap full of pointers, a low GOGC, and constant garbage",
		Providers: []string{"agent"},
		Asks:      "/fault/gcstorm", Instead: "cpu.quota has most of the effect of a storm",
		Mechanism: "the target allocates ballast full of pointers, which the collector has to follow one by one, sets GOGC and GOMEMLIMIT, and makes garbage at a given rate; goroutines that allocate have to help the collector with marking",
		Probe:     "the process's resident memory as the kernel counts it; the size of the heap that the collector scans and the number of its cycles, as the runtime counts them; and gaps between the node's answers to pings",
		Where:     OnNodes, Params: []Param{
			{Name: "heap", Type: ByteSize, Default: "64MiB", Min: "1MiB", Max: "8GiB", Worse: Higher, Doc: "size of the ballast, at most half of the available memory. Building it takes some seconds for each GiB, longer with a lower gogc: choose `for` long enough"},
			{Name: "gogc", Type: Count, Default: "10", Min: "1", Max: "1000", Worse: Lower, Doc: "percentage by which the heap may grow before the next collection"},
			{Name: "alloc", Type: ByteRate, Default: "64MiB/s", Min: "64KiB/s", Max: "4GiB/s", Worse: Higher, Doc: "rate at which garbage is made; lower if there is not enough CPU time"},
			{Name: "limit", Type: ByteSize, Min: "1MiB", Max: "64GiB", Doc: "GOMEMLIMIT; with a limit below the live heap the collector runs without a break"},
		},
	},
	{
		Name: "process.kill", Doc: "kill -9 a node's processes",
		Providers: []string{"signal"},
		Mechanism: "SIGKILL; the node is then restarted with the same data",
		Probe:     "the processes' pidfds, the time until the node has a new process, and the time until the node answers again",
		Where:     OnNodes, Instant: true, Params: []Param{
			{Name: "restart", Type: Duration, Min: "1ms", Max: "10m", Doc: "time from the end of the node's last process until the node is started again with the same data; if absent, it is started when the fault ends"},
		},
	},
	{
		Name: "process.term", Doc: "ask a node's program to end, with SIGTERM",
		Providers: []string{"signal"},
		Mechanism: "SIGTERM to the node's first process, and SIGKILL to all processes that are left when that one " +
			"exits or the grace period ends; the node is then restarted with the same data. The fault is active from " +
			"the signal until the node is ready again",
		Probe: "the processes' pidfds, the time until the node has a new process, and the time until the node answers again",
		Where: OnNodes, Instant: true, Params: []Param{
			{Name: "restart", Type: Duration, Min: "1ms", Max: "10m", Doc: "time from the end of the node's last process until the node is started again with the same data; if absent, it is started when the fault ends"},
			{
				Name: "grace", Type: Duration, Min: "10ms", Max: "10m",
				Doc: "time from SIGTERM until SIGKILL; if absent, 10s",
			},
		},
	},
	{
		Name: "process.restart", Doc: "kill -9 and restart nodes one after the other, each as soon as the one before is ready",
		Providers: []string{"signal"},
		Mechanism: "SIGKILL; the node's data is kept, removed, or replaced by an earlier copy. The node is frozen for a moment while that copy is taken",
		Probe:     "pidfds of the old processes, the time until the node has a new one, pings, and marker files in the data that must be there, or gone, afterwards",
		Where:     OnNodes, Instant: true, Params: []Param{
			{Name: "data", Type: Word, Default: "same", Words: []string{"same", "lost", "older"}, Doc: "data that the node finds when it starts. same: all of it; lost: none; older: an earlier copy, as from a restored backup"},
			{Name: "down", Type: Duration, Max: "10m", Worse: Higher, Doc: "time from the end of a node's last process until the node is started again; if absent, it is started at once"},
			{Name: "age", Type: Duration, Default: "2s", Min: "10ms", Max: "10m", Doc: "age of the copy with data: older: the copy is taken when the fault begins, and the first node is restarted this much later"},
		},
	},
	{
		Name: "process.crashloop", Doc: "kill -9 a node's program again and again, restarting it each time",
		Providers: []string{"signal"},
		Mechanism: "SIGKILL at regular intervals, whether the node is ready or not; the node is restarted at once",
		Probe:     "the pidfd of the node's first process after each start, and how many of these processes exited",
		Where:     OnNodes, Params: []Param{
			{Name: "every", Type: Duration, Default: "1s", Min: "50ms", Max: "10m", Doc: "time from one kill to the next"},
		},
	},
}
