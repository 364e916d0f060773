package plan

// neighbourKinds are the faults that run a noisy neighbour on the node's host.
var neighbourKinds = []Kind{
	{
		Name: "neighbour.noisy", Doc: "run a noisy neighbour: processes that use the host's CPU, disk, " +
			"network and memory",
		Providers: []string{"cgroup2", "cgroup1"},
		Mechanism: "load processes in separate cgroups with the default weight, and in a network namespace with a " +
			"port on the switch: they spin up to a quota, write and fsync, send datagrams to the node, " +
			"and keep touching memory",
		Probe: "the neighbour's resource usage as the kernel counts it, the switch's counters for its port, " +
			"and the run-queue wait of the node's threads",
		SelectorForm: OnNodes, AnyOf: []string{"cpu", "disk", "net", "memory"}, Params: []Param{
			{
				Name: "cpu", Type: Percent, Min: "1%", Max: "6400%", Worse: HigherIsWorse,
				Doc: "CPU time to use, 100% being one CPU; the scheduler chooses the CPUs",
			},
			{
				Name: "disk", Type: ByteRate, Min: "64KiB/s", Max: "4GiB/s", Worse: HigherIsWorse,
				Doc: "write rate on the nodes' disk, with an fsync after each MiB",
			},
			{
				Name: "net", Type: BitRate, Min: "64kbit/s", Max: "10Gbit/s", Worse: HigherIsWorse,
				Doc: "send rate to each node, in full-size frames",
			},
			{
				Name: "memory", Type: ByteSize, Min: "1MiB", Max: "1TiB", Worse: HigherIsWorse,
				Doc: "memory to hold and touch twice a second; at most half of the available memory",
			},
		},
	},
}
