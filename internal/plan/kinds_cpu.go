package plan

// cpuKinds are the faults that limit or take away a node's CPU time.
var cpuKinds = []Kind{
	{
		Name: "cpu.quota", Doc: "throttle a node's CPU: after using its quota, " +
			"the node stalls for the rest of the period",
		Providers: []string{"cgroup2", "cgroup1", "freezer2"},
		Mechanism: "the CPU bandwidth controller of the node's cgroup (v2 cpu.max or v1 cfs_quota); on hosts without " +
			"one, a freezer that stops the node for the rest of each period in which it has used its quota",
		Probe: "the CPU time of a busy loop in the node's cgroup over a few periods, " +
			"and the kernel's count of periods in which the node itself was throttled",
		SelectorForm: OnNodes, OneOf: []string{"percent", "of_demand"}, Params: []Param{
			{
				Name: "percent", Type: Percent, Min: "1%", Max: "6400%", Worse: LowerIsWorse,
				Doc: "CPU time that the node may use, 100% being one CPU",
			},
			{
				Name: "of_demand", Type: Percent, Min: "1%", Max: "1000%",
				Worse: LowerIsWorse, Doc: "quota relative to baseline CPU usage; values near 100% reveal most",
			},
			{
				Name: "period", Type: Duration, Default: "100ms", Min: "1ms", Max: "1s",
				Doc: "enforcement period; the longest stall is about one period",
			},
			{
				Name: "burst", Type: Duration, Max: "1s",
				Doc: "unused CPU time that may accumulate for a burst; at most one period's quota",
			},
		},
	},
	{
		Name: "cpu.contend", Doc: "make other processes compete for the node's CPUs",
		Providers: []string{"cgroup2", "cgroup1"},
		Mechanism: "busy loops (burners) in a sibling cgroup; both cgroups are pinned to the same CPUs",
		Probe: "a busy loop in the node's cgroup, which must get the share that the weights imply, " +
			"without throttling",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "burners", Type: Count, Default: "4", Min: "1", Max: "256", Worse: HigherIsWorse,
				Doc: "number of competing threads",
			},
			{
				Name: "weight", Type: Count, Default: "1024", Min: "2", Max: "262144", Worse: HigherIsWorse,
				Doc: "total scheduler weight of the burners; a node has 1024. The shares hold on average: the kernel " +
					"needs about 0.4 s to reach them, and again whenever another process starts to use the CPU",
			},
			{Name: "cpus", Type: CPUs, Doc: "CPUs that the node and the burners share; default: one per node, " +
				"distinct if the host has enough"},
		},
	},
	{
		Name: "cpu.steal", Doc: "steal CPU time from a node, as a hypervisor does: the node waits to run, " +
			"without being throttled",
		Providers: []string{"cgroup2", "cgroup1"},
		Mechanism: "a busy loop in a cgroup with the highest weight and a quota, " +
			"on the CPUs that the node is pinned to",
		Probe:        "the CPU time that a busy loop in the node's cgroup loses; the kernel must report no throttling",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "percent", Type: Percent, Required: true, Min: "1%", Max: "95%",
				Worse: HigherIsWorse, Doc: "share of each CPU that is stolen",
			},
			{
				Name: "burst", Type: Duration, Default: "10ms", Min: "1ms", Max: "500ms",
				Doc: "CPU time stolen at once; the period is burst / percent, at most 1s",
			},
			{
				Name: "cpus", Type: CPUs,
				Doc: "CPUs that the node is pinned to; default: one per node, distinct if the host has enough",
			},
		},
	},
	{
		Name: "cpu.pin", Doc: "restrict a node to some of the host's CPUs",
		Providers:    []string{"cgroup2", "cgroup1", "affinity"},
		Mechanism:    "the cpuset of the node's cgroup (v2 or v1); on hosts without one, the affinity of each of the node's threads",
		Probe:        "the CPUs on which the node's threads and busy loops in its cgroup run, and their CPU time",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "cpus", Type: CPUs, Required: true,
				Doc: "numbers as in /proc/cpuinfo; at least one of the host's CPUs must be left out",
			},
		},
	},
}
