package plan

// exitProbeNote describes how the faults that stop and restart a node are verified.
const exitProbeNote = "brownout checks that the processes have exited. Unless you set `process`, it then measures " +
	"the time until the node has a new process, and until that process listens again"

// RuntimeProvider is the provider of gc.pause that lengthens the collections which a program starts by itself. It is
// used only if a fault names it.
const RuntimeProvider = "runtime"

// WaitsForCollection reports whether the pauses of a provider begin with the node's next garbage collection, instead of
// at a planned time.
func WaitsForCollection(provider string) bool { return provider == RuntimeProvider }

// processKinds are the faults that act on a node's processes or on their garbage collector.
var processKinds = []Kind{
	{
		Name: "gc.pause", Doc: "cause a stop-the-world pause of the garbage collector (GC)",
		Subsystem: SubsystemProcess,
		Effects:   always(StallsProcess | LoadsHostCPU),
		Culprit:   "gc",
		Providers: []Provider{
			providerAgent,
			{Name: "emulated"},
			{Name: RuntimeProvider, Needs: "the same as `code.delay`"},
		},
		AdminPath: "/fault/gcpause", Emulated: true,
		Alternative: "the provider runtime lengthens real GC pauses in Go, the JVM and Node.js, and " +
			"process.pause stops any program",
		Mechanism: "In kvserver, the provider `agent` causes a real pause. One goroutine computes without " +
			"letting the Go runtime interrupt it, while another starts a GC cycle. The runtime has to wait for " +
			"the first goroutine, and counts that wait as a GC pause.\n" +
			"\n" +
			"In any other program, the provider `emulated` freezes all of the node's processes, as " +
			"`process.pause` does. The program's GC log and metrics then show no pause, and the result says " +
			"that the pause was emulated.\n" +
			"\n" +
			"The provider `runtime` is used only if you name it. It adds `length` to real pauses of an unmodified " +
			"Go, Java or Node.js program, so the runtime's own GC log and metrics show them. It holds the " +
			"collector's thread at a breakpoint, as `code.delay` does, and has the same limits. Also note:\n" +
			"\n" +
			"- **It starts no collection.** With `every`, it lengthens the node's first collection in each " +
			"interval. Without `every`, it lengthens the first one within the fault's `for`, so set both `for` and " +
			"`length`.\n" +
			"- **The heal waits** up to 3 s for a pause that has begun.\n" +
			"- **The JVM must be HotSpot with its symbol table.** With Serial, Parallel and G1, young and full " +
			"collections count, and so do G1's remark pauses. With ZGC and Shenandoah, as in Go, the pause at the " +
			"end of marking is lengthened. A JVM may resize its heap in response.\n" +
			"- **A pause stops one heap.** Other processes of the node, and other worker threads of Node.js, keep " +
			"running",
		Probe: "With `agent`, brownout pings the node and measures the gaps between its replies. They must " +
			"agree with the GC pauses that the Go runtime reports. With `emulated`, brownout checks that none " +
			"of the node's threads can run during a pause. With `runtime`, it counts each node's collections, " +
			"and measures how long they were held. The median must be within 10% of `length`",
		Met: "a pause begins during the fault. The provider `runtime` has to wait until the node collects garbage",
		Advice: Advice{
			NoAffectedCall: "raise the fault's duration (for), the load or workload.value. A program of your own " +
				"collects more often with GOGC=10 (Go), -Xmn8m (Java) or --max-semi-space-size=1 (Node.js)",
		},
		SelectorForm: OnNodes, Instant: true, Params: []Param{
			{
				Name: "length", Type: Duration, Required: true, Min: "1ms", Max: "30s",
				Doc: "how long each pause lasts. For a single pause, you can write the fault's `for` instead",
			},
			{
				Name: "every", Type: Duration, Min: "2ms", Max: "10m",
				Doc: "the time from the start of one pause to the start of the next. By default, there is only " +
					"one pause",
			},
			{
				Name: "dist", Type: Word, Default: "constant", Words: []string{"constant", "pareto"},
				Doc: "how the length of the pauses varies. With `constant`, every pause lasts `length`. With " +
					"`pareto`, `length` is the median, and a few pauses are up to 20 times as long (a Pareto " +
					"distribution of shape 1.5)",
			},
		},
	},
	{
		Name: "process.pause", Doc: "freeze a node's processes",
		Subsystem:      SubsystemProcess,
		Effects:        always(StallsProcess | LoadsHostDisk),
		Check:          checkProcessName,
		Culprit:        "pause",
		MayBeOpenEnded: true,
		ProviderFor:    pauseProviderFor,
		Providers: []Provider{
			providerFreezer2,
			{Name: "sigstop"},
			{Name: "freezer1", Needs: "the cgroup v1 freezer"},
		},
		Mechanism: "brownout freezes the node with the cgroup v2 freezer. If the host lacks that, it uses " +
			"SIGSTOP, or else the cgroup v1 freezer. A thread in uninterruptible sleep, as on a hung disk, " +
			"freezes only when it wakes up, but before it runs any more of the program's code. The result " +
			"names such threads",
		Probe: "Every 1 to 5 ms, brownout reads the state of the node's threads and the CPU time of its " +
			"processes. The node counts as paused while none of its threads can run. In kvserver, the Go " +
			"runtime must not report the pause as a GC pause",
		SelectorForm: OnNodes, Instant: true, Params: []Param{
			{
				Name: "length", Type: Duration, Required: true, Min: "1ms", Max: "10m",
				Doc: "how long each pause lasts. For a single pause, you can write the fault's `for` instead",
			},
			{
				Name: "every", Type: Duration, Min: "2ms", Max: "10m",
				Doc: "the time from the start of one pause to the start of the next. By default, there is only " +
					"one pause",
			},
			{
				Name: "dist", Type: Word, Default: "constant", Words: []string{"constant", "pareto"},
				Doc: "how the length of the pauses varies. With `constant`, every pause lasts `length`. With " +
					"`pareto`, `length` is the median, and a few pauses are up to 20 times as long (a Pareto " +
					"distribution of shape 1.5)",
			},
			{
				Name: "process", Type: Text,
				Doc: "pauses only the processes with this name, by sending them SIGSTOP. Give the name of a " +
					"program or script, such as `patroni`, or the first words of a command line, such as " +
					"`postgres: walwriter`",
			},
		},
	},
	{
		Name: "gc.storm", Doc: "keep a target's garbage collector (GC) constantly busy",
		Subsystem:     SubsystemProcess,
		Effects:       always(StarvesProcess | LoadsHostCPU),
		Culprit:       "gc",
		LeavesBacklog: true,
		Providers:     []Provider{providerAgent},
		AdminPath:     "/fault/gcstorm", Alternative: "cpu.quota has most of the effect of a GC storm",
		Mechanism: "A hook in the target allocates a large structure full of pointers, which the GC has to " +
			"scan in every cycle. It then keeps allocating garbage. In kvserver, the hook also sets GOGC, and " +
			"GOMEMLIMIT if you give `limit`. Goroutines that allocate memory have to help with the GC's work",
		Probe: "brownout reads the process's resident memory (RSS), and asks the runtime for the number of GC " +
			"cycles and the size of the heap to scan. It also pings the node and measures the gaps between its " +
			"replies",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "heap", Type: ByteSize, Default: "64MiB", Min: "1MiB", Max: "8GiB", Worse: HigherIsWorse,
				Doc: "the size of the structure that the GC has to scan, at most half of the host's available " +
					"memory. Building it and scanning it for the first time take several seconds per GiB, so " +
					"give the fault a long enough `for`",
			},
			{
				Name: "gogc", Type: Count, Unit: "%", Default: "10", Min: "1", Max: "1000", Worse: LowerIsWorse,
				Doc: "the value of GOGC, which is the percentage by which the heap may grow before the next GC " +
					"cycle starts",
			},
			{
				Name: "alloc", Type: ByteRate, Default: "64MiB/s", Min: "64KiB/s", Max: "4GiB/s", Worse: HigherIsWorse,
				Doc: "the rate at which the target allocates garbage. The actual rate is lower if the node is " +
					"short of CPU time",
			},
			{
				Name: "limit", Type: ByteSize, Min: "1MiB", Max: "64GiB",
				Doc: "the value of GOMEMLIMIT for kvserver, which is the Go runtime's soft memory limit. If it is " +
					"below the size of the live heap, the GC runs continuously",
			},
		},
	},
	{
		Name: "process.kill", Doc: "kill a node's processes with SIGKILL (kill -9)",
		Subsystem:    SubsystemProcess,
		Effects:      always(EndsProcess | LoadsHostDisk),
		Check:        checkProcessName,
		Providers:    []Provider{{Name: "signal"}},
		Mechanism:    "brownout sends SIGKILL to the node's processes, and later restarts the node with the same data",
		Probe:        exitProbeNote,
		SelectorForm: OnNodes, Instant: true, Params: []Param{
			{Name: "restart", Type: Duration, Min: "1ms", Max: "10m", Doc: restartOrNeverDoc, AllowsNever: true},
			processParam,
		},
	},
	{
		Name: "process.term", Doc: "shut a node down gracefully, with SIGTERM",
		Subsystem: SubsystemProcess,
		Effects:   always(EndsProcess | StallsProcess | LoadsHostDisk),
		Check:     checkProcessName,
		Providers: []Provider{{Name: "signal"}},
		Mechanism: "brownout sends SIGTERM to the node's first process, or the stop signal that a compose " +
			"service or its image sets. When that process exits or the `grace` time is over, brownout kills all " +
			"remaining processes with SIGKILL. It later restarts the node with the same data. The fault counts " +
			"as active from the SIGTERM until the node is ready again",
		Probe:        exitProbeNote,
		SelectorForm: OnNodes, Instant: true, Params: []Param{
			{Name: "restart", Type: Duration, Min: "1ms", Max: "10m", Doc: restartOrNeverDoc, AllowsNever: true},
			processParam,
			{
				Name: "grace", Type: Duration, Min: "10ms", Max: "10m",
				Doc: "the time that the node gets to shut down after SIGTERM, before it is killed with SIGKILL " +
					"(default 10s)",
			},
		},
	},
	{
		Name: "process.restart", Doc: "kill nodes with SIGKILL and restart them, one after another",
		Subsystem: SubsystemProcess,
		Effects:   restartEffects,
		Check:     checkRestart,
		Providers: []Provider{{Name: "signal"}},
		Mechanism: "brownout kills a node with SIGKILL and starts it again. As soon as that node is ready, it " +
			"continues with the next selected node. The parameter `data` decides whether a node keeps its " +
			"data. With `data: older`, the node is frozen for a moment while brownout copies its data",
		Probe: "brownout checks that the old processes have exited, measures the time until the node has a new " +
			"one, and checks that the node listens again. Marker files in the data directory show which data " +
			"the node has afterwards",
		SelectorForm: OnNodes, Instant: true, Params: []Param{
			{
				Name: "data", Type: Word, Default: "same", Words: []string{"same", "lost", "older"},
				Doc: "the data that the node finds when it starts again. With `same`, it has all of its data. " +
					"With `lost`, its disk is empty. With `older`, it has an earlier copy, as after restoring " +
					"a backup",
			},
			{
				Name: "down", Type: Duration, Max: "10m", Worse: HigherIsWorse,
				Doc: "how long each node stays down. By default, it is restarted at once",
			},
			{
				Name: "age", Type: Duration, Default: defaultDataAge.String(), Min: "10ms", Max: "10m",
				Doc: "the age of the copy that `data: older` restores. brownout takes the copy when the fault " +
					"begins, and restarts the first node this much later",
			},
		},
	},
	{
		Name: "process.crashloop", Doc: "kill a node with SIGKILL and restart it, again and again",
		Subsystem: SubsystemProcess,
		Effects:   always(EndsProcess | LoadsHostDisk),
		Providers: []Provider{{Name: "signal"}},
		Mechanism: "brownout kills the node with SIGKILL at regular intervals, even if the node is not ready " +
			"yet. After each kill, it restarts the node at once",
		Probe: "brownout watches the node's first process after each start, and counts how many of these " +
			"processes exit",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "every", Type: Duration, Default: "1s", Min: "50ms", Max: "10m",
				Doc: "the time between two kills",
			},
		},
	},
}

// processParam is the parameter that restricts a fault's signal to the processes with a given name.
var processParam = Param{
	Name: "process", Type: Text,
	Doc: "sends the signal only to the processes with this name, such as `patroni`. The node's other processes " +
		"keep running, and may start a replacement. When the time of the restart comes, brownout runs the node's " +
		"command again if that command has exited. If no process has the name a second later, brownout kills and " +
		"restarts the whole node",
}

func restartEffects(p Params) Effects {
	effects := EndsProcess | LoadsHostDisk
	switch p.String("data") {
	case "lost":
		effects |= LosesSyncedData
	case "older":
		effects |= LosesSyncedData | StallsProcess // the node is frozen while its data is copied
	}
	return effects
}

func pauseProviderFor(p Params) string {
	if p.Has("process") { // A cgroup freezer cannot stop only some of a node's processes.
		return "sigstop"
	}
	return ""
}
