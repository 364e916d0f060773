package plan

// processKinds are the faults that act on a node's processes or on their garbage collector.
var processKinds = []Kind{
	{
		Name: "gc.pause", Doc: "cause a stop-the-world GC pause of a given duration: a real one in kvserver's Go " +
			"runtime, an emulated one in any other program",
		Providers: []string{"agent", "emulated"},
		AdminPath: "/fault/gcpause", Alternative: "process.pause stops any program", Emulated: true,
		Mechanism: "`agent`: one goroutine computes without a preemption point while another starts a GC cycle; " +
			"the runtime waits for the first and counts the wait as a GC pause. `emulated`: all of the node's " +
			"processes are frozen, as by process.pause. The program's GC log and metrics then show no pause, " +
			"and the result says that the pause was emulated",
		Probe: "`agent`: gaps between the node's ping replies, and the GC pauses that the runtime reports; " +
			"both must agree. `emulated`: as process.pause",
		SelectorForm: OnNodes, Instant: true, Params: []Param{
			{Name: "length", Type: Duration, Required: true, Min: "1ms", Max: "30s", Doc: "duration of each pause"},
			{
				Name: "every", Type: Duration, Min: "2ms", Max: "10m",
				Doc: "interval between the starts of pauses; default: a single pause",
			},
			{
				Name: "dist", Type: Word, Default: "constant", Words: []string{"constant", "pareto"},
				Doc: "distribution of the durations; pareto is heavy-tailed, with length as the median (shape 1.5, " +
					"capped at 20 times the median)",
			},
		},
	},
	{
		Name: "process.pause", Doc: "freeze a node's processes",
		Providers: []string{"freezer2", "sigstop", "freezer1"},
		Mechanism: "the freezer of the node's cgroup (v2 first, then SIGSTOP, then v1). A thread in uninterruptible " +
			"sleep, as on a hung disk, is frozen only when it wakes, before it runs any user code; " +
			"the run names such threads",
		Probe: "the scheduler's state of every thread and the CPU time of every process, sampled every 1 to 5 ms: " +
			"a pause counts while no thread can run. kvserver's Go runtime must not report it as a GC pause",
		SelectorForm: OnNodes, Instant: true, Params: []Param{
			{Name: "length", Type: Duration, Required: true, Min: "1ms", Max: "10m", Doc: "duration of each pause"},
			{
				Name: "every", Type: Duration, Min: "2ms", Max: "10m",
				Doc: "interval between the starts of pauses; default: a single pause",
			},
			{
				Name: "dist", Type: Word, Default: "constant", Words: []string{"constant", "pareto"},
				Doc: "distribution of the durations; pareto is heavy-tailed, with length as the median (shape 1.5, " +
					"capped at 20 times the median)",
			},
			{
				Name: "process", Type: Text,
				Doc: "stop only the processes with this name, by SIGSTOP: the name of a program or script (`patroni`), " +
					"or the first words of a command line (`postgres: walwriter`)",
			},
		},
	},
	{
		Name: "gc.storm", Doc: "keep a target's GC busy: a large pointer-rich heap, a low GOGC and constant allocation",
		Providers: []string{"agent"},
		AdminPath: "/fault/gcstorm", Alternative: "cpu.quota has most of the effect of a GC storm",
		Mechanism: "the target allocates pointer-rich ballast that the GC has to scan, sets GOGC and GOMEMLIMIT, " +
			"and allocates garbage at a given rate; allocating goroutines have to assist with marking",
		Probe: "the process's RSS; the scannable heap and the GC cycles that the runtime reports; " +
			"and gaps between the node's ping replies",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "heap", Type: ByteSize, Default: "64MiB", Min: "1MiB", Max: "8GiB", Worse: HigherIsWorse,
				Doc: "ballast size, at most half of the available memory. Building and first scanning it takes " +
					"several seconds per GiB: choose `for` long enough",
			},
			{
				Name: "gogc", Type: Count, Default: "10", Min: "1", Max: "1000", Worse: LowerIsWorse,
				Doc: "heap growth, in percent, that triggers a GC cycle",
			},
			{
				Name: "alloc", Type: ByteRate, Default: "64MiB/s", Min: "64KiB/s", Max: "4GiB/s", Worse: HigherIsWorse,
				Doc: "allocation rate; lower if CPU time is short",
			},
			{
				Name: "limit", Type: ByteSize, Min: "1MiB", Max: "64GiB",
				Doc: "GOMEMLIMIT; below the live heap, the GC runs continuously",
			},
		},
	},
	{
		Name: "process.kill", Doc: "kill -9 a node's processes",
		Providers:    []string{"signal"},
		Mechanism:    "SIGKILL; the node is then restarted with the same data",
		Probe:        "the processes' pidfds, and the times until the node has a new process and listens again",
		SelectorForm: OnNodes, Instant: true, Params: []Param{
			{Name: "restart", Type: Duration, Min: "1ms", Max: "10m", Doc: restartOrNeverDoc, AllowsNever: true},
			processParam,
		},
	},
	{
		Name: "process.term", Doc: "shut a node down gracefully, with SIGTERM",
		Providers: []string{"signal"},
		Mechanism: "SIGTERM to the node's first process, and SIGKILL to all processes that are left when that one " +
			"exits or the grace period ends; the node is then restarted with the same data. The fault is active from " +
			"the signal until the node is ready again",
		Probe:        "the processes' pidfds, and the times until the node has a new process and listens again",
		SelectorForm: OnNodes, Instant: true, Params: []Param{
			{Name: "restart", Type: Duration, Min: "1ms", Max: "10m", Doc: restartOrNeverDoc, AllowsNever: true},
			processParam,
			{
				Name: "grace", Type: Duration, Min: "10ms", Max: "10m",
				Doc: "time from SIGTERM to SIGKILL; default: 10s",
			},
		},
	},
	{
		Name: "process.restart", Doc: "rolling kill -9 and restart: each node as soon as the previous one is ready",
		Providers: []string{"signal"},
		Mechanism: "SIGKILL; the node's data is kept, removed, or replaced by an earlier copy. The node is frozen for a moment while that copy is taken",
		Probe: "pidfds of the old processes, the time until the node has a new one, its listening socket, " +
			"and marker files that show which data the node has afterwards",
		SelectorForm: OnNodes, Instant: true, Params: []Param{
			{
				Name: "data", Type: Word, Default: "same", Words: []string{"same", "lost", "older"},
				Doc: "data that the node finds when it starts. same: all of it; lost: none; older: an earlier copy, as from a restored backup",
			},
			{
				Name: "down", Type: Duration, Max: "10m", Worse: HigherIsWorse,
				Doc: "downtime of each node; default: none",
			},
			{Name: "age", Type: Duration, Default: "2s", Min: "10ms", Max: "10m", Doc: "age of the copy with data: " +
				"older; it is taken when the fault begins, and the first restart is this much later"},
		},
	},
	{
		Name: "process.crashloop", Doc: "crash-loop a node: kill -9 and restart it repeatedly",
		Providers:    []string{"signal"},
		Mechanism:    "SIGKILL at regular intervals, whether the node is ready or not; the node is restarted at once",
		Probe:        "the pidfd of the node's first process after each start, and how many of these processes exited",
		SelectorForm: OnNodes, Params: []Param{
			{Name: "every", Type: Duration, Default: "1s", Min: "50ms", Max: "10m", Doc: "interval between kills"},
		},
	},
}

// processParam is the parameter that restricts a fault's signal to the processes with a given name.
var processParam = Param{
	Name: "process", Type: Text,
	Doc: "signal only the processes with this name, as in process.pause. The others run on, and may replace them. " +
		"At the restart, the node's command runs again beside them if it has exited. " +
		"If the process is still missing, the whole node is restarted",
}
