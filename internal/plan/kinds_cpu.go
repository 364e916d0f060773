package plan

// cpuKinds are the faults that limit or take away a node's CPU time.
var cpuKinds = []Kind{
	{
		Name: "cpu.quota", Doc: "limit a node's CPU time, as a container's CPU limit does",
		Subsystem:     SubsystemCPU,
		Effects:       always(StarvesProcess | LoadsHostDisk),
		Culprit:       "throttling",
		LeavesBacklog: true,
		Check:         checkCPUQuota,
		Providers:     []Provider{providerCgroup2, providerCgroup1, providerFreezer2},
		Mechanism: "brownout sets a CPU quota on the node's cgroup (cpu.max in cgroup v2, cfs_quota in v1). " +
			"Once the node has used its quota, it stalls until the next period begins. On a host without that " +
			"controller, brownout freezes the node for the rest of the period instead",
		Probe: "brownout reads the quota back from the kernel. The CPU time and the throttled periods of the " +
			"node's cgroup must agree with it. A quota that never throttles the node counts only if the kernel " +
			"enforces it. The result then says that it was not reached",
		SelectorForm: OnNodes, OneOf: []string{"percent", "of_demand"}, Params: []Param{
			{
				Name: "percent", Type: Percent, AllowsCPUs: true, Min: "1%", Max: "6400%", Worse: LowerIsWorse,
				Phrase: "%s of one CPU",
				Doc:    "the CPU time that the node may use, where 100% is one CPU",
			},
			{
				Name: "of_demand", Type: Percent, Min: "1%", Max: "1000%",
				Phrase: "quota set to %s of the baseline's CPU usage",
				Worse:  LowerIsWorse,
				Doc: "the quota as a percentage of the CPU time that the node used in the baseline phase. For " +
					"example, 50% gives a node that used 0.4 CPUs a quota of 0.2 CPUs. Use it instead of " +
					"`percent`",
			},
			{
				Name: "period", Type: Duration, Default: defaultQuotaPeriod.String(), Min: "1ms", Max: "1s",
				Doc: "the period after which the node gets a new quota. A stall usually ends within one period",
			},
			{
				Name: "burst", Type: Duration, Max: "1s",
				Doc: "the amount of unused quota that the node may save up and spend in a later period. It can " +
					"be at most one period's quota",
			},
		},
	},
	{
		Name: "cpu.contend", Doc: "make other processes compete for the node's CPUs",
		Subsystem: SubsystemCPU,
		Effects:   always(StarvesProcess | LoadsHostCPU | LoadsHostDisk),
		Culprit:   "cpu",
		Providers: []Provider{providerCgroup2, providerCgroup1},
		Mechanism: "brownout starts threads that run busy loops, called burners, in a cgroup next to the " +
			"node's. It pins both cgroups to the same CPUs",
		Probe: "brownout reads the weights, the CPUs and the CPU time of the node and the burners from the kernel. " +
			"The burners must get at least the share that follows from `weight`. The result also shows how long " +
			"the node waited for a CPU",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "burners", Type: Count, Unit: NoUnit, Default: "4", Min: "1", Max: "256",
				Doc: "the number of busy threads that compete with the node",
			},
			{
				Name: "weight", Type: Count, Unit: NoUnit, Default: "1024", Min: "2", Max: "262144",
				Worse: HigherIsWorse,
				Doc: "the scheduler weight of all competing threads together. The kernel divides a busy CPU in " +
					"proportion to the weights, and a node has the weight 1024. So 1024 leaves the node half of " +
					"the CPU time, and 3072 a quarter. The kernel needs about 0.4 s to reach this split, at the " +
					"start and whenever another process begins to use the CPU",
			},
			{
				Name: "cpus", Type: CPUs,
				Doc: "the CPUs that the node shares with the competing threads during the fault. Weights " +
					"divide only a single CPU exactly. So by default, the node runs on one CPU from the baseline on",
			},
		},
	},
	{
		Name: "cpu.steal", Doc: "take CPU time away from a node, as a busy hypervisor does",
		Subsystem: SubsystemCPU,
		Effects:   always(StarvesProcess | LoadsHostCPU | LoadsHostDisk),
		Check:     checkCPUSteal,
		Culprit:   "cpu",
		Providers: []Provider{providerCgroup2, providerCgroup1},
		Mechanism: "on each of the node's CPUs, brownout runs a busy loop with the highest scheduler " +
			"weight. A quota limits the loop to the stolen share. The node has to wait for a CPU, but " +
			"is not throttled. A node with fewer busy threads than CPUs loses less, because the scheduler moves them",
		Probe: "brownout reads from the kernel how much time the loop used on the node's CPUs, and how long the " +
			"node waited for a CPU. The loop's weight must give it priority over the node",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "percent", Type: Percent, Required: true, Min: "1%", Max: "95%",
				Phrase: "%s of each CPU's time",
				Worse:  HigherIsWorse, Doc: "the percentage of each CPU's time that is taken from the node",
			},
			{
				Name: "burst", Type: Duration, Default: "10ms", Min: "1ms", Max: "500ms",
				Doc: "the CPU time that is taken in one piece. For example, 10ms with `percent: 20%` takes 10 " +
					"ms out of every 50 ms. That cycle can be at most 1s long",
			},
			{
				Name: "cpus", Type: CPUs,
				Doc: "the CPUs to which the node is pinned during the fault. By default, it keeps its CPUs. " +
					"If it shares them with nodes that the fault spares, it runs on its part of them from the baseline on",
			},
		},
	},
	{
		Name: "cpu.pin", Doc: "restrict a node to some of the host's CPUs",
		Subsystem: SubsystemCPU,
		Effects:   always(StarvesProcess | LoadsHostDisk),
		Culprit:   "cpu",
		Providers: []Provider{providerCgroup2, providerCgroup1, {Name: "affinity"}},
		Mechanism: "brownout sets the cpuset of the node's cgroup. On a host without that controller, it sets " +
			"the CPU affinity of each of the node's threads",
		Probe: "brownout reads from the kernel on which CPUs the node's threads may run, on which they ran, and " +
			"how much CPU time they got",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "cpus", Type: CPUs, Required: true,
				Doc: "the CPUs that the node may use, numbered as in /proc/cpuinfo, such as `0-1,3`. You must " +
					"leave out at least one of the host's CPUs",
			},
		},
	},
}
