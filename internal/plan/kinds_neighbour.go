package plan

// neighbourKinds are the faults that run a noisy neighbour on the node's host.
var neighbourKinds = []Kind{
	{
		Name: "neighbour.noisy", Doc: "run processes that compete for the host's CPU, disk, network and memory",
		Subsystem: SubsystemHost,
		Effects:   always(StarvesProcess | LoadsHostCPU | LoadsHostDisk),
		Culprit:   "cpu",
		Providers: []Provider{providerCgroup2, providerCgroup1},
		Mechanism: "brownout starts processes in cgroups of their own, with the default scheduler weight. " +
			"Depending on the parameters, they run busy loops, write and fsync files, send UDP packets to the " +
			"node, and keep accessing memory",
		Probe: "brownout reads how much of each resource the competing processes used, as the kernel and the " +
			"virtual switch count it. It also measures how long the node's threads waited for a CPU",
		SelectorForm: OnNodes, AnyOf: []string{"cpu", "disk", "net", "memory"}, Params: []Param{
			{
				Name: "cpu", Type: Percent, AllowsCPUs: true, Min: "1%", Max: "6400%", Worse: HigherIsWorse,
				Phrase: "%s of one CPU",
				Doc: "the CPU time that the competing processes use, where 100% is one CPU. The kernel's " +
					"scheduler chooses the CPUs",
			},
			{
				Name: "disk", Type: ByteRate, Min: "64KiB/s", Max: "4GiB/s", Worse: HigherIsWorse,
				Doc: "the rate at which the competing processes write to the nodes' disk. They fsync after " +
					"each MiB",
			},
			{
				Name: "net", Type: BitRate, Min: "64kbit/s", Max: "10Gbit/s", Worse: HigherIsWorse,
				Doc: "the rate at which the competing processes send full-size packets to each selected node",
			},
			{
				Name: "memory", Type: ByteSize, Min: "1MiB", Max: "1TiB", Worse: HigherIsWorse,
				Doc: "the memory that the competing processes hold and access twice a second. It can be at " +
					"most half of the host's available memory",
			},
		},
	},
}
